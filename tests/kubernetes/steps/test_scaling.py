"""The voters of a cluster follow the number of its pods."""

import pytest
from harness.client import PLAIN
from harness.commands import CommandError
from harness.faults import delete_pods, evict, new_pods_held
from harness.invariants import no_write_lost
from harness.release import CHANGED_PODS, Release
from harness.waiting import await_value, eventually
from rethinkdb import r


def test_scale_3_5_3(running: Release) -> None:
    client = running.client()
    containers = running.servers.containers()
    with no_write_lost(client):
        running.upgrade({"replicas": 5})
        await_value(lambda: len(client.holders("sharded")), 5)
        running.upgrade({"replicas": 3})

    assert running.servers.containers() == containers, "scaling restarts no other server"


def test_scale_3_1_3(running: Release) -> None:
    with no_write_lost(running.client()):
        running.upgrade({"replicas": 1})
        running.client().assert_filled()
        running.upgrade({"replicas": 3})


def test_scale_down_of_pods_that_do_not_run(release: Release) -> None:
    servers = release.servers
    release.install({"replicas": 5})
    release.client().fill(PLAIN)

    with new_pods_held(servers):
        delete_pods(servers, 3, 4)
        release.await_serving(0, 1, 2)
        release.upgrade({"replicas": 3})

        # If five members still voted, this would take away their majority.
        await_value(lambda: evict(servers, 2), True)
        await_value(servers.pending, [2])
        eventually(lambda: release.client().assert_serves(PLAIN), 30)


def test_retired_server_returns_with_its_old_volume(release: Release) -> None:
    servers = release.servers
    release.install({"replicas": 5})
    client = release.client()
    client.fill(PLAIN)
    client.run(r.table("plain").insert({"id": "deleted meanwhile"}))
    volumes = release.namespace.volumes()

    # Server 3 learns of its retirement, and server 4 does not.
    with new_pods_held(servers):
        delete_pods(servers, 4)
        release.await_serving(0, 1, 2, 3)
        release.upgrade({"replicas": 3})
    client.run(r.table("plain").get("deleted meanwhile").delete())

    with no_write_lost(client, PLAIN):
        release.upgrade({"replicas": 5})

    assert release.namespace.volumes() == volumes
    for ordinal in (3, 4):
        returned = release.client(servers.address(ordinal))
        assert returned.run(r.table("plain", read_mode="outdated").get("deleted meanwhile")) is None
        returned.assert_filled(PLAIN)


def test_install_again_with_fewer_servers(release: Release) -> None:
    release.install({"replicas": 5})
    release.client().fill()
    await_value(lambda: len(release.servers.record()["members"].split()), 5)
    release.uninstall()

    if release.operator:
        release.install({"replicas": 3})
    else:
        with pytest.raises(CommandError, match="`--set replicas=5`, and scale down"):
            release.install({"replicas": 3})
        release.install({"replicas": 5})
        release.upgrade({"replicas": 3})

    release.client().assert_filled()


def test_helm_upgrade_after_kubectl_scale(release: Release) -> None:
    release.install({"replicas": 1})
    release.client().fill(PLAIN)
    kind = "photondbcluster" if release.operator else "statefulset"
    release.namespace.kubectl("scale", kind, release.servers.name, "--replicas=3")
    release.await_settled(3)

    # An upgrade that does not mention the number keeps it.
    release.start_upgrade(CHANGED_PODS)
    release.await_settled(3)
    assert [pod["metadata"]["annotations"]["changed"] for pod in release.servers.pods().values()] == ["yes"] * 3
    release.client().assert_filled(PLAIN)
