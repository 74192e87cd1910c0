"""Installing, with the settings and limits that a platform imposes."""

import base64
import os
import re
import secrets
import subprocess
from pathlib import Path

import pytest
from harness.client import PLAIN, Client
from harness.namespace import Namespace
from harness.operator import Operator
from harness.release import BACKUPS, CHANGED_PODS, Release
from harness.settings import CHART, IMAGE, PATIENCE, PROGRAM, PROJECT
from harness.waiting import assert_stays, await_value
from rethinkdb import r
from rethinkdb.errors import ReqlPermissionError

GUIDE = PROJECT / "docs/guide/operator.md"
# They have 600 MB together.
LARGE_DOCUMENTS = 150_000


def test_install_with_defaults(release: Release) -> None:
    release.apply("install", CHART, {"image.repository": IMAGE}, "--wait")
    release.await_settled()
    release.helm("test")

    caches = release.client().run(r.db("rethinkdb").table("server_status")["process"]["cache_size_mb"])
    assert caches == [1024] * 3, "a cache takes half of the memory limit"
    assert release.servers.restarted() == []


def test_manifest_without_helm(namespace: Namespace, operator: Operator | None) -> None:
    namespace.create_secret("photondb-admin", username="admin", password=secrets.token_hex(12))
    namespace.create_secret("photondb-cluster", secret=secrets.token_hex(32))
    if operator:
        resource = GUIDE.read_text().split("```yaml")[1].split("```")[0]
        namespace.kubectl("apply", "--filename=-", stdin=re.sub(r"image: \S+", f"image: {IMAGE}", resource))
    else:
        namespace.apply_manifest("photondb.yaml")

    release = Release(namespace, "photondb", operator)
    release.await_settled()
    release.client().fill()
    release.client().assert_filled()


def test_uninstall_and_install(running: Release) -> None:
    earlier_client = running.client()
    running.uninstall()
    running.install()

    earlier_client.assert_filled()
    running.helm("test")


def test_namespace_with_a_quota(namespace: Namespace, release: Release) -> None:
    namespace.kubectl("create", "quota", "team", "--hard=requests.cpu=8,requests.memory=16Gi,limits.memory=16Gi")
    if release.operator:
        # Its next pod has to be admitted, too.
        release.operator.kill()

    release.install({**BACKUPS, "replicas": 1})
    release.back_up()
    release.helm("test")


def test_user_and_secret_of_the_application(namespace: Namespace, release: Release) -> None:
    release.install({"replicas": 1, "application.enabled": True, "application.database": "shop"})
    release.client().fill(PLAIN)
    secret = namespace.secret("db-photondb-app")
    client = Client(secret["host"], secret["password"], secret["username"], int(secret["port"]))
    assert secret["database"] == "shop"

    shop = r.db("shop")
    await_value(lambda: client.run(shop.table_create("orders"))["tables_created"], 1)
    assert client.run(shop.table("orders").insert({"id": 1}))["inserted"] == 1
    for query in (r.table("plain").count(), r.db_create("other"), r.db("rethinkdb").table("users").count()):
        with pytest.raises(ReqlPermissionError):
            client.run(query)

    release.upgrade(CHANGED_PODS)
    assert namespace.secret("db-photondb-app") == secret
    assert client.run(shop.table("orders")) == [{"id": 1}]


def test_large_import_in_512_mib(release: Release, tmp_path: Path) -> None:
    release.install({"resources.requests.memory": "512Mi", "resources.limits.memory": "512Mi"})
    client = release.client()
    client.run(r.table_create("large"))
    client.run(r.table("large").index_create("group"))

    password = tmp_path / "password"
    password.write_text(client.password)
    command = ["timeout", str(900 * PATIENCE), str(PROGRAM), "import", "--file=-", "--format=ndjson", "--force"]
    command += ["--table=test.large", f"--connect={client.host}:{client.port}", f"--password-file={password}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as importer:
        assert importer.stdin
        for number in range(LARGE_DOCUMENTS):
            text = base64.b64encode(os.urandom(3000))
            importer.stdin.write(b'{"id": %d, "group": %d, "text": "%s"}\n' % (number, number % 1000, text))

    assert importer.returncode == 0
    assert_stays(release.servers.restarted, [], 10)
    assert client.run(r.table("large").count()) == LARGE_DOCUMENTS
