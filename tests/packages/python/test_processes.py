import contextlib
import multiprocessing
import os
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import photondb
import pytest
from photondb import _native, _values
from rethinkdb import r


@contextlib.contextmanager
def program(directory, code):
    code = f"import os, sys, threading, photondb\ndb = photondb.open(sys.argv[1])\ndb.run('r.tableCreate(`t`)')\n{code}"
    command = [sys.executable, "-uc", code, directory, b"secret\xff"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as child:
        try:
            yield child
        finally:
            child.kill()


@pytest.mark.parametrize("durability", ["hard", "soft"])
def test_a_killed_process_loses_nothing_acknowledged(tmp_path, durability):
    insert = f"n => r.table('t').insert({{id: n}}, {{durability: '{durability}'}})"
    with program(tmp_path, f"for n in range(10**9): db.run({insert!r}, n); print(n)") as child:
        lines = [child.stdout.readline() for _ in range(150)]
        child.kill()
        acknowledged = {int(line) for line in [*lines, *child.stdout]}
    with photondb.open(tmp_path) as db:
        assert acknowledged <= set(db.run("r.table('t')('id')"))


def test_a_second_process_is_refused_and_an_orphan_keeps_no_lock(tmp_path):
    with program(tmp_path, "if not os.fork(): print()\nsys.stdin.read()") as child:
        child.stdout.readline()
        with pytest.raises(photondb.LockedError, match=f"process {child.pid}.*listen"):
            photondb.open(tmp_path, lock_timeout=0.05)
        child.kill()
        photondb.open(tmp_path, lock_timeout=60).close()


def test_exit_with_open_feeds(tmp_path):
    code = """
from rethinkdb import r
for feed in [db.run("r.table('t').changes()"), db.tree().watch(), r.table('t').changes().run(db.connect())]:
    threading.Thread(target=list, args=[feed], daemon=True).start()
db.listen()
print(db.run("r.db('rethinkdb').table('server_status')('process')('argv')"))
"""
    with program(tmp_path, code) as child:
        assert (child.stdout.read(), child.wait(60)) == ("[[]]\n", 0)


def test_ctrl_c_interrupts_a_query(db):
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    with pytest.raises(KeyboardInterrupt):
        threading.Timer(0.05, os.kill, [os.getpid(), signal.SIGINT]).start()
        db.run("r.range(1e15).filter(n => n.lt(0)).count()")
    signal.signal(signal.SIGINT, previous)
    assert db.run("1") == 1


def test_a_forked_child_opens_databases_of_its_own(tmp_path):
    def child():
        for inherited in [lambda: db.run("1"), feed.next, lambda: r.expr(1).run(conn)]:
            with pytest.raises(photondb.ForkedError):
                inherited()
        conn.close()
        db.close()
        with pytest.raises(photondb.LockedError):
            photondb.open(tmp_path / "parent", lock_timeout=0)
        with photondb.open(tmp_path / "child") as own:
            own.tree().set("/id", own.run("r.uuid()"))

    with photondb.open(tmp_path / "parent") as db:
        db.run("r.uuid()")
        conn, feed = db.connect(), db.tree().watch()
        process = multiprocessing.get_context("fork").Process(target=child)
        process.start()
        process.join()
        assert (process.exitcode, r.expr(1).run(conn)) == (0, 1)
        ids = [db.run("r.uuid()") for _ in range(40)]
    with photondb.open(tmp_path / "child") as other:
        assert other.tree().get("/id") not in [None, *ids]


def test_handles_of_a_directory_share_the_database(tmp_path):
    first, second = photondb.open(tmp_path), photondb.open(f"{tmp_path}/.")
    tree, feed = first.tree(), first.tree().watch()
    tree.set("/a", 1)
    first.close()
    first.close()
    for closed in [lambda: first.run("1"), tree.get, feed.next, first.connect, first.listen]:
        with pytest.raises(photondb.ClosedError):
            closed()
    assert second.tree().get() == {"a": 1}
    second.close()
    photondb.open(tmp_path, lock_timeout=0).close()


@pytest.mark.parametrize("closes", [True, False])
def test_closed_and_dropped_databases_leave_no_files_open(tmp_path, closes):
    def is_in_database(descriptor):
        try:
            return os.path.realpath(descriptor).startswith(str(tmp_path))
        except FileNotFoundError:  # The database closed it since it was listed.
            return False

    def open_files():
        return [path for path in Path("/dev/fd").iterdir() if is_in_database(path)]

    db = photondb.open(tmp_path)
    db.tree().watch().next()
    db.connect().close()
    assert open_files()
    if closes:
        db.close()
    else:
        del db
    deadline = time.monotonic() + 60
    while open_files():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def test_a_panic_is_an_exception(db):
    with pytest.raises(photondb.PanicError, match="on purpose"):
        _values.decode(_native.Handle().call("panic", "on purpose", ""))
    assert db.run("r.table('t').count()") == 500


def test_the_program_serves_the_same_directory_and_its_keys_apply_row_rules(tmp_path):
    command = [Path(sys.executable).with_name("photondb"), "serve", "-d", tmp_path, "--driver-port", "0"]
    with photondb.open(tmp_path) as db:
        db.run("r.tableCreate('t')")
        db.run("r.table('t').insert([{id: 1, author: 'ann'}, {id: 2, author: 'bob'}])")
        db.run("r.table('t').config().update({rules: {owner: 'author'}})")
    with subprocess.Popen([*command, "--http-port", "0"], stdout=subprocess.PIPE, text=True) as server:
        try:
            port = next(found[1] for line in server.stdout if (found := re.search(r"driver.* port (\d+)", line)))
            assert r.table_list().run(r.connect("127.0.0.1", port)) == ["t"]
            create = [command[0], "key", "create", "app", "--auth", "ann", "--connect", f"127.0.0.1:{port}"]
            key = re.search(r"pdb_\w{20,}", subprocess.check_output(create, text=True))[0]
        finally:
            server.terminate()
        assert server.wait() == 0
    with photondb.open(tmp_path) as db:
        ann = db.as_token(key)
        assert ann.run("r.table('t')('id')") == list(r.table("t")["id"].run(ann.connect())) == [1]


def test_an_encrypted_directory_needs_its_key_also_while_it_is_open(tmp_path):
    data, keys, other = (tmp_path / name for name in ["data", "keys", "other"])
    keys.write_text("1f" * 32)
    other.write_text("2e" * 32)

    def assert_refused():
        for wrong in [None, other]:
            with pytest.raises(photondb.Error, match="encryption key"):
                photondb.open(data, encryption_key_file=wrong)

    with photondb.open(data, encryption_key_file=keys) as db:
        db.run("r.tableCreate('planted')")
        assert_refused()
    assert_refused()
    assert not any(b"planted" in file.read_bytes() for file in data.iterdir())
    with photondb.open(data, encryption_key_file=keys) as db:
        assert db.run("r.tableList()") == ["planted"]
