"""The subscriptions of `/v1/ws` and `/ws`."""

import itertools
import random
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from live_client import PORT, TIMEOUT_SECONDS, Case, User, bearer, new_name, new_table, request, sql, success


def ids(rows):
    return [row["id"] for row in rows]


class Forms(Case):
    def test_batches_precede_changes(self):
        table = new_table()
        sql(f"insert into {table} select generate_series(1, 3)")
        opened = self.connect()
        control = {"batch_num": 0, "has_more": True, "status": "loading", "last_seq_id": None}
        common = {"subscription_id": "s", "batch_control": control}
        schema = [{"name": "id", "data_type": "integer", "index": 0}]
        answer = opened.begin(f"select id from {table}", options={"batch_size": 1})
        self.assertEqual(answer, {"type": "subscription_ack", "total_rows": 0, "schema": schema, **common})
        self.assertEqual(opened.receive(), {"type": "initial_data_batch", "rows": [{"id": 1}], **common})
        sql(f"delete from {table} where id = 3")
        opened.send(type="ping")
        self.assertEqual(opened.ask(type="ping", id=7), {"type": "pong", "id": 7})
        for number, status in [(1, "loading_batch"), (2, "ready")]:
            control.update(batch_num=number, status=status, has_more=status != "ready")
            batch = opened.ask(type="next_batch", subscription_id="s")
            self.assertEqual(batch, {"type": "initial_data_batch", "rows": [{"id": number + 1}], **common})
        self.assertEqual(
            opened.receive(),
            {"type": "change", "subscription_id": "s", "change_type": "delete", "old_values": [{"id": 3}]},
        )
        opened.send(type="unsubscribe", subscription_id="s")
        self.assertEqual(opened.subscribe(f"select id from {table} where id > 4"), [])
        sql(f"insert into {table} values (4), (5)")
        self.assertEqual(opened.change(), (None, {"id": 5}))

    def test_unversioned(self):
        answer = success("/api/sql", {"sql": "select 1 a, 9007199254740993 a"})
        self.assertGreater(answer.pop("took_ms"), 0)
        result = {
            "columns": ["a", "a_2"],
            "rows": [{"a": 1, "a_2": "9007199254740993"}],
            "row_count": 1,
            "as_user": "admin",
        }
        self.assertEqual(answer, {"status": "success", "results": [result]})
        for text in ["select 'a", 'select "a', "select 1; /* a", "select $$a"]:
            self.assertEqual(request("/api/sql", {"sql": text})[1]["error"]["code"], "BATCH_PARSE_ERROR")
        user, table = User(), new_table("user")
        sql(f"insert into {table} select n, 'a', n from generate_series(1, 3) n", user.headers)
        opened = self.open("/ws", user.headers)
        opened.send(
            subscriptions=[
                {"query_id": "q", "sql": f"select n from {table}", "options": {"last_rows": 2, "batch_size": 1}}
            ]
        )
        found = [opened.receive(), opened.receive()]
        sql(f"update {table} set n = 9 where id = 1", user.headers)
        sql(f"delete from {table} where id = 1", user.headers)
        found += [opened.receive(), opened.receive()]
        expected = [("INSERT", 2), ("INSERT", 3), ("UPDATE", 9), ("DELETE", 9)]
        self.assertEqual(found, [{"type": kind, "query_id": "q", "data": {"n": n}} for kind, n in expected])

    def test_flushes_are_announced_in_order(self):
        table = new_table("shared")
        sql(f"insert into {table} values (1), (2)")
        opened, silent, restricted = self.open("/ws"), self.connect(), self.connect(User())
        opened.send(subscriptions=[{"query_id": "q", "sql": f"select id from {table}", "options": {"flushes": True}}])
        found = [opened.receive(), opened.receive()]
        silent.subscribe(f"select id from {table}")
        restricted.subscribe(f"subscribe to {table} where id = 9 options (flushes = true)")
        for text in [f"insert into {table} values (3)", f"flush table {table}", f"flush table {table}"]:
            sql(text)
        sql(f"insert into {table} values (4)")
        found += [opened.receive() for _ in range(3)]
        self.assertEqual([message["type"] for message in found], ["INSERT", "INSERT", "INSERT", "FLUSH", "INSERT"])
        self.assertEqual(found[3]["data"]["rows_flushed"], 3)
        self.assertEqual([silent.change(), silent.change()], [(None, {"id": 3}), (None, {"id": 4})])
        data = {"table_name": table, "rows_flushed": None, "file_size_bytes": None}
        self.assertEqual(restricted.receive(), {"type": "flush", "subscription_id": "s", "data": data})

    def test_flushes_of_other_users_are_not_announced(self):
        ann, bob, table = User(), User(), new_table("user")
        sql(f"insert into {table} values (1)", ann.headers)
        sql(f"insert into {table} values (1), (2)", bob.headers)
        opened = self.connect(ann)
        opened.subscribe(f"select id from {table}", options={"flushes": True})
        sql(f"flush table {table}")
        sql(f"insert into {table} values (2)", ann.headers)
        self.assertEqual(opened.receive()["data"]["rows_flushed"], 1)
        self.assertEqual(opened.change(), (None, {"id": 2}))

    def test_an_ephemeral_stream_keeps_rows_only_for_subscribers(self):
        table = new_name()
        sql(f"create stream table {table} (id int primary key) ttl 1h ephemeral")
        sql(f"insert into {table} values (1)")
        sql(f"insert into {table} values (2), (3)")
        opened = self.connect()
        self.assertEqual(opened.subscribe(f"subscribe to {table}"), [])
        sql(f"insert into {table} values (4)")
        self.assertEqual(opened.change(), (None, {"id": 4}))
        opened.send(type="unsubscribe", subscription_id="s")
        deadline = time.monotonic() + TIMEOUT_SECONDS
        for key in itertools.count(5):
            sql(f"insert into {table} values ({key})")
            if not sql(f"select id from {table} where id = {key}"):
                break
            self.assertLess(time.monotonic(), deadline)

    def test_subscribe_over_http(self):
        space = new_name()
        sql(f"create namespace {space}; create shared table {space}.t (id int primary key)")
        sql(f"insert into {space}.t values (1), (2), (3)")
        for body in [
            {"sql": f"use {space}; subscribe to t where id < 3 options (last_rows=1)"},
            {"sql": "subscribe to t where id = $1", "params": [2], "namespace_id": space},
        ]:
            [[_, url, subscription, _]] = success("/v1/api/sql", body)["results"][-1]["rows"]
            self.assertEqual(url, f"ws://127.0.0.1:{PORT}/v1/ws")
            opened = self.connect()
            self.assertEqual(opened.ask(type="subscribe", subscription=subscription)["type"], "subscription_ack")
            self.assertEqual(opened.receive()["rows"], [{"id": 2}])
        self.assertEqual(request("/api/sql", {"sql": "subscribe to absent"})[1]["error"]["code"], "TABLE_NOT_FOUND")

    def test_refusals(self):
        table = new_table("shared")
        opened = self.connect()
        for text in [
            "select 1",
            "begin",
            "delete from T returning id",
            "select count(*) from T",
            "select * from T order by id",
            "select * from T limit 1",
            "select * from T a, T b",
            "select distinct n from T",
            "select random() from T",
            "select * from T for update",
            "subscribe to T where id in (select id from T)",
            "subscribe to T where _deleted",
            "subscribe to pg_class",
        ]:
            self.assertEqual(opened.begin(text.replace("T", table)).get("sqlstate"), "0A000", text)
        for text, code in [("", "EMPTY_SQL"), ("selec", "INVALID_SQL"), ("subscribe to absent", "TABLE_NOT_FOUND")]:
            self.assertEqual(opened.begin(text)["code"], code)
        for options in [{"batch_size": 0}, {"last_rows": -1}, {"other": 1}, {"from_seq_id": 1}]:
            self.assertEqual(opened.begin(f"subscribe to {table}", options=options)["type"], "error")
        for message in [
            {},
            {"type": "subscribe"},
            {"subscriptions": [1]},
            {"type": "next_batch", "subscription_id": "x"},
        ]:
            self.assertEqual(opened.ask(**message)["code"], "INVALID_PARAMETER")
        opened.subscribe(f"select 1 / id from {table}")
        self.assertEqual(opened.begin(f"subscribe to {table}")["code"], "INVALID_PARAMETER")
        sql(f"insert into {table} values (0)")
        self.assertEqual(opened.receive()["sqlstate"], "22012")
        opened.socket.send_binary(b"{}")
        self.assertEqual(opened.receive(), 1003)


