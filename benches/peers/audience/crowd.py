"""All readers of a server, and the count of what each must receive."""

import math
import select
import time
from collections import Counter
from collections.abc import Iterable

from peers.audience.readers import Reader
from peers.audience.servers import TEXT, Server, clock_us
from peers.error import BenchmarkError
from peers.processor import wait_until_idle

SILENCE_SECONDS_MAX = 30
KEEP_ALIVE_SECONDS = 40


def percentile(values: list[float], share: float) -> float:
    return sorted(values)[math.ceil(share * len(values)) - 1]


class Crowd:
    def __init__(self, server: Server, readers: Iterable[Reader]) -> None:
        self.server = server
        self.readers = list(readers)
        self.by_descriptor = {reader.socket.fileno(): reader for reader in self.readers}
        self.events = select.epoll()
        # The readers of each room who are reading, and the messages that were sent there.
        self.listeners = Counter(reader.user.room for reader in self.readers)
        self.sent = Counter[int]()
        self.joining = 0
        self.pending = 0
        self.delays_ns: list[float] = []
        self.kept_alive = time.monotonic()

    def close(self) -> None:
        self.events.close()
        for reader in self.readers:
            reader.socket.close()

    def poll(self, seconds: float) -> bool:
        """Reads from all sockets that have data. Returns whether any had."""
        events = self.events.poll(seconds)
        for descriptor, _ in events:
            reader = self.by_descriptor[descriptor]
            if reader.is_ready:
                clocks = reader.receive()
                now = clock_us()
                self.delays_ns += [1000 * (now - int(clock)) for clock in clocks]
                self.pending -= len(clocks)
            else:
                reader.receive()
                self.joining -= reader.is_ready

        if time.monotonic() > self.kept_alive + KEEP_ALIVE_SECONDS:
            self.kept_alive = time.monotonic()
            for reader in self.readers:
                if reader.is_ready:
                    reader.keep_alive()
        return bool(events)

    def wait(self) -> None:
        """Reads until all who have connected are subscribed, and all deliveries have arrived."""
        progressed = time.monotonic()
        while self.joining or self.pending > 0:
            before = (self.joining, self.pending)
            self.poll(1)
            if (self.joining, self.pending) != before:
                progressed = time.monotonic()
            elif time.monotonic() > progressed + SILENCE_SECONDS_MAX:
                raise BenchmarkError(f"{self.joining:,} logins and {self.pending:,} deliveries are missing")

    def connect(self, reader: Reader) -> None:
        reader.connect()
        self.events.register(reader.socket, select.EPOLLIN)
        self.joining += 1

    def join(self) -> None:
        """Connects one reader after the other, and waits until the server has nothing left to do for them."""
        for reader in self.readers:
            self.connect(reader)
            self.wait()

        # GraphQL opens a subscription without saying when.
        wait_until_idle(self.server.process, SILENCE_SECONDS_MAX)

    def stall(self, reader: Reader) -> None:
        self.events.unregister(reader.socket)
        self.listeners[reader.user.room] -= 1

    def wake(self, reader: Reader) -> None:
        self.events.register(reader.socket, select.EPOLLIN)
        self.listeners[reader.user.room] += 1
        self.pending += self.sent[reader.user.room] - reader.received

    def publish(self, room: int, count: int = 1, text: str = TEXT) -> None:
        self.server.publish(self.server.messages(room, count, text))
        self.sent[room] += count
        self.pending += count * self.listeners[room]

    def deliver(self, writes: int, seconds: float, count: int = 1) -> list[float]:
        """Writes `count` messages to one room after the other, at even intervals. Returns the delays of all."""
        self.delays_ns = []
        start = time.monotonic()
        for write in range(writes):
            self.poll(0)
            while (remaining := start + seconds * write / writes - time.monotonic()) > 0:
                self.poll(remaining)
            self.publish(write % len(self.listeners), count)
        self.wait()
        delays_ns, self.delays_ns = self.delays_ns, []
        return delays_ns

    def check(self) -> None:
        for reader in self.readers:
            if reader.received != (sent := self.sent[reader.user.room]):
                raise BenchmarkError(f"a reader has received {reader.received:,} of its room's {sent:,} messages")
