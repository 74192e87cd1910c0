"""psycopg 3 against the server that the PG variables name. PostgreSQL passes too."""

import os
import threading
import unittest

import psycopg
from psycopg import errors
from psycopg.pq import TransactionStatus
from psycopg.types.json import Json, Jsonb
from samples import DOCUMENT, SAMPLES


class Session(unittest.TestCase):
    def setUp(self) -> None:
        self.connection = psycopg.connect(autocommit=True)
        self.addCleanup(self.connection.close)
        self.execute = self.connection.execute
        self.execute("drop table if exists items; create table items (id int primary key, name text not null)")

    def ids(self) -> list[int]:
        return [row[0] for row in self.execute("select id from items order by id")]

    def test_types(self) -> None:
        for name, values in SAMPLES.items():
            self.execute(
                f"drop table if exists typed; create table typed (id int primary key, one {name}, many {name}[])"
            )
            for marker in ("%t", "%b"):
                with self.subTest(name=name, marker=marker):
                    rows = [(index, value, [value, None]) for index, value in enumerate(values)] + [(9, None, [])]
                    self.execute("delete from typed")
                    for row in rows:
                        self.execute(f"insert into typed values (%s, {marker}, {marker if row[2] else '%t'})", row)
                    for binary in (False, True):
                        self.assertEqual(
                            self.execute("select * from typed order by id", binary=binary).fetchall(), rows
                        )

    def test_json(self) -> None:
        self.execute("drop table if exists typed; create table typed (a json, b jsonb)")
        self.execute("insert into typed values (%t, %t), (%b, %b)", [Json(DOCUMENT), Jsonb(DOCUMENT)] * 2)
        for binary in (False, True):
            self.assertEqual(self.execute("select * from typed", binary=binary).fetchall(), [(DOCUMENT, DOCUMENT)] * 2)

    def test_batches_are_atomic(self) -> None:
        cursor = self.connection.cursor()
        cursor.executemany("insert into items values (%s, %s)", [(index, "a") for index in range(200)])
        self.assertEqual(cursor.rowcount, 200)
        with self.assertRaises(errors.UniqueViolation):
            cursor.executemany("insert into items values (%s, %s)", [(500, "a"), (0, "b"), (501, "c")])
        self.assertEqual(self.ids(), list(range(200)))

    def test_pipeline_larger_than_the_sockets(self) -> None:
        text = "x" * 200_000
        with self.connection.pipeline():
            cursors = [self.execute("select %s::text, %s", (text, index)) for index in range(40)]
        self.assertEqual([cursor.fetchone() for cursor in cursors], [(text, index) for index in range(40)])

    def test_transactions(self) -> None:
        with self.connection.transaction():
            self.execute("insert into items values (1, 'a')")
            with self.assertRaises(errors.DivisionByZero), self.connection.transaction():
                self.execute("insert into items values (2, 'b')")
                self.execute("select 1 / 0")
            self.assertEqual(self.connection.info.transaction_status, TransactionStatus.INTRANS)
        self.connection.autocommit = False
        self.execute("insert into items values (3, 'c')")
        self.assertRaises(errors.InvalidTextRepresentation, self.execute, "select %s::int", ["x"])
        self.assertRaises(errors.InFailedSqlTransaction, self.execute, "select 1")
        self.connection.commit()
        self.connection.read_only = True
        self.assertEqual(self.ids(), [1])
        self.assertRaises(errors.ReadOnlySqlTransaction, self.execute, "delete from items")

    def test_fields_of_errors(self) -> None:
        cases = {
            "insert into items values (1, 'a'), (1, 'b')": {"sqlstate": "23505", "constraint_name": "items_pkey"},
            "insert into items values (1, null)": {"sqlstate": "23502", "table_name": "items", "column_name": "name"},
            "select nme from items": {"sqlstate": "42703", "severity": "ERROR", "statement_position": "8"},
        }
        for statement, fields in cases.items():
            with self.assertRaises(psycopg.Error) as caught:
                self.execute(statement)
            self.assertEqual({name: getattr(caught.exception.diag, name) for name in fields}, fields)

    def test_notices(self) -> None:
        seen = []
        self.connection.add_notice_handler(lambda notice: seen.append(notice.severity))
        for level in ("notice", "warning"):
            self.execute(f"set client_min_messages = {level}")
            self.execute("drop table if exists missing")
            self.execute("commit")
        self.assertEqual(seen, ["NOTICE", "WARNING", "WARNING"])

    def test_startup(self) -> None:
        with psycopg.connect(options=r"-c timezone=Asia/Tokyo --app.tenant=a\ b", application_name="shop") as other:
            self.assertEqual(other.pgconn.ssl_in_use, "PGSSLROOTCERT" in os.environ)
            self.assertEqual(other.info.server_version // 10000, 15)
            self.assertEqual(other.execute("show app.tenant").fetchall(), [("a b",)])
            for statement, zone in [("set time zone 'utc'", "UTC"), ("reset all", "Asia/Tokyo")]:
                other.execute(statement)
                self.assertEqual(other.info.parameter_status("TimeZone"), zone)
            self.assertEqual(other.info.parameter_status("application_name"), "shop")
        self.assertRaisesRegex(psycopg.OperationalError, "nonsense", psycopg.connect, options="-c nonsense=1")
        self.assertRaisesRegex(psycopg.OperationalError, "nowhere", psycopg.connect, dbname="nowhere")

    def test_cancellation(self) -> None:
        for cancel in (self.connection.cancel, self.connection.cancel_safe):
            ended = threading.Event()

            def keep_cancelling(cancel=cancel, ended=ended) -> None:
                while not ended.wait(0.1):
                    cancel()

            thread = threading.Thread(target=keep_cancelling)
            thread.start()
            try:
                self.assertRaises(errors.QueryCanceled, self.execute, "select pg_sleep(60)")
            finally:
                ended.set()
                thread.join()
            self.assertEqual(self.ids(), [])
        self.assertRaises(errors.QueryCanceled, self.execute, "set statement_timeout = 50; select pg_sleep(60)")

    def test_copy(self) -> None:
        rows = [(index, f"a\t\\{index}\n") for index in range(5000)]
        cursor = self.connection.cursor()
        with self.assertRaises(KeyError), cursor.copy("copy items from stdin") as copy:
            for row in rows:
                copy.write_row(row)
            raise KeyError
        with cursor.copy("copy items from stdin") as copy:
            for row in rows:
                copy.write_row(row)
        self.assertEqual(cursor.rowcount, len(rows))
        with cursor.copy("copy (select * from items order by id) to stdout") as copy:
            copy.set_types(["int4", "text"])
            self.assertEqual(list(copy.rows()), rows)

    def test_binary_copy_begins_in_one_message(self) -> None:
        for count, sizes in [(0, [21]), (2, [29, 10, 2])]:
            statement = f"copy (select generate_series(1, {count})) to stdout (format binary)"
            with self.connection.cursor().copy(statement) as copy:
                self.assertEqual([len(message) for message in copy], sizes)

    def test_cursor_on_the_server(self) -> None:
        with self.connection.transaction(), self.connection.cursor("numbers") as cursor:
            cursor.execute("select n from generate_series(1, %s) n", [250])
            self.assertEqual(cursor.fetchmany(2), [(1,), (2,)])
            self.assertEqual([row[0] for row in cursor], list(range(3, 251)))


unittest.main()
