"""The two servers, and their clients."""

import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg

from peers import server
from peers.error import BenchmarkError
from peers.processor import processor_ns
from peers.products.installed import program
from peers.products.interface import Instance
from peers.products.postgresql import PostgreSQL

CACHE_MEGABYTES = 1024
CONNECTION_OPTIONS = "dbname=postgres sslmode=disable gssencmode=disable"
# Lets the processes of closed connections end.
SETTLE_SECONDS = 0.02


@dataclass(frozen=True)
class SqlServer:
    name: str
    process: int
    connection: psycopg.Connection[Any]

    def rows(self, statement: str) -> list[tuple[Any, ...]]:
        return self.connection.execute(statement).fetchall()

    def pgbench(self, arguments: list[str], script: str = "") -> str:
        info = self.connection.info
        address = f"{CONNECTION_OPTIONS} hostaddr={server.HOST} port={info.port} user={info.user}"
        command = [str(program("pgbench")), *arguments, address]
        ran = subprocess.run(
            command, input=script, env={"PGPASSWORD": info.password}, capture_output=True, text=True, check=False
        )
        if ran.returncode != 0:
            raise BenchmarkError(f"pgbench failed with {self.name}:\n{ran.stderr}")
        return ran.stdout

    def measure_ns(self, work: Callable[["SqlServer"], int]) -> float:
        """The CPU time for each of the operations that `work` counts."""
        before = processor_ns(self.process)
        count = work(self)
        time.sleep(SETTLE_SECONDS)
        return (processor_ns(self.process) - before) / count


def connect(port: int, user: str, password: str, database: str = "postgres") -> psycopg.Connection[Any]:
    return psycopg.connect(
        CONNECTION_OPTIONS,
        dbname=database,
        hostaddr=server.HOST,
        port=port,
        user=user,
        password=password,
        autocommit=True,
        prepare_threshold=None,
    )


@contextmanager
def photondb(binary: Path) -> Iterator[SqlServer]:
    port = server.free_port()
    command = [str(program(str(binary.absolute()))), "serve", "--directory", "data", "--no-http-admin"]
    command += ["--driver-port", "0", "--postgres-port", str(port), "--cache-size", str(CACHE_MEGABYTES)]
    with (
        tempfile.TemporaryDirectory() as folder,
        server.serving(command, Path(folder), port) as process,
        connect(port, "admin", "") as connection,
    ):
        yield SqlServer("PhotonDB", process, connection)


@contextmanager
def postgresql() -> Iterator[SqlServer]:
    port = server.free_port()
    with (
        tempfile.TemporaryDirectory() as folder,
        PostgreSQL(program("postgres")).serve(Instance(Path(folder), port, CACHE_MEGABYTES)) as process,
        connect(port, "peers", Path(folder, "password").read_text()) as connection,
    ):
        # Compiling, starting workers and spilling would only add CPU time at this scale.
        connection.execute("SET jit = off; SET max_parallel_workers_per_gather = 0; SET work_mem = '64MB'")
        yield SqlServer("PostgreSQL", process, connection)
