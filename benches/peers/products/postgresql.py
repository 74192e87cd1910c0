"""PostgreSQL with documents in `jsonb`, and prepared statements."""

import json
import os
import pwd
import secrets
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import psycopg
from psycopg.types.json import Jsonb

from peers import server
from peers.documents import MODULUS, RANGE_LENGTH, SCANNED_FIELDS, SHIFT, WEIGHT_LIMIT, Document
from peers.products.interface import DocumentConnection, Instance, ServerProduct

EMAIL = "(body->>'email')"
NUMBER = "((body->'number')::bigint)"


class PostgreSQL(ServerProduct):
    name = "PostgreSQL"
    driver = "psycopg"
    warms_each_connection = True

    def serve(self, instance: Instance) -> AbstractContextManager[int]:
        if not (instance.folder / "data").exists():
            self.create(instance)
        command = [str(self.program), "-D", "data", "-h", server.HOST, "-p", str(instance.port)]
        command += ["--unix_socket_directories=", f"--shared_buffers={instance.cache_megabytes}MB"]
        command += ["--max_wal_size=4GB"]
        return server.serving(command, instance.folder, instance.port, "ready to accept connections")

    def create(self, instance: Instance) -> None:
        # Whoever logs in can run programs, so other users of the machine are kept out.
        password = instance.folder / "password"
        password.write_text(secrets.token_hex())
        logins = instance.folder / "logins"
        logins.touch(0o600)
        logins.write_text(f"*:*:*:*:{password.read_text()}")
        # PostgreSQL refuses to run as root.
        if os.geteuid() == 0:
            nobody = pwd.getpwnam("nobody")
            for path in (password, logins, instance.folder):
                os.chown(path, nobody.pw_uid, nobody.pw_gid)
        command = [str(self.program.with_name("initdb")), "-D", "data", "--locale=C", "--encoding=UTF8", "--no-sync"]
        server.run([*command, "--username=peers", "--auth=scram-sha-256", "--pwfile=password"], instance.folder)

    def connect(self, instance: Instance) -> DocumentConnection:
        return Connection(instance, self.program)


class Connection(DocumentConnection):
    def __init__(self, instance: Instance, program: Path) -> None:
        self.instance = instance
        self.program = program
        self.connection = psycopg.connect(
            "dbname=postgres user=peers sslmode=disable gssencmode=disable",
            hostaddr=server.HOST,
            port=instance.port,
            password=(instance.folder / "password").read_text(),
            autocommit=True,
        )
        self.cursor = self.connection.cursor()

    def run(self, statement: str, *parameters: object) -> psycopg.Cursor[Any]:
        return self.cursor.execute(statement, parameters, prepare=True)

    def read(self, condition: str, *parameters: object) -> list[Document]:
        return [row[0] for row in self.run(f"SELECT body FROM documents WHERE {condition}", *parameters).fetchall()]

    def version(self) -> str:
        return str(self.connection.info.parameter_status("server_version"))

    def create_table(self) -> None:
        self.run("CREATE TABLE documents (id text PRIMARY KEY, body jsonb NOT NULL)")

    def load(self, documents: list[Document]) -> None:
        with self.cursor.copy("COPY documents FROM STDIN") as copy:
            for document in documents:
                copy.write_row((document["id"], json.dumps(document)))

    def finish_load(self) -> None:
        for index in (EMAIL, NUMBER):
            self.run(f"CREATE INDEX ON documents ({index})")
        # Otherwise, the planner expects a group for each document.
        self.run("CREATE STATISTICS tags ON (body->>'tag') FROM documents")
        self.run("VACUUM ANALYZE documents")

    def warm_cache(self) -> None:
        with self.connection.transaction():
            # The process of this connection has to touch all pages itself.
            self.run("SET LOCAL max_parallel_workers_per_gather = 0")
            self.run("SET LOCAL enable_seqscan = off")
            self.run("SET LOCAL enable_indexscan = off")
            self.run(f"SELECT count(body) FROM documents WHERE id > '' OR {EMAIL} > '' OR {NUMBER} >= 0")

    def count_filtered(self) -> int:
        [(count,)] = self.run(f"SELECT count(*) FROM documents WHERE (body->'weight')::int < {WEIGHT_LIMIT}")
        return int(count)

    def sum_groups(self) -> dict[str, int]:
        return dict(self.run("SELECT body->>'tag', sum((body->'amount')::int) FROM documents GROUP BY 1").fetchall())

    def first_ten(self) -> list[tuple[str, int]]:
        return self.run("SELECT id, (body->'score')::int FROM documents ORDER BY 2 DESC LIMIT 10").fetchall()

    def shift(self, keys: list[str]) -> None:
        pairs = ", ".join(f"'{field}', mod((body->'{field}')::bigint + {SHIFT}, {MODULUS})" for field in SCANNED_FIELDS)
        self.run(f"UPDATE documents SET body = body || jsonb_build_object({pairs}) WHERE id = ANY(%s)", keys)

    def read_key(self, key: str) -> list[Document]:
        return self.read("id = %s", key)

    def read_index(self, email: str) -> list[Document]:
        return self.read(f"{EMAIL} = %s", email)

    def read_range(self, start: int) -> list[Document]:
        # Unlike an upper bound, a limit tells the planner how many rows a prepared statement reads.
        return self.read(f"{NUMBER} >= %s ORDER BY {NUMBER} LIMIT {RANGE_LENGTH}", start)

    def insert(self, document: Document) -> None:
        self.run("INSERT INTO documents VALUES (%s, %s)", document["id"], Jsonb(document))

    def update(self, key: str, version: int) -> None:
        self.run("UPDATE documents SET body = body || %s WHERE id = %s", Jsonb({"version": version}), key)

    def delete_from(self, start: int) -> int:
        return self.run(f"DELETE FROM documents WHERE {NUMBER} >= %s", start).rowcount

    def add_index(self, field: str) -> None:
        self.run(f"CREATE INDEX CONCURRENTLY ON documents (((body->'{field}')::bigint))")

    def back_up(self) -> bool:
        login = f"host={server.HOST} port={self.instance.port} user=peers passfile=logins"
        program = str(self.program.with_name("pg_basebackup"))
        server.run([program, "--dbname", login, "--pgdata=backup", "--checkpoint=fast"], self.instance.folder)
        return True

    def close(self) -> None:
        self.connection.close()
