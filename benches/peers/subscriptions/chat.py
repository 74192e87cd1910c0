"""A server whose users each follow their own messages."""

import json
import socket
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import websocket

from peers import server
from peers.error import BenchmarkError
from peers.processor import processor_ns

USERS_PER_SOCKET = 1000
TIMEOUT_SECONDS = 120


def as_user(user: int, statement: str) -> str:
    return f"EXECUTE AS USER '{uuid.UUID(int=user)}' ({statement})"


def receive(connection: Any, *kinds: str) -> Any:
    message = json.loads(connection.recv() or "{}")
    if message.get("type") not in kinds:
        raise BenchmarkError(f"expected {kinds}, but received {message}")
    return message


class Chat:
    def __init__(self, process: int, port: int) -> None:
        self.process = process
        self.port = port
        self.sockets: list[Any] = []
        self.last_id = 0

    def connect(self) -> closing[HTTPConnection]:
        return closing(HTTPConnection(server.HOST, self.port, timeout=TIMEOUT_SECONDS))

    def subscribe(self, users: range, connection: socket.socket) -> None:
        opened = websocket.create_connection(f"ws://{server.HOST}:{self.port}/v1/ws", socket=connection)
        opened.send(json.dumps({"type": "authenticate", "method": "request"}))
        receive(opened, "auth_success")
        query = "SELECT * FROM messages WHERE room = 'lobby'"
        opened.send(json.dumps({"subscriptions": [{"id": str(user), "sql": as_user(user, query)} for user in users]}))
        for _ in range(2 * len(users)):
            receive(opened, "subscription_ack", "initial_data_batch")
        self.sockets.append(opened)
        self.keep_alive()

    def keep_alive(self) -> None:
        for opened in self.sockets:
            opened.pong()

    def insert_ns(self, users: list[int]) -> float:
        """The CPU time for each message, of which these users send one each."""
        self.keep_alive()
        with self.connect() as connection:
            before = processor_ns(self.process)
            for user in users:
                self.last_id += 1
                insert = as_user(user, "INSERT INTO messages VALUES ($1, 'lobby', 'Hello')")
                # The text names the user. Without the comment, only a single writer would find it already parsed.
                run(connection, f"{insert} -- {self.last_id}", self.last_id)
                change = receive(self.sockets[user // USERS_PER_SOCKET], "change")
                if (change["subscription_id"], change["rows"][0]["id"]) != (str(user), self.last_id):
                    raise BenchmarkError(f"the message {self.last_id} of user {user} arrived as {change}")
            return (processor_ns(self.process) - before) / len(users)

    def memory_megabytes(self) -> float:
        return int(Path(f"/proc/{self.process}/status").read_text().partition("RssAnon:")[2].split()[0]) * 1024 / 1e6


def run(connection: HTTPConnection, sql: str, *parameters: int) -> None:
    body = json.dumps({"sql": sql, "params": parameters}).encode()
    connection.request("POST", "/v1/api/sql", body, {"Content-Type": "application/json"})
    answer = json.load(connection.getresponse())
    if answer["status"] != "success":
        raise BenchmarkError(f"{sql}: {answer['error']['message']}")


@contextmanager
def serving(binary: Path, users: int) -> Iterator[Chat]:
    port = server.free_port()
    command = [str(binary.absolute()), "serve", "--directory", "data", "--driver-port", "0", "--http-port", str(port)]
    command += ["--cache-size", "1024", "--restricted-rate", "1000000"]
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        chat = Chat(stack.enter_context(server.serving(command, folder, port)), port)
        with chat.connect() as connection:
            run(connection, "CREATE USER TABLE messages (id BIGINT PRIMARY KEY, room TEXT, body TEXT)")
        for first in range(0, users, USERS_PER_SOCKET):
            opened = stack.enter_context(socket.create_connection((server.HOST, port), TIMEOUT_SECONDS))
            chat.subscribe(range(first, min(first + USERS_PER_SOCKET, users)), opened)
        yield chat
