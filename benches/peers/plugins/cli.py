"""Runs the measurements, and prints a table in Markdown."""

import argparse
import statistics
import tempfile
from pathlib import Path
from typing import Any

from rethinkdb import r

from peers import plugins, server, tables
from peers.command import exit_status, new_parser, positive
from peers.error import BenchmarkError
from peers.processor import processor_ns

MODULE = (
    b"\0asm\x01\0\0\0"
    b"\x01\x0b\x02\x60\x01\x7f\x01\x7f\x60\x01\x7c\x01\x7c"  # Types: (i32) -> i32 and (f64) -> f64.
    b"\x03\x03\x02\x00\x01"  # A function of each type.
    b"\x05\x03\x01\x00\x01"  # A memory of 64 KiB.
    b"\x07\x20\x03\x06memory\x02\x00\x0cphoton_alloc\x00\x00\x04same\x00\x01"  # Exports.
    b"\x0a\x0b\x02\x04\x00\x20\x00\x0b\x04\x00\x20\x00\x0b"  # Both functions are `local.get 0`.
)
CODES = {"WebAssembly": MODULE, "JavaScript": "const same = (number) => number"}
SHARED_CALLS_PER_FRESH_CALL = 20


def main() -> int:
    parser = new_parser(plugins.__doc__, runs=5)
    parser.add_argument("--calls", type=positive, default=50_000, help="calls with a fresh instance in each turn")
    options = parser.parse_args()
    return exit_status(lambda: run(options), r.ReqlError)


def run(options: argparse.Namespace) -> None:
    port = server.free_port()
    command = [str(options.photondb.absolute()), "serve", "--no-http-admin", "--driver-port", str(port)]
    with (
        tempfile.TemporaryDirectory() as folder,
        server.serving(command, Path(folder), port) as process,
        r.connect(server.HOST, port) as connection,
    ):
        Benchmark(process, connection).report(options.calls, options.runs)
    print(f"\n* medians of {options.runs} turns\n* {tables.machine()}")


class Benchmark:
    def __init__(self, process: int, connection: Any) -> None:
        self.process = process
        self.connection = connection

    def report(self, calls: int, runs: int) -> None:
        r.table_create("hooked", durability="soft").run(self.connection)
        functions: dict[str, Any] = {"a ReQL function, for comparison": lambda number: number}
        for name, code in CODES.items():
            declared = {"same": {"parameters": ["number"], "result": "number"}}
            manifest = {"name": name, "version": "1.0.0", "abi": 1, "functions": declared, "code": code}
            self.measure(r.db("rethinkdb").table("plugins").insert(manifest)["first_error"].default(None), None)
            functions[name] = r.js(f"plugin:{name}.same")
        print("| a trivial call | in a query | in a hook, with a fresh instance |\n|---|---:|---:|")
        for name, function in functions.items():
            cells = []
            for work, count in ((self.query, calls * SHARED_CALLS_PER_FRESH_CALL), (self.hook, calls)):
                turns = [work(total(count, function), count) - work(total(count, None), count) for _ in range(runs)]
                cells.append(f"{statistics.median(turns) / count / 1000:.2f} µs")
            print(f"| {name} | {' | '.join(cells)} |", flush=True)

    def query(self, term: Any, count: int) -> int:
        return self.measure(term, sum(range(count)))

    def hook(self, term: Any, count: int) -> int:
        table = r.table("hooked")
        table.set_write_hook(lambda _context, _old, row: row.merge({"sum": term})).run(self.connection)
        return self.query(table.insert({}, return_changes=True)["changes"][0]["new_val"]["sum"], count)

    def measure(self, query: Any, expected: object) -> int:
        """The CPU time of the server in nanoseconds."""
        before = processor_ns(self.process)
        answer = query.run(self.connection)
        if answer != expected:
            raise BenchmarkError(f"expected {expected}, but the server answered {answer}")
        return processor_ns(self.process) - before


def total(count: int, function: Any) -> Any:
    """The sum of the numbers below `count`, each of which passes through the function, if there is one."""
    return r.range(count).sum(lambda number: number if function is None else number.do(function))
