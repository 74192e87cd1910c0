"""One HTTP connection."""

import hashlib
import json
import os
from collections.abc import Iterable, Iterator
from http.client import HTTPConnection
from typing import Any

from peers.error import BenchmarkError
from peers.server import HOST

PIECE_BYTES = 1 << 20


def pieces(size: int) -> Iterator[bytes]:
    """Bytes that cannot be compressed in parts."""
    piece = os.urandom(PIECE_BYTES)
    return (piece[: size - start] for start in range(0, size, PIECE_BYTES))


class Client:
    def __init__(self, port: int, token: str | None = None) -> None:
        self.connection = HTTPConnection(HOST, port)
        self.login = {"Authorization": f"Bearer {token}"} if token else {}
        self.buffer = memoryview(bytearray(PIECE_BYTES))

    def post(self, path: str, body: object, method: str = "POST") -> Any:
        text = json.dumps(body).encode()
        return self.send(method, path, text, len(text), "application/json")

    def query(self, text: str) -> Any:
        result = self.post("query", {"query": text})["result"]
        if isinstance(result, dict) and result.get("first_error"):
            raise BenchmarkError(result["first_error"])
        return result

    def publish(self, content: Iterable[bytes], size: int) -> Any:
        """Uploads a file, writes it into a row, and returns it."""
        file = self.send("POST", "files?name=a.bin", content, size, "application/octet-stream")
        self.query(f"r.table('posts').insert({{cover: {json.dumps(file)}}})")
        return file

    def send(self, method: str, path: str, content: bytes | Iterable[bytes], size: int, media_type: str) -> Any:
        headers = {"Content-Length": str(size), "Content-Type": media_type, **self.login}
        self.connection.request(method, f"/api/{path}", content, headers)
        response = self.connection.getresponse()
        answer = response.read()
        if response.status >= 300:
            raise BenchmarkError(f"{path}: {answer.decode()}")
        return json.loads(answer)

    def download(self, path: str) -> Iterator[memoryview]:
        self.connection.request("GET", path)
        response = self.connection.getresponse()
        while count := response.readinto(self.buffer):
            yield self.buffer[:count]

    def verify(self, path: str, sha256: str) -> None:
        digest = hashlib.sha256()
        for piece in self.download(path):
            digest.update(piece)
        if digest.hexdigest() != sha256:
            raise BenchmarkError(f"{path} has other bytes than its upload")
