"""What the commands of all benchmarks share: options and the exit status."""

import argparse
import signal
import sys
from collections.abc import Callable
from pathlib import Path

from peers.error import BenchmarkError
from peers.options import TARGET


def positive(text: str) -> int:
    number = int(text)
    if number < 1:
        raise argparse.ArgumentTypeError("must be positive")
    return number


def new_parser(description: str | None, runs: int | None = None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--photondb", type=Path, default=TARGET / "release/photondb", help="the program")
    if runs:
        parser.add_argument("--runs", type=positive, default=runs, help="turns, whose median counts")
    return parser


def exit_status(work: Callable[[], None], *client_errors: type[Exception]) -> int:
    """Runs a benchmark, and prints expected errors without a traceback."""
    # Like Ctrl-C, this stops the servers and removes their data.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    expected: tuple[type[Exception], ...] = (BenchmarkError, OSError, *client_errors)
    try:
        work()
    except expected as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0
