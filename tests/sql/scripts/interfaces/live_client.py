"""A client of SQL over HTTP and WebSockets, for the local server with the port HTTP_PORT."""

import json
import os
import socket
import unittest
import uuid
from contextlib import closing
from http.client import HTTPConnection

import websocket

PORT = int(os.environ["HTTP_PORT"])
PASSWORD = "correct horse battery"
TIMEOUT_SECONDS = 120


def request(path, body=None, headers=None, port=PORT, method="POST"):
    with closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)) as connection:
        method, text = ("GET", None) if body is None else (method, json.dumps(body))
        connection.request(method, path, text, {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        return response.status, json.load(response)


def success(path, body=None, headers=None):
    status, answer = request(path, body, headers)
    assert status < 300, answer
    return answer


def sql(text, headers=None, **fields):
    return success("/api/sql", {"sql": text, **fields}, headers)["results"][-1]["rows"]


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def new_name():
    return "n" + uuid.uuid4().hex[:12]


def new_table(kind="", columns="id int primary key, room text, n int"):
    name = new_name()
    access = "access level public" if kind == "shared" else ""
    sql(f"create {kind} table {name} ({columns}) {access}")
    return name


class User:
    def __init__(self, role="user"):
        self.name = new_name()
        sql(f"create user '{self.name}' with password '{PASSWORD}' role {role} email '{self.name}@example.com'")
        self.tokens = success("/v1/api/auth/login", {"user": self.name, "password": PASSWORD})
        self.token = self.tokens["access_token"]
        self.headers = bearer(self.token)


class Socket:
    def __init__(self, path="/v1/ws", headers=None, port=PORT):
        # With a connection of its own, the library looks for no proxy.
        connection = socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = websocket.create_connection(
            f"ws://127.0.0.1:{port}{path}",
            socket=connection,
            header=headers or {},
            suppress_origin=True,
            skip_utf8_validation=True,
        )

    def send(self, **message):
        self.socket.send(json.dumps(message))

    def receive(self):
        """The next message, or the code with which the server has closed the socket."""
        kind, data = self.socket.recv_data()
        return int.from_bytes(data[:2], "big") if kind == websocket.ABNF.OPCODE_CLOSE else json.loads(data)

    def ask(self, **message):
        self.send(**message)
        return self.receive()

    def begin(self, text, name="s", **fields):
        return self.ask(type="subscribe", subscription={"id": name, "sql": text, **fields})

    def subscribe(self, text, name="s", **fields):
        """Returns all initial rows."""
        answer = self.begin(text, name, **fields)
        assert answer["type"] == "subscription_ack", answer
        batch = self.receive()
        rows = batch["rows"]
        while batch["batch_control"]["has_more"]:
            batch = self.ask(type="next_batch", subscription_id=name)
            rows += batch["rows"]
        return rows

    def change(self):
        """The next change, as the row before and after it."""
        message = self.receive()
        assert message["type"] == "change", message
        [old], [new] = message.get("old_values", [None]), message.get("rows", [None])
        assert message["change_type"] == ("update" if old and new else "delete" if old else "insert")
        return old, new


class Case(unittest.TestCase):
    def open(self, *arguments, **options):
        opened = Socket(*arguments, **options)
        self.addCleanup(opened.socket.shutdown)
        return opened

    def connect(self, user=None, port=PORT):
        opened = self.open(port=port)
        credential = {"method": "jwt", "token": user.token} if user else {"method": "request"}
        self.assertEqual(opened.ask(type="authenticate", **credential)["type"], "auth_success")
        return opened

    def assert_logged_out(self, opened):
        self.assertEqual((opened.receive()["type"], opened.receive()), ("auth_error", 4401))
