"""`POST /v1/api/sql` at the local server with the port HTTP_PORT."""

import base64
import json
import os
import unittest
from contextlib import closing
from http.client import HTTPConnection
from typing import Any


def post(body: object, headers: dict[str, str] | None = None, path: str = "/v1/api/sql") -> tuple[int, Any]:
    with closing(HTTPConnection("127.0.0.1", int(os.environ["HTTP_PORT"]))) as connection:
        connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        return response.status, json.load(response)


def login(user: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


class Route(unittest.TestCase):
    def result(self, sql: str, headers: dict[str, str] | None = None, **fields: object) -> Any:
        status, answer = post({"sql": sql, **fields}, headers)
        self.assertEqual((status, answer["status"]), (200, "success"), answer)
        return answer["results"][-1]

    def refusal(self, sql: object, headers: dict[str, str] | None = None, **fields: object) -> str:
        status, answer = post({"sql": sql, **fields}, headers)
        self.assertEqual((answer["status"], answer["results"]), ("error", []))
        return f"{status} {answer['error']['code']} {answer['error']['sqlstate']}"

    def test_form(self) -> None:
        schema = [{"name": "a", "data_type": "integer", "index": 0}, {"name": "a", "data_type": "text", "index": 1}]
        expected = {"schema": schema, "rows": [[1, "x"]], "row_count": 1, "as_user": "admin"}
        self.assertEqual(self.result("select 1 a, 'x' a"), expected)
        self.assertEqual(self.result("select true, 1.50, null", as_text=True)["rows"], [["t", "1.50", None]])
        self.assertIn("nothing", self.result("drop table if exists nothing")["notices"][0])
        self.result("create schema other")
        self.assertEqual(self.result("select current_database()", namespace_id="other")["rows"], [["other"]])

    def test_values(self) -> None:
        samples: dict[str, list[object]] = {
            "bigint": [2**53, str(2**53 + 1), None],
            "numeric": ["1.50"],
            "float8": [0.1, 1e300],
            "boolean": [False],
            "text": ['"é\n', "null"],
            "int[]": [[1, None], []],
            "jsonb": [{"a": [10**30]}, [1]],
            "timestamptz": ["2020-01-02T03:04:05.000006+00:00"],
        }
        for name, values in samples.items():
            for value in values:
                self.assertEqual(self.result(f"select $1::{name}", params=[value])["rows"], [[value]])
        self.assertEqual(self.result("select $1::bigint", params=[2**63 - 1])["rows"], [[str(2**63 - 1)]])

    def test_limit(self) -> None:
        for count, truncated in [(256, None), (257, True), (10**12, True)]:
            result = self.result(f"select * from generate_series(1, {count})", max_rows=256)
            self.assertEqual((len(result["rows"]), result.get("truncated")), (256, truncated))

    def test_errors(self) -> None:
        self.assertEqual(self.refusal("; -- nothing"), "400 EMPTY_SQL 42601")
        self.assertEqual(self.refusal("selec 1"), "400 INVALID_SQL 42601")
        self.assertEqual(self.refusal("select * from nothing"), "400 TABLE_NOT_FOUND 42P01")
        self.assertEqual(self.refusal("select $1; select 2", params=[1]), "400 PARAMS_WITH_BATCH 42601")
        self.assertEqual(self.refusal("select $1::int", params=["x"]), "400 INVALID_PARAMETER 22P02")
        self.assertEqual(self.refusal("select $1::int", params=[1, 2]), "400 INVALID_PARAMETER 08P01")
        self.assertEqual(self.refusal(1), "400 INVALID_PARAMETER 08P01")
        self.assertEqual(self.refusal("copy (select 1) to stdout"), "400 SQL_EXECUTION_ERROR 0A000")
        self.assertEqual(self.refusal("select 1", namespace_id="nothing"), "400 SQL_EXECUTION_ERROR 3D000")
        self.assertEqual(post({"sql": "select 'é'; select nope"})[1]["error"]["position"], 20)

    def test_transactions(self) -> None:
        result = self.result("create table posts (id int primary key); insert into posts values (1), (2)")
        self.assertEqual((result["message"], result["row_count"]), ("INSERT 0 2", 2))
        self.assertEqual(self.refusal("delete from posts; select 1 / 0"), "400 SQL_EXECUTION_ERROR 22012")
        self.assertEqual(self.refusal("begin; delete from posts"), "400 SQL_EXECUTION_ERROR 25000")
        self.result("begin; insert into posts values (3); commit")
        self.result("insert into posts values (4), (5) returning id", max_rows=1)
        self.assertEqual(self.result("select count(*) from posts")["rows"], [[5]])

    def test_an_error_names_what_stays_committed(self) -> None:
        self.result("create table kept (id int primary key)")
        for sql, committed in [
            ("begin; insert into kept values (1); commit; select nope", ["BEGIN", "INSERT 0 1", "COMMIT"]),
            ("select 1; commit; begin; insert into kept values (2)", ["SELECT 1", "COMMIT"]),
            ("insert into kept values (3); select nope", None),
        ]:
            self.assertEqual(post({"sql": sql})[1]["error"].get("committed"), committed)
        self.assertEqual(self.result("select id from kept")["rows"], [[1]])

    def test_access(self) -> None:
        self.result("create table notes (author text); insert into notes values ('ann'), ('bob')")
        for query in [
            "r.db('rethinkdb').table('users').insert({id: 'ann', password: 'p', role: 'user'})",
            "r.table('notes').config().update({rules: {owner: 'author'}})",
        ]:
            self.assertEqual(post({"query": query}, path="/api/query")[1]["result"]["errors"], 0)
        ann = login("ann", "p")
        self.assertEqual(self.result("select * from notes", ann)["rows"], [["ann"]])
        self.assertEqual(self.refusal("drop table notes", ann), "403 PERMISSION_DENIED 42501")
        large = "select repeat('x', 10000) from generate_series(1, 500)"
        self.assertEqual(self.refusal(large, ann), "400 SQL_EXECUTION_ERROR 54000")
        self.assertEqual(self.refusal("select 1", login("ann", "q")), "401 PERMISSION_DENIED 28000")
        self.assertEqual(self.refusal("select 1", {"Origin": "https://other.example"}), "403 PERMISSION_DENIED 42501")
        self.assertEqual(self.refusal("select 1", {"Content-Type": "text/plain"}), "415 INVALID_PARAMETER 08P01")


if __name__ == "__main__":
    unittest.main()
