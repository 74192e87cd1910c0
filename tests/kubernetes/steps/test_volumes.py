"""Backups, restores and encryption. The node has no image of rclone, so a restore from a claim must do without it."""

import secrets
import time
from dataclasses import replace
from pathlib import Path

from harness.client import PLAIN, TEXT
from harness.invariants import no_write_lost, replaced_one_at_a_time
from harness.namespace import Namespace
from harness.release import BACKUPS, Release, Values
from harness.settings import PATIENCE
from harness.waiting import eventually
from rethinkdb import r

BACKUP_CLAIM = "db-photondb-backups"
ENCRYPTED: Values = {"encryption.existingSecret": "keys"}
SAME_PASSWORD: Values = {"auth.existingSecret": "db-photondb-admin"}


def restore(original: Release, values: Values) -> Release:
    copy = Release(original.namespace, "copy", original.operator)
    copy.install({"restore.existingClaim": BACKUP_CLAIM, **values})
    return copy


def claims_with_plain_text(namespace: Namespace) -> set[str]:
    def has_text(folder: Path) -> bool:
        return any(TEXT.encode() in path.read_bytes() for path in folder.rglob("*") if path.is_file())

    # A server may remove a file during the search.
    return eventually(lambda: {claim for claim, folder in namespace.volumes().items() if has_text(folder)})


def test_encrypted_backup_and_restore(namespace: Namespace, release: Release) -> None:
    old_key = secrets.token_hex(32)
    namespace.create_secret("keys", keys=f"{old_key}\n")
    release.install({**BACKUPS, **ENCRYPTED})
    release.client().fill()
    release.back_up()
    release.uninstall()

    namespace.change_secret("keys", keys=f"{secrets.token_hex(32)}\n{old_key}\n")
    restore(release, {**ENCRYPTED, **SAME_PASSWORD}).client().assert_filled()
    assert claims_with_plain_text(namespace) == set()


def test_continuous_backup_and_earlier_moment(namespace: Namespace, release: Release) -> None:
    spec = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
    namespace.create("persistentvolumeclaims", {"metadata": {"name": BACKUP_CLAIM}, "spec": spec})
    release.install({"backup.continuous.existingClaim": BACKUP_CLAIM})
    release.client().fill(PLAIN)

    # The moment has whole seconds, and must lie between the insertion and the deletion.
    time.sleep(3)
    moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    time.sleep(3)
    release.client().run(r.table("plain").delete())

    # The leader uploads once a second.
    time.sleep(10 * PATIENCE)
    release.uninstall()
    restore(release, {**SAME_PASSWORD, "restore.to": moment, "replicas": 1}).client().assert_filled(PLAIN)


def test_restore_with_a_new_password(release: Release) -> None:
    release.install({**BACKUPS, "replicas": 1})
    release.client().fill(PLAIN)
    release.back_up()

    client = restore(release, {"replicas": 1}).client()
    client.assert_filled(PLAIN)
    assert not replace(client, password=release.client().password).can_log_in()


def test_encryption_of_a_running_release(namespace: Namespace, running: Release) -> None:
    namespace.create_secret("keys", keys=secrets.token_hex(32))
    assert len(claims_with_plain_text(namespace)) == 3

    with no_write_lost(running.client()), replaced_one_at_a_time(running.servers):
        running.upgrade(ENCRYPTED)

    assert running.client().run(r.db("rethinkdb").table("server_status")["encrypted"]) == [True] * 3
    assert claims_with_plain_text(namespace) == set()
