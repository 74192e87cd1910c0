"""The command line, which selects one of the two parts."""

import argparse
import math
from pathlib import Path

from rethinkdb.errors import ReqlError

from peers import interfaces
from peers.command import exit_status, new_parser, positive
from peers.interfaces.features import comparison as features
from peers.interfaces.features.cases import FEATURES
from peers.interfaces.requests import comparison as requests
from peers.interfaces.requests.cases import REQUESTS
from peers.interfaces.requests.chat import ROOM_LENGTH, ROOMS_PER_USER
from peers.options import TARGET
from peers.tables import machine


def parse() -> argparse.Namespace:
    parser = new_parser(interfaces.__doc__, runs=3)
    parser.add_argument("--seconds", type=float, default=0.5, help="length of a turn")
    choices = f"of {', '.join(requests.INTERFACES)}; with `--features`, of {', '.join(features.INTERFACES)}"
    parser.add_argument("--interfaces", nargs="+", metavar="NAME", help=choices)

    add = parser.add_argument_group("requests").add_argument
    add("--requests", nargs="+", choices=REQUESTS, default=list(REQUESTS), help="what to send")
    add("--users", nargs="+", choices=requests.USERS, default=list(requests.USERS), help="who sends it")
    add("--peers", nargs="*", choices=[requests.PEER], default=[requests.PEER], help="without a value, none")
    add("--clients", type=positive, default=16, help="connections of each interface")
    add("--rooms", type=positive, default=1000, help=f"rooms with {ROOM_LENGTH} messages each")

    add = parser.add_argument_group("features").add_argument
    add("--features", nargs="*", choices=FEATURES, metavar="NAME", help=f"all, or some of {', '.join(FEATURES)}")
    add("--rows", type=positive, default=1000, help="rows of each table")
    add("--texts", type=positive, help="rows with a text index, instead of `--rows`")
    add("--vectors", type=positive, help="rows with a vector index, instead of `--rows`")
    add("--folder", type=Path, default=TARGET / "interfaces", help="where the SDK is built")

    options = parser.parse_args()
    known = list(requests.INTERFACES if options.features is None else features.INTERFACES)
    options.interfaces = options.interfaces or known
    if not set(options.interfaces) <= set(known):
        parser.error(f"--interfaces must be some of {', '.join(known)}")
    if not 0 < options.seconds < math.inf:
        parser.error("--seconds must be positive")
    if options.rooms <= ROOMS_PER_USER * options.clients:
        parser.error(f"--rooms must be more than {ROOMS_PER_USER} for each client")
    return options


def main() -> int:
    options = parse()
    return exit_status(lambda: run(options), ReqlError)


def run(options: argparse.Namespace) -> None:
    (requests if options.features is None else features).compare(options)
    print(f"Every answer was right. Medians of {options.runs} turns of {options.seconds} s; {machine()}")
