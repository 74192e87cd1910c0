"""Servers that crash, hang, are cut off, or lose their volumes."""

import pytest
from harness.client import CONNECTIONS, DOCUMENTS, PLAIN
from harness.faults import cut_off, delete_pods, evict, lose_volumes, new_pods_held, signal
from harness.invariants import no_write_lost
from harness.release import Release
from harness.waiting import assert_stays, await_value, eventually
from rethinkdb import r
from rethinkdb.errors import ReqlAvailabilityError


def test_leader_deleted_and_killed(running: Release) -> None:
    servers = running.servers
    with no_write_lost(running.client()):
        delete_pods(servers, servers.leader())
        running.await_settled()

        leader = servers.leader()
        signal(servers.pods()[leader], "SIGKILL")
        await_value(servers.restarted, [leader])
        running.await_settled()


def test_volume_lost(running: Release) -> None:
    client = running.client()
    with no_write_lost(client):
        lose_volumes(running.servers, 0)
        running.await_settled()

    names = {running.servers.pod_name(ordinal) for ordinal in range(3)}
    await_value(lambda: client.holders("sharded"), names)
    await_value(lambda: client.holders("partitioned"), names)


def test_all_pods_get_new_addresses(running: Release) -> None:
    before = running.endpoints()
    with no_write_lost(running.client()):
        delete_pods(running.servers, 0, 1, 2)
        running.await_settled()

    assert running.endpoints().isdisjoint(before)


def test_cut_off_server_leaves_the_service(running: Release) -> None:
    with cut_off(running.servers, 2):
        running.await_serving(0, 1)
        eventually(running.client().assert_serves, 30)

    running.await_serving(0, 1, 2)
    assert running.servers.restarted() == [], "a restart does not mend a network"


def test_drain_waits_for_a_cut_off_server(running: Release) -> None:
    servers = running.servers
    budget = f"poddisruptionbudgets/{servers.name}"
    with cut_off(servers, 2), new_pods_held(servers):
        running.await_serving(0, 1)
        await_value(lambda: running.namespace.get(budget)["status"]["currentHealthy"], 2)
        assert not evict(servers, 1)
        eventually(running.client().assert_serves, 30)

    await_value(lambda: evict(servers, 1), True)
    running.await_settled()


def test_frozen_server_is_restarted(running: Release) -> None:
    with no_write_lost(running.client()):
        signal(running.servers.pods()[2], "SIGSTOP")
        running.await_serving(0, 1)

        await_value(running.servers.restarted, [2], 180)
        running.await_settled()


def test_outdated_reads_without_a_leader(running: Release) -> None:
    servers = running.servers
    client = running.client(f"{servers.name}-all.{running.namespace.name}")
    with cut_off(servers, 1), cut_off(servers, 2):
        running.await_serving()
        for _ in range(CONNECTIONS):
            assert client.run(r.table("plain", read_mode="outdated").count()) == DOCUMENTS

        with pytest.raises(ReqlAvailabilityError):
            client.run(r.table("plain").count())
        # The liveness probe would have given up by then.
        assert_stays(servers.restarted, [], 70)

    running.await_settled()


def test_two_volumes_lost_while_the_third_server_is_cut_off(release: Release) -> None:
    servers = release.servers
    release.install()
    release.client().fill(PLAIN)
    cluster = eventually(lambda: servers.record()["id"])
    release.client(servers.address(2)).assert_filled(PLAIN)

    with cut_off(servers, 2):
        lose_volumes(servers, 0, 1)
        await_value(lambda: [pod["status"]["phase"] for pod in servers.pods().values()], ["Running"] * 3)
        release.await_serving()
        assert_stays(servers.ready, [], 60)

    # A repair may lose writes, so it is left to a person.
    assert_stays(servers.ready, [])
    assert servers.record()["id"] == cluster

    servers.execute(2, "photondb", "cluster", "repair", "--yes")
    release.await_settled()
    for ordinal in range(3):
        release.client(servers.address(ordinal)).assert_filled(PLAIN)
