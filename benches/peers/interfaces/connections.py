"""Plain clients of HTTP and WebSockets, without compression. Those of libraries take longer than the server."""

import base64
import json
import socket
from typing import Any

from peers.audience.readers import SocketReader
from peers.error import BenchmarkError
from peers.server import HOST, TIMEOUT_SECONDS

# The opcodes of WebSocket frames.
TEXT, PING, PONG = 1, 9, 10


def unexpected(answer: object) -> BenchmarkError:
    return BenchmarkError(f"a client has received {answer!r:.500}")


class Connection:
    def __init__(self, connected: socket.socket) -> None:
        self.socket = connected
        self.input = connected.makefile("rb")

    def read(self, length: int) -> bytes:
        data = self.input.read(length)
        if len(data) < length:
            raise BenchmarkError("the server has closed a connection")
        return data

    def close(self) -> None:
        self.input.close()
        self.socket.close()


class Http(Connection):
    def __init__(self, port: int, token: str | None = None) -> None:
        super().__init__(socket.create_connection((HOST, port), TIMEOUT_SECONDS))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.headers = [f"Host: {HOST}", *([f"Authorization: Bearer {token}"] if token else [])]

    def head(self, method: str, path: str, *headers: str) -> bytes:
        return "\r\n".join([f"{method} {path} HTTP/1.1", *self.headers, *headers, "", ""]).encode()

    def start_post(self, path: str, body: bytes) -> None:
        head = self.head("POST", path, "Content-Type: application/json", f"Content-Length: {len(body)}")
        self.socket.sendall(head + body)

    def read_body(self, status: int) -> bytes:
        status_line = self.read(len("HTTP/1.1 200")) + self.input.readline()
        headers = dict(line.lower().split(b": ", 1) for line in iter(lambda: self.input.readline().strip(), b""))
        body = self.read(int(headers.get(b"content-length", 0)))
        if b"transfer-encoding" in headers:
            while length := int(self.input.readline(), 16):
                body += self.read(length + 2)[:-2]
            self.read(2)
        if not status_line.startswith(b"HTTP/1.1 %d" % status):
            raise unexpected(status_line + body)
        return body

    def read_json(self) -> Any:
        return json.loads(self.read_body(200))

    def post(self, path: str, body: bytes) -> Any:
        self.start_post(path, body)
        return self.read_json()


class WebSocket(Http):
    def __init__(self, port: int, path: str, token: str | None = None) -> None:
        super().__init__(port, token)
        upgrade = ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13"]
        key = f"Sec-WebSocket-Key: {base64.b64encode(bytes(16)).decode()}"
        self.socket.sendall(self.head("GET", path, *upgrade, key))
        self.read_body(101)

    def send(self, message: bytes) -> None:
        self.socket.sendall(SocketReader.frame(TEXT, message))

    def read_message(self) -> Any:
        while True:
            first, length = self.read(2)
            if length >= 126:
                length = int.from_bytes(self.read(2 if length == 126 else 8))
            opcode, payload = first & 0x0F, self.read(length)
            if opcode == TEXT:
                return json.loads(payload)
            if opcode != PING:
                raise unexpected(payload)
            self.socket.sendall(SocketReader.frame(PONG, payload))
