"""The table of failures: each protocol gets the same answers at a leader, a follower and a proxy.

    failures.py PORT PORT PORT PORT
"""

import collections
import concurrent.futures
import contextlib
import json
import re
import sys

from clients import GraphqlSocket, Postgres, Redis, Refused, Replica, TreeRest, TreeSocket, WebSocket, refusals
from cluster import PROXY, Cluster
from installation import wait_until
from rethinkdb import r

TRANSACTIONS = "r.db('rethinkdb').table('transactions')"
# A pattern for each protocol that knows the failure, by the name of its client or else of its language.
EXPECTED = {
    "duplicate": {
        "Reql": "Duplicate primary key",
        "Replica": "Conflict.*exists already",
        "Sql": "23505.*notes_pkey|notes_pkey.*23505",
        "Keys": "^0$",
        "Graphql": "Duplicate primary key",
    },
    "denied": {
        "Driver": "^ReqlPermissionError",
        "Http": "^403",
        "Reql": "required `write` permission",
        "Replica": "Denied.*required `write` permission",
        "Sql": "42501",
        "Graphql": "ReqlPermissionsError",
        "Keys": "^NoPermissionError",
        "Tree": "permission_denied|^401",
        "Records": "permission denied",
    },
    "conflict": {"Reql": "Transaction conflict", "Postgres": "40001", "Keys": "^None$", "Tree": "datastale|^412"},
    "cancelled": {"Reql": "Query terminated", "Sql": "57014", "Keys": "Query terminated"},
    "no_leader": {
        "Driver": "^ReqlOpFailedError",
        "Http": "^503",
        "Reql": "was not run",
        # The connection ends. A rejection would make the replica drop its mutation.
        "Replica": "^closed|'type': 'error'",
        "Sql": "57P03",
        "Graphql": "NoLeader",
        "Keys": "^ClusterDownError",
        "Tree": "^closed|^503",
        "Records": "was not run",
    },
    "unknown_outcome": {
        "Driver": "^ReqlOpIndeterminateError",
        "Http": "^502",
        "Reql": "may or may not",
        "Replica": "^closed|'type': 'error'",
        "SqlOverHttp": "^502.*08007",
        "Sql": "08007",
        "Graphql": "LeaderLost",
        "Keys": "unknown outcome",
        "Tree": "^closed|^502",
        "Records": "may or may not",
    },
}


def expected(failure, protocol):
    patterns = EXPECTED[failure]
    return patterns.get(protocol.__name__) or patterns.get(type(protocol.language).__name__)


def answer_to(request, *arguments):
    """The result or the error, without generated names and durations."""
    try:
        with refusals():
            answer = str(request(*arguments))
    except Refused as error:
        answer = str(error)
    # The Python driver prints the query below the message.
    answer = answer.partition(" in:\n")[0]
    return re.sub(r"name\d+x|[0-9a-f-]{36}|(took|_ms)\W+[\d.]+", "_", answer)


def duplicate(site, protocol):
    return answer_to(site.connect(protocol, site.admin_key).run, protocol.language.duplicate)


def denied(site, protocol):
    user = site.user()
    site.run(f"r.db('{protocol.language.database}').grant('{user.user}', {{'write': False}})")
    return answer_to(site.connect(protocol, site.key(user.user)).write, "forbidden")


def conflict(site, protocol):
    client = site.connect(protocol, site.admin if protocol.takes_passwords else site.admin_key)
    overwrite = f"r.table('notes').get('c').update({{'text': '{site.name()}'}})"
    if protocol is TreeSocket:
        return answer_to(client.call, "p", json.dumps({"p": "/notes/bob", "d": "late", "h": "outdated"}))
    if protocol is TreeRest:
        return answer_to(lambda: client.request("PUT", "/notes/bob.json", '"late"', headers={"If-Match": "outdated"}))
    if protocol is Redis:
        for command in [("WATCH", "notes"), ("MULTI",), ("DEL", "notes")]:
            client.run(command)
        site.publish(Redis)
        return answer_to(client.run, ("EXEC",))
    if protocol is Postgres:
        client.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT text FROM notes WHERE id = 'c'")
        site.run(overwrite)
        return answer_to(client.run, "UPDATE notes SET text = 'late' WHERE id = 'c'; COMMIT")
    key = site.run(f"{TRANSACTIONS}.insert({{}})")["generated_keys"][0]
    update = r.table("notes").get("c").update({"text": "late"}, return_changes=True)
    update.run(site.driver.connection, read_mode={"transaction": key})
    site.run(overwrite)
    return answer_to(client.run, f"{TRANSACTIONS}.get('{key}').update({{'state': 'committed'}})")


