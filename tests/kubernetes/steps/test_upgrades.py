"""Replacing the pods of a release."""

import pytest
from harness.commands import CommandError
from harness.faults import delete_pods, new_pods_held
from harness.invariants import no_write_lost, replaced_one_at_a_time
from harness.release import BACKUPS, CHANGED_PODS, TIMEOUT, Release
from harness.settings import RELEASED_CHART
from harness.waiting import assert_stays, await_value, eventually


@pytest.fixture
def last_release() -> None:
    assert RELEASED_CHART.exists(), "Run `cluster load-release PROGRAM COMMIT` first."


@pytest.mark.usefixtures("last_release")
def test_upgrade_from_the_last_release(release: Release) -> None:
    """With the operator, this is also an adoption."""
    servers = release.servers
    Release(release.namespace, release.name, operator=None).install(
        {**BACKUPS, "image.tag": "released"}, RELEASED_CHART
    )
    release.client().fill()
    volumes = release.namespace.volumes()
    ids = {row["id"] for row in servers.status().values()}
    if release.operator:
        release.namespace.kubectl("annotate", "statefulset", servers.name, "helm.sh/resource-policy=keep")

    with no_write_lost(release.client()):
        with replaced_one_at_a_time(servers) as order:
            release.upgrade({"image.tag": "test"})
        servers.execute(0, "photondb", "cluster", "finish-upgrade")

    assert sorted(order) == [0, 1, 2]
    assert servers.tags() == {"test"}
    assert servers.restarted() == []
    assert release.namespace.volumes() == volumes
    assert {row["id"] for row in servers.status().values()} == ids

    await_value(lambda: len(servers.record()["members"].split()), 3)
    release.back_up()
    release.helm("test")


@pytest.mark.usefixtures("last_release")
def test_released_image_in_the_present_templates(release: Release) -> None:
    release.install({**BACKUPS, "image.tag": "released"})
    release.client().fill()
    with no_write_lost(release.client()), replaced_one_at_a_time(release.servers) as order:
        release.upgrade(CHANGED_PODS)
    release.back_up()
    release.helm("test")

    # Probes and hooks must tolerate that this program lacks their newer commands.
    events = release.namespace.items("events")
    assert [event["message"] for event in events if event["reason"] == "FailedPreStopHook"] == []
    assert [event["message"] for event in events if "unrecognized subcommand" in event["message"]] == []
    assert release.servers.restarted() == []
    assert release.servers.tags() == {"released"}
    assert sorted(order) == [0, 1, 2]


def test_rolling_upgrade(running: Release) -> None:
    leader = running.servers.leader()
    with no_write_lost(running.client()), replaced_one_at_a_time(running.servers) as order:
        running.upgrade({"image.tag": "next"})

    assert running.servers.tags() == {"next"}
    assert sorted(order) == [0, 1, 2]
    if running.operator:
        assert order[-1] == leader


def test_wrong_image_rolled_back(running: Release) -> None:
    servers = running.servers
    with no_write_lost(running.client()), replaced_one_at_a_time(servers) as order:
        running.start_upgrade({"image.tag": "mistyped"})
        await_value(lambda: len(servers.pending()), 1)
        assert_stays(lambda: len(servers.ready()), 2)
        running.client().assert_serves()

        running.helm("rollback", "--wait", TIMEOUT)
        running.await_settled()

    assert servers.tags() == {"test"}
    assert len(order) == 1


def test_upgrade_waits_for_a_missing_server(running: Release) -> None:
    servers = running.servers
    with new_pods_held(servers):
        delete_pods(servers, 0)
        running.await_serving(1, 2)
        if running.operator:
            running.start_upgrade({"image.tag": "next"})
        else:
            with pytest.raises(CommandError, match="Wait for them, or .*kubectl describe pod .* db-photondb-0"):
                running.start_upgrade({"image.tag": "next"})

        assert_stays(servers.ready, [1, 2])
        running.client().assert_serves()
        if running.operator:
            assert "db-photondb-0" in running.operator.explanation(servers.name)

    running.await_settled()
    if not running.operator:
        running.upgrade({"image.tag": "next"})
    assert servers.tags() == {"next"}


@pytest.mark.chart
def test_hook_waits_for_a_missing_server(running: Release) -> None:
    """A rollout by kubectl or Argo CD bypasses the checks of the chart."""
    servers = running.servers
    with no_write_lost(running.client()):
        with new_pods_held(servers):
            delete_pods(servers, 0)
            running.namespace.kubectl("rollout", "restart", f"statefulset/{servers.name}")
            eventually(lambda: servers.pods()[2]["metadata"]["deletionTimestamp"])

            assert_stays(lambda: servers.pods()[2]["status"]["phase"], "Running")
            running.client().assert_serves()

        running.await_settled()
