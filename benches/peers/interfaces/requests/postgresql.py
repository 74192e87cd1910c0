"""What needs psycopg: the client of PostgreSQL's protocol, and the peer."""

from collections.abc import Iterator
from contextlib import contextmanager

import psycopg
from psycopg.pq import ExecStatus
from psycopg.pq.abc import PGresult

from peers.audience.servers import PhotonDB
from peers.error import BenchmarkError
from peers.interfaces.connections import unexpected
from peers.interfaces.requests.cases import Request, Values
from peers.interfaces.requests.chat import PASSWORD, Chat, name_of
from peers.interfaces.requests.clients import Client
from peers.sql.servers import SqlServer, connect, postgresql


@contextmanager
def reporting() -> Iterator[None]:
    try:
        yield
    except psycopg.Error as error:
        raise BenchmarkError(str(error)) from error


def checked(result: PGresult | None) -> PGresult:
    if result is None or result.status not in (ExecStatus.TUPLES_OK, ExecStatus.COMMAND_OK):
        raise unexpected(result and result.error_message)
    return result


class PreparedClient(Client):
    """Prepares each statement once."""

    def __init__(self, port: int, database: str, owner: tuple[str, str], user: int | None) -> None:
        name, password = owner if user is None else (name_of(user), PASSWORD)
        with reporting():
            self.connection = connect(port, name, password, database)
        self.libpq = self.connection.pgconn
        self.libpq.nonblocking = 0
        self.prepared: set[bytes] = set()

    def fileno(self) -> int:
        return self.libpq.socket

    def send(self, request: Request, values: Values) -> None:
        name = request.title.encode()
        if name not in self.prepared:
            checked(self.libpq.prepare(name, request.sql.encode()))
            self.prepared.add(name)
        self.libpq.send_query_prepared(name, [str(value).encode() for value in values.values()])

    def receive(self) -> list[int]:
        result = checked(self.libpq.get_result())
        # Waits for the end of the transaction.
        if (further := self.libpq.get_result()) is not None:
            raise unexpected(further.error_message)
        if result.status == ExecStatus.COMMAND_OK:
            return [result.command_tuples or 0]
        return [int(result.get_value(row, 0) or b"") for row in range(result.ntuples)]

    def close(self) -> None:
        self.connection.close()


def photondb_client(server: PhotonDB, user: int | None) -> Client:
    return PreparedClient(server.sql_port, "test", ("admin", ""), user)


def peer_client(server: SqlServer, user: int | None) -> Client:
    info = server.connection.info
    return PreparedClient(info.port, info.dbname, (info.user, info.password), user)


@contextmanager
def peer(chat: Chat) -> Iterator[SqlServer]:
    with reporting(), postgresql() as server:
        for statement in chat.postgresql_statements():
            server.connection.execute(statement)
        yield server
