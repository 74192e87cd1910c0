"""Finds the products on this machine."""

import shutil
from pathlib import Path

from peers.error import BenchmarkError
from peers.products.interface import Product

PEERS = ["postgresql", "mongodb", "duckdb"]


def find_all(peers: list[str], photondb: Path) -> list[Product]:
    """Returns PhotonDB and the installed peers, and reports the others as skipped."""
    products = [find("photondb", photondb)]
    for name in dict.fromkeys(peers):
        try:
            products.append(find(name, photondb))
        except BenchmarkError as error:
            print(f"Skipped {name}: {error}.\n", flush=True)
    return products


def find(name: str, photondb: Path) -> Product:
    try:
        match name:
            case "postgresql":
                from peers.products.postgresql import PostgreSQL

                return PostgreSQL(program("postgres"))
            case "mongodb":
                from peers.products.mongodb import MongoDB

                return MongoDB(program("mongod"))
            case "duckdb":
                from peers.products.duckdb import DuckDB

                return DuckDB()
            case _:
                from peers.products.photondb import PhotonDB

                return PhotonDB(program(str(photondb.absolute())))
    except ImportError as error:
        raise BenchmarkError(f"{error}; install benches/peers/requirements.txt") from error


def program(name: str) -> Path:
    path = shutil.which(name)
    if path is None:
        raise BenchmarkError(f"the program `{name}` was not found")
    return Path(path).resolve()
