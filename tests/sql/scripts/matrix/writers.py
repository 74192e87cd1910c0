"""Each kind of writer. It gets a table of its own, and says what has become of a write: stored, skipped or refused.

A writer that lacks a verb leaves it to SQL. `sources` are the parts of the program whose writes it stands for.
"""

import json
import socket
import tempfile
import time
import uuid

import psycopg
import websocket
from server import HOST, HTTP_PORT, TIMEOUT_SECONDS, command, connect, reql, request

STORED, SKIPPED, REFUSED = "stored", "skipped", "refused"


def document(row):
    return {name: value.json for name, value in row.items()}


class Sql:
    sources = ("src/sql/sql-tables", "src/protocols/postgres")

    def __init__(self, design, prefix, is_partitioned):
        self.name = type(self).__name__.lower()
        self.schema = f"{prefix}_{self.name}"
        self.table = f'r.db("{self.schema}").table("t")'
        self.sql = connect()
        # The values of `n` in the rows that were deleted for good.
        self.erased = set()
        design.create(self.sql, self.schema, is_partitioned)
        self.prepare()

    def prepare(self):
        pass

    def halfway(self):
        pass

    def close(self):
        self.sql.close()
        reql(f'r.dbDrop("{self.schema}")')

    def execute(self, statement, row):
        try:
            count = self.sql.execute(statement, [value.text for value in row.values()]).rowcount
        except (psycopg.DataError, psycopg.IntegrityError, psycopg.errors.RaiseException):
            return REFUSED
        return STORED if count else SKIPPED

    def insert(self, row):
        return self.execute(f"INSERT INTO t ({', '.join(row)}) VALUES ({', '.join(['%s'] * len(row))})", row)

    def update(self, key, row):
        return self.execute(f"UPDATE t SET {', '.join(f'{name} = %s' for name in row)} WHERE id = {key}", row)

    def delete(self, key):
        return self.execute(f"DELETE FROM t WHERE id = {key}", {})


class Copy(Sql):
    sources = ("src/protocols/postgres-wire",)

    def insert(self, row):
        try:
            cursor = self.sql.cursor()
            with cursor.copy(f"COPY t ({', '.join(row)}) FROM STDIN") as copy:
                copy.write_row([value.text for value in row.values()])
        except (psycopg.DataError, psycopg.IntegrityError, psycopg.errors.RaiseException):
            return REFUSED
        return STORED if cursor.rowcount else SKIPPED


class Reql(Sql):
    sources = ("src/query/exec", "src/protocols/driver", "src/protocols/rpc", "bindings/wasm")

    def run(self, text, count):
        summary = reql(text)
        assert summary["errors"] + summary["skipped"] + summary[count] == 1, summary
        assert summary["skipped"] == summary.get("skipped_by_triggers", 0), summary
        return REFUSED if summary["errors"] else SKIPPED if summary["skipped"] else STORED

    def insert(self, row):
        return self.run(f"{self.table}.insert({json.dumps(document(row))})", "inserted")

    def update(self, key, row):
        return self.run(f"{self.table}.get({key}).update({json.dumps(document(row))})", "replaced")

    def delete(self, key):
        return self.run(f"{self.table}.get({key}).delete()", "deleted")


class Graphql(Sql):
    sources = ("src/query/graphql",)

    def prepare(self):
        assert reql(f"{self.table}.config().update({{graphql: {{}}}})")["replaced"] == 1

    def mutate(self, head, field, row):
        query = f"mutation {head} {{ written: {field} {{ count rows {{ id }} }} }}"
        variables = {"row": {name: value.graphql for name, value in row.items()}}
        _, answer = request("POST", f"graphql/{self.schema}", {"query": query, "variables": variables})
        if "errors" in answer:
            return REFUSED
        written = answer["data"]["written"]
        assert written["count"] == len(written["rows"]), answer
        return STORED if written["count"] else SKIPPED

    def insert(self, row):
        return self.mutate("($row: TInsert!)", "insertT(rows: [$row])", row)

    def update(self, key, row):
        return self.mutate("($row: TSet!)", f"updateT(where: {{id: {{eq: {key}}}}}, set: $row)", row)

    def delete(self, key):
        return self.mutate("", f"deleteT(where: {{id: {{eq: {key}}}}})", {})


class Http(Sql):
    sources = ("src/protocols/http",)

    def send(self, method, key=None, body=None):
        path = f"databases/{self.schema}/tables/t/documents" + ("" if key is None else f"/{key}?json_key=true")
        status, answer = request(method, path, body)
        if status < 300:
            return STORED
        assert status in (400, 409), answer
        return SKIPPED if status == 409 and "has skipped" in answer["error"]["message"] else REFUSED

    def insert(self, row):
        return self.send("POST", None, document(row))

    def update(self, key, row):
        return self.send("PATCH", key, document(row))

    def delete(self, key):
        return self.send("DELETE", key)


