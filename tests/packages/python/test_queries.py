import asyncio
import base64
import hmac
import random
from collections import ChainMap
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone

import numpy
import photondb
import pytest
from rethinkdb import RethinkDB, errors, r

INSERT = "row => r.table('t').insert(row)"
COUNT = "r.table('t').count()"


@pytest.mark.parametrize("attempt", range(2))
def test_each_test_has_a_copy(db, photondb_conn, photondb_template, attempt):
    assert r.table("t").get_all(3, index="n").delete().run(photondb_conn)["deleted"] == 50
    db.run("r.tableCreate('other')")
    assert (db.run(COUNT), photondb_template.run(COUNT)) == (450, 500)


def test_a_clone_outlives_its_original(db):
    with db.clone() as clone:
        db.run("r.table('t').update({n: 0})")
        db.close()
        assert clone.run("r.table('t').sum('n')") == 2250


def test_random_arguments_stay_data(db):
    generator = random.Random(1)

    def text():
        return "".join(generator.choices('[]{}",:\\\n\r2é😀', k=generator.randrange(6)))

    def value(depth):
        size = range(generator.randrange(4))
        match generator.randrange(4 if depth else 2):
            case 0:
                return text()
            case 1:
                return generator.choice([None, True, -1.5, 2, [15, ["t"]], [10, [1]], []])
            case 2:
                return [value(depth - 1) for _ in size]
        return {text(): value(depth - 1) for _ in size}

    for _ in range(500):
        a, b = value(4), value(4)
        assert db.run("(a, b) => [b, {a: a}, [10, [1]], r.expr([7]).map(a => [a, b])]", a, b) == [
            b, {"a": a}, [10, [1]], [[7, b]]
        ]


def test_times_bytes_and_groups(db):
    row = {"id": b"\0\xff", "at": datetime(2020, 1, 2, tzinfo=timezone(-timedelta(hours=3, minutes=30)))}
    db.run(INSERT, row)
    found = db.run("id => r.table('t').get(id)", row["id"])
    assert (found, found["at"].utcoffset()) == (row, row["at"].utcoffset())
    assert db.run("r.range(3).group(n => n.mod(2)).count()")[0] == {"group": 0, "reduction": 2}
    for wrong in [float("nan"), {1}, row["at"].replace(tzinfo=None), r.now()]:
        with pytest.raises((TypeError, ValueError)):
            db.run("x => x", wrong)
    for wrong in ["\ud800", 10**400]:
        with pytest.raises(photondb.Error, match="Invalid argument"):
            db.run("x => x", wrong)


@pytest.mark.parametrize("hours", [-5, 0, 1])
def test_the_first_and_last_times_can_be_read(db, hours):
    zone = timezone(timedelta(hours=hours))
    for moment in [datetime.min.replace(tzinfo=zone), datetime.max.replace(tzinfo=zone)]:
        assert abs(moment - db.run("x => x", moment)) < timedelta(milliseconds=2)


@pytest.mark.parametrize("seconds", [1.7e12, -1e15])
def test_a_time_that_python_lacks_loses_no_rows(db, seconds):
    raw = {"$reql_type$": "TIME", "epoch_time": seconds, "timezone": "+00:00"}
    assert list(db.cursor("x => r.expr([1, r.epochTime(x), 3])", seconds)) == [1, raw, 3]
    assert db.run("x => x.toEpochTime()", raw) == seconds


def test_numpy_and_mappings(db):
    value = ChainMap({"count": numpy.int64(1), "vector": numpy.array([0.5, 2], "float32")})
    db.tree().set("/", value)
    assert db.run("x => x", value) == db.tree().get() == {"count": 1, "vector": [0.5, 2]}
    with pytest.raises(TypeError, match="datetime64"):
        db.run("x => x", numpy.datetime64(1, "ns"))


@pytest.mark.parametrize(
    ("query", "code", "reason", "words"),
    [
        ("r.tabel('t')", "ReqlServerCompileError", "other", "table"),
        ("r.table('none')", "ReqlOpFailedError", "no_table", "does not exist"),
        ("id => id", "Invalid", "other", "1 argument"),
    ],
)
def test_errors(db, query, code, reason, words):
    with pytest.raises(photondb.Error, match=words) as caught:
        db.run(query)
    assert (caught.value.code, caught.value.reason) == (code, reason)


def test_batches_and_options(db):
    small = db.with_options(max_batch_rows=10)
    assert small.run("r.range(95)") == list(small.cursor("r.range(95)")) == list(range(95))
    with pytest.raises(photondb.QueryError, match="late"):
        list(small.cursor("r.range().map(n => r.branch(n.lt(50), n, r.error('late')))"))
    assert "jobs" in small.with_options(db="rethinkdb").run("r.tableList()")
    restricted = db.with_options(auth={"uid": "ann"})
    for without_options in [restricted.tree, restricted.connect, restricted.listen]:
        with pytest.raises(photondb.Error, match="run options"):
            without_options()
    for option in ["profile", "misspelled"]:
        with pytest.raises(photondb.Error, match=option):
            db.with_options(**{option: True}).run("1")


