"""The tables. The server computes their rows from the keys, and so do the checks of the answers."""

import math
import secrets
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from rethinkdb import r

from peers.audience.servers import PhotonDB
from peers.server import HOST

LOAD_BATCH_ROWS = 50_000
USER, PASSWORD = "ann", secrets.token_hex()

DEVICES = 100
READING_INTERVAL_SECONDS = 10
VALUES = 41
# The numbers of different words at each position of a text, so that there are common and rare ones.
VOCABULARIES = [3, 5, 7, 11, 13, 17, 29, 53, 97, 199, 503, 1009, 2003, 5003, 10007, 20011]
DIMENSIONS = 128
# Like embeddings, the vectors vary in fewer ways than they have dimensions.
FREQUENCIES = [math.sqrt(prime) for prime in (2, 3, 5, 7, 11, 13, 17, 19)]
WAVES = [(FREQUENCIES[phase % len(FREQUENCIES)], phase) for phase in range(DIMENSIONS)]


def driver_connection(server: PhotonDB, user: str = "admin", password: str = "") -> Any:
    return r.connect(HOST, server.driver_port, user=user, password=password)


def value_of(key: int) -> int:
    return key % VALUES


def word_of(key: int, vocabulary: int) -> str:
    return f"w{vocabulary}x{key % vocabulary}"


def vector_of(key: int) -> list[float]:
    return [round(math.sin(key * frequency + phase), 6) for frequency, phase in WAVES]


@dataclass(frozen=True)
class Table:
    name: str
    columns: str
    # The values of a row in SQL, from its key `n`.
    values: list[str]
    indexes: dict[str, Callable[[Any], object]]

    def create(self, server: PhotonDB, rows: int) -> None:
        server.sql(f"CREATE TABLE {self.name} (id int PRIMARY KEY, {self.columns})")
        for start in range(0, rows, LOAD_BATCH_ROWS):
            self.insert(server, f"generate_series({start}, {min(start + LOAD_BATCH_ROWS, rows) - 1})")
        with driver_connection(server) as connection:
            for name, function in self.indexes.items():
                r.table(self.name).index_create(name, function).run(connection)
            # The driver cannot be interrupted cleanly while it waits.
            server.wait_for_index_builds()
            r.table(self.name).index_wait().run(connection)

    def insert(self, server: PhotonDB, keys: str) -> None:
        server.sql(f"INSERT INTO {self.name} SELECT n, {', '.join(self.values)} FROM {keys} n")


READINGS = Table(
    "readings",
    "device int NOT NULL, at timestamptz NOT NULL, value int NOT NULL, checks int NOT NULL",
    [f"n % {DEVICES}", f"to_timestamp(n::float8 * {READING_INTERVAL_SECONDS})", f"n % {VALUES}", "0"],
    {"device": lambda row: row["device"], "at": lambda row: row["at"]},
)
ARTICLES = Table(
    "articles",
    "body text",
    [" || ".join(["'only' || n", *(f"' w{size}x' || (n % {size})" for size in VOCABULARIES)])],
    {"words": lambda row: {"text": row["body"]}},
)
POINTS = Table(
    "points",
    f"title text, embedding vector({DIMENSIONS})",
    [
        "'Point ' || n",
        f"ARRAY[{', '.join(f'sin(n * {frequency}::float8 + {phase})' for frequency, phase in WAVES)}]::vector",
    ],
    {"near": lambda row: {"vector": row["embedding"], "dimensions": DIMENSIONS}},
)
