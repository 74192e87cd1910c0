"""Runs the container image in a chroot, with the settings that a container engine would use."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

from check import oci
from check.commands import attempt, passed, require, run
from check.root import Chroot, find_user, mount_system_folders
from check.server import read_document, serving, write_document

ARCHIVE_BYTES_MAX = 50_000_000
NANOSECONDS = 1_000_000_000
CERTIFICATE = "/tmp/cert.pem"
KEY = "/tmp/key.pem"
PASSWORD_FILE = "/tmp/password"


def check_image(archive: Path, root: Path) -> None:
    """Starts the image without a password, and then on the same data with one, with TLS, and without HTTP."""
    size_bytes = archive.stat().st_size
    size = f"{size_bytes / 1e6:.1f} MB"
    require(size_bytes <= ARCHIVE_BYTES_MAX, f"the archive has {size}; the limit is {ARCHIVE_BYTES_MAX / 1e6:g} MB")
    settings = oci.unpack(archive, root)
    require(settings.get("Healthcheck", {}).get("Test", [])[:1] == ["CMD"], "there is no health check with CMD")
    user = find_user(root, settings.get("User") or "root")
    require(user.uid != 0 and user.gid != 0, "the container runs as root")
    passed("image", f"has {size} and runs as user {user.uid}")

    mount_system_folders(root)
    environment = dict(variable.split("=", 1) for variable in settings["Env"])
    chroot = Chroot(root, user.uid, user.gid, settings.get("WorkingDir", "/"), environment)
    refused = attempt(*chroot.command(*settings["Entrypoint"], *settings["Cmd"]), environment=environment)
    require(refused.returncode == 1, "the server does not refuse to start without a password")
    passed("image", "does not start without a password")

    password = root / PASSWORD_FILE.lstrip("/")
    password.write_text("of the release check")
    os.chown(password, user.uid, user.gid)
    environment |= {"PHOTONDB_INITIAL_PASSWORD_FILE": PASSWORD_FILE, "PHOTONDB_PASSWORD_FILE": PASSWORD_FILE}
    chroot = replace(chroot, environment=environment)
    with started(chroot, settings):
        write_document(chroot)
        read_document(chroot)
    passed("image", "is healthy only while the server runs, and writes and reads a document")

    create_certificate(chroot)
    tls = {"PHOTONDB_TLS_CERT": CERTIFICATE, "PHOTONDB_TLS_KEY": KEY}
    with started(replace(chroot, environment=environment | tls), settings):
        read_document(chroot, "--tls-cert", CERTIFICATE)
    passed("image", "with TLS, is healthy only while the server runs, and reads the document")

    with started(replace(chroot, environment=environment | {"PHOTONDB_NO_HTTP_ADMIN": "true"}), settings):
        read_document(chroot)
    passed("image", "without HTTP, is healthy only while the server runs, and reads the document")


@contextmanager
def started(chroot: Chroot, settings: dict[str, Any]) -> Iterator[None]:
    """Runs the image's command. The health check must pass while it runs, and fail before and after."""
    health_check = settings["Healthcheck"]

    def is_healthy() -> bool:
        command = chroot.command(*health_check["Test"][1:])
        seconds = health_check.get("Timeout", 30 * NANOSECONDS) / NANOSECONDS
        return attempt(*command, environment=chroot.environment, timeout_seconds=seconds).returncode == 0

    require(not is_healthy(), "the health check passes before the server starts")
    command = [*settings.get("Entrypoint", []), *settings.get("Cmd", [])]
    with serving(chroot, command, is_healthy, signal.Signals[settings.get("StopSignal", "SIGTERM")]):
        yield
    require(not is_healthy(), "the health check passes after the server has stopped")


def create_certificate(chroot: Chroot) -> None:
    """Writes a self-signed certificate for localhost, and its key, for the container's user."""
    certificate, key = (chroot.root / path.lstrip("/") for path in (CERTIFICATE, KEY))
    request = ["req", "-x509", "-newkey", "rsa:2048", "-noenc", "-days", "1", "-subj", "/CN=localhost"]
    extensions = ["-addext", "subjectAltName=DNS:localhost", "-addext", "basicConstraints=critical,CA:FALSE"]
    run("openssl", *request, *extensions, "-out", certificate, "-keyout", key)
    os.chown(key, chroot.uid, chroot.gid)
