"""MongoDB with finds and aggregation pipelines."""

from collections.abc import Iterable
from typing import Any

from pymongo.errors import ExecutionTimeout, OperationFailure

from peers.documents import Document
from peers.error import BenchmarkError
from peers.everyday.query import Aggregate, Form, Query
from peers.everyday.schema import IndexKind, Table
from peers.everyday.sessions.interface import Session
from peers.products.interface import Instance
from peers.products.mongodb import Connection, renamed

# MongoDB has no computed indexes, but an index can have a collation.
CASE_INSENSITIVE = {"locale": "en", "strength": 2}
EXCEEDED_MEMORY_WITHOUT_DISK = 292


class MongoDBSession(Session):
    forms = (Form.MONGODB,)
    client: Connection

    def __init__(self, instance: Instance, timeout_seconds: int) -> None:
        self.client = Connection(instance)
        self.database = self.client.table.database
        self.timeout_ms = timeout_seconds * 1000
        self.spilling_queries: set[str] = set()

    def load(self, table: Table, batches: Iterable[list[Document]]) -> None:
        collection = self.database[table.name]
        for batch in batches:
            collection.insert_many(renamed(batch, "id", "_id"), ordered=False)

        for index in table.indexes:
            match index.kind:
                case IndexKind.NESTED:
                    collection.create_index(".".join(index.fields))
                case IndexKind.LOWERCASE:
                    collection.create_index(index.fields, collation=CASE_INSENSITIVE)
                case _:
                    collection.create_index(index.fields)
        self.database.client.admin.command("fsync")

    def run(self, query: Query, form: Form) -> list[Any]:
        request = query.mongodb
        collection = self.database[request.collection]
        try:
            if isinstance(request, Aggregate):
                # If they may, builds with debug checks spill groups to disk on purpose. So only those that must, may.
                may_spill = query.name in self.spilling_queries
                return list(collection.aggregate(request.pipeline, allowDiskUse=may_spill, maxTimeMS=self.timeout_ms))

            rows = collection.find(
                request.filter,
                request.projection,
                sort=request.sort,
                skip=request.skip,
                limit=request.limit,
                collation=CASE_INSENSITIVE if request.ignores_case else None,
                max_time_ms=self.timeout_ms,
            )
            return list(rows)
        except ExecutionTimeout as error:
            raise TimeoutError from error
        except OperationFailure as error:
            if error.code == EXCEEDED_MEMORY_WITHOUT_DISK and query.name not in self.spilling_queries:
                self.spilling_queries.add(query.name)
                return self.run(query, form)
            raise BenchmarkError(str(error)) from error
