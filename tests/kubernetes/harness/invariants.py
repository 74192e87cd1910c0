"""What must hold during a maintenance. Each of these watches a block, and checks its observations at the end."""

import threading
import uuid
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from rethinkdb import r

from harness.client import TABLES, Client
from harness.servers import Servers, is_ready
from harness.settings import PATIENCE
from harness.waiting import TRANSIENT, await_value, eventually, in_background

WRITES_PER_CONNECTION = 10
PAUSE_SECONDS = 1


class Writer:
    """Inserts into one table, and reconnects after any error."""

    def __init__(self, client: Client, table: str) -> None:
        self.client = client
        self.table = table
        self.acknowledged: list[str] = []
        self.errors: Counter[str] = Counter()
        self.end = threading.Event()
        self.work = in_background(self.write)

    def write(self) -> None:
        while not self.end.wait(PAUSE_SECONDS):
            try:
                # A connection to a pod that has vanished may never fail.
                in_background(self.use_one_connection).result(30 * PATIENCE)
            except TRANSIENT as error:
                self.errors[f"{type(error).__name__}: {error}".splitlines()[0]] += 1

    def use_one_connection(self) -> None:
        with self.client.connect() as connection:
            for _ in range(WRITES_PER_CONNECTION):
                key = str(uuid.uuid4())
                result = r.table(self.table).insert({"id": key}).run(connection)
                assert result["inserted"] == 1, result

                self.acknowledged.append(key)
                if self.end.wait(PAUSE_SECONDS):
                    return

    def await_write(self) -> None:
        before = len(self.acknowledged)
        await_value(lambda: len(self.acknowledged) > before, True)

    def assert_nothing_lost(self) -> None:
        self.work.result()
        acknowledged = set(self.acknowledged)
        lost = acknowledged.difference(eventually(lambda: self.client.run(r.table(self.table)["id"])))
        assert not lost, f"acknowledged writes of `{self.table}` are lost"


@contextmanager
def no_write_lost(client: Client, tables: Iterable[str] = TABLES) -> Iterator[None]:
    """Writes to the tables. Each accepts writes before and after the block, and keeps all that it has acknowledged."""
    writers = [Writer(client, table) for table in tables]
    try:
        for writer in writers:
            writer.await_write()
        yield
        for writer in writers:
            writer.await_write()
    finally:
        for writer in writers:
            writer.end.set()
            print(f"`{writer.table}` acknowledged {len(writer.acknowledged)} writes. Errors: {dict(writer.errors)}")

    for writer in writers:
        writer.assert_nothing_lost()
    client.assert_filled(tables)


@contextmanager
def replaced_one_at_a_time(servers: Servers) -> Iterator[list[int]]:
    """No pod is deleted before the successor of another one is ready. The list grows by each pod that is deleted."""
    order: list[int] = []
    end = threading.Event()
    last_ready = servers.uids()

    def watch() -> None:
        stopped: set[int] = set()
        while not end.wait(1):
            pods = servers.pods()
            last_ready.update({ordinal: pod["metadata"]["uid"] for ordinal, pod in pods.items() if is_ready(pod)})
            staying = {pod["metadata"]["uid"] for pod in pods.values() if "deletionTimestamp" not in pod["metadata"]}

            before = stopped
            stopped = {ordinal for ordinal, uid in last_ready.items() if uid not in staying}
            order.extend(stopped - before)
            assert len(stopped) <= 1, f"the servers {stopped} were stopped together"

    watcher = in_background(watch)
    try:
        yield order
    finally:
        end.set()
        watcher.result()
