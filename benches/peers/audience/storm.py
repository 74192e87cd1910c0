"""The part `storm`: all users connect at once, as after a deploy, while a writer goes on."""

import argparse
import itertools
import math
import multiprocessing
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from multiprocessing.connection import Connection

from peers.audience.crowd import Crowd, percentile
from peers.audience.readers import DriverWriter
from peers.audience.rooms import FEED, LIST, Case
from peers.audience.servers import TEXT, clock_us, photondb
from peers.error import BenchmarkError
from peers.tables import duration, grid

WRITES_PER_SECOND = 100
CALM_SECONDS_MAX = 2
HEADINGS = ["live query", "until all are subscribed", "99 % of writes before", "99 % meanwhile", "longest"]


def storm(options: argparse.Namespace) -> None:
    print(f"## {options.users:,} users at once, beside {WRITES_PER_SECOND} writes in a second\n", flush=True)
    print(grid(HEADINGS, [measure(case, options) for case in (FEED, LIST)]), end="\n\n", flush=True)


def measure(case: Case, options: argparse.Namespace) -> list[str]:
    with photondb(options.photondb, options.users) as server:
        case.load(server, options.users)
        with (
            steady_writer(server.writer.port) as writer,
            closing(Crowd(server, case.readers(server.port, options.users))) as crowd,
        ):
            time.sleep(min(options.seconds, CALM_SECONDS_MAX))
            start = time.monotonic()
            for reader in crowd.readers:
                crowd.connect(reader)
            crowd.wait()
            end = time.monotonic()
            writer.send(end)
            writes: list[tuple[float, float]] = writer.recv()

            # One message for each room shows that the subscriptions work.
            crowd.deliver(len(crowd.listeners), 0)
            crowd.check()

    before = [latency for due, latency in writes if due < start]
    during = [latency for due, latency in writes if due >= start]
    times = [end - start, percentile(before, 0.99), percentile(during, 0.99), max(during)]
    return [case.title, *(duration(1e9 * seconds) for seconds in times)]


@contextmanager
def steady_writer(port: int) -> Iterator[Connection]:
    """Writes in a process of its own, because this one is busy with the storm."""
    ours, theirs = multiprocessing.Pipe()
    process = multiprocessing.Process(target=write_steadily, args=(port, theirs))
    process.start()
    theirs.close()
    try:
        ours.recv()
        yield ours
    except EOFError as error:
        raise BenchmarkError("the writer has failed") from error
    finally:
        process.kill()
        process.join()


def write_steadily(port: int, pipe: Connection) -> None:
    """Writes to a room without members, until the time that it receives. Answers with the times and latencies.

    A write counts from when it was due, so a stall also counts for those that queue behind it.
    """
    writer = DriverWriter(port)
    start, end = time.monotonic(), math.inf
    pipe.send("started")
    writes = []
    for number in itertools.count():
        due = start + number / WRITES_PER_SECOND
        time.sleep(max(0, due - time.monotonic()))
        writer.insert([{"clock": clock_us(), "room": -1, "text": TEXT}], "hard")
        writes.append((due, time.monotonic() - due))
        if pipe.poll():
            end = pipe.recv()
        if due >= end:
            break
    pipe.send(writes)
