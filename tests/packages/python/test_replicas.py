"""Python's interface to replicas. The tests for Node.js cover more of what the packages share."""

import asyncio
import signal
import subprocess
import sys
from datetime import UTC, datetime

import photondb
import pytest
from server import start_server

TASKS = "r.table('tasks')"


@pytest.fixture
def server():
    with start_server() as started:
        started.run(TASKS + ".config().update({merge: {n: 'counter', title: 'strict'}})")
        started.run(TASKS + ".insert([{id: 1, n: 0}, {id: 2, n: 0}])")
        yield started


@pytest.fixture
def sync(server):
    return {"urls": [server.url], "follow": [TASKS], "writable": True}


def test_a_read_only_replica_follows_shapes(server):
    with photondb.open(sync={"urls": server.url}) as db:
        db.sync.follow(f"id => {TASKS}.get(id)", 2)
        asyncio.run(db.sync.wait_async())
        assert db.run(TASKS) == [{"id": 2, "n": 0}]
        status = db.sync.status()
        assert isinstance(status.pop("synced_at"), datetime)
        assert status == {"state": "live", "pending": 0, "error": None}
        with pytest.raises(photondb.QueryError, match="The replica is read-only"):
            db.run(TASKS + ".delete()")
        db.sync.unfollow(f"id => {TASKS}.get(id)", 2)
        assert db.run(TASKS) == []
        db.sync.set_token("wrong")
        with pytest.raises(photondb.DeniedError):
            db.sync.wait()


def test_offline_writes_are_merged_or_rejected(server, sync, tmp_path):
    values = {"at": datetime(2020, 1, 2, tzinfo=UTC), "data": b"\x00\xff"}
    with photondb.open(tmp_path, sync=sync) as db:
        db.sync.wait()
        db.sync.pause()
        db.run(TASKS + ".get(1).update({title: 'mine'})")
        db.run(f"fields => {TASKS}.get(1).update(fields)", {"n": 1, **values})
        with pytest.raises(photondb.UnreachableError):
            db.sync.wait(timeout=0)
        server.run(TASKS + ".get(1).update({n: 5, title: 'theirs'})")
        db.sync.resume()
        db.sync.wait()
    with photondb.open(tmp_path, sync=sync) as db:
        assert db.run(TASKS + ".get(1)") == {"id": 1, "n": 6, "title": "theirs", **values}
        [rejected] = db.sync.rejected()
        assert (rejected["kind"], rejected["writes"][0]["new"]["title"]) == ("Conflict", "mine")
        db.sync.dismiss(rejected["id"])
        assert db.sync.rejected() == []


def test_a_rejected_write_is_mended_and_sent_again(server, sync):
    with photondb.open(sync=sync) as db:
        db.sync.pause()
        db.run(TASKS + ".insert({id: 3, title: 'mine'})")
        server.run(TASKS + ".insert({id: 3})")
        db.sync.resume()
        db.sync.wait()
        [rejected] = db.sync.rejected()
        db.sync.resend(rejected["id"], [{**rejected["writes"][0]["new"], "id": 4}])
        db.sync.wait()
        assert (db.sync.rejected(), db.run(TASKS + ".get(4)('title')")) == ([], "mine")


def test_a_killed_replica_loses_nothing_acknowledged(server, sync, tmp_path):
    script = f"""
import os, photondb
db = photondb.open({str(tmp_path)!r}, sync={sync!r})
db.sync.wait()
for n in range(40):
    if n == 20:
        db.sync.pause()
    db.run("{TASKS}.get(1).update(row => ({{n: row('n').add(1)}}))")
os.kill(os.getpid(), 9)
"""
    assert subprocess.run([sys.executable, "-c", script], check=False).returncode == -signal.SIGKILL
    with photondb.open(tmp_path, sync=sync) as db:
        db.sync.wait()
        assert db.run(TASKS + ".get(1)('n')") == server.run(TASKS + ".get(1)('n')") == 40


def test_a_copy_of_a_tree_outlasts_its_server():
    with start_server() as server:
        db = photondb.open(sync={"tree_url": server.tree_url, "paths": ["/notes"]})
        with photondb.open(sync={"tree_url": server.tree_url}) as writer:
            key = writer.tree().push("/notes", "hello")
        db.sync.wait()
    with db:
        with pytest.raises(photondb.UnreachableError):
            db.tree().remove("/notes")
        assert db.tree().get("/notes") == {key: "hello"}
