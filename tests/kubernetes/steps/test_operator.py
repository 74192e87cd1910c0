"""What only the operator does. After every step with it, `conftest.py` checks that none of its calls was forbidden."""

import pytest
from harness.commands import CommandError
from harness.invariants import no_write_lost, replaced_one_at_a_time
from harness.namespace import Namespace
from harness.operator import Operator
from harness.release import Release
from harness.servers import is_ready
from harness.settings import IMAGE
from harness.waiting import await_value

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
        await_value(lambda: int(servers.record()["replicas"]) < 5, True)
        operator.kill()

        # It has removed the first pod.
        await_value(lambda: servers.stateful_set()["spec"]["replicas"] < 5, True)
        operator.kill()
        release.await_settled()
