"""The package managers, each working on one package in one root."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Protocol

from check.commands import attempt, require, run
from check.root import Chroot


class Manager(Protocol):
    """The steps in the life of a package."""

    root: Path
    saved_settings: str
    """Where edited settings are after `remove`."""

    def install(self) -> None:
        """Installs the package."""

    def reinstall(self) -> None:
        """Replaces the package with itself, which runs the scripts of an upgrade."""

    def remove(self) -> None:
        """Removes the package, but keeps edited settings."""

    def purge(self) -> None:
        """Removes the settings too."""


class Dpkg:
    """The root's own dpkg. It refuses the package if a minimal Debian lacks one of its dependencies."""

    saved_settings = "etc/default/photondb"

    def __init__(self, root: Path, package: Path) -> None:
        self.root = root
        shutil.copy(package, root / "tmp/photondb.deb")

    def install(self) -> None:
        Chroot(self.root).run("dpkg", "--install", "/tmp/photondb.deb")

    def reinstall(self) -> None:
        self.install()

    def remove(self) -> None:
        Chroot(self.root).run("dpkg", "--remove", "photondb")

    def purge(self) -> None:
        Chroot(self.root).run("dpkg", "--purge", "photondb")


class Rpm:
    """This machine's rpm. The root is Debian, so its RPM database is empty and dependencies are not checked."""

    saved_settings = "etc/default/photondb.rpmsave"

    def __init__(self, root: Path, package: Path) -> None:
        self.root = root
        self.package = package
        self.rpm = ("rpm", "--root", str(root), "--dbpath", "/var/lib/rpm")
        run(*self.rpm, "--initdb")

    def install(self) -> None:
        self.change("--install", self.package)

    def reinstall(self) -> None:
        self.change("--reinstall", self.package)

    def remove(self) -> None:
        self.change("--erase", "photondb")

    def purge(self) -> None:
        # RPM leaves this to the administrator.
        (self.root / self.saved_settings).unlink()

    def change(self, action: str, package: str | Path) -> None:
        """Runs a transaction. If a script fails after the files were changed, rpm only warns."""
        result = attempt(*self.rpm, "--nodeps", action, package)
        succeeded = result.returncode == 0 and "scriptlet failed" not in result.stderr
        require(succeeded, f"`rpm {action}` failed:\n{result.stderr}")
