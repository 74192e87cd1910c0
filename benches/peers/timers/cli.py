"""Runs the measurements, and prints a table in Markdown."""

import argparse
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from rethinkdb import r

from peers import server, tables, timers
from peers.command import exit_status, new_parser, positive
from peers.error import BenchmarkError
from peers.files.client import Client
from peers.processor import processor_ns, resident_bytes, wait_until_idle

BATCH_ROWS = 50_000
# The server notices a new setting within a second.
START_SECONDS = 2
TOMORROW = "now() + interval '1 day'"
# The last key is due last.
MAKE_DUE = "UPDATE busy SET at = now() - interval '1 day' + id * interval '1 ms'"
DEFINITIONS = f"""
CREATE TABLE waiting (id int PRIMARY KEY, at timestamptz);
CREATE TABLE busy (id int PRIMARY KEY, at timestamptz);
CREATE TABLE lone (id int PRIMARY KEY, at timestamptz, late_ms float8);
CREATE FUNCTION again(k int) RETURNS timestamptz LANGUAGE sql AS $$ SELECT {TOMORROW} $$;
CREATE FUNCTION note(k int) RETURNS void LANGUAGE sql AS $$
  UPDATE lone SET late_ms = 1000 * extract(epoch FROM clock_timestamp() - at) WHERE id = k
$$"""


@dataclass(frozen=True)
class Running:
    process: int
    client: Client
    driver_port: int

    def sql(self, text: str) -> None:
        self.client.post("sql", {"sql": text})

    def configure(self, table: str, settings: str) -> None:
        self.client.query(f"r.table('{table}').config().update({settings})")

    def fill(self, table: str, rows: int) -> None:
        for start in range(0, rows, BATCH_ROWS):
            last = min(rows, start + BATCH_ROWS) - 1
            self.sql(f"INSERT INTO {table} SELECT n, {TOMORROW} FROM generate_series({start}, {last}) n")

    def cost(self, work: Callable[[], None], count: int) -> tuple[float, float]:
        """The CPU time and the time on the clock for each operation, in µs."""
        wait_until_idle(self.process, 30)
        before, began = processor_ns(self.process), time.perf_counter()
        work()
        return (processor_ns(self.process) - before) / 1000 / count, (time.perf_counter() - began) * 1e6 / count


def main() -> int:
    parser = new_parser(timers.__doc__, runs=3)
    parser.add_argument("--waiting", type=positive, default=1_000_000, metavar="ROWS", help="timers that wait")
    parser.add_argument("--due", type=positive, default=50_000, metavar="ROWS", help="timers that are due at once")
    parser.add_argument("--lone", type=positive, default=100, metavar="ROWS", help="timers that run alone")
    parser.add_argument("--idle", type=positive, default=20, metavar="SECONDS", help="how long the server waits")
    options = parser.parse_args()
    return exit_status(lambda: run(options))


@contextmanager
def serving(binary: Path, folder: str) -> Iterator[Running]:
    port, driver_port = server.free_ports(2)
    command = [str(binary.absolute()), "serve", "--driver-port", str(driver_port), "--http-port", str(port)]
    with server.serving(command, Path(folder), port, "HTTP connections") as process:
        yield Running(process, Client(port), driver_port)


def run(options: argparse.Namespace) -> None:
    print("| work | timers | beside | ratio |\n|---|---:|---|---:|")
    with tempfile.TemporaryDirectory() as folder:
        with serving(options.photondb, folder) as running:
            running.sql(DEFINITIONS)
            running.configure("waiting", "{due: {field: 'at', call: 'again'}}")
            running.fill("waiting", options.waiting)
        report_waiting(options, folder)
        with serving(options.photondb, folder) as running:
            report_due(running, options.due, options.runs)
            report_lone(running, options.lone)
    print(f"\n* medians of {options.runs} turns\n* {tables.machine()}")


def report_waiting(options: argparse.Namespace, folder: str) -> None:
    """After a start, so that the cache has only what the timers have read."""
    costs = []
    for _ in range(2):
        with serving(options.photondb, folder) as running:
            idle_us, _ = running.cost(lambda: time.sleep(options.idle), options.idle)
            costs.append((idle_us, resident_bytes(running.process, "VmRSS") / 1e6))
            running.configure("waiting", "{due: null}")

    for name, unit, (own, other) in zip(("CPU time in each second", "memory"), ("µs", "MB"), zip(*costs, strict=True), strict=True):
        work = f"{name}, while {options.waiting:,} wait"
        print(f"| {work} | {own:,.0f} {unit} | without timers: {other:,.0f} {unit} | {own / other:.1f} |", flush=True)


def report_due(running: Running, rows: int, runs: int) -> None:
    running.configure("busy", "{due: {field: 'at', call: 'again'}}")
    running.fill("busy", rows)
    by_key = min(rows, 3000)
    connection = r.connect(server.HOST, running.driver_port)

    def call_all() -> None:
        running.configure("busy", "{timers_paused: false}")
        while running.client.query(f"r.table('busy').get({rows - 1})('at').lt(r.now())"):
            time.sleep(0.01)

    def update_each() -> None:
        for key in range(by_key):
            r.table("busy").get(key).update({"at": r.now().add(86_400 + key)}).run(connection)

    turns = []
    for _ in range(runs):
        running.configure("busy", "{timers_paused: true}")
        together = running.cost(lambda: running.sql(MAKE_DUE), rows)
        calls = running.cost(call_all, rows)
        if running.client.query("r.table('busy').filter(row => row('at').lt(r.now())).count()"):
            raise BenchmarkError("a timer has not run")
        turns.append((calls, running.cost(update_each, by_key), together))

    for position, name in enumerate(("CPU time", "time")):
        own, single, bulk = (statistics.median(cost[position] for cost in costs) for costs in zip(*turns, strict=True))
        for peer, other in (("an update by key", single), ("a row of one large update", bulk)):
            print(f"| {name} of a due one | {own:.0f} µs | {peer}: {other:.0f} µs | {own / other:.1f} |", flush=True)


def report_lone(running: Running, count: int) -> None:
    running.configure("lone", "{due: {field: 'at', call: 'note'}}")
    time.sleep(START_SECONDS)

    for key in range(count):
        running.sql(f"INSERT INTO lone VALUES ({key}, now() + interval '{20 + key * 37 % 200} ms')")
        time.sleep(0.25)
        while running.client.query(f"r.table('lone').get({key}).hasFields('late_ms').not()"):
            time.sleep(0.05)

    delays = running.client.query("r.table('lone')('late_ms').coerceTo('array')")
    print(f"| the delay of a lone one: median and maximum | {statistics.median(delays):.1f} and {max(delays):.1f} ms | | |")
