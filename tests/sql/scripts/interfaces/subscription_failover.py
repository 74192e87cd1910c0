"""Subscriptions at the HTTP ports in the arguments outlive the leader, whose process is the first argument."""

import os
import signal
import sys
import time

from live_client import TIMEOUT_SECONDS, Socket, User, new_name, new_table, request, sql

leader, *ports = map(int, sys.argv[1:])
user, table = User(), new_table("user")
sql(f"insert into {table} values (1)", user.headers)
sockets = [Socket(headers=user.headers, port=port) for port in ports]
for opened in sockets:
    assert opened.subscribe(f"select id from {table}") == [{"id": 1}]
stream = new_name()
sql(f"create stream table {stream} (id int primary key) ttl 1h volatile access level public")
sql(f"insert into {stream} values (1)")
watcher = Socket(headers=user.headers, port=ports[0])
assert watcher.subscribe(f"subscribe to {stream}") == [{"id": 1}]
os.kill(leader, signal.SIGKILL)
deadline = time.monotonic() + TIMEOUT_SECONDS
for key in [2, 3]:
    while (
        request("/api/sql", {"sql": f"insert into {table} values ({key}) on conflict do nothing"}, user.headers)[0]
        != 200
    ):
        assert time.monotonic() < deadline, "no other server leads"
        time.sleep(0.1)
    for opened in sockets:
        assert opened.change() == (None, {"id": key})
assert watcher.change() == ({"id": 1}, None)
assert sql(f"select * from {stream}") == []
