"""Runs the selected parts, each of which prints its tables in Markdown."""

import argparse
import resource

from peers import audience
from peers.audience.many import QUERIES_PER_USER, many
from peers.audience.rooms import rooms, stalled
from peers.audience.storm import storm
from peers.command import exit_status, new_parser, positive
from peers.error import BenchmarkError
from peers.tables import machine

PARTS = {"rooms": rooms, "stalled": stalled, "many": many, "storm": storm}
# The server closes a connection that accepts nothing for a minute.
STALLED_SECONDS_MAX = 40
SPARE_FILES = 100


def main() -> int:
    parser = new_parser(audience.__doc__)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS), help="what to measure")
    parser.add_argument("--interfaces", action="store_true", help="repeat the feed of `rooms` through each interface")
    parser.add_argument("--redis-server", default="redis-server", help="the program of Redis; skipped if missing")
    parser.add_argument("--users", type=positive, default=5000, help="connected users, except in `many`")
    parser.add_argument("--queries", type=positive, default=100_000, help="live queries of `many`")
    parser.add_argument("--rate", type=positive, default=20_000, help="deliveries in a second")
    parser.add_argument("--seconds", type=positive, default=4, help="length of the deliveries for each row")
    options = parser.parse_args()
    if "stalled" in options.parts and options.seconds > STALLED_SECONDS_MAX:
        parser.error(f"readers can be stalled for at most {STALLED_SECONDS_MAX} seconds")
    return exit_status(lambda: run(options))


def run(options: argparse.Namespace) -> None:
    # The servers inherit the limit.
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    connections = (options.queries // QUERIES_PER_USER if part == "many" else options.users for part in options.parts)
    if (files := max(connections) + SPARE_FILES) > files_max:
        raise BenchmarkError(f"this needs {files:,} open files, but `ulimit -Hn` is {files_max:,}")

    for part in dict.fromkeys(options.parts):
        PARTS[part](options)
    print(f"Every delivery has arrived; {machine()}")
