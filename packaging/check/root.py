"""A root file system in which programs run."""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from check.commands import CheckError, run
from check.host import PATH

DEVICES = ("null", "zero", "random", "urandom")
# These contain no files of a package.
VIRTUAL = ("dev", "proc", "sys")


@dataclass(frozen=True)
class User:
    """An entry of /etc/passwd."""

    uid: int
    gid: int
    home: str
    shell: str


@dataclass(frozen=True)
class Chroot:
    """A root, with the user, the working directory and the environment of its programs."""

    root: Path
    uid: int = 0
    gid: int = 0
    directory: str = "/"
    environment: Mapping[str, str] = field(default_factory=lambda: {"PATH": PATH})

    def command(self, *words: str) -> list[str]:
        """The command line that runs a program in the root. It must be started with `environment`."""
        # Unlike chroot, unshare can set the working directory. The PATH of the root may not find it.
        unshare = shutil.which("unshare") or "unshare"
        options = [f"--root={self.root}", f"--wd={self.directory}", f"--setuid={self.uid}", f"--setgid={self.gid}"]
        return [unshare, *options, "--", *words]

    def run(self, *words: str) -> str:
        """Runs a program that must succeed, and returns its standard output."""
        return run(*self.command(*words), environment=self.environment)


def find_user(root: Path, name: str) -> User:
    """Looks up a user by name or number."""
    for line in (root / "etc/passwd").read_text().splitlines():
        login, _, uid, gid, _, home, shell = line.split(":")
        if name in (login, uid):
            return User(int(uid), int(gid), home, shell)
    raise CheckError(f"the user {name} does not exist")


def mount_system_folders(root: Path) -> None:
    """Provides /proc and a few devices. The mounts last as long as the caller's mount namespace."""
    for kind, name in (("proc", "proc"), ("tmpfs", "dev")):
        (root / name).mkdir(exist_ok=True)
        run("mount", "--types", kind, kind, root / name)
    for name in DEVICES:
        (root / "dev" / name).touch()
        run("mount", "--bind", f"/dev/{name}", root / "dev" / name)


def all_paths(root: Path) -> set[str]:
    """The files, folders and links in a root, without a leading slash."""
    found: set[str] = set()
    for folder, folders, files in os.walk(root):
        if Path(folder) == root:
            folders[:] = [name for name in folders if name not in VIRTUAL]
        found |= {str(Path(folder, name).relative_to(root)) for name in [*folders, *files]}
    return found
