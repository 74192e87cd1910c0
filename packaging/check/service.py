"""The systemd unit that a package installs, checked without a running systemd."""

from __future__ import annotations

import re
import select
import shlex
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from check.commands import CheckError, require, run
from check.host import PATH
from check.root import Chroot, find_user
from check.server import serving

UNIT = "usr/lib/systemd/system/photondb.service"
EXPOSURE_LIMIT = 2.0
CALLS = "run/systemctl-calls"


def setting(root: Path, name: str) -> str:
    """The value of a setting of the unit."""
    values: list[str] = re.findall(rf"(?m)^{name}=(.*)$", (root / UNIT).read_text())
    require(values, f"the unit does not set {name}")
    return values[-1]


def check_exposure(root: Path) -> float:
    """Returns systemd's rating of the unit, from 0 (isolated) to 10, which must be below the limit."""
    report = run("systemd-analyze", "security", "--offline=true", "--no-pager", root / UNIT)
    found = re.search(r"Overall exposure level for \S+: (\d+\.\d+)", report)
    if found is None:
        raise CheckError(f"systemd-analyze reported no exposure:\n{report}")
    exposure = float(found[1])
    require(exposure < EXPOSURE_LIMIT, f"the unit's exposure is {exposure}, but must be below {EXPOSURE_LIMIT}")
    return exposure


@contextmanager
def started(root: Path) -> Iterator[Chroot]:
    """Runs the unit's command as its user, and waits for the notification that `Type=notify` needs."""
    user = find_user(root, setting(root, "User"))
    require(user.uid != 0, "the service runs as root")
    # An abstract socket is reachable from the chroot, and private to the network namespace.
    chroot = Chroot(root, user.uid, user.gid, environment={"PATH": PATH, "NOTIFY_SOCKET": "@notify"})
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifications:
        notifications.bind("\0notify")

        def is_ready() -> bool:
            readable, _, _ = select.select([notifications], [], [], 0)
            return bool(readable) and b"READY=1" in notifications.recv(4096).splitlines()

        with serving(chroot, shlex.split(setting(root, "ExecStart")), is_ready):
            yield chroot


def simulate_systemd(root: Path) -> None:
    """Makes the scripts of a package find a running systemd, whose `systemctl` only records its arguments."""
    (root / "run/systemd/system").mkdir(parents=True)
    (root / CALLS).touch()
    systemctl = root / "usr/bin/systemctl"
    systemctl.write_text(f'#!/bin/sh\necho "$*" >> /{CALLS}\n')
    systemctl.chmod(0o755)


def take_systemctl_calls(root: Path) -> list[str]:
    """The arguments of each call of `systemctl` since the last time."""
    calls = (root / CALLS).read_text().splitlines()
    (root / CALLS).write_text("")
    return calls
