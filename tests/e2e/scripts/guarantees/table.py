"""The table of guarantees and protocols. Each function below is a row, and each class in `clients` a column.

    table.py [LEADER_PORT FOLLOWER_PORT]

The current folder must have `cert.pem` and `key.pem`. The variable CELLS selects cells by a pattern.
"""

import concurrent.futures
import contextlib
import dataclasses
import datetime
import os
import re
import subprocess
import sys
import time
import traceback
import uuid
from pathlib import Path

from clients import GRAPHQL, PROTOCOLS, Driver, Postgres, Refused, Replica, Subscriptions, TreeSocket, refusals
from installation import CLOSED, FEW_CONNECTIONS, FEW_QUERIES, OPEN, PROGRAM, USERS, Installation, wait_until
from languages import Reql

REPORTS = ["audit_log", "connections", "current_issues", "jobs", "logs", "server_status", "slow_queries", "sync_clients"]
# From this duration on, a query is listed in `slow_queries`.
SLOW_QUERY_S = 0.1
ROWS = []


def guarantee(applies=lambda _protocol: True):
    return lambda check: ROWS.append((check, applies))


def refusal(attempt, pattern=""):
    """Returns the error of an attempt that must fail."""
    try:
        result = attempt()
    except Refused as error:
        assert re.search(pattern, str(error), re.IGNORECASE), f"refused for another reason: {error!s:.600}"
        return str(error)
    raise AssertionError(f"accepted: {result!s:.600}")


def login_of(site, protocol, user):
    return user if protocol.takes_passwords else site.key(user.user)


def least_trusted(site, protocol):
    return site.ann() if protocol.language.admits_restricted_users else site.key(site.user().user)


def check_end(site, protocol, login, end, can_return=False):
    """After `end`, an open connection reads nothing, a feed gets no later change, and a new client is refused."""
    reader = site.connect(protocol, login)
    reader.read()
    if protocol.can_follow:
        feed = site.connect(protocol, login)
        feed.follow()
        assert site.publish(protocol) in feed.wait_for_change()
    end()
    site.publish(protocol)
    if protocol.can_follow:
        refusal(feed.wait_for_change)
    if protocol.is_connection:
        refusal(reader.read)
    if can_return:
        site.connect(protocol, login).read()
    else:
        refusal(lambda: site.connect(protocol, login, site.address(OPEN)).read())


@guarantee()
def only_own_rows(site, protocol):
    if not protocol.language.admits_restricted_users:
        refusal(lambda: site.connect(protocol, site.ann()))
        return
    client = site.connect(protocol, site.ann())
    assert "of-ann" in client.read()
    with contextlib.suppress(Refused):
        assert "of-bob" not in client.run(protocol.language.read("bob"))
    refusal(lambda: client.run(protocol.language.write("bob", "forged")))
    if protocol.can_follow:
        client.follow()
        site.publish(protocol, "bob")
        assert site.publish(protocol, "ann") in client.wait_for_change()


@guarantee(lambda protocol: protocol.language.admits_restricted_users)
def errors_quote_no_hidden_row(site, protocol):
    client = site.connect(protocol, site.ann())
    assert "of-bob" not in refusal(lambda: client.run(protocol.language.touch_hidden))


@guarantee()
def read_only_key(site, protocol):
    client = site.connect(protocol, site.key("admin", "readonly"))
    refusal(lambda: client.write("forbidden"))
    assert "forbidden" not in client.read()


@guarantee()
def key_for_another_database(site, protocol):
    key = site.key("admin", databases=["keys" if protocol.language.database == "test" else "test"])
    refusal(lambda: site.connect(protocol, key).read())


@guarantee()
def roles_and_keys_do_no_more(site, protocol):
    # The rules of a tree are its data, which a service may write.
    login = site.ann() if protocol.listener == "tree" else login_of(site, protocol, site.user())
    client = site.connect(protocol, login)
    name = site.name()
    refusal(lambda: client.run(protocol.language.administer(name)))
    assert site.run(f"{USERS}.get('{name}')") is None


@guarantee()
def key_revoked(site, protocol):
    key = site.key("admin")
    check_end(site, protocol, key, lambda: site.http("DELETE", f"/api/auth/keys/{key.user.removeprefix('pdb_')}"))


