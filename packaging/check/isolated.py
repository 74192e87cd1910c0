"""The steps that mount file systems and start servers. `cli` runs them in private namespaces."""

from __future__ import annotations

import os
import sys
import tarfile
from collections.abc import Callable
from pathlib import Path

from check.commands import CheckError, require, run
from check.container import check_image
from check.dist import find_release
from check.managers import Dpkg, Rpm
from check.package import check_package
from check.root import mount_system_folders


def check_all(dist: Path, folder: Path) -> int:
    """Checks both packages and the image, even if one fails. `folder` contains the roots `deb` and `rpm`."""
    require(os.getpid() == 1, "this step must run in its own namespaces")
    run("ip", "link", "set", "lo", "up")
    release = find_release(dist)
    for name in ("deb", "rpm"):
        mount_system_folders(folder / name)
    checks: dict[str, Callable[[], None]] = {
        "deb": lambda: check_package("deb", Dpkg(folder / "deb", release.deb)),
        "rpm": lambda: check_package("rpm", Rpm(folder / "rpm", release.rpm)),
        "image": lambda: check_image(release.image, folder / "image"),
    }
    exit_code = 0
    for name, check in checks.items():
        try:
            check()
        except (CheckError, OSError, tarfile.TarError) as error:
            print(f"{name}: FAILED: {error}", file=sys.stderr)
            exit_code = 1
    return exit_code
