"""Logins at the port that the PG variables name. HTTP_PORT is that of a server whose admin has no password."""

import http.client
import json
import os
import select
import unittest
import uuid
from contextlib import closing

import psycopg

USES_TLS = "PGSSLROOTCERT" in os.environ


def call(method: str, path: str, body: object = None) -> dict:
    with closing(http.client.HTTPConnection("localhost", int(os.environ["HTTP_PORT"]))) as connection:
        connection.request(method, "/api/" + path, body and json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        text = response.read()
    assert response.status < 300, text
    return json.loads(text or "{}")


def change_users(change: str) -> None:
    call("POST", "query", {"query": f"r.db('rethinkdb').table('users').{change}"})


class Logins(unittest.TestCase):
    def setUp(self) -> None:
        self.user = "user_" + uuid.uuid4().hex
        change_users(f"insert({{id: '{self.user}', password: 'pässword'}})")

    def accepted(self, user: str, password: str, acts_as: str | None = None) -> psycopg.Connection:
        connection = self.enterContext(closing(psycopg.connect(user=user, password=password, autocommit=True)))
        self.assertEqual(connection.execute("select current_user").fetchone(), (acts_as or user,))
        return connection

    def refused(self, reason: str, user: str, password: str, **options: str) -> None:
        self.assertRaisesRegex(
            psycopg.OperationalError, reason, psycopg.connect, user=user, password=password, **options
        )

    def test_passwords(self) -> None:
        connection = self.accepted(self.user, "pässword")
        self.assertRaises(psycopg.errors.InsufficientPrivilege, connection.execute, "create table denied (id int)")
        self.refused("no password supplied", self.user, "")
        self.refused("password authentication failed", "nobody", "pässword")
        change_users(f"get('{self.user}').update({{password: false}})")
        self.accepted(self.user, "")
        change_users(f"get('{self.user}').delete()")
        self.refused("no password supplied", self.user, "")
        self.assertRaises(psycopg.Error, connection.execute, "select current_user")

    def test_lockout(self) -> None:
        for _ in range(10):
            self.refused("password authentication failed", self.user, "wrong")
        self.refused("Too many wrong passwords", self.user, "pässword")
        self.accepted("admin", "")

    def test_keys(self) -> None:
        key = call("POST", "auth/keys", {"user": self.user, "scope": "readonly"})
        names = ["pdb_" + key["id"], *(["token"] if USES_TLS else [])]
        connections = [self.accepted(name, key["key"], self.user) for name in names]
        self.refused("password authentication failed", names[0], "wrong")
        call("DELETE", "auth/keys/" + key["id"])
        for name, connection in zip(names, connections, strict=True):
            self.assertTrue(select.select([connection], [], [], 60)[0], "the idle connection ends")
            self.assertRaises(psycopg.OperationalError, connection.execute, "select 1")
            self.refused("FATAL", name, key["key"])

    def test_tokens_need_tls(self) -> None:
        account = {"email": self.user + "@example.com", "password": "a long enough password"}
        call("POST", "auth/accounts", account)
        token = call("POST", "auth/token", {"grant_type": "password", **account})["access_token"]
        self.refused("TLS", "token", token, sslmode="disable")
        if USES_TLS:
            self.accepted("token", token, "app")
            psycopg.connect(user="token", password=token, sslnegotiation="direct").close()


unittest.main()
