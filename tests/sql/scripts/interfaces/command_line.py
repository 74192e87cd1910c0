"""SQL in `photondb query` and in the shell, at the local server with the port DRIVER_PORT."""

import json
import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from terminal import Terminal

BINARY = os.environ["PHOTONDB_BINARY"]
ENVIRONMENT = {"PHOTONDB_CONNECT": f"127.0.0.1:{os.environ['DRIVER_PORT']}", "TERM": "xterm"}


class Commands(unittest.TestCase):
    def output(self, *arguments: str, text: str = "", fails: bool = False) -> str:
        ran = subprocess.run(
            [BINARY, *arguments], input=text, env=ENVIRONMENT, capture_output=True, text=True, check=False
        )
        self.assertEqual(ran.returncode != 0, fails, ran.stderr)
        return ran.stderr if fails else ran.stdout

    def test_formats(self) -> None:
        query = "select 9007199254740993 as z, 1.50 as a, '' as z, null as b"
        self.assertEqual(self.output("query", query, "-o", "csv"), 'z,a,z,b\n9007199254740993,1.50,"",\n')
        self.assertEqual(self.output("query", query), '[\n{"z":"9007199254740993","a":"1.50","z_2":"","b":null}\n]\n')
        self.assertIn("│ 9007199254740993 ┆ 1.50 ┆   ┆ NULL │", self.output("query", query, "-o", "table"))
        self.assertEqual(self.output("query", "select 1 where false"), "[]\n")
        self.assertIn("QUERY PLAN", self.output("query", "select 1", "--explain"))

    def test_a_long_result_arrives_in_parts(self) -> None:
        rows = json.loads(self.output("query", "select n, repeat('x', 5000) from generate_series(0, 1099) n"))
        self.assertEqual([row["n"] for row in rows], list(range(1100)))

    def test_errors(self) -> None:
        expected = '2:8: column "nope" does not exist (SQLSTATE 42703)\n  select nope\n         ^^^^'
        self.assertIn(expected, self.output("query", "select 'é';\nselect nope", fails=True))
        self.assertIn("only ReQL", self.output("query", "select 1", "--as", "ann", fails=True))
        self.assertIn("only one", self.output("query", "select 1; select 2", "--explain", fails=True))

    def test_transactions(self) -> None:
        script = """
            -- ReQL sees only what is committed; it's another session.
            create table items (
                id int primary key);
            begin;
            insert into items values (1);
            r.table('items').count()
            commit;
            r.table('items').count()
        """
        self.assertEqual(self.output("repl", text=script), "0\n1\n")
        self.assertIn("rolled back", self.output("query", "begin; delete from items", fails=True))
        self.assertIn("22012", self.output("query", "delete from items; select 1 / 0", fails=True))
        self.assertEqual(self.output("repl", "-o", "ndjson", text="select *\nfrom items"), '{"id":1}\n')

    def test_a_subscription(self) -> None:
        self.output("query", "create table watched (id int primary key); insert into watched values (1)")
        self.assertIn("25001", self.output("query", "begin; subscribe to watched", fails=True))
        self.assertIn("42P01", self.output("query", "subscribe to missing", fails=True))
        command = [BINARY, "query", "subscribe to watched", "-o", "ndjson"]
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        with subprocess.Popen(command, env=ENVIRONMENT, text=True, **pipes) as watcher:
            self.addCleanup(watcher.kill)
            self.assertEqual(json.loads(watcher.stdout.readline()), {"change": "INSERT", "row": {"id": 1}})
            self.output("query", "delete from watched")
            self.assertEqual(json.loads(watcher.stdout.readline()), {"change": "DELETE", "row": {"id": 1}})
            self.output("query", "drop table watched")
            self.assertIn("dropped", watcher.stderr.read())

    def test_permissions(self) -> None:
        self.output("query", "r.db('rethinkdb').table('users').insert({id: 'clerk', password: 'p'})")
        self.output("query", "create table closed (id int)")
        login = ["--user", "clerk", "--password-file", "-", "-o", "csv"]
        self.assertEqual(self.output("query", "select current_user", *login, text="p"), "current_user\nclerk\n")
        self.assertIn("42501", self.output("query", "select * from closed", *login, text="p", fails=True))

    def test_a_data_directory(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            self.output("query", "create table t (a int); insert into t values (3), (4)", "--data-dir", folder)
            self.assertEqual(
                self.output("query", "select sum(a) from t", "--data-dir", folder, "-o", "csv"), "sum\n7\n"
            )

    def wait_for_sleepers(self, count: int) -> None:
        query = "r.db('rethinkdb').table('jobs').count(job => job.toJsonString().match('pg_sl[e]ep').ne(null))"
        deadline = time.monotonic() + 60
        while int(self.output("query", query)) != count:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)

    def test_a_terminal(self) -> None:
        self.output("query", "create table people (surname text); insert into people values ('Lee')")
        history = Path(self.enterContext(tempfile.TemporaryDirectory())) / "history"
        shell = Terminal([BINARY, "repl", "--history-file", str(history)], ENVIRONMENT)

        def enter(*steps: tuple[str, str]) -> None:
            shell.wait_for_prompt("test> ")
            for typed, shown in steps:
                shell.type(typed)
                self.assertIn(shown, shell.wait_for(shown))

        enter(
            ("SEL\t", "SELECT"),
            (" * FROM peo\t", "people"),
            (" p ORDER BY p.s\t", "surname"),
            ("\r", "....> "),
            (";\r", "Lee"),
        )
        enter(("select generate_series(1, 1000) as password;\r", "`.all QUERY` shows all rows"))
        enter(("select pg_sleep(600);\r", "600"))
        self.wait_for_sleepers(1)
        shell.type("\x03")
        self.assertIn("interrupted", shell.wait_for("interrupted"))
        self.wait_for_sleepers(0)
        enter(("select 6 * 7000;\r", "42000"))
        enter(("exit\r", "exit"))
        self.assertEqual(["pg_sleep" in history.read_text(), "password" in history.read_text()], [True, False])


if __name__ == "__main__":
    unittest.main()
