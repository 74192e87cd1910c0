"""What the check needs from the machine that runs it."""

from __future__ import annotations

import os
import platform
import shutil
from pathlib import Path

from check.commands import CheckError, attempt, require, run

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# The programs, with the Debian packages that contain them.
TOOLS = {
    "apt-get": "apt",
    "debootstrap": "debootstrap",
    "dpkg": "dpkg",
    "ip": "iproute2",
    "mount": "mount",
    "openssl": "openssl",
    "rpm": "rpm",
    "systemd-analyze": "systemd",
    "unshare": "util-linux",
}
# The mounts and processes of a command with this prefix are invisible to the machine, and end with the command.
ISOLATED = ("unshare", "--mount", "--propagation=private", "--pid", "--kill-child", "--mount-proc")


def require_tools_and_privileges() -> None:
    """Fails early if the check cannot run here."""
    require(os.geteuid() == 0, "run this as root; it installs packages in a chroot")
    missing = {tool: package for tool, package in TOOLS.items() if shutil.which(tool) is None}
    require(not missing, f"missing {', '.join(missing)}; run `apt-get install {' '.join(missing.values())}`")
    result = attempt(*ISOLATED, "--net", "true")
    require(result.returncode == 0, f"cannot create namespaces, which needs CAP_SYS_ADMIN: {result.stderr.strip()}")


def bootstrap(folder: Path, mirror: str | None) -> None:
    """Installs a minimal system of this machine's Debian release into a folder."""
    suite = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    run(*ISOLATED, "debootstrap", "--variant=minbase", suite, folder, mirror or configured_mirror(suite))
    # Debian's installer writes this file, but debootstrap does not.
    (folder / "etc/hosts").write_text("127.0.0.1 localhost\n")


def configured_mirror(suite: str) -> str:
    """The mirror from which apt installs the packages of a Debian release."""
    sources = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian", f"Codename: {suite}")
    for address in sources.split():
        if address.startswith(("http:", "https:", "file:")):
            return address
    raise CheckError(f"apt has no mirror of Debian {suite} for debootstrap; run `apt-get update`, or pass --mirror")
