"""What only the operator does. After every step with it, `conftest.py` checks that none of its calls was forbidden."""

import secrets

import pytest
from harness.client import PLAIN
from harness.commands import CommandError
from harness.faults import lose_node
from harness.invariants import no_write_lost, replaced_one_at_a_time
from harness.namespace import Namespace
from harness.operator import Operator
from harness.release import BACKUPS, CHANGED_PODS, Release
from harness.servers import is_ready
from harness.settings import IMAGE
from harness.waiting import assert_stays, await_value, eventually

pytestmark = pytest.mark.operator


def test_runs_under_restricted(namespace: Namespace, release: Release, operator: Operator) -> None:
    # This shows that the level is enforced.
    with pytest.raises(CommandError, match='violates PodSecurity "restricted'):
        namespace.kubectl("run", "ordinary", f"--image={IMAGE}", "--dry-run=server")

    release.install({"replicas": 1})
    assert is_ready(operator.pod())
    assert operator.pod()["status"]["containerStatuses"][0]["restartCount"] == 0

    status = operator.resource(release.servers.name)["status"]
    assert status["leader"] == "db-photondb-0"
    await_value(lambda: release.servers.record()["id"], status["clusterId"])


def test_claims_are_enlarged(namespace: Namespace, running: Release) -> None:
    def sizes() -> list[str]:
        return [claim["status"]["capacity"]["storage"] for claim in namespace.claims().values()]

    volumes = namespace.volumes()
    containers = running.servers.containers()
    with no_write_lost(running.client()):
        running.upgrade({"persistence.size": "20Gi"})
        await_value(sizes, ["20Gi"] * 3)
    assert namespace.volumes() == volumes
    assert running.servers.containers() == containers

    running.upgrade({"replicas": 5})
    await_value(sizes, ["20Gi"] * 5)


def test_killed_during_a_rollout(running: Release, operator: Operator) -> None:
    with no_write_lost(running.client()), replaced_one_at_a_time(running.servers) as order:
        running.start_upgrade({"image.tag": "next"})
        await_value(lambda: len(order) >= 1, True)
        operator.kill()
        await_value(lambda: len(order) >= 2, True)
        operator.kill()
        running.await_settled()

    assert sorted(order) == [0, 1, 2]
    assert running.servers.tags() == {"next"}


def test_killed_during_a_shrink(release: Release, operator: Operator) -> None:
    servers = release.servers
    release.install({"replicas": 5})
    release.client().fill()
    assert servers.pod_name(4) in release.client().holders("sharded")

    with no_write_lost(release.client()):
        release.start_upgrade({"replicas": 3})
        # It has asked for a retirement.
        await_value(lambda: servers.stateful_set()["metadata"]["annotations"]["photondb.io/members"], "3")
        operator.kill()

        # It has removed the first pod.
        await_value(lambda: servers.stateful_set()["spec"]["replicas"] < 5, True)
        operator.kill()
        release.await_settled()


def test_paused_and_given_back_to_helm(namespace: Namespace, release: Release, operator: Operator) -> None:
    servers = release.servers
    release.install({"replicas": 1})
    release.client().fill(PLAIN)
    containers = servers.containers()

    release.start_upgrade({**CHANGED_PODS, "operator.paused": True})
    await_value(lambda: "spec.paused" in operator.explanation(servers.name), True)
    assert_stays(servers.containers, containers)

    release.operator = None
    with pytest.raises(CommandError, match="--cascade=orphan"):
        release.start_upgrade({"operator.enabled": False})
    for kind in ("photondbcluster", "statefulset"):
        namespace.kubectl("delete", kind, servers.name, "--cascade=orphan")
    assert servers.containers() == containers

    release.upgrade({"operator.enabled": False, "replicas": 3})
    release.client().assert_filled(PLAIN)


def test_a_life_without_helm_needs_every_right(namespace: Namespace, operator: Operator) -> None:
    source = Release(namespace, "source", operator=None)
    source.install({**BACKUPS, "replicas": 1})
    source.client().fill(PLAIN)
    source.back_up()
    source.uninstall()

    cluster = Release(namespace, "photondb", operator)
    claim = "source-photondb-backups"
    server = {"name": "photondb", "resources": {"requests": {"cpu": "50m"}}}
    spec = {
        "image": f"{IMAGE}-mistyped",
        "restore": {"claim": claim},
        "backup": {"claim": claim, "schedule": "* * * * *"},
        "podTemplate": {"spec": {"containers": [server]}},
    }
    kind = {"apiVersion": "photondb.io/v1alpha1", "kind": "PhotonDBCluster"}
    namespace.create("photondbclusters", {**kind, "metadata": {"name": "photondb"}, "spec": spec})
    await_value(lambda: "need a Secret" in operator.explanation("photondb"), True)
    namespace.create_secret("photondb-admin", password=secrets.token_hex(12))
    namespace.create_secret("photondb-cluster", secret=secrets.token_hex(32))

    def change(fields: dict[str, object]) -> None:
        namespace.patch("photondbclusters/photondb", {"spec": fields})

    await_value(cluster.servers.pending, [0, 1, 2])
    change({"image": IMAGE})
    cluster.await_settled()
    eventually(lambda: operator.resource("photondb")["status"]["lastBackup"], 180)

    change({"podTemplate": {"spec": {"mistyped": True}}})
    await_value(lambda: "spec.mistyped" in operator.explanation("photondb"), True)
    assert "PHOTONDB_BIND" not in operator.explanation("photondb"), "the message quotes the whole template"

    with no_write_lost(cluster.client(), PLAIN):
        change({"podTemplate": {"spec": {"mistyped": None}}, "backup": None, "restore": None})
        change({"storage": {"size": "11Gi", "replaceLostClaims": True}})
        cluster.await_settled()

        volume = namespace.volumes()["data-photondb-1"]
        operator.allow_reading_volumes()
        lose_node(cluster.servers, 1)
        await_value(lambda: namespace.volumes()["data-photondb-1"] != volume, True, 180)
        cluster.await_settled()

    assert operator.unused_rights() == {("endpointslices", "list")}, "it only passes that one on to the servers"


def test_a_corrected_backup_is_not_held_up(release: Release, operator: Operator) -> None:
    name = release.servers.name
    release.install({"replicas": 1, "backup.schedule": "* * * * *", "backup.existingClaim": "mistyped"})
    await_value(lambda: operator.conditions(name)["BackupFailing"], "True", 180)
    assert '"mistyped" not found' in operator.explanation(name)

    release.upgrade({"backup.existingClaim": ""})
    eventually(lambda: operator.resource(name)["status"]["lastBackup"], 180)
    await_value(lambda: operator.conditions(name)["BackupFailing"], "False")
