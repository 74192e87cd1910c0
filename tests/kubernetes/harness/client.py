"""A client of the database, and the tables that the steps use."""

import logging
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any

from rethinkdb import r
from rethinkdb.errors import ReqlAuthError

from harness.settings import PATIENCE
from harness.waiting import await_value, in_background

TABLES: dict[str, dict[str, object]] = {
    "plain": {},
    "sharded": {"shards": 4, "replicas": 2},
    "partitioned": {"shards": 2, "replicas": 3, "partition": "key"},
}
PLAIN = ("plain",)
DOCUMENTS = 300
TEXT = "a visible text"
# With so many, a Service hardly ever leaves out one of three pods.
CONNECTIONS = 15

# The driver logs each connection that it loses.
logging.getLogger("rethinkdb.logger").setLevel(logging.CRITICAL)


@dataclass(frozen=True)
class Client:
    host: str
    password: str
    user: str = "admin"
    port: int = 28015

    def connect(self) -> Any:
        return r.connect(self.host, self.port, user=self.user, password=self.password, timeout=5 * PATIENCE)

    def run(self, query: Any) -> Any:
        """Runs a query on a new connection."""

        def work() -> Any:
            with self.connect() as connection:
                result = query.run(connection)
                return list(result) if hasattr(result, "close") else result

        # The driver has no time limit for queries.
        return in_background(work).result(60 * PATIENCE)

    def can_log_in(self) -> bool:
        """A server that cannot be reached is an error, and no refusal."""
        try:
            self.connect().close()
        except ReqlAuthError:
            return False
        return True

    def fill(self, tables: Iterable[str] = TABLES) -> None:
        documents = r.range(DOCUMENTS).map(lambda number: {"id": r.uuid(number.coerce_to("string")), "text": TEXT})
        for table in tables:
            self.run(r.table_create(table, **TABLES[table]))
            self.run(r.table(table).wait())
            assert self.run(r.table(table).insert(documents))["inserted"] == DOCUMENTS

    def assert_filled(self, tables: Iterable[str] = TABLES) -> None:
        for table in tables:
            await_value(partial(self.run, r.table(table).filter({"text": TEXT}).count()), DOCUMENTS, 45)

    def assert_serves(self, tables: Iterable[str] = TABLES) -> None:
        """Every one of many new connections can write."""
        for _ in range(CONNECTIONS):
            for table in tables:
                assert self.run(r.table(table).insert({}))["inserted"] == 1

    def holders(self, table: str) -> set[str]:
        """The names of the servers that have replicas of a table."""
        return {name for shard in self.run(r.table(table).config())["shards"] for name in shard["replicas"]}
