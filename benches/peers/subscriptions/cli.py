"""Runs the comparison, and prints a table in Markdown."""

import argparse
import random
import signal
import sys
from pathlib import Path
from statistics import median

import websocket

from peers import subscriptions
from peers.error import BenchmarkError
from peers.options import TARGET
from peers.subscriptions.chat import serving


def main() -> int:
    parser = argparse.ArgumentParser(
        description=subscriptions.__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--photondb", type=Path, default=TARGET / "release/photondb", help="a program with SQL")
    parser.add_argument("--users", type=int, default=100_000, help="subscribed users of the second server")
    parser.add_argument("--inserts", type=int, default=2000, help="inserts of a turn")
    parser.add_argument("--runs", type=int, default=7, help="turns of each server, whose median counts")
    options = parser.parse_args()
    if min(options.users, options.inserts, options.runs) < 1:
        parser.error("numbers must be positive")
    # Like Ctrl-C, this stops the servers and removes their data.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        run(options)
    except (BenchmarkError, OSError, websocket.WebSocketException) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def run(options: argparse.Namespace) -> None:
    chance = random.Random(1)
    with serving(options.photondb, options.users) as many, serving(options.photondb, 1) as one:
        cases = [(one, 1, 1), (many, options.users, 1), (many, options.users, options.users)]
        turns = [
            [chat.insert_ns(chance.choices(range(writers), k=options.inserts)) for chat, _, writers in cases]
            for _ in range(options.runs)
        ]
        costs = [median(times) for times in zip(*turns, strict=True)]
        print("| subscribed users | users who write | CPU for an insert | ratio | memory |\n|---:|---:|---:|---:|---:|")
        for (chat, users, writers), cost in zip(cases, costs, strict=True):
            memory = chat.memory_megabytes()
            print(f"| {users:,} | {writers:,} | {cost / 1000:.0f} µs | {cost / costs[0]:.2f} | {memory:,.0f} MB |")