def test_a_transaction_of_several_queries(db):
    key = db.run("r.db('rethinkdb').table('transactions').insert({})")["generated_keys"][0]
    db.with_options(read_mode={"transaction": key}).run(INSERT, {})
    assert db.run(COUNT) == 500
    db.run("key => r.db('rethinkdb').table('transactions').get(key).update({state: 'committed'})", key)
    assert db.run(COUNT) == 501


def test_threads_and_feeds(db):
    query = "r.table('t').changes()('new_val')('id')"
    with db.run(query), db.run(query) as feed, ThreadPoolExecutor(4) as pool:
        with pytest.raises(TimeoutError):
            feed.next(0.01)
        list(pool.map(lambda key: db.run(INSERT, {"id": key}), range(500, 700)))
        assert sorted(feed.next(60) for _ in range(200)) == list(range(500, 700))
        rest = pool.submit(list, feed)
        feed.close()
        assert rest.result() == []


def test_the_blocking_driver(db):
    conn = db.connect(r)
    feed = r.table("t").changes().run(conn)
    with pytest.raises(errors.ReqlTimeoutError):
        feed.next(wait=0.01)
    row = {"id": "large", "text": "x" * 1_000_000}
    r.table("t").insert(row).run(conn, noreply=True)
    assert feed.next()["new_val"] == row
    assert len(list(r.table("t").run(conn.reconnect(), max_batch_rows=100))) == 501
    feed = r.table("t").changes().run(conn)
    db.close()
    with pytest.raises(errors.ReqlError):
        feed.next()
    with pytest.raises(photondb.ClosedError):
        conn.reconnect(noreply_wait=False)


def test_asyncio(db):
    async def main():
        driver = RethinkDB()
        driver.set_loop_type("asyncio")
        async with await db.connect(driver) as conn:
            of_driver = await r.table("t").changes().run(conn)
            of_text = await db.run_async("r.table('t').changes()")
            for endless in [anext(of_text), db.run_async("r.range(1e15).filter(n => n.lt(0)).count()")]:
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(endless, 0.02)
            await r.table("t").get(1).delete().run(conn)
            assert await of_driver.next() == await anext(of_text) == {"old_val": {"id": 1, "n": 1}, "new_val": None}
        async with await db.cursor_async("r.range()") as numbers:
            assert await anext(numbers) == 0
        assert await anext(numbers, None) is None
        sums = await asyncio.gather(*(db.run_async("n => r.range(n).sum()", n) for n in range(100)))
        assert sums == [sum(range(n)) for n in range(100)]
        while db.run("r.db('rethinkdb').table('jobs').filter({type: 'query'}).count()") > 1:
            await asyncio.sleep(0.01)

    asyncio.run(main())


def test_a_port_accepts_only_its_password(db):
    db.run("r.db('rethinkdb').table('users').insert({id: 'ann', password: false})")
    address = db.listen()
    with r.connect(**address) as conn:
        assert r.table_create("migrated").run(conn)["tables_created"] == 1
    for wrong in [{"password": ""}, {"user": "ann"}, {"user": "ann", "password": ""}]:
        with pytest.raises(errors.ReqlAuthError):
            r.connect(**address | wrong)
    for conn in [r.connect(**db.as_user("ann").listen()), db.as_user("ann").connect()]:
        with conn, pytest.raises(errors.ReqlPermissionError):
            r.table("t").count().run(conn)


def test_unknown_credentials(db):
    for session in [db.as_user("none"), db.as_token("wrong"), db.as_token(""), db.as_token(None)]:
        with pytest.raises(photondb.CredentialError):
            session.run(COUNT)


def test_trees_with_rules(db):
    tree = db.tree()
    ann = db.as_token(tree.create_token("ann")).tree()
    with pytest.raises(photondb.DeniedError):
        ann.watch("/ann")
    tree.set_rules({"rules": {"$uid": {".read": "auth.uid === $uid", ".write": "auth.uid === $uid"}}})
    values = ann.values("/ann", order_by="$key", limit_to_last=1)
    key = ann.push("/ann", 1)
    assert [values.next(), values.next()] == [None, {key: 1}]
    assert all(ann.get(f"/ann/{key}") == 1 for _ in range(300))
    for refused in [ann.rules, lambda: ann.remove("/bob"), lambda: ann.create_token("bob"), db.as_token(None).tree().get]:
        with pytest.raises(photondb.DeniedError):
            refused()
    tree.set_rules('{"rules": {}}')
    with pytest.raises(photondb.DeniedError):
        values.next()
    with pytest.raises(photondb.Error, match="limit"):
        tree.get("/", limit=1)


def test_a_token_that_the_program_has_signed(db):
    def encode(part):
        return base64.urlsafe_b64encode(part).rstrip(b"=")

    signed = encode(b'{"alg":"HS256"}') + b"." + encode(b'{"uid":"ann"}')
    token = (signed + b"." + encode(hmac.digest(b"secret", signed, "sha256"))).decode()
    db.tree().set_rules({"rules": {".write": "auth.uid === 'ann'"}})
    db.as_signed(token, "secret").tree().set("/a", 1)
    assert db.tree().get("/a") == 1
    for wrong in ["other", "", None]:
        with pytest.raises(photondb.Error, match="secret"):
            db.as_signed(token, wrong).tree()
