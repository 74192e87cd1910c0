"""The connections of users, for each interface.

One process has to keep up with thousands of them. So a reader decodes no messages, but searches its bytes for patterns.
"""

import base64
import hashlib
import hmac
import json
import re
import socket
import struct
from abc import ABC, abstractmethod
from collections.abc import Generator
from dataclasses import dataclass
from urllib.parse import urlencode

from peers.error import BenchmarkError
from peers.server import HOST, TIMEOUT_SECONDS

READ_BYTES = 64 * 1024
# No match is longer, so this much suffices to find one that two reads have divided.
TAIL_BYTES = 256
FAILURE = re.compile(rb'"error|event: error|HTTP/1\.1 [45]|"t":1[678],|-ERR ')

# ReQL's numbers for terms and for types of queries.
MAKE_ARRAY, TABLE, INSERT, GET_ALL, CHANGES = 2, 15, 56, 78, 152
START, CONTINUE = 1, 2

# A login sends requests, yields a pattern and how often it must occur, and is resumed with the last match.
Login = Generator[tuple[bytes, int], bytes, None]


def clock_after(prefix: bytes) -> bytes:
    """The pattern for the time at which a row was sent. It is the first field in any order that servers use."""
    return re.escape(prefix) + rb'\{"clock":"?(\d+)\D'