class Replica(Sql):
    sources = ("src/server/src/sync",)

    def prepare(self):
        # With a connection of its own, the library looks for no proxy.
        connection = socket.create_connection((HOST, HTTP_PORT), TIMEOUT_SECONDS)
        url = f"ws://{HOST}:{HTTP_PORT}/api/sync"
        self.socket = websocket.create_connection(url, socket=connection, suppress_origin=True)
        self.socket.recv()

    def close(self):
        self.socket.shutdown()
        super().close()

    def push(self, key, old, new):
        write = {"db": self.schema, "table": "t", "key": key, "old": old, "new": new}
        self.socket.send(json.dumps({"type": "push", "mutations": [{"id": uuid.uuid4().hex, "writes": [write]}]}))
        [rejection] = json.loads(self.socket.recv())["answers"]
        return STORED if rejection is None else SKIPPED if "has skipped" in rejection["message"] else REFUSED

    def stored(self, key):
        return json.loads(reql(f"{self.table}.get({key}).toJsonString()"))

    def insert(self, row):
        return self.push(row["id"].json, None, document(row))

    def update(self, key, row):
        old = self.stored(key)
        return self.push(key, old, old | document(row))

    def delete(self, key):
        return self.push(key, self.stored(key), None)


class Import(Sql):
    sources = ("src/photondb/src/main/transfer/import", "src/photondb/src/main/transfer/loader.rs")

    def insert(self, row):
        flags = ["--format", "json", "--as-written", "--conflict", "error", "--table", f"{self.schema}.t"]
        ran = command("import", "-f", "-", *flags, text=json.dumps([document(row)]))
        return REFUSED if ran.returncode else SKIPPED if "has skipped" in ran.stdout + ran.stderr else STORED


class Restore(Reql):
    """Replaces its schema by a dump of it. The rows must not change, and the later writes must find all definitions."""

    sources = (
        "src/photondb/src/main/transfer/restore.rs",
        "src/photondb/src/main/transfer/migrate",
        "src/photondb/src/table_copier.rs",
        "src/sql/sql-session/src/host/administration/backups",
    )

    def halfway(self):
        with tempfile.TemporaryDirectory() as folder:
            dumped = command("dump", "-e", self.schema, "-f", f"{folder}/dump.tar.gz")
            assert dumped.returncode == 0, dumped.stderr
            reql(f'r.dbDrop("{self.schema}")')
            restored = command("restore", f"{folder}/dump.tar.gz")
            assert restored.returncode == 0, restored.stderr


class Erasure(Sql):
    """Deletes a row by erasing its owner. Each row has another."""

    sources = ("src/server/src/auth",)

    def prepare(self):
        assert reql(f'{self.table}.config().update({{rules: {{owner: "owner"}}}})')["replaced"] == 1
        reql(f"{self.table}.indexWait()")

    def delete(self, key):
        row = reql(f"{self.table}.get({key}).pluck('owner', 'mode', 'n')")
        # A trigger that keeps the row would block the erasure for good.
        if row["mode"] == "keep":
            return super().delete(key)

        self.sql.execute(f"CREATE USER '{row['owner']}'")
        self.sql.execute(f"DROP USER '{row['owner']}' PURGE")
        end = time.monotonic() + TIMEOUT_SECONDS
        while reql(f"{self.table}.get({key}).ne(null)"):
            assert time.monotonic() < end, f"the row {key} is not erased"
            time.sleep(0.02)
        self.erased.add(row["n"])
        return STORED


# An erasure reaches all tables with an owner, but only its own has that rule.
WRITERS = [Sql, Copy, Reql, Graphql, Http, Replica, Import, Restore, Erasure]

# The parts of the program that name writes, and are no further way for a row into a user's table.
NO_WRITERS = {
    "src/engine/table": "the path that all writers share",
    "src/query/reql": "names the terms",
    "src/query/plan": "plans the terms",
    "src/cluster": "passes the writes of others on",
    "src/server/src/files/store.rs": "writes only the records and parts of files",
    "src/server/src/own_rows.rs": "writes only tables that the server keeps for itself",
    "src/sql/sql-schema": "rewrites whole tables, which the tests of definitions cover",
    "src/tools/schema": "sends ReQL",
    "src/photondb/src/main/shell": "sends ReQL",
    "src/server/src/job_control.rs": "writes to a system table",
    "src/protocols/redis": "has tables of its own",
    "src/protocols/firebase": "has tables of its own",
    "src/protocols/fluxion": "has tables of its own",
}