@guarantee()
def key_expired(site, protocol, lifetime_s=1):
    expiry = time.time() + lifetime_s
    has_waited = False

    def wait():
        nonlocal has_waited
        has_waited = True
        time.sleep(max(expiry - time.time(), 0) + 0.1)

    while not has_waited:
        try:
            key = site.key("admin", expires_at=datetime.datetime.fromtimestamp(expiry, datetime.UTC).isoformat())
            with refusals():
                check_end(site, protocol, key, wait)
        except Refused:
            # On a busy machine, the key can expire before its clients are ready.
            if has_waited or time.time() < expiry:
                raise
            lifetime_s *= 2
            expiry = time.time() + lifetime_s


@guarantee()
def user_deleted(site, protocol):
    user = site.user()
    check_end(site, protocol, login_of(site, protocol, user), lambda: site.run(f"{USERS}.get('{user.user}').delete()"))


@guarantee()
def grant_removed(site, protocol):
    user = site.user()
    denial = f"r.db('{protocol.language.database}').grant('{user.user}', {{'read': False}})"
    check_end(site, protocol, login_of(site, protocol, user), lambda: site.run(denial))


@guarantee()
def role_removed(site, protocol):
    user = site.user()
    removal = f"{USERS}.get('{user.user}').update({{'role': None}})"
    check_end(site, protocol, login_of(site, protocol, user), lambda: site.run(removal))


@guarantee(lambda protocol: protocol.takes_passwords)
def password_replaced(site, protocol):
    user = site.user("system")
    client = site.connect(protocol, user)
    client.read()
    site.run(f"{USERS}.get('{user.user}').update({{'password': 'secret-of-another'}})")
    refusal(lambda: site.connect(protocol, user, site.address(OPEN)).read())
    # HTTP and its WebSockets end with their password.
    if protocol.listener != "http":
        client.write("continued")
    if protocol.language.database == "test":
        name = site.name()
        refusal(lambda: client.run(protocol.language.administer(name)))
        assert site.run(f"{USERS}.get('{name}')") is None


@guarantee(lambda protocol: protocol.is_connection or protocol.can_follow)
def connections_ended(site, protocol):
    user = site.user()
    ending = f"{USERS}.get('{user.user}').update({{'disconnect': True}})"
    check_end(site, protocol, login_of(site, protocol, user), lambda: site.run(ending), can_return=True)


@guarantee()
def login_throttle(site, protocol):
    wrong = dataclasses.replace(login_of(site, protocol, site.user()), secret="secret-of-nobody")
    address = site.address(OPEN)
    # The count begins again every minute, which can be among these attempts.
    errors = (refusal(lambda: site.connect(protocol, wrong, address).read()) for _ in range(25))
    # A tree's socket closes instead of answering, so that its client tries again later.
    throttled = "closed" if protocol is TreeSocket else "too many|429"
    assert any(re.search(throttled, error, re.IGNORECASE) for error in errors)


def refusals_counted(site):
    metrics = site.http("GET", "/_metrics")
    return sum(map(float, re.findall(r"^photondb_refused_total\S* (\S+)", metrics, re.MULTILINE)))


@guarantee()
def rate(site, protocol):
    address = site.address(FEW_QUERIES)
    client = site.connect(protocol, site.admin_key, address)
    before = refusals_counted(site)
    # Firebase's clients and replicas do not repeat requests, so their sockets delay them instead.
    with contextlib.suppress(Refused):
        for _ in range(50):
            client.read()
            client.read()
            if refusals_counted(site) > before:
                assert protocol in (TreeSocket, Replica), "the request was counted as refused, but answered"
                break
    assert refusals_counted(site) > before


@guarantee()
def networks(site, protocol):
    site.connect(protocol, site.admin_key, site.address(OPEN)).read()
    refusal(lambda: site.connect(protocol, site.admin_key, site.address(CLOSED)).read())


def check_two_connections(site, protocol, login, address=None):
    def occupy():
        client = site.connect(protocol, login, address)
        with refusals():
            return client.follow() if protocol.can_follow else client.read()

    occupy()
    occupy()
    refusal(occupy)


@guarantee()
def connections_per_address(site, protocol):
    check_two_connections(site, protocol, site.admin_key, site.address(FEW_CONNECTIONS))


@guarantee(lambda protocol: protocol.is_connection or protocol.can_follow)
def connections_per_user(site, protocol):
    check_two_connections(site, protocol, login_of(site, protocol, site.user(name=f"few_{protocol.__name__}")))


# QUIC has no form without TLS.
@guarantee(lambda protocol: protocol.listener != "rpc")
def tls_only(site, protocol):
    refusal(lambda: site.connect(protocol, site.admin_key, tls=None).read())