def compact(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


@dataclass(frozen=True)
class User:
    token: str
    room: int
    # In ReQL. The interfaces with another language follow the room instead.
    queries: list[str]
    initial_rows: int = 0


class Reader(ABC):
    change = clock_after(b'"new_val":')

    def __init__(self, port: int, user: User) -> None:
        self.port = port
        self.user = user
        self.socket = socket.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.is_ready = False
        self.received = 0
        self.tail = b""
        self.login = self.log_in()

    @abstractmethod
    def log_in(self) -> Login:
        """Logs in, opens the live queries and waits for their initial rows."""

    def keep_alive(self) -> None:
        """Tells a server that would close a silent connection that the client is still there."""

    def narrow(self) -> None:
        """Keeps both ends from buffering much. Linux chooses the sender's buffer by the size of a segment."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1024)

    def connect(self) -> None:
        self.socket.connect((HOST, self.port))
        self.expect(*next(self.login))

    def expect(self, pattern: bytes, count: int) -> None:
        self.pattern = re.compile(pattern)
        self.missing = count

    def read(self) -> bytes:
        data = self.socket.recv(READ_BYTES)
        if not data:
            raise BenchmarkError(f"the server has closed a connection after {self.tail!r}")
        return data

    def receive(self) -> list[bytes]:
        """Reads once, and returns the times at which the new deliveries were sent."""
        data = self.tail + self.read()
        matches = list(self.pattern.finditer(data))
        # Searching all deliveries would take too long. A failure among them shows as missing ones.
        if (not matches or not self.is_ready) and (failure := FAILURE.search(data)):
            raise BenchmarkError(f"a reader has received {data[failure.start() :][:500]!r}")
        self.tail = data[max(matches[-1].end() if matches else 0, len(data) - TAIL_BYTES) :]
        if self.is_ready:
            self.received += len(matches)
            return [match[1] for match in matches]

        self.missing -= len(matches)
        if self.missing <= 0:
            try:
                self.expect(*self.login.send(matches[-1][0]))
            except StopIteration:
                self.expect(self.change, 0)
                self.is_ready = True
        return []

    def request(self, path: str, *headers: str) -> None:
        lines = [f"GET {path} HTTP/1.1", f"Host: {HOST}", f"Authorization: Bearer {self.user.token}", *headers]
        self.socket.sendall("\r\n".join([*lines, "", ""]).encode())


class SocketReader(Reader):
    def log_in(self) -> Login:
        yield from self.upgrade("/api/ws")
        self.send(*({"id": number, "type": "query", "query": query} for number, query in enumerate(self.user.queries)))
        yield (self.change, self.user.initial_rows) if self.user.initial_rows else (b'"feed"', len(self.user.queries))

    def upgrade(self, path: str, *headers: str) -> Login:
        key = f"Sec-WebSocket-Key: {base64.b64encode(bytes(16)).decode()}"
        self.request(path, "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", key, *headers)
        yield b"\r\n\r\n", 1

    def send(self, *messages: object) -> None:
        self.socket.sendall(b"".join(self.frame(1, compact(message)) for message in messages))

    def keep_alive(self) -> None:
        self.socket.sendall(self.frame(10, b""))

    @staticmethod
    def frame(opcode: int, payload: bytes) -> bytes:
        """A final frame whose mask is zero."""
        if len(payload) < 126:
            return struct.pack("!BB4x", 0x80 | opcode, 0x80 | len(payload)) + payload
        return struct.pack("!BBH4x", 0x80 | opcode, 0x80 | 126, len(payload)) + payload


class EventReader(Reader):
    def log_in(self) -> Login:
        self.request(f"/api/changes?{urlencode({'query': self.user.queries[0]})}")
        yield b"event: open", 1


class GraphqlReader(SocketReader):
    change = clock_after(b'"new":')

    def log_in(self) -> Login:
        yield from self.upgrade("/api/graphql/test", "Sec-WebSocket-Protocol: graphql-transport-ws")
        self.send({"type": "connection_init"})
        yield b"connection_ack", 1
        changes = f"messagesChanges(where: {{room: {{eq: {self.user.room}}}}}) {{ new {{ clock id room text }} }}"
        self.send({"id": "1", "type": "subscribe", "payload": {"query": f"subscription {{ {changes} }}"}})
        # Nothing acknowledges a subscription. The pong only shows that the server has read it.
        self.send({"type": "ping"})
        yield b'"pong"', 1


class SqlReader(SocketReader):
    change = clock_after(b"")

    def log_in(self) -> Login:
        yield from self.upgrade("/v1/ws")
        sql = f"SELECT clock, id, room, text FROM test.messages WHERE room = {self.user.room}"
        self.send({"type": "subscribe", "subscription": {"id": "1", "sql": sql, "options": {"last_rows": 0}}})
        yield b"initial_data_batch", 1


class DriverReader(Reader):
    """Like a driver, it asks for the next batch when one has arrived."""

    response: bytes | None = None

    def log_in(self) -> Login:
        yield from driver_login(self.socket, self.user.token)
        self.response = b""
        room = [GET_ALL, [[TABLE, ["messages"]], self.user.room], {"index": "room"}]
        self.socket.sendall(driver_frame(1, [START, [CHANGES, [room]], {}]))
        yield rb'"t":3\D', 1

    def read(self) -> bytes:
        data = super().read()
        if self.response is not None:
            self.response += data
            if len(self.response) >= 12 + int.from_bytes(self.response[8:12], "little"):
                self.response = b""
                self.socket.sendall(driver_frame(1, [CONTINUE]))
        return data


class RedisReader(Reader):
    change = clock_after(b"")

    def log_in(self) -> Login:
        self.socket.sendall(redis_command(b"SUBSCRIBE", b"room:%d" % self.user.room))
        yield b"\r\n:1\r\n", 1


def redis_command(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)


def driver_frame(token: int, query: object) -> bytes:
    text = compact(query)
    return token.to_bytes(8, "little") + len(text).to_bytes(4, "little") + text


def driver_login(connection: socket.socket, user: str) -> Login:
    """SCRAM with an empty password."""
    first = f"n={user},r=audience"
    hello = {"protocol_version": 0, "authentication_method": "SCRAM-SHA-256", "authentication": f"n,,{first}"}
    connection.sendall(struct.pack("<I", 0x34C2BDC3) + compact(hello) + b"\0")
    challenge = json.loads((yield rb'"r=audience[^"]*"', 1))

    fields = dict(field.split("=", 1) for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac("sha256", b"", base64.b64decode(fields["s"]), int(fields["i"]))
    key = hmac.digest(salted, b"Client Key", "sha256")
    final = f"c=biws,r={fields['r']}"
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
    proof = base64.b64encode(bytes(left ^ right for left, right in zip(key, signature, strict=True))).decode()
    connection.sendall(compact({"authentication": f"{final},p={proof}"}) + b"\0")
    yield rb'"v=[^\0]*\0', 1


class DriverWriter(Reader):
    """A connection that inserts messages. `user` is a token, or a name without a password."""

    def __init__(self, port: int, user: str = "admin") -> None:
        super().__init__(port, User(user, 0, []))
        self.token = 0
        self.socket.settimeout(TIMEOUT_SECONDS)
        self.connect()
        while not self.is_ready:
            self.receive()

    def log_in(self) -> Login:
        return driver_login(self.socket, self.user.token)

    def start_insert(self, rows: list[dict[str, object]], **options: object) -> None:
        self.token += 1
        documents = rows[0] if len(rows) == 1 else [MAKE_ARRAY, rows]
        self.socket.sendall(driver_frame(self.token, [START, [INSERT, [[TABLE, ["messages"]], documents]], options]))

    def insert(self, rows: list[dict[str, object]], durability: str) -> None:
        self.start_insert(rows, durability=durability)
        response = self.read()
        while len(response) < 12 + int.from_bytes(response[8:12], "little"):
            response += self.read()
        if not re.search(rb'"inserted":%d\D' % len(rows), response):
            raise BenchmarkError(f"an insert was answered with {response[12:500]!r}")
