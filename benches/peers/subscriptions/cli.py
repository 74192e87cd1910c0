"""Runs the comparison, and prints a table in Markdown."""

import argparse
import random
from statistics import median

import websocket

from peers import subscriptions
from peers.command import exit_status, new_parser, positive
from peers.subscriptions.chat import serving


def main() -> int:
    parser = new_parser(subscriptions.__doc__, runs=7)
    parser.add_argument("--users", type=positive, default=100_000, help="subscribed users of the second server")
    parser.add_argument("--inserts", type=positive, default=2000, help="inserts of a turn")
    options = parser.parse_args()
    return exit_status(lambda: run(options), websocket.WebSocketException)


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