@guarantee()
def metrics(site, protocol):
    def queries():
        counts = re.findall(r"^photondb_queries_total\S* (\S+)", site.http("GET", "/_metrics"), re.MULTILINE)
        return sum(map(float, counts))

    client = site.connect(protocol, site.admin_key)
    before = queries()
    for _ in range(3):
        client.read()
    assert queries() >= before + 3


@guarantee()
def time_limit(site, protocol):
    client = site.connect(protocol, least_trusted(site, protocol))
    refusal(lambda: client.run(protocol.language.endless), "may (run|compute) for|steps|time|back-references")


@guarantee()
def jobs_and_slow_queries(site, protocol):
    is_restricted = protocol.language.admits_restricted_users
    user = site.user("user" if is_restricted else "service")
    client = site.connect(protocol, site.key(user.user, auth={"uid": "ann"} if is_restricted else None))

    def is_listed_in(table):
        return user.user in str(site.system_table(table))

    def is_seen_while_it_runs():
        with concurrent.futures.ThreadPoolExecutor() as pool:
            request = pool.submit(client.run, protocol.language.slow)
            wait_until("the answer", lambda: request.done() or is_listed_in("jobs"))
            # A fast machine would finish some requests before they count as slow. One that outlasts the pause is slow.
            site.pause_servers(SLOW_QUERY_S)
            return is_listed_in("jobs")

    # Queries of one shape share an entry, which names only the user of the slowest.
    site.run("r.db('rethinkdb').table('slow_queries').delete()")
    if protocol is Subscriptions:
        client.follow()
        assert "'ann'" in site.connect(Postgres, site.admin).run("SELECT * FROM system.live_queries")
    elif protocol is Replica:
        client.follow()
        assert any((row["uid"], row["tables"]) == ("ann", ["test.notes"]) for row in site.system_table("sync_clients"))
    else:
        wait_until("the job", is_seen_while_it_runs)
        wait_until("the slow query", lambda: is_listed_in("slow_queries"))


@guarantee()
def memory(site, protocol):
    client = site.connect(protocol, least_trusted(site, protocol))
    refusal(lambda: client.run(protocol.language.large), "limit|memory|larger|too_big|maximum|1500 bytes")
    site.connect(protocol, client.login).read()


@guarantee()
def deep_nesting(site, protocol):
    client = site.connect(protocol, least_trusted(site, protocol))
    refusal(lambda: client.run(protocol.language.deep), "nest|deep|depth|Expected col")
    site.connect(protocol, client.login).read()


@guarantee()
def audit_log(site, protocol):
    address = site.address(OPEN)
    wrong = dataclasses.replace(login_of(site, protocol, site.user()), secret="secret-of-nobody")
    refusal(lambda: site.connect(protocol, wrong, address).read())
    wait_until("the failed login", lambda: re.search(rf"{address}\b", str(site.system_table("audit_log"))))
    # Mutations cannot write to system tables.
    if protocol.can_write and protocol.language.database == "test" and protocol not in (Replica, *GRAPHQL):
        name = site.name()
        site.connect(protocol, site.admin).run(protocol.language.administer(name))
        wait_until("the new user", lambda: name in str(site.system_table("audit_log")))


@guarantee(lambda protocol: protocol is Replica)
def mutations_change_no_hidden_row(site, protocol):
    client = site.connect(protocol, site.ann())
    replace = protocol.language.replace
    before = site.run("r.table('notes').order_by('id')")
    own = site.run("r.table('notes').get('c')")
    claimed = {"id": "b", "author": "ann", "text": "mine"}
    assert "of-bob" not in refusal(lambda: client.run(replace(claimed, claimed | {"text": "forged"})))
    # Like that of a missing row, this deletion succeeds.
    client.run(replace(claimed, None))
    writes = [replace(own, own | {"text": "half"}), replace(own, own | {"author": "bob"})]
    refusal(lambda: client.push(uuid.uuid4().hex, *writes), "Denied")
    assert site.run("r.table('notes').order_by('id')") == before


@guarantee(lambda protocol: protocol is Replica)
def mutations_apply_once_for_each_user(site, protocol):
    mutation_id = uuid.uuid4().hex
    for login in [site.ann(), site.admin_key]:
        text = site.name()
        for _ in range(2):
            site.connect(protocol, login).push(mutation_id, protocol.language.write(login.uid, text))
        assert site.connect(protocol, login).read().count(text) == 1


