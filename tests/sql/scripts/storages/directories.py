"""The statements about storages, and their files as DuckDB and pandas read them."""

import json
import os
import re
import unittest
from pathlib import Path

import pandas as pd
from servers import SECRET, ServerTest, duck, wait_for

VALUES = {
    "boolean": "true",
    "smallint": "-32768",
    "bigint": "-9223372036854775807",
    "double precision": "0.1",
    "numeric(10,2)": "-12345678.91",
    "numeric(38,10)": "1234567890123456789012345678.0000000001",
    "text": "Grüße",
    "bytea": "\\x00ff",
    "date": "1969-07-20",
    "timestamp": "2031-02-03 04:05:06.789012",
}


class Directories(ServerTest):
    def test_types(self):
        names = [f"c{position}" for position in range(len(VALUES))]
        columns = ", ".join(f"{name} {kind}" for name, kind in zip(names, VALUES, strict=True))
        self.sql(f"CREATE SHARED TABLE t (id int PRIMARY KEY, {columns}, at timestamptz, tags jsonb) STORAGE local")
        literals = "', '".join(VALUES.values())
        self.sql(f"INSERT INTO t VALUES (1, '{literals}', '2030-01-01 12:00+02', '[1]'); INSERT INTO t (id) VALUES (2)")
        query = f"SELECT {', '.join(names)} FROM t ORDER BY id"
        hot = self.sql(query)
        self.sql("STORAGE FLUSH TABLE t")
        self.restart()
        self.assertEqual(self.sql(query), hot)
        [file] = self.files()
        self.assertEqual(duck().sql(query.replace(" t ", f" '{file}' ")).fetchall(), hot)
        frame = pd.read_parquet(file, dtype_backend="pyarrow")
        self.assertEqual(tuple(frame[names].iloc[0]), hot[0])
        self.assertEqual((frame["at"][0], frame["tags"][0]), (pd.Timestamp("2030-01-01T10:00Z"), "[1]"))
        self.assertTrue(frame["_rest"].isna().all() and frame["_packed"].isna().all())

    def test_users(self):
        self.sql("CREATE STORAGE disk TYPE filesystem PATH 'disk/${user_id}/${table_name}'")
        self.sql("CREATE USER TABLE notes (id int PRIMARY KEY, body text) STORAGE disk FLUSH ROWS 1000")
        users = ["ann", "anna", "a.b@c"]
        for user in users:
            self.sql(f"CREATE USER '{user}' WITH PASSWORD 'Long enough 1' ROLE user")
            self.sql(f"EXECUTE AS USER '{user}' (INSERT INTO notes SELECT i, '{user}' FROM generate_series(1, 3) i)")
        self.assertEqual(self.sql("FLUSH ALL TABLES IN test")[0][:4], ("test", "notes", 9, 3))
        self.assertCountEqual([set(pd.read_parquet(file)["body"]) for file in self.files()], [{user} for user in users])

        ann = self.connect("ann", "Long enough 1")
        ann.execute("DELETE FROM notes WHERE id = 1; UPDATE notes SET body = 'new' WHERE id = 2")
        self.assertEqual(self.sql("EXPORT USER 'ann' TO 'export'")[0][:4], ("test", "notes", 2, 1))
        rows = duck().sql(f"SELECT id, body FROM '{self.root}/export/**/*.parquet'").fetchall()
        self.assertEqual(rows, [(2, "new"), (3, "ann")])
        self.assertEqual(len(pd.read_parquet(self.root / "export")), 2)
        self.assertEqual(json.loads((self.root / "export/_export.json").read_text())["user"], "ann")
        for path, reason in [("export", "not empty"), ("disk", "not empty"), ("../beside", "storage root")]:
            self.refused(f"EXPORT USER 'anna' TO '{path}'", reason)

        statements = ["EXPORT USER 'anna' TO 'x'", "FLUSH TABLE notes", "FLUSH ALL", "STORAGE COMPACT", "STORAGE CHECK"]
        statements += ["CREATE STORAGE x TYPE filesystem PATH 'x'", "DROP STORAGE IF EXISTS x"]
        for statement in [*statements, "ALTER STORAGE disk SET PATH 'x'"]:
            self.refused(statement, "permission denied", ann)
        ann.execute("DELETE FROM notes")
        self.sql("STORAGE COMPACT TABLE notes")
        wait_for(lambda: not (self.root / "disk/ann").exists())
        self.assertEqual(len(self.files("disk")), 2)

    def test_definitions(self):
        self.sql("CREATE STORAGE s TYPE 'filesystem' NAME 'Disk' DESCRIPTION 'slow' BASE_DIRECTORY 'old'")
        self.sql("CREATE STORAGE IF NOT EXISTS s TYPE filesystem PATH 'ignored'")
        self.sql("ALTER STORAGE s SET PATH 'new' SET SHARED_TABLES_TEMPLATE 'all/{tableName}'")
        self.assertIn("Disk: slow", str(self.sql("SHOW STORAGES")))
        self.sql("CREATE SHARED TABLE t (id int PRIMARY KEY) STORAGE s; CREATE TABLE plain (id int)")
        self.assertEqual(self.sql("FLUSH ALL IN test"), [("test", "t", 0, 0, 0)])
        self.sql("INSERT INTO t VALUES (1)")
        self.sql("FLUSH TABLE test.t")
        self.assertEqual([row[2] for row in self.sql("STORAGE CHECK")], ["healthy"] * 2)
        self.assertEqual([file.parent for file in self.files()], [self.root / "new/all/t"])
        for statement, reason in [
            ("CREATE STORAGE s TYPE filesystem PATH 'x'", "already exists"),
            ("CREATE STORAGE x TYPE tape PATH 'x'", "TYPE"),
            ("CREATE STORAGE x TYPE filesystem", "PATH"),
            (f"CREATE STORAGE x TYPE filesystem PATH '{self.folder}/beside'", "storage root"),
            ("CREATE STORAGE x TYPE filesystem PATH 'x/${year}'", "template"),
            ("CREATE STORAGE x TYPE filesystem PATH 'x' SPEED 'high'", "speed"),
            ("CREATE STORAGE x TYPE filesystem PATH 'x' REGION 'north'", "no credentials"),
            ("ALTER STORAGE x SET PATH 'y'", "does not exist"),
            (f"ALTER STORAGE s SET '{SECRET}'", "syntax error at character 21"),
            (f'ALTER STORAGE s SET CREDENTIALS "{SECRET}"', "single quotes"),
            ("DROP STORAGE x", "does not exist"),
            ("STORAGE CHECK x", "does not exist"),
            ("DROP STORAGE s", r"test\.t"),
            ("FLUSH TABLE plain", "flush policy"),
            ("FLUSH TABLE x", "does not exist"),
            ("FLUSH ALL IN x", "does not exist"),
        ]:
            with self.subTest(statement):
                self.refused(statement, reason)
        self.sql("DROP TABLE t")
        self.sql("DROP STORAGE s")
        self.sql("DROP STORAGE IF EXISTS s")
        wait_for(lambda: not self.files())

    def test_guide(self):
        """The blocks for clouds are not run. A comment with an arrow has the first values of a result."""
        page = (Path(__file__).resolve().parents[4] / "docs/guide/cold.md").read_text()
        self.addCleanup(os.chdir, Path.cwd())
        os.chdir(self.folder)
        blocks = re.findall(r"```(sql|python)\n(.*?)```", page, re.DOTALL)
        self.assertGreater(len(blocks), 3)
        for language, block in blocks:
            if language == "python":
                exec(block.replace("duckdb.sql", "duck().sql"), {"duck": duck})  # noqa: S102
            elif "://" not in block and "CREDENTIALS" not in block:
                for statement, expected in re.findall(r"(.*?);(?: +-- → ([^\n]*))?\n", block, re.DOTALL):
                    rows = self.sql(statement)
                    if expected:
                        self.assertRegex(
                            " | ".join(map(str, rows[0])), "^" + re.escape(expected.rstrip("…")), statement
                        )


unittest.main()
