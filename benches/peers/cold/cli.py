"""Runs the measurements, and prints tables in Markdown."""

import argparse
import os
import random
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import duckdb
import psycopg

from peers import cold, server, tables
from peers.command import exit_status, new_parser, positive
from peers.error import BenchmarkError
from peers.processor import processor_ns
from peers.sql.servers import SqlServer, connect

QUERIES = {
    "sum": "SELECT sum(amount) FROM {}",
    "filter and count": "SELECT count(*) FROM {} WHERE amount > 900",
    "sum in 50 groups": "SELECT city, sum(amount) FROM {} GROUP BY city ORDER BY city",
}
WORDS_PER_ROW = 105
# Lets the work that follows a start end.
SETTLE_SECONDS = 1.5


def main() -> int:
    parser = new_parser(cold.__doc__, runs=3)
    parser.add_argument("--rows", type=positive, default=500_000, help="documents of 1 kB")
    options = parser.parse_args()
    return exit_status(lambda: run(options), subprocess.CalledProcessError, psycopg.Error, duckdb.Error)


def run(options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory() as folder:
        benchmark = Benchmark(options.photondb.absolute(), Path(folder))
        benchmark.flush(options.rows)
        benchmark.aggregates(options.runs)
    print(f"\n* {options.rows:,} rows, medians of {options.runs} turns, DuckDB {duckdb.__version__}")
    print(f"* {tables.machine()}")


class Benchmark:
    def __init__(self, binary: Path, folder: Path) -> None:
        self.binary = str(binary)
        self.folder = folder
        self.driver_port = str(server.free_port())

    @contextmanager
    def serve(self) -> Iterator[SqlServer]:
        port = server.free_port()
        command = [self.binary, "serve", "--directory", "data", "--storage-root", "cold", "--no-http-admin"]
        command += ["--driver-port", self.driver_port, "--postgres-port", str(port), "--cache-size", "1024"]
        with server.serving(command, self.folder, port) as process, connect(port, "admin", "") as connection:
            yield SqlServer("PhotonDB", process, connection)

    def data_file_bytes(self) -> int:
        """The size after a compaction, which an idle server would begin by itself."""
        command = [self.binary, "admin", "compact", "--connect", f"{server.HOST}:{self.driver_port}"]
        subprocess.run(command, env={}, stdout=subprocess.DEVNULL, check=True)
        return (self.folder / "data/data").stat().st_size

    def flush(self, rows: int) -> None:
        with self.serve() as ours:
            load(ours, "small", 100)
            load(ours, "events", rows)
            hot_bytes = self.data_file_bytes()
            start = time.perf_counter()
            file_bytes = sum(row[-1] for row in ours.rows("FLUSH ALL"))
            seconds = time.perf_counter() - start
            cold_bytes = self.data_file_bytes()
        print("| data file before | after the flush | ratio | Parquet files | flush |\n|---:|---:|---:|---:|---:|")
        sizes = f"{hot_bytes / 1e6:.1f} MB | {cold_bytes / 1e6:.1f} MB | {cold_bytes / hot_bytes:.2f}"
        print(f"| {sizes} | {file_bytes / 1e6:.1f} MB | {seconds:.1f} s |\n", flush=True)

    def aggregates(self, runs: int) -> None:
        print("| first query | PhotonDB CPU | DuckDB CPU | ratio | PhotonDB elapsed | DuckDB elapsed | ratio |")
        print("|---|" + "---:|" * 6)
        for name, query in QUERIES.items():
            medians = [statistics.median(times) for times in zip(*(self.turn(query) for _ in range(runs)), strict=True)]
            pairs = zip(medians[:2], medians[2:], strict=True)
            cells = (f"{ours / 1e6:.1f} ms | {theirs / 1e6:.1f} ms | {ours / theirs:.1f}" for ours, theirs in pairs)
            print(f"| {name} | {' | '.join(cells)} |", flush=True)

    def turn(self, query: str) -> list[int]:
        """The CPU time and the elapsed time of PhotonDB, and then those of DuckDB, in nanoseconds."""
        with self.serve() as ours:
            ours.rows(query.format("small"))
            time.sleep(SETTLE_SECONDS)
            our_answer, our_times = measure(ours.process, ours.connection, query.format("events"))
        with duckdb.connect(config={"autoinstall_known_extensions": False}) as theirs:
            theirs.execute("SET file_search_path = ?", [str(self.folder / "cold/local/test")])
            theirs.execute(query.format("'small/*.parquet'")).fetchall()
            their_answer, their_times = measure(os.getpid(), theirs, query.format("'events/*.parquet'"))
        if our_answer != their_answer:
            raise BenchmarkError(f"the answers to `{query}` differ")
        return our_times + their_times


def load(ours: SqlServer, table: str, rows: int) -> None:
    generator = random.Random(1)
    words = [generator.randbytes(4).hex() for _ in range(5000)]
    ours.connection.execute("SET photondb.atomic = off")
    ours.connection.execute(
        f"CREATE SHARED TABLE {table} (id int PRIMARY KEY, city text, amount int, body text) STORAGE local"
    )
    with ours.connection.cursor().copy(f"COPY {table} FROM STDIN") as copy:
        for key in range(rows):
            body = " ".join(generator.choices(words, k=WORDS_PER_ROW))
            copy.write(f"{key}\tcity {generator.randrange(50)}\t{generator.randrange(1000)}\t{body}\n")


def measure(
    process: int, connection: psycopg.Connection[Any] | duckdb.DuckDBPyConnection, query: str
) -> tuple[list[Any], list[int]]:
    before_ns = processor_ns(process)
    start_ns = time.perf_counter_ns()
    answer = connection.execute(query).fetchall()
    elapsed_ns = time.perf_counter_ns() - start_ns
    return answer, [processor_ns(process) - before_ns, elapsed_ns]
