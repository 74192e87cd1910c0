"""The part `many`: different live queries, each with a key or a topic of its own."""

import argparse
import math
import random
from contextlib import closing

from peers.audience.crowd import Crowd
from peers.audience.readers import SocketReader, User
from peers.audience.servers import ROOM_SIZE, PhotonDB, clock_us, photondb, token_of
from peers.error import BenchmarkError
from peers.processor import processor_ns
from peers.steady.usage import memory_bytes
from peers.tables import duration, grid, rounded

QUERIES_PER_USER = 100
WRITES_MAX = 2000
SELECTIONS = {
    "by key": "get(NUMBER)",
    "by a value of an index": "getAll(NUMBER, {index: 'topic'})",
    "sorted list": "getAll(NUMBER, {index: 'topic'}).orderBy(r.desc('clock')).limit(10)",
}
HEADINGS = ["live query", "CPU to open", "memory of each", "write with none open", "write that reaches one", "ratio"]


def many(options: argparse.Namespace) -> None:
    print(f"## {options.queries:,} different live queries\n", flush=True)
    rows = []
    for title, selection in SELECTIONS.items():
        with photondb(options.photondb, math.ceil(options.queries / QUERIES_PER_USER), index="topic") as server:
            rows.append([title, *measure(server, selection, options.queries)])
    print(grid(HEADINGS, rows), end="\n\n", flush=True)


def measure(server: PhotonDB, selection: str, count: int) -> list[str]:
    def insert(key: int, user: int) -> None:
        server.writer.insert([{"clock": clock_us(), "id": key, "room": user // ROOM_SIZE, "topic": key}], "soft")

    # The first round warms the server up. Neither uses a key that a query will follow.
    targets = random.Random(1).sample(range(count), min(count, WRITES_MAX))
    for first_key in (count, 2 * count):
        start_ns = processor_ns(server.process)
        for target in targets:
            insert(first_key + target, target // QUERIES_PER_USER)
        alone_ns = (processor_ns(server.process) - start_ns) / len(targets)

    queries = [f"r.table('messages').{selection.replace('NUMBER', str(number))}.changes()" for number in range(count)]
    readers = [
        SocketReader(server.port, User(token_of(user), user // ROOM_SIZE, queries[first : first + QUERIES_PER_USER]))
        for user, first in enumerate(range(0, count, QUERIES_PER_USER))
    ]
    with closing(Crowd(server, readers)) as crowd:
        empty_bytes, start_ns = memory_bytes(server.process), processor_ns(server.process)
        crowd.join()
        open_ns = (processor_ns(server.process) - start_ns) / count
        query_bytes = (memory_bytes(server.process) - empty_bytes) / count

        start_ns = processor_ns(server.process)
        for target in targets:
            user = target // QUERIES_PER_USER
            received = readers[user].received
            insert(target, user)
            crowd.pending += 1
            crowd.wait()
            if readers[user].received != received + 1 or crowd.pending:
                raise BenchmarkError(f"the row {target} has not reached exactly its own query")
        reaching_ns = (processor_ns(server.process) - start_ns) / len(targets)

    memory = f"{rounded(query_bytes / 1000)} kB"
    return [duration(open_ns), memory, duration(alone_ns), duration(reaching_ns), f"{reaching_ns / alone_ns:.2f}"]
