"""Runs the load against each product, and prints tables in Markdown."""

import argparse
import math
import os
import tempfile
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from peers import steady
from peers.client import Client
from peers.command import exit_status, new_parser, positive
from peers.contestant import Contestant
from peers.documents import DOCUMENT_BYTES
from peers.products.installed import find_all
from peers.products.interface import DocumentConnection, ScanConnection
from peers.steady.load import Load
from peers.steady.usage import disk_bytes, memory_bytes
from peers.tables import duration, machine

PEERS = ["postgresql", "mongodb"]
PERIODS = 10
# By the period in which they begin.
EVENTS = {3: "index", 6: "backup"}
DATA_PER_CACHE = 10
HEADING = "| until | median | 99 % | 99.9 % | longest | memory | disk | event |\n|---:" + "|---:" * 6 + "|---|"


def main() -> int:
    parser = new_parser(steady.__doc__)
    parser.add_argument("--peers", nargs="*", choices=PEERS, default=PEERS, help="without a value, PhotonDB runs alone")
    parser.add_argument("--seconds", type=positive, default=600, help="length of the load for each product")
    parser.add_argument("--rate", type=positive, default=1000, help="requests in a second")
    parser.add_argument("--clients", type=positive, default=8, help="connections that share them")
    parser.add_argument("--size", type=positive, default=640_000, help="documents at the start")
    parser.add_argument("--directory", type=Path, help="a folder on a disk, instead of that for temporary files")
    options = parser.parse_args()
    if options.seconds * options.rate < PERIODS:
        parser.error(f"there must be at least {PERIODS} requests")
    return exit_status(lambda: run(options))


def run(options: argparse.Namespace) -> None:
    products = find_all(options.peers, options.photondb)
    for product in products:
        with ExitStack() as stack:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.directory))).resolve()
            # The first client builds the index and takes the backup.
            clients = [stack.enter_context(Client()) for _ in range(options.clients + 1)]
            contestant = Contestant(product, folder, clients, options.size)
            with contestant.running(options.size * DOCUMENT_BYTES // DATA_PER_CACHE // 10**6):
                contestant.load()
                contestant.set_connections(len(clients))
                os.sync()
                print(f"## {product.name} {contestant.call('version')}\n\n{HEADING}", flush=True)
                print(*measure(contestant, options.seconds, options.rate), "", sep="\n", flush=True)
    print(f"{options.rate:,} requests in a second on {options.size:,} documents; {machine()}")


def measure(contestant: Contestant, seconds: int, rate: int) -> list[str]:
    operator, *clients = contestant.clients
    start = time.monotonic() + 1
    count = seconds * rate
    loads = [
        client.call(contestant.product, Load(range(first, count, len(clients)), start, rate, contestant.size))
        for first, client in enumerate(clients)
    ]
    events = {}
    usage = []
    for period in range(PERIODS):
        if period in EVENTS:
            events[period] = operator.call(contestant.product, partial(run_event, EVENTS[period]))
        time.sleep(max(0, start + (period + 1) * seconds / PERIODS - time.monotonic()))
        usage.append((memory_bytes(contestant.process), disk_bytes(contestant.folder / "data")))
    latencies = [0.0] * count
    for first, load in enumerate(loads):
        latencies[first :: len(clients)] = load.result()
    lines = []
    for period, sizes in enumerate(usage):
        part = latencies[count * period // PERIODS : count * (period + 1) // PERIODS]
        event = events[period].result() if period in events else ""
        lines.append(line(f"{(period + 1) * seconds / PERIODS:g} s", part, sizes, event))
    return [*lines, line("all", latencies, tuple(map(max, zip(*usage, strict=True))), "")]


def run_event(name: str, connection: ScanConnection) -> str:
    assert isinstance(connection, DocumentConnection)
    start = time.monotonic_ns()
    if name == "index":
        connection.add_index("score")
    elif not connection.back_up():
        return "no backup: its program is missing"
    return f"{name} in {duration(time.monotonic_ns() - start)}"


def line(title: str, latencies: list[float], sizes: tuple[int, ...], event: str) -> str:
    ordered = sorted(latencies)
    times = [duration(1e9 * ordered[math.ceil(share * len(ordered)) - 1]) for share in (0.5, 0.99, 0.999, 1)]
    cells = [title, *times, *(f"{size / 1e6:,.0f} MB" for size in sizes), event]
    return f"| {' | '.join(cells)} |"
