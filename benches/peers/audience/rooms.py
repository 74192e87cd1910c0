"""The parts `rooms` and `stalled`: deliveries to users who each follow their room."""

import argparse
import math
import shutil
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from peers.audience.crowd import Crowd, percentile
from peers.audience.readers import (
    DriverReader,
    EventReader,
    GraphqlReader,
    Reader,
    RedisReader,
    SocketReader,
    SqlReader,
    User,
)
from peers.audience.servers import ROOM_SIZE, PhotonDB, Server, photondb, redis, token_of
from peers.processor import processor_ns
from peers.steady.usage import memory_bytes
from peers.tables import duration, grid, rounded

LIST_LENGTH = 50
BURST_LENGTH = 10
# Several times what the buffers of a narrow connection hold, but less than the queue of a changefeed.
FILLER, FILLERS = "x" * 32_000, 8


@dataclass(frozen=True)
class Case:
    title: str
    terms: str = "changes()"
    initial_rows: int = 0
    messages_per_write: int = 1
    reader: type[Reader] = SocketReader

    def readers(self, port: int, users: int) -> Iterator[Reader]:
        for user in range(users):
            room = user // ROOM_SIZE
            query = f"r.table('messages').getAll({room}, {{index: 'room'}}).{self.terms}"
            yield self.reader(port, User(token_of(user), room, [query], self.initial_rows))

    def load(self, server: PhotonDB, users: int) -> None:
        """Gives each room twice the messages that its readers begin with."""
        if self.initial_rows:
            for room in range(math.ceil(users / ROOM_SIZE)):
                server.writer.insert(server.messages(room, 2 * self.initial_rows), "soft")
            server.run("r.table('messages').sync()")


FEED = Case("feed")
LIST = Case(
    f"sorted list of {LIST_LENGTH}",
    f"orderBy(r.desc('clock')).limit({LIST_LENGTH}).changes({{includeInitial: true}})",
    LIST_LENGTH,
)
BURST = Case(f"feed, {BURST_LENGTH} changes in a write", messages_per_write=BURST_LENGTH)
INTERFACES = [
    Case("/api/ws"),
    Case("server-sent events", reader=EventReader),
    Case("GraphQL", reader=GraphqlReader),
    Case("SQL", reader=SqlReader),
    Case("driver's port", reader=DriverReader),
]
# Requests whose answers say if the build lacks an interface.
PROBES: dict[type[Reader], tuple[str, object]] = {
    GraphqlReader: ("/api/graphql/test", {"query": "{ __typename }"}),
    SqlReader: ("/api/sql", {"sql": "SELECT 1"}),
}
HEADINGS = ["CPU to join", "memory of a user", "CPU of a delivery", "÷ Redis", "median delay", "99 %"]


@dataclass(frozen=True)
class Figures:
    join_ns: float
    user_bytes: float
    delivery_ns: float
    delays_ns: list[float]

    def row(self, title: str, peer: "Figures | None") -> list[str]:
        costs = [duration(self.join_ns), f"{rounded(self.user_bytes / 1000)} kB", duration(self.delivery_ns)]
        ratio = f"{self.delivery_ns / peer.delivery_ns:.2f}" if peer else ""
        return [title, *costs, ratio, *(duration(percentile(self.delays_ns, share)) for share in (0.5, 0.99))]


def deliver(crowd: Crowd, case: Case, options: argparse.Namespace) -> list[float]:
    writes = math.ceil(options.rate * options.seconds / ROOM_SIZE / case.messages_per_write)
    return crowd.deliver(writes, options.seconds, case.messages_per_write)


def measure(server: Server, port: int, case: Case, options: argparse.Namespace) -> Figures:
    with closing(Crowd(server, case.readers(port, options.users))) as crowd:
        empty_bytes, start_ns = memory_bytes(server.process), processor_ns(server.process)
        crowd.join()
        join_ns = (processor_ns(server.process) - start_ns) / options.users
        user_bytes = (memory_bytes(server.process) - empty_bytes) / options.users

        start_ns = processor_ns(server.process)
        delays_ns = deliver(crowd, case, options)
        delivery_ns = (processor_ns(server.process) - start_ns) / len(delays_ns)
        crowd.check()
        return Figures(join_ns, user_bytes, delivery_ns, delays_ns)


def measure_redis(options: argparse.Namespace) -> dict[int, Figures]:
    """Returns the figures by the number of messages in a write."""
    program = shutil.which(options.redis_server)
    if program is None:
        print(f"Skipped Redis: the program `{options.redis_server}` was not found.\n")
        return {}
    figures = {}
    for count in (1, BURST_LENGTH):
        with redis(str(Path(program).absolute()), options.users) as server:
            case = Case("Redis", messages_per_write=count, reader=RedisReader)
            figures[count] = measure(server, server.port, case, options)
    return figures


def rooms(options: argparse.Namespace) -> None:
    print(f"## {options.users:,} users in rooms, {options.rate:,} deliveries in a second\n", flush=True)
    peers = measure_redis(options)
    rows = []
    for case in (FEED, LIST, BURST):
        with photondb(options.photondb, options.users) as server:
            case.load(server, options.users)
            rows.append(measure(server, server.port, case, options).row(case.title, peers.get(case.messages_per_write)))
    for count, figures in peers.items():
        rows.append(figures.row("Redis" if count == 1 else f"Redis, {count} messages in a pipeline", figures))
    print(grid(["live query", *HEADINGS], rows), end="\n\n", flush=True)
    if options.interfaces:
        interfaces(options, peers.get(1))


def interfaces(options: argparse.Namespace, peer: Figures | None) -> None:
    rows = []
    for case in INTERFACES:
        with photondb(options.photondb, options.users) as server:
            server.declare_columns()
            if case.reader in PROBES and b"built without" in server.request("POST", *PROBES[case.reader])[1]:
                print(f"Skipped {case.title}: the server was built without it.\n")
                continue
            port = server.writer.port if case.reader is DriverReader else server.port
            rows.append(measure(server, port, case, options).row(case.title, peer))
    print(grid(["feed with declared columns", *HEADINGS], rows), end="\n\n", flush=True)


def stalled(options: argparse.Namespace) -> None:
    print(f"## {options.users:,} users, of whom some stop reading\n", flush=True)
    rows = [measure_stalled(options, count) for count in (0, options.users // 10)]
    print(grid(["stalled readers", "median delay of the others", "99 %", "memory"], rows), end="\n\n", flush=True)


def measure_stalled(options: argparse.Namespace, count: int) -> list[str]:
    with (
        photondb(options.photondb, options.users) as server,
        closing(Crowd(server, FEED.readers(server.port, options.users))) as crowd,
    ):
        slow = crowd.readers[9::10][:count]
        for reader in slow:
            reader.narrow()
        crowd.join()
        for reader in slow:
            crowd.stall(reader)

        # With ordinary messages, the buffers would take minutes to fill.
        for room in list(crowd.listeners) * FILLERS:
            crowd.publish(room, text=FILLER)
            crowd.wait()
        delays_ns = deliver(crowd, FEED, options)
        memory = memory_bytes(server.process)

        for reader in slow:
            crowd.wake(reader)
        crowd.wait()
        crowd.check()
    delays = (duration(percentile(delays_ns, share)) for share in (0.5, 0.99))
    return [f"{count:,}", *delays, f"{rounded(memory / 1e6)} MB"]
