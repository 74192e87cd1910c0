"""The requests of one client."""

import random
import time
from dataclasses import dataclass

from peers.documents import document, email, key
from peers.error import BenchmarkError
from peers.products.interface import DocumentConnection, ScanConnection

MIX = ["key"] * 5 + ["index"] + ["update"] * 3 + ["insert"]


@dataclass(frozen=True)
class Load:
    """Request `n` is due `n / rate` seconds after the start, on the clock that all processes share."""

    requests: range
    start: float
    rate: int
    size: int

    def __call__(self, connection: ScanConnection) -> list[float]:
        """Returns the latency of each request in seconds."""
        assert isinstance(connection, DocumentConnection)
        chance = random.Random(self.requests.start)
        latencies = []
        for request in self.requests:
            due = self.start + request / self.rate
            time.sleep(max(0, due - time.monotonic()))
            self.send(connection, chance.choice(MIX), chance.randrange(self.size), request)
            latencies.append(time.monotonic() - due)
        return latencies

    def send(self, connection: DocumentConnection, operation: str, number: int, request: int) -> None:
        if operation == "update":
            connection.update(key(number), request + 1)
        elif operation == "insert":
            connection.insert(document(self.size + request))
        else:
            rows = connection.read_key(key(number)) if operation == "key" else connection.read_index(email(number))
            if [row["number"] for row in rows] != [number]:
                raise BenchmarkError(f"document {number} was read as {rows!r:.2000}")
