"""The servers follow changes of their Secrets."""

import secrets
import subprocess
from dataclasses import replace
from functools import partial
from pathlib import Path

from harness.faults import lose_volumes
from harness.invariants import no_write_lost
from harness.namespace import Namespace
from harness.release import BACKUPS, CHANGED_PODS, Release
from harness.settings import PROGRAM
from harness.waiting import assert_stays, await_value, eventually

# A shell or a query would take these characters for syntax.
NEW_PASSWORD = """the "second" one's $(value) \\ ;"""


def assert_password_changed(release: Release, old: str) -> None:
    for ordinal in release.servers.pods():
        client = release.client(release.servers.address(ordinal))
        await_value(client.can_log_in, True)
        assert not replace(client, password=old).can_log_in()


def assert_cannot_join(release: Release, secret: str, folder: Path) -> None:
    """Starts a further server on the node, which has to report that its secret is not that of the cluster."""
    log = folder / "log"
    command = [str(PROGRAM), "serve", "--directory=data", "--bind=all", "--driver-port=0", "--no-http-admin"]
    command += ["--server-name=latecomer-9", "--cluster-port=0", "--canonical-address=node"]
    command += [f"--join={release.servers.address(0)}:29015", f"--cluster-secret={secret}"]

    def assert_refused() -> None:
        assert "secret" in log.read_text()

    with log.open("w") as output, subprocess.Popen(command, cwd=folder, stdout=output, stderr=output) as server:
        try:
            eventually(assert_refused, 60)
        finally:
            server.kill()
            print(log.read_text())
    assert sorted(release.servers.status()) == [0, 1, 2]


def test_new_password_in_the_secret(namespace: Namespace, release: Release) -> None:
    namespace.create_secret("login", password="the first one")
    release.install({**BACKUPS, "auth.existingSecret": "login", "replicas": 1})

    namespace.change_secret("login", password=NEW_PASSWORD)
    release.upgrade(CHANGED_PODS)
    assert_password_changed(release, "the first one")
    release.back_up()


def test_new_password_without_a_restart(namespace: Namespace, release: Release) -> None:
    release.install(BACKUPS)
    containers = release.servers.containers()
    old = release.client().password

    namespace.change_secret("db-photondb-admin", password=NEW_PASSWORD)
    assert_password_changed(release, old)
    release.back_up()
    release.await_settled()
    assert release.servers.containers() == containers


def test_new_cluster_secret(namespace: Namespace, release: Release, tmp_path: Path) -> None:
    old = secrets.token_hex(32)
    namespace.create_secret("peers", secret=old)
    release.install({"cluster.existingSecret": "peers", "replicas": 1})

    namespace.change_secret("peers", secret=secrets.token_hex(32))
    release.upgrade(CHANGED_PODS)
    release.upgrade({"replicas": 3})
    assert_cannot_join(release, old, tmp_path)


def test_new_cluster_secret_without_a_restart(namespace: Namespace, running: Release, tmp_path: Path) -> None:
    servers = running.servers
    containers = servers.containers()
    old = namespace.secret("db-photondb-cluster")["secret"]
    new = secrets.token_hex(32)

    with no_write_lost(running.client()):
        namespace.change_secret("db-photondb-cluster", secret=new)
        for ordinal in range(3):
            await_value(partial(servers.execute, ordinal, "bash", "-c", 'echo -n "$(</secrets/cluster/secret)"'), new)
        assert_stays(servers.ready, [0, 1, 2])
        assert servers.containers() == containers
        assert_cannot_join(running, old, tmp_path)

        # A server with an empty volume knows only the new secret.
        lose_volumes(servers, 2)
        running.await_settled()
