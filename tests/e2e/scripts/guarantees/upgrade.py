"""Upgrades a cluster of the program PHOTONDB_EARLIER_BIN while all protocols write.

    upgrade.py PORT PORT PORT
"""

import concurrent.futures
import contextlib
import os
import re
import sys
import threading

from clients import PROTOCOLS, Postgres
from cluster import PROXY, Cluster
from failures import conflict, denied, duplicate, expected, provoke
from installation import PROGRAM, wait_until

EARLIER_PROGRAM = os.environ["PHOTONDB_EARLIER_BIN"]
PAUSE_S = 0.2


def replace_under_load(site, server, program, acknowledged):
    """Restarts a server while each protocol writes at each other one. No write may fail."""
    written = {
        site.connect(protocol, site.admin_key): []
        for name in site.processes.keys() - {server}
        for protocol in site.use(name)
        # A proxy relays HTTP to one of the members, so these connections end with it.
        if (name, protocol.listener) != (PROXY, "http")
    }
    is_over = threading.Event()

    def write(client):
        while not is_over.wait(PAUSE_S):
            text = site.name()
            client.write(text)
            written[client].append(text)
            if not client.is_connection:
                client.close()

    def wait_for_progress(writers):
        counts = [(len(written[client]), written[client], writer) for client, writer in writers.items()]
        wait_until("writes", lambda: all(len(texts) > count or writer.done() for count, texts, writer in counts))

    with concurrent.futures.ThreadPoolExecutor(len(written)) as pool:
        writers = {client: pool.submit(write, client) for client in written}
        try:
            wait_for_progress(writers)
            site.restart(server, program)
            wait_for_progress(writers)
        finally:
            is_over.set()
    errors = [f"{type(client).__name__}: {task.exception()!r}" for client, task in writers.items() if task.exception()]
    assert not errors, f"while {server} was replaced: {errors}"
    for client, texts in written.items():
        acknowledged.setdefault(client.language.database, set()).update(texts)
    site.close_clients()


def check_sql_session(site):
    """Uses all that a leader keeps for a session: a temporary table, a transaction and unread rows."""
    client = site.connect(Postgres, site.admin)
    client.run("CREATE TEMP TABLE numbers (n int PRIMARY KEY)")
    client.run("BEGIN")
    client.run("INSERT INTO numbers VALUES (1), (2)")
    assert len(client.send("SELECT n, repeat('x', 500) FROM numbers, generate_series(1, 3000) g")) == 6000
    client.run("SAVEPOINT two; DELETE FROM numbers; ROLLBACK TO two; COMMIT")
    assert client.send("SELECT sum(n) FROM numbers") == [(3,)]


def check_servers(site, acknowledged):
    """Each server has each acknowledged write, and reports failures properly."""
    for server in site.processes:
        for protocol in site.use(server):
            # Other clients of ReQL read only the first batch.
            if protocol is Postgres or protocol.language.database != "test":
                found = re.findall(r"name\d+x", site.connect(protocol, site.admin_key).read())
                lost = acknowledged[protocol.language.database] - set(found)
                assert not lost, f"{server} {protocol.__name__}: {lost}"
        check_sql_session(site)
        for failure, protocol, answer in provoke(site, server, [duplicate, denied, conflict]):
            assert re.search(expected(failure, protocol), answer), f"{server} {failure} {protocol.__name__}: {answer}"


def main():
    acknowledged = {}
    with contextlib.ExitStack() as cleanup:
        site = Cluster(cleanup, sys.argv[1:], EARLIER_PROGRAM, protocols=PROTOCOLS)
        last = site.leader()
        for follower in site.followers():
            replace_under_load(site, follower, PROGRAM, acknowledged)
        print("new followers of an earlier leader", flush=True)
        check_servers(site, acknowledged)
        replace_under_load(site, last, EARLIER_PROGRAM, acknowledged)
        assert site.leader() != last
        print("an earlier follower and proxy of a new leader", flush=True)
        check_servers(site, acknowledged)
        for server in [last, PROXY]:
            replace_under_load(site, server, PROGRAM, acknowledged)
        site.administer("finish-upgrade")
        replace_under_load(site, site.leader(), PROGRAM, acknowledged)
        check_servers(site, acknowledged)
        print("a partitioned table", flush=True)
        site.partition_notes(replicas=3)
        replace_under_load(site, site.leader(), PROGRAM, acknowledged)
        check_servers(site, acknowledged)
    print(sum(map(len, acknowledged.values())), "writes were kept")


if __name__ == "__main__":
    main()
