"""Runs SQL in PostgreSQL and DuckDB. Reads requests as lines of JSON, and answers each with a line."""

import json
import os
import sys
import time
from pathlib import Path
from typing import Any, Protocol

import duckdb
import psycopg


class Peer(Protocol):
    def run(self, statement: str) -> list[Any]:
        """Returns the rows of a query."""

    def processor_seconds(self) -> float:
        """The processor time that the database has used."""


class PostgreSQL:
    def __init__(self, connection: str) -> None:
        self.connection = psycopg.connect(connection, autocommit=True)
        row = self.connection.execute("SHOW data_directory").fetchone()
        assert row is not None
        self.process = int((Path(row[0]) / "postmaster.pid").read_text().split()[0])

    def run(self, statement: str) -> list[Any]:
        cursor = self.connection.execute(statement)
        return cursor.fetchall() if cursor.description else []

    def processor_seconds(self) -> float:
        # The server has a process for each connection and for each background task.
        children = Path(f"/proc/{self.process}/task/{self.process}/children").read_text().split()
        return sum(seconds_of(process) for process in [self.process, *map(int, children)])


class DuckDB:
    def __init__(self, folder: str) -> None:
        self.connection = duckdb.connect(os.path.join(folder, "series.duckdb"))
        self.connection.execute("SET TimeZone = 'UTC'")

    def run(self, statement: str) -> list[Any]:
        return self.connection.execute(statement).fetchall()

    def processor_seconds(self) -> float:
        return time.process_time()


def seconds_of(process: int) -> float:
    """The processor time of a process and its former children. 0 if it has ended."""
    try:
        statistics = Path(f"/proc/{process}/stat").read_text()
    except FileNotFoundError:
        return 0
    ticks = statistics.rpartition(")")[2].split()[11:15]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def answer(peer: Peer, statements: list[str]) -> dict[str, Any]:
    rows: list[Any] = []
    before, start = peer.processor_seconds(), time.perf_counter()
    for statement in statements:
        rows = peer.run(statement)
    seconds = time.perf_counter() - start
    return {"seconds": seconds, "processor_seconds": peer.processor_seconds() - before, "rows": rows}


def main() -> None:
    peers: dict[str, Peer] = {}
    for line in sys.stdin:
        request = json.loads(line)
        name = request["peer"]
        try:
            if "connect" in request:
                peers[name] = (PostgreSQL if name == "PostgreSQL" else DuckDB)(request["connect"])
                reply: dict[str, Any] = {"seconds": 0, "processor_seconds": 0, "rows": []}
            else:
                reply = answer(peers[name], request["statements"])
        except (psycopg.Error, duckdb.Error, OSError) as error:
            reply = {"error": str(error)}
        print(json.dumps(reply), flush=True)


main()