class Rows(Case):
    def test_last_rows(self):
        opened = self.connect()
        for kind, newest in [("user", [3, 5]), ("shared", [3, 5]), ("", [4, 5])]:
            table = new_table(kind)
            for row in ["5, 'a'", "4, 'a'", "3, 'a'", "2, 'b'"]:
                sql(f"insert into {table} values ({row})")
            sql(
                f"update {table} set n = 1 where id = 5; create view v{table} as select id from {table} where room = 'a'"
            )
            for source in [f"{table} where room = 'a'", f"v{table}"]:
                self.assertEqual(
                    ids(opened.subscribe(f"subscribe to {source} options (last_rows=2)", new_name())), newest
                )
            self.assertEqual(opened.subscribe(f"subscribe to {table} options (last_rows=0)", new_name()), [])

    def test_equalities_of_all_types(self):
        values = {
            "bigint": "9007199254740993",
            "real": "0.5",
            "double precision": "0",
            "numeric(20, 2)": "1.5",
            "char(4)": "'a'",
            "varchar(4)": "'a'",
            "boolean": "true",
            "date": "'2020-01-02'",
            "int[]": "'{1}'",
            "interval": "'1 day'",
        }
        table = new_table("shared", ", ".join(f"c{number} {kind}" for number, kind in enumerate(values)))
        opened = self.connect()
        for number, value in enumerate(values.values()):
            opened.subscribe(f"select {number} id from {table} where c{number} = {value} and not _deleted", str(number))
        sql(f"insert into {table} values ({', '.join(values.values())})")
        self.assertEqual(sorted(opened.change()[1]["id"] for _ in values), list(range(len(values))))

    def test_documents_streams_and_materialized_views(self):
        name = new_name()
        for query in [f"r.tableCreate('{name}')", f"r.table('{name}').insert({{id: 1, n: 1}})"]:
            success("/api/query", {"query": query})
        opened = self.connect()
        self.assertEqual(opened.subscribe(f"subscribe to {name} where n = 1"), [{"id": 1, "n": 1}])
        success("/api/query", {"query": f"r.table('{name}').update({{n: 2}})"})
        self.assertEqual(opened.change(), ({"id": 1, "n": 1}, None))
        table = new_table()
        sql(f"create materialized view v{table} WITH (live = true) as select room, count(*) from {table} group by room")
        opened.subscribe(f"subscribe to v{table}", "view")
        sql(f"insert into {table} values (1, 'a')")
        self.assertEqual(opened.change(), (None, {"room": "a", "count": 1}))
        sql(f"create stream table s{name} (id int primary key) ttl 1 ephemeral")
        opened.subscribe(f"subscribe to s{name}", "stream")
        sql(f"insert into s{name} values (1)")
        self.assertEqual(opened.change(), (None, {"id": 1}))

    def test_no_gap_and_no_duplicate(self):
        table = new_table("shared")
        stop = threading.Event()

        def write(seed):
            chance = random.Random(seed)
            for _ in range(5000):
                if stop.is_set():
                    return
                key, room, n = chance.randrange(seed, 12, 2), chance.choice("ab"), chance.randrange(1000)
                upsert = f"insert into {table} values ({key}, '{room}', {n}) on conflict (id) do update set room = '{room}', n = {n}"
                sql(upsert if n > 200 else f"delete from {table} where id = {key}")

        readers = []
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, seed) for seed in range(2)]
            try:
                for condition in ["true", "room = 'a'", "n % 2 = 0", "room in ('a', 'c') and n < 700"] * 6:
                    opened, query = self.connect(), f"select id, n from {table} where {condition}"
                    readers.append((opened, query, opened.subscribe(query, options={"batch_size": 2})))
            finally:
                stop.set()
        for writer in writers:
            writer.result()
        sql(f"insert into {table} values (99, 'a', 0)")
        for opened, query, initial in readers:
            rows = {row["id"]: row for row in initial}
            self.assertEqual(len(rows), len(initial))
            while 99 not in rows:
                old, new = opened.change()
                self.assertEqual(rows.pop((old or new)["id"], None), old)
                if new:
                    rows[new["id"]] = new
            self.assertCountEqual(rows.values(), sql(query))

    def test_users_see_only_their_own_rows(self):
        table = new_table("user", "id int primary key, room text, owner text default current_user()")
        sql(f"create index on {table} (room)")
        users = [User(), User(), User("service"), User("dba")]
        for user in users:
            sql(f"insert into {table} values (1, 'a')", user.headers)
        readers = []
        for user in users:
            queries = [
                f"subscribe to {table} {rest}"
                for rest in ["", "where room = 'a'", "where id in (1, 2)", "options (last_rows=9)"]
            ]
            queries.append(f"select * from (select * from {table} where _user in ('{users[0].name}', '{user.name}')) t")
            # The row of another user would end this one with an error.
            queries.append(f"subscribe to {table} where 1 / (owner = current_user())::int = 1")
            readers += [(user, self.connect(user), query) for query in queries]
            readers.append((user, self.connect(), f"execute as user '{user.name}' (subscribe to {table})"))
        for user, opened, query in readers:
            self.assertEqual(opened.subscribe(query), [{"id": 1, "room": "a", "owner": user.name}], query)
        for statement in [f"insert into {table} values (2, 'a')", f"delete from {table} where id = 2"]:
            for user in users:
                sql(statement, user.headers)
        for user, opened, query in readers:
            row = {"id": 2, "room": "a", "owner": user.name}
            self.assertEqual([opened.change(), opened.change()], [(None, row), (row, None)], query)
        opened = self.connect(users[1])
        self.assertEqual(
            opened.begin(f"execute as user '{users[0].name}' (select * from {table})")["sqlstate"], "42501"
        )
        self.assertEqual(opened.begin(f"subscribe to {new_table()}")["code"], "TABLE_NOT_FOUND")
        self.assertEqual(opened.subscribe(f"subscribe to {table} where _user = '{users[0].name}'"), [])