@guarantee(lambda protocol: protocol is Replica)
def replicas_reach_no_system_table(site, protocol):
    client = site.connect(protocol, site.admin)
    name = site.name()
    refusal(lambda: client.run(protocol.language.administer(name)), "Denied|Invalid")
    assert site.run(f"{USERS}.get('{name}')") is None
    refusal(lambda: client.run(USERS), "Denied|Invalid")


def reads_log(protocol):
    return isinstance(protocol.language, Reql) and protocol.can_follow and protocol is not Replica


def follow_log(site, protocol, login, since="now"):
    site.run("r.table('notes').config().update({'change_log': {}})")
    client = site.connect(protocol, login)
    start = {"since": since}
    options = f"include_initial={start}" if protocol is Driver else {"includeInitial": start}
    with refusals():
        client.follow(f"r.table('notes').changes({options})")
    return client


def next_logged(client):
    """Skips the rows that only have a state."""
    return next(rows for rows in iter(client.wait_for_change, None) if "new_val" in rows)


@guarantee(reads_log)
def log_closed_to_restricted_users(site, protocol):
    follow_log(site, protocol, site.admin_key)
    for since in ["now", "earliest", "snapshot", site.run("r.table('notes').status()")["change_log"]["earliest"]]:
        refusal(lambda since=since: follow_log(site, protocol, site.ann(), since), "closed to restricted users")


@guarantee(reads_log)
def log_needs_read_permission(site, protocol):
    follow_log(site, protocol, site.key("admin", "readonly"))
    for login in [site.user(role=None), site.key("admin", databases=["keys"])]:
        refusal(lambda login=login: follow_log(site, protocol, login), "permission")


def check_end_of_log(site, protocol, login, end):
    feed = follow_log(site, protocol, login)
    assert site.publish(protocol) in next_logged(feed)
    end()
    site.publish(protocol)
    refusal(lambda: next_logged(feed))


@guarantee(reads_log)
def log_key_revoked(site, protocol):
    key = site.key("admin")
    path = f"/api/auth/keys/{key.user.removeprefix('pdb_')}"
    check_end_of_log(site, protocol, key, lambda: site.http("DELETE", path))


@guarantee(reads_log)
def log_grant_removed(site, protocol):
    user = site.user()
    check_end_of_log(site, protocol, user, lambda: site.run(f"r.db('test').grant('{user.user}', {{'read': False}})"))


@guarantee(reads_log)
def log_user_restricted(site, protocol):
    user = site.user()
    check_end_of_log(site, protocol, user, lambda: site.run(f"{USERS}.get('{user.user}').update({{'role': 'user'}})"))


def check_reports(site):
    """No cell has left a secret in a log or a system table, or caused a panic."""
    reports = {log.name: log.read_text() for log in Path().glob("*.log")}
    for table in REPORTS:
        reports[table] = str(site.system_table(table))
    for name, text in reports.items():
        for word in [*site.secrets, "panicked"]:
            position = text.find(word)
            assert position < 0, f"{name}: {text[max(position - 300, 0) : position + 100]}"


def check_columns():
    flags = subprocess.check_output([PROGRAM, "serve", "--help"], text=True)
    # Only servers connect to the port of the cluster.
    listeners = set(re.findall(r"--([a-z-]+)-port <", flags)) - {"cluster"}
    assert listeners == {protocol.listener for protocol in PROTOCOLS}, f"each of {listeners} needs a column"


def run_cell(site, check, protocol):
    try:
        check(site, protocol)
        return "ok"
    except Exception:  # noqa: BLE001
        print(f"{check.__name__} {protocol.__name__}:\n{traceback.format_exc(chain=False)}", file=sys.stderr)
        return "FAILED"
    finally:
        site.close_clients()


def main(is_partitioned=False):
    check_columns()
    results = []
    with contextlib.ExitStack() as cleanup:
        site = Installation(cleanup, sys.argv[1:])
        rows, protocols = ROWS, PROTOCOLS
        if is_partitioned:
            site.partition_notes(replicas=1)
            # Such a table has no change log.
            rows = [(check, applies) for check, applies in ROWS if applies is not reads_log]
            protocols = [protocol for protocol in PROTOCOLS if protocol.language.database == "test"]
        for check, applies in rows:
            for protocol in filter(applies, protocols):
                cell = f"{check.__name__} {protocol.__name__}"
                if re.search(os.environ.get("CELLS", ""), cell):
                    results.append(run_cell(site, check, protocol))
                    print(cell, results[-1], flush=True)
        check_reports(site)
    assert set(results) == {"ok"}, f"{results.count('FAILED')} of {len(results)} cells have failed"


if __name__ == "__main__":
    main()
