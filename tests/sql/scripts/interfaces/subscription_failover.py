"""Subscriptions at the HTTP ports in the arguments outlive the leader, whose process is the first argument."""

import os
import signal
import sys
import time

from live_client import TIMEOUT_SECONDS, Socket, User, new_table, request, sql

leader, *ports = map(int, sys.argv[1:])
user, table = User(), new_table("user")
sql(f"insert into {table} values (1)", user.headers)
sockets = [Socket(headers=user.headers, port=port) for port in ports]
for opened in sockets:
    assert opened.subscribe(f"select id from {table}") == [{"id": 1}]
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