class Endings(Case):
    def test_changed_tables_that_keep_their_columns(self):
        opened, table = self.connect(), new_table()
        opened.subscribe(f"select id from {table} where room = 'a'")
        for number, change in enumerate(["add c int", "add d int default 1", "rename d to e", "drop n"]):
            sql(f"alter table {table} {change}")
            sql(f"insert into {table} (id, room) values ({number}, 'a')")
            self.assertEqual(opened.change(), (None, {"id": number}), change)

    def test_other_columns_end_only_a_subscription_that_was_told_them(self):
        for change, row in [("add c int", {"c": None}), ("rename n to m", {"m": None}), ("drop n", {})]:
            table = new_name()
            sql(f"create table {table} (id int primary key, n int); insert into {table} values (1)")
            told, named, untold = self.connect(), self.connect(), self.open("/ws")
            told.subscribe(f"subscribe to {table}")
            named.subscribe(f"select id, n from {table}")
            untold.send(subscriptions=[{"query_id": "q", "sql": f"select * from {table}"}])
            untold.receive()
            sql(f"alter table {table} {change}")
            self.assertEqual(told.receive().get("code"), "TABLE_CHANGED", change)
            sql(f"insert into {table} values (2)")
            inserted = next(message for message in iter(untold.receive, None) if message["type"] != "UPDATE")
            if change.startswith("add"):
                self.assertEqual(inserted["data"], {"id": 2, "n": None, **row})
                self.assertEqual(named.change(), (None, {"id": 2, "n": None}))
            else:
                self.assertEqual(inserted["data"], {"id": 2, **row})
                self.assertEqual(named.receive().get("code"), "TABLE_CHANGED", change)

    def test_changes_that_wait_while_their_column_goes(self):
        for change in ["rename n to m", "drop n"]:
            table = new_name()
            sql(f"create table {table} (id int primary key, n int); insert into {table} values (1), (2)")
            opened = self.connect()
            opened.begin(f"select id, n from {table}", options={"batch_size": 1})
            opened.receive()
            sql(f"insert into {table} values (3)")
            sql(f"alter table {table} {change}")
            opened.send(type="next_batch", subscription_id="s")
            ended = next(message for message in iter(opened.receive, None) if "code" in message)
            self.assertEqual(ended["code"], "TABLE_CHANGED", change)

    def test_changed_tables(self):
        opened = self.connect()
        for statement in [
            "alter table T drop room",
            "alter table T rename to xT",
            "alter table T alter n type text",
            "drop table T",
        ]:
            table = new_table()
            opened.subscribe(f"select id from {table} where room = 'a'")
            sql(f"create index on {table} (room); insert into {table} values (1, 'a')")
            self.assertEqual(opened.change(), (None, {"id": 1}))
            sql(statement.replace("T", table))
            self.assertEqual(opened.receive().get("code"), "TABLE_CHANGED", statement)

    def test_lost_grant_between_initial_batches(self):
        service = User("service")
        table = new_table()
        sql(f"insert into {table} values (1), (2)")
        opened = self.connect(service)
        opened.begin(f"select id from {table}", options={"batch_size": 1})
        opened.receive()
        sql(f"revoke select on {table} from {service.name}")
        self.assertEqual(opened.ask(type="next_batch", subscription_id="s").get("code"), "PERMISSION_DENIED")

    def test_lost_right_to_act(self):
        service, user, table = User("service"), User(), new_table("user")
        opened = self.connect(service)
        opened.subscribe(f"execute as user '{user.name}' (select * from {table})")
        sql(f"alter user '{service.name}' set role user")
        sql(f"insert into {table} values (1)", user.headers)
        self.assertEqual(opened.receive()["code"], "PERMISSION_DENIED")

    def test_lost_grant_of_the_actor(self):
        service, user, table = User("service"), User(), new_table("user")
        opened = self.connect(service)
        opened.subscribe(f"execute as user '{user.name}' (select id from {table})")
        sql(f"revoke all on {new_table()} from {service.name}")
        sql(f"insert into {table} values (1)", user.headers)
        self.assertEqual(opened.change(), (None, {"id": 1}))
        sql(f"revoke all on {table} from {service.name}")
        sql(f"insert into {table} values (2)", user.headers)
        self.assertEqual(opened.receive()["code"], "PERMISSION_DENIED")

    def test_changed_claims_of_an_account(self):
        table = new_table()
        rules = "{read: [{field: 'room', auth: 'room'}]}"
        success("/api/query", {"query": f"r.table('{table}').config().update({{rules: {rules}}})"})
        sql(f"insert into {table} values (1, 'a'), (2, 'b')")
        account = {"email": f"{table}@example.com", "password": table, "claims": {"room": "a"}}
        uid = success("/api/auth/accounts", account)["uid"]
        query = f"execute as user '{uid}' (select id from {table})"
        opened = self.connect()
        self.assertEqual(ids(opened.subscribe(query)), [1])
        request(f"/api/auth/accounts/{uid}", {"claims": {"room": "b"}}, method="PATCH")
        sql(f"insert into {table} values (3, 'a')")
        self.assertEqual((opened.receive()["code"], ids(sql(query))), ("PERMISSION_DENIED", [2]))

    def test_keys_end_subscriptions_only_within_their_limits(self):
        service, other = User("service"), new_name()
        sql(f"create namespace {other}")
        opened = self.connect(service)
        opened.subscribe(f"subscribe to {new_table()}")
        for scope, database, status in [
            ("readonly", "test", "error"),
            ("read_write_delete", other, "error"),
            ("read_write_delete", "test", "success"),
        ]:
            key = success("/api/auth/keys", {"user": service.name, "scope": scope, "databases": [database]})["key"]
            self.assertEqual(request("/api/sql", {"sql": "kill live query 's'"}, bearer(key))[1]["status"], status)
        self.assertEqual(opened.receive()["code"], "SUBSCRIPTION_KILLED")

    def test_kill(self):
        user, table = User(), new_table("user")
        opened = self.connect(user)
        opened.subscribe(f"subscribe to {table} where room = 'secret'")
        listing = f"select * from system.live_queries where table_name = '{table}'"
        [row] = sql(listing)
        self.assertEqual(row["user_id"], user.name)
        self.assertNotIn("secret", str(row))
        kill = f"kill live query '{row['live_id']}'"
        self.assertEqual(request("/api/sql", {"sql": kill}, User().headers)[1]["status"], "error")
        sql(kill)
        self.assertEqual((opened.receive()["code"], sql(listing)), ("SUBSCRIPTION_KILLED", []))

    def test_slow_reader(self):
        table = new_table("shared")
        sql(f"insert into {table} values (1), (2)")
        opened = self.connect(User())
        opened.begin(f"select id from {table}", options={"batch_size": 1})
        opened.receive()
        sql(f"insert into {table} select n, repeat('x', 100000) from generate_series(3, 80) n")
        self.assertEqual(ids(opened.ask(type="next_batch", subscription_id="s")["rows"]), [2])
        self.assertEqual(opened.receive()["code"], "CHANGES_LOST")
        opened.begin(f"subscribe to {table}")
        self.assertLess(len(opened.receive()["rows"]), 10)

    def test_rows_outside_of_the_bounds_are_not_queued(self):
        table = new_table("shared", "id int primary key, big bigint, day date, done boolean, body text")
        wanted = "-9007199254740993, date '2020-01-01', false"
        sql(f"insert into {table} values (1, {wanted}), (2, {wanted})")
        sockets = []
        for condition in ["id between 1 and 3", "0 > big", "day <= '2020-01-01'", "done = false", "id < 3 or id = 3"]:
            sockets.append(self.connect(User()))
            sockets[-1].begin(f"select id from {table} where {condition}", options={"batch_size": 1})
            sockets[-1].receive()

        others = "n, n, date '2021-01-01', true, repeat('x', 100000)"
        sql(f"insert into {table} select {others} from generate_series(4, 40) n")
        sql(f"insert into {table} values (3, {wanted})")
        for opened in sockets:
            self.assertEqual(ids(opened.ask(type="next_batch", subscription_id="s")["rows"]), [2])
            self.assertEqual(opened.change(), (None, {"id": 3}))

    def test_limit_of_a_socket(self):
        table = new_table()
        opened = self.open("/ws")
        subscriptions = [{"query_id": str(number), "sql": f"subscribe to {table}"} for number in range(1025)]
        opened.send(subscriptions=subscriptions[:-1])
        answer = opened.ask(subscriptions=subscriptions[-1:])
        self.assertEqual((answer["query_id"], answer["code"]), ("1024", "RATE_LIMIT_EXCEEDED"))
        self.assertEqual(opened.ask(subscriptions=subscriptions)["code"], "INVALID_PARAMETER")


if __name__ == "__main__":
    unittest.main()