def cancelled(site, protocol):
    user = site.user()
    client = site.connect(protocol, user)
    jobs = f"r.db('rethinkdb').table('jobs').filter({{'info': {{'user': '{user.user}'}}}})"
    pool = concurrent.futures.ThreadPoolExecutor()
    request = pool.submit(answer_to, client.run, protocol.language.endless_write)
    wait_until("the answer", lambda: site.run(f"{jobs}.delete()") and request.done())
    # The error points at the term that happened to be running.
    return re.sub(r"(backtrace|position|span)\W+?[\[{].*?[\]}]", "_", request.result())


def provoke(site, server, failures):
    """Yields the failure, the protocol and its answer."""
    for protocol in site.use(server):
        for failure in failures:
            if expected(failure.__name__, protocol):
                yield failure.__name__, protocol, failure(site, protocol)
                site.close_clients()


def lose_quorum(site, servers):
    """Kills the other members. Yields the role, the protocol, and the answers to a write right then and to a later one."""
    cells = [
        (role, protocol, [site.connect(protocol, site.admin_key) for _ in range(2)])
        for role, server in servers.items()
        for protocol in site.use(server)
        # A proxy relays these to one of the members, which may be killed.
        if server != PROXY or protocol not in (WebSocket, Replica, GraphqlSocket)
    ]
    for name in site.members.keys() - servers.values():
        site.processes[name].kill()
        site.processes[name].wait()
    with concurrent.futures.ThreadPoolExecutor(len(cells)) as pool:
        first = list(pool.map(lambda cell: answer_to(cell[2][0].write, "first"), cells))
        later = list(pool.map(lambda cell: answer_to(cell[2][1].write, "later"), cells))
    for (role, protocol, _), *answers in zip(cells, first, later, strict=True):
        yield role, protocol, *answers


def servers_by_role(site):
    return {"leader": site.leader(), "follower": site.followers()[0], "proxy": PROXY}


def main(is_partitioned=False):
    answers = collections.defaultdict(dict)
    wrong = []
    with contextlib.ExitStack() as cleanup:
        site = Cluster(cleanup, sys.argv[1:], flags=["--resp-script-time-ms=60000"])
        for role, server in servers_by_role(site).items():
            for failure, protocol, answer in provoke(site, server, [duplicate, denied, conflict, cancelled]):
                answers[failure, protocol][role] = answer
        if is_partitioned:
            site.use(site.leader())
            site.partition_notes(replicas=len(site.members))
            for role, server in servers_by_role(site).items():
                for failure, protocol, answer in provoke(site, server, [duplicate, denied, conflict, cancelled]):
                    answers[failure, protocol][f"{role}, partitioned"] = answer
        for role, protocol, first, later in lose_quorum(site, servers_by_role(site)):
            # A proxy already fails to check the key, so only the kind of error is compared.
            kind = re.search(expected("no_leader", protocol), later)
            answers["no_leader", protocol][role] = kind[0] if kind else later
            # The leader may or may not have begun that write before it stepped down.
            if not any(re.search(expected(name, protocol), first) for name in ["unknown_outcome", "no_leader"]):
                wrong.append(f"unknown_outcome {protocol.__name__} {role}: {first}")
    for (failure, protocol), by_role in answers.items():
        if len(set(by_role.values())) > 1:
            wrong.append(f"{failure} {protocol.__name__} differs: {json.dumps(by_role, indent=2)}")
        elif not re.search(expected(failure, protocol), by_role["leader"]):
            wrong.append(f"{failure} {protocol.__name__}: {by_role['leader']}")
    assert not wrong, "\n".join(wrong)
    print(len(answers), "cells agree")


if __name__ == "__main__":
    main()
