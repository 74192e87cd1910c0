"""PostgreSQL with typed columns and prepared statements."""

import json
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import Any

import psycopg
from psycopg.rows import dict_row

from peers.documents import Document
from peers.error import BenchmarkError
from peers.everyday.query import Form, Query
from peers.everyday.schema import Index, IndexKind, Table
from peers.everyday.sessions.interface import Session
from peers.products.interface import Instance
from peers.products.postgresql import Connection


class PostgreSQLSession(Session):
    forms = (Form.POSTGRESQL,)
    client: Connection

    def __init__(self, instance: Instance, program: Path, timeout_seconds: int) -> None:
        self.client = Connection(instance, program)
        self.cursor = self.client.connection.cursor(row_factory=dict_row)
        self.timeout_seconds = timeout_seconds

        # Compiling, starting workers and spilling would only add CPU time at this scale.
        self.cursor.execute("SET jit = off; SET max_parallel_workers_per_gather = 0; SET work_mem = '64MB'")
        # All pages are cached, while the default cost is that of a spinning disk.
        self.cursor.execute("SET random_page_cost = 1.1")
        self.cursor.execute("SET timezone = 'UTC'")

    def load(self, table: Table, batches: Iterable[list[Document]]) -> None:
        self.cursor.execute("SET statement_timeout = 0")
        self.cursor.execute(f"CREATE TABLE {table.name} (id int PRIMARY KEY, created timestamptz, {table.columns})")
        insert = f"INSERT INTO {table.name} SELECT * FROM json_populate_recordset(NULL::{table.name}, %s)"
        for batch in batches:
            self.cursor.execute(insert, [json.dumps(batch, default=datetime.isoformat)])

        for index in table.indexes:
            self.cursor.execute(f"CREATE INDEX ON {table.name} {index_definition(index)}")
        self.cursor.execute(f"VACUUM ANALYZE {table.name}")
        self.cursor.execute("CHECKPOINT")
        self.cursor.execute(f"SET statement_timeout = '{self.timeout_seconds}s'")

    def run(self, query: Query, form: Form) -> list[Any]:
        try:
            return self.cursor.execute(query.sql, prepare=True).fetchall()
        except psycopg.errors.QueryCanceled as error:
            raise TimeoutError from error
        except psycopg.Error as error:
            raise BenchmarkError(str(error)) from error


def index_definition(index: Index) -> str:
    match index.kind, index.fields:
        case IndexKind.NESTED, (outer, inner):
            return f"(({outer}->>'{inner}'))"
        case IndexKind.LOWERCASE, (field,):
            return f"(lower({field}))"
        case IndexKind.MULTI, (field,):
            return f"USING gin ({field})"
        case _:
            return f"({', '.join(index.fields)})"
