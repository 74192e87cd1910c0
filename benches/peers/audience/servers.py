"""The two servers, with their data and their writers."""

import base64
import hmac
import itertools
import json
import secrets
import socket
import tempfile
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from peers import server
from peers.audience.readers import DriverWriter, compact, redis_command
from peers.error import BenchmarkError

ROOM_SIZE = 50
TEXT = "The quick brown fox jumps over the lazy dog. " * 4
RULES = {
    "with": {"rooms": "auth => r.table('members').getAll(auth('uid'), {index: 'user'})('room')"},
    "read": [{"field": "room", "auth": "rooms"}],
}
COLUMNS = {"id": "bigint", "clock": "bigint", "room": "int", "text": "text"}
SECRET = secrets.token_hex(32)


def clock_us() -> int:
    return time.monotonic_ns() // 1000


def token_of(user: int) -> str:
    def encode(data: bytes) -> bytes:
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    claims = {"iss": "chat", "aud": "chat", "sub": str(user), "exp": int(time.time()) + 24 * 3600}
    signed = encode(compact({"alg": "HS256"})) + b"." + encode(compact(claims))
    return (signed + b"." + encode(hmac.digest(SECRET.encode(), signed, "sha256"))).decode()


class Server(ABC):
    def __init__(self, process: int, port: int) -> None:
        self.process = process
        self.port = port
        self.ids = itertools.count()

    def messages(self, room: int, count: int = 1, text: str = TEXT) -> list[dict[str, object]]:
        return [{"clock": clock_us(), "id": next(self.ids), "room": room, "text": text} for _ in range(count)]

    @abstractmethod
    def publish(self, messages: list[dict[str, object]]) -> None:
        """Sends one write, and does not wait for it."""


class Redis(Server):
    def __init__(self, process: int, port: int) -> None:
        super().__init__(process, port)
        self.writer = socket.create_connection((server.HOST, port))
        self.writer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.writer.sendall(redis_command(b"CLIENT", b"REPLY", b"OFF"))

    def publish(self, messages: list[dict[str, object]]) -> None:
        commands = (redis_command(b"PUBLISH", f"room:{row['room']}".encode(), compact(row)) for row in messages)
        self.writer.sendall(b"".join(commands))


class PhotonDB(Server):
    def __init__(self, process: int, port: int, driver_port: int, sql_port: int) -> None:
        super().__init__(process, port)
        self.driver_port = driver_port
        self.sql_port = sql_port
        self.writer = DriverWriter(driver_port)

    def publish(self, messages: list[dict[str, object]]) -> None:
        self.writer.start_insert(messages, noreply=True)

    def request(self, method: str, path: str, body: object) -> tuple[int, bytes]:
        with closing(HTTPConnection(server.HOST, self.port, timeout=server.TIMEOUT_SECONDS)) as connection:
            connection.request(method, path, compact(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, response.read()

    def call(self, method: str, path: str, body: object) -> Any:
        status, answer = self.request(method, path, body)
        if status >= 300 or b"first_error" in answer:
            raise BenchmarkError(f"{path} has answered {body!s:.200} with {answer[:500]!r}")
        return json.loads(answer)

    def run(self, query: str) -> Any:
        return self.call("POST", "/api/query", {"query": query})["result"]

    def sql(self, statement: str) -> None:
        self.call("POST", "/api/sql", {"sql": statement})

    def accept_tokens(self) -> None:
        """Those of `token_of`, whose uids are `chat:0` and so on."""
        provider = {"kind": "oidc", "issuer": "chat", "audience": "chat", "secret": SECRET}
        self.call("PUT", "/api/auth/providers/chat", provider)

    def set_up(self, users: int, index: str) -> None:
        self.accept_tokens()
        for table, field in (("members", "user"), ("messages", index)):
            self.run(f"r.tableCreate('{table}')")
            self.run(f"[r.table('{table}').indexCreate('{field}'), r.table('{table}').indexWait()]")
        member = f"{{user: r.expr('chat:').add(n.coerceTo('string')), room: n.div({ROOM_SIZE}).floor()}}"
        self.run(f"r.table('members').insert(r.range({users}).map(n => ({member})))('inserted')")
        self.configure({"rules": RULES})

    def configure(self, settings: object) -> None:
        self.run(f"r.table('messages').config().update({json.dumps(settings)})")
        self.wait_for_index_builds()

    def wait_for_index_builds(self) -> None:
        while self.run("r.db('rethinkdb').table('jobs').filter({type: 'index_construction'}).count()"):
            time.sleep(0.05)

    def declare_columns(self) -> None:
        """GraphQL takes its types from them, and SQL finds the subscribers of a write by them."""
        self.configure({"columns": [{"name": name, "type": kind} for name, kind in COLUMNS.items()], "graphql": {}})


@contextmanager
def redis(program: str, users: int) -> Iterator[Redis]:
    port = server.free_port()
    command = [program, "--bind", server.HOST, "--port", str(port), "--save", "", "--maxclients", str(users + 10)]
    with tempfile.TemporaryDirectory() as folder, server.serving(command, Path(folder), port) as process:
        started = Redis(process, port)
        with started.writer:
            yield started


@contextmanager
def empty_photondb(program: Path, cache_megabytes: int, opens_sql_port: bool = False) -> Iterator[PhotonDB]:
    port, driver_port, sql_port = server.free_ports(3)
    command = [str(program.absolute()), "serve", "--directory", "data", "--cache-size", str(cache_megabytes)]
    command += ["--http-port", str(port), "--driver-port", str(driver_port), "--restricted-rate", "1000000"]
    if opens_sql_port:
        command += ["--postgres-port", str(sql_port)]
    with tempfile.TemporaryDirectory() as folder, server.serving(command, Path(folder), port) as process:
        started = PhotonDB(process, port, driver_port, sql_port)
        with started.writer.socket:
            yield started


@contextmanager
def photondb(program: Path, users: int, index: str = "room") -> Iterator[PhotonDB]:
    """A server with the members of rooms, and an empty table `messages` that has rules and an index."""
    with empty_photondb(program, 256) as started:
        started.set_up(users, index)
        yield started
