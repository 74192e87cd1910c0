"""The workloads. Each yields the names of its measurements, with the nanoseconds of each server."""

import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from peers.error import BenchmarkError
from peers.sql.servers import SqlServer

Measurements = Iterator[tuple[str, list[float]]]

# The accounts of pgbench's scale 1, and the rows of one COPY.
ROWS = 100_000
ITEMS = "(id bigint PRIMARY KEY, amount integer, name text)"
INSERT = f"\\set id random(1, {2**53})\nINSERT INTO items VALUES (:id, 7, 'the name of an item');"
UPDATE = f"\\set id random(1, {ROWS})\nUPDATE pgbench_accounts SET bid = bid + 1 WHERE aid = :id;"
# The name, pgbench's protocol, and a built-in script or the text of another.
SCRIPTS = [
    ("point read, prepared", "prepared", "select-only"),
    ("point read, as text", "simple", "select-only"),
    ("insert, prepared", "prepared", INSERT),
    ("update, prepared", "prepared", UPDATE),
    ("pgbench's default script, as text", "simple", "tpcb-like"),
    ("pgbench's default script, prepared", "prepared", "tpcb-like"),
]
BALANCES = {"accounts": "abalance", "tellers": "tbalance", "branches": "bbalance", "history": "delta"}


@dataclass(frozen=True)
class Comparison:
    servers: list[SqlServer]
    runs: int
    seconds: int
    clients: int

    def medians(self, work: Callable[[SqlServer], int], setup: str = "") -> list[float]:
        turns = []
        for _ in range(self.runs):
            self.execute(setup)
            turns.append([server.measure_ns(work) for server in self.servers])
        return [median(times) for times in zip(*turns, strict=True)]

    def execute(self, statements: str) -> None:
        for server in self.servers:
            server.connection.execute(statements)

    def transactions(self) -> Measurements:
        self.execute(f"CREATE TABLE items {ITEMS}")
        for server in self.servers:
            server.pgbench(["--initialize", "--quiet"])
        for name, protocol, script in SCRIPTS:
            yield name, self.medians(partial(self.run_script, protocol, script))
        for server in self.servers:
            sums = {server.rows(f"SELECT sum({column}) FROM pgbench_{table}")[0] for table, column in BALANCES.items()}
            if len(sums) != 1:
                raise BenchmarkError(f"the balances of {server.name} differ: {sums}")

    def run_script(self, protocol: str, script: str, server: SqlServer) -> int:
        arguments = ["--no-vacuum", f"--protocol={protocol}", f"--time={self.seconds}", f"--client={self.clients}"]
        report = server.pgbench([*arguments, "--file=-" if ";" in script else f"--builtin={script}"], script)
        count = re.search(r"actually processed: ([1-9]\d*)", report)
        if count is None:
            raise BenchmarkError(f"{server.name} has completed no transaction:\n{report}")
        return int(count[1])

    def copy(self) -> Measurements:
        rows = "".join(f"{row}\t{row % 1000}\tthe name of item {row}\n" for row in range(ROWS)).encode()
        setup = f"DROP TABLE IF EXISTS copies; CREATE TABLE copies {ITEMS}"
        yield "`COPY`, for each row", self.medians(partial(load, "copies", rows), setup)

    def tpch(self, folder: Path) -> Measurements:
        # These tables are larger than a transaction of PhotonDB may be.
        self.execute("SET photondb.atomic = off")
        self.execute((folder / "schema.sql").read_text())
        for server in self.servers:
            for table in sorted(folder.glob("*.tbl")):
                load(table.stem, table.read_bytes(), server)
        self.execute("VACUUM ANALYZE")
        all_times = []
        for file in sorted(folder.glob("[0-9]*.sql")):
            query = file.read_text()
            # This also fills the caches.
            ours, theirs = (Counter(server.rows(query)) for server in self.servers)
            if ours != theirs:
                raise BenchmarkError(f"the answers to {file.name} differ: {ours - theirs} and {theirs - ours}")
            all_times.append(self.medians(partial(run_query, query)))
            yield f"TPC-H {file.stem}", all_times[-1]
        yield "TPC-H in total", [sum(times) for times in zip(*all_times, strict=True)]


def load(table: str, rows: bytes, server: SqlServer) -> int:
    cursor = server.connection.cursor()
    with cursor.copy(f"COPY {table} FROM STDIN") as copy:
        copy.write(rows)
    return cursor.rowcount


def run_query(query: str, server: SqlServer) -> int:
    server.rows(query)
    return 1
