"""PhotonDB, which runs both forms of ReQL."""

import json
import signal
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import Any

from rethinkdb import r
from rethinkdb.errors import ReqlError
from rethinkdb.net import Cursor

from peers.documents import Document
from peers.error import BenchmarkError
from peers.everyday.query import Form, Query
from peers.everyday.schema import Index, IndexKind, Table
from peers.everyday.sessions.interface import Session
from peers.products.interface import Instance
from peers.products.photondb import Connection


class Alarm(BaseException):
    """Interrupts the driver, which would turn an ordinary exception into an error of its own."""


def raise_alarm(*_: object) -> None:
    raise Alarm


class PhotonDBSession(Session):
    forms = (Form.NAIVE, Form.TUNED)
    client: Connection

    def __init__(self, instance: Instance, program: Path, timeout_seconds: int) -> None:
        self.client = Connection(instance, program)
        # The client keeps the time, so that any version of the server can be measured.
        self.timeout_seconds = timeout_seconds
        signal.signal(signal.SIGALRM, raise_alarm)

    def load(self, table: Table, batches: Iterable[list[Document]]) -> None:
        connection = self.client.connection
        r.table_create(table.name).run(connection)
        target = r.table(table.name)
        for batch in batches:
            self.client.write(target.insert(r.json(json.dumps(batch, default=encode_time)), durability="soft"))

        for index in table.indexes:
            target.index_create(index.name, index_function(index), multi=index.kind is IndexKind.MULTI).run(connection)
        target.index_wait().run(connection)
        target.sync().run(connection)

    def run(self, query: Query, form: Form) -> list[Any]:
        term = query.naive if form is Form.NAIVE else query.tuned
        signal.alarm(self.timeout_seconds)
        try:
            answer = term.run(self.client.connection)
            return list(answer) if isinstance(answer, list | Cursor) else [answer]
        except Alarm:
            # The server cancels the queries of a closed connection.
            self.client.connection.reconnect(noreply_wait=False)
            raise TimeoutError from None
        except ReqlError as error:
            raise BenchmarkError(error.message) from error
        finally:
            signal.alarm(0)


def encode_time(time: datetime) -> Document:
    return {"$reql_type$": "TIME", "epoch_time": time.timestamp(), "timezone": "+00:00"}


def index_function(index: Index) -> Any:
    match index.kind, index.fields:
        case IndexKind.NESTED, (outer, inner):
            return lambda row: row[outer][inner]
        case IndexKind.LOWERCASE, (field,):
            return lambda row: row[field].downcase()
        case _, (field,):
            return lambda row: row[field]
        case _:
            return lambda row: [row[field] for field in index.fields]
