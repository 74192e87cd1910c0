"""Exchanges Parquet files with the cold tier, DuckDB and pandas."""

import datetime as dt
import decimal
import json
import os
import subprocess
import unittest

import pandas as pd
from servers import HOST, ServerTest, duck

UUID = "6f1c2a9e-3b7d-4c55-9a10-0d2e8b7f4a63"


class Imports(ServerTest):
    def photondb(self, *arguments):
        port = self.server.wait_for(r"driver connections on port (\d+)\D")[1]
        command = [os.environ["PHOTONDB_BINARY"], *arguments, "-c", f"{HOST}:{port}"]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def documents(self, table):
        return json.loads(self.photondb("query", f"r.table('{table}').orderBy(row => row('id').coerceTo('number'))").stdout)

    def test_cold_files(self):
        self.sql("CREATE TABLE t (id bigint PRIMARY KEY, n numeric(30, 2), at timestamptz, times timestamptz[])")
        self.sql("INSERT INTO t (id, n, at) VALUES (-9007199254740993, 1.5, '2030-01-01 12:00Z')")
        self.sql("INSERT INTO t (id, times) VALUES (1, ARRAY[timestamptz '2030-01-01 12:00:00.000123Z'])")
        loose = """{id: 2, x: 1, y: null, _rest: 1}, {id: 3, x: 2, y: [1], X: r.binary('a')},
                   {id: 4, x: 'other', zoned: r.now().inTimezone('+02:00')}"""
        self.photondb("query", f"r.table('t').insert([{loose}])")
        self.sql("ALTER TABLE t SET (STORAGE_ID = 'local')")
        self.assertEqual(self.sql("FLUSH TABLE t")[0][2], 5)
        self.assertTrue(pd.read_parquet(self.files()[0])["_packed"].notna().any())
        self.photondb("import", "--table", "copy", "-f", *self.files())
        self.assertEqual(self.documents("copy"), self.documents("t"))
        self.photondb("import", "--table", "part", "--fields", "id,x", "-f", *self.files())
        self.assertIn({"id": 4, "x": "other"}, self.documents("part"))

    def test_exported_user(self):
        self.sql("CREATE USER TABLE notes (id int PRIMARY KEY, body text)")
        self.sql("INSERT INTO notes VALUES (1, 'a'), (2, NULL)")
        self.sql("EXPORT USER 'admin' TO 'export'")
        self.sql("DELETE FROM notes")
        self.photondb("import", "--table", "notes", "--force", "-f", *self.files("export/test"))
        self.assertEqual(self.sql("SELECT id, body FROM notes ORDER BY id"), [(1, "a"), (2, None)])

    def test_duckdb(self):
        row = f"""SELECT 1 id, 2024 y, 'a/b c' city, '007' code, 'infinity'::timestamp t, '-infinity'::date d,
                  {{'spans': [interval '14 months 2 days 3.5 seconds'], 'u': uuid '{UUID}', 'j': map{{'k': json '[1]'}}}} s"""
        duck().sql(f"COPY ({row}) TO '{self.folder}/parts' (FORMAT parquet, PARTITION_BY (y, city, code))")
        done = self.photondb("import", "--table", "t", "-f", *self.folder.glob("parts/**/*.parquet"))
        nested = {"spans": ["P14M2DT3.5S"], "u": UUID, "j": {"k": [1]}}
        expected = {"id": 1, "y": 2024, "city": "a/b c", "code": "007", "t": "Infinity", "d": "-Infinity", "s": nested}
        self.assertEqual(self.documents("t"), [expected])
        self.assertIn("times that are not finite: 2", done.stderr)

    def test_exports_have_their_types(self):
        types = {"id": ("int PRIMARY KEY", "1", "INTEGER"), "big": ("bigint", "9007199254740993", "BIGINT"),
                 "price": ("numeric(20, 2)", "19.90", "DECIMAL(20,2)"), "plain": ("numeric", "0.125", "DECIMAL(38,3)"),
                 "born": ("date", "1990-05-01", "DATE"), "clock": ("time", "08:30:00.000001", "TIME"),
                 "seen": ("timestamp", "2024-01-15 10:00:00.123456", "TIMESTAMP"), "u": ("uuid", UUID, "UUID"),
                 "tags": ("text[]", "{a,NULL}", "VARCHAR[]"), "j": ("jsonb", "[1]", "JSON"), "ok": ("bool", "t", "BOOLEAN")}
        self.sql(f"CREATE TABLE t ({', '.join(f'{name} {kind}' for name, (kind, _, _) in types.items())})")
        self.sql(f"INSERT INTO t VALUES ({', '.join(repr(value) for _, value, _ in types.values())})")
        self.photondb("export", "-e", "test.t", "-d", "out", "--format", "parquet")
        path = self.folder / "out/test/t.parquet"
        found = [row[:2] for row in duck().sql(f"DESCRIBE FROM '{path}'").fetchall()]
        self.assertEqual(found, [(name, kind) for name, (_, _, kind) in types.items()])
        row = pd.read_parquet(path).iloc[0]
        expected = [2**53 + 1, decimal.Decimal("19.90"), dt.date(1990, 5, 1), pd.Timestamp(types["seen"][1])]
        self.assertEqual([row["big"], row["price"], row["born"], row["seen"]], expected)

    def test_pandas(self):
        months = pd.period_range("1970-01", periods=2, freq="M")
        pd.DataFrame({"month": months}, pd.RangeIndex(10, 20, 5, name="id")).to_parquet(self.folder / "t.parquet")
        self.assertIn("to_timestamp", self.photondb("import", "--table", "t", "-f", "t.parquet").stderr)
        self.assertEqual(self.documents("t"), [{"id": 10, "month": 0}, {"id": 15, "month": 1}])


unittest.main()
