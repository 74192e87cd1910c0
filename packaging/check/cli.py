"""The command line, and the temporary folder for the roots."""

from __future__ import annotations

import argparse
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from check import host
from check.commands import CheckError, passed, run
from check.dist import find_release, verify_checksums
from check.isolated import check_all


def check_release(dist: Path, mirror: str | None) -> int:
    """Prepares the roots, and runs this program again in namespaces of its own. Returns the exit code."""
    host.require_tools_and_privileges()
    verify_checksums(dist)
    # A missing file is reported before the download, which takes a while.
    find_release(dist)
    # Only the child processes see their mounts, so deleting the folder cannot reach through one.
    with tempfile.TemporaryDirectory(prefix="photondb-check-") as name:
        folder = Path(name)
        host.bootstrap(folder / "deb", mirror)
        run("cp", "--archive", folder / "deb", folder / "rpm")
        passed("debootstrap", "installed a minimal Debian")
        # In a private network, the servers can use their default ports.
        command = [*host.ISOLATED, "--net", sys.executable, str(Path(__file__).parent), str(dist), "--roots", name]
        return subprocess.run(command, check=False).returncode


def main() -> int:
    """Runs the command."""
    parser = argparse.ArgumentParser(prog="packaging/check", description="Checks the files of a release.")
    parser.add_argument("dist", type=Path, help="the folder that packaging/release wrote")
    parser.add_argument("--mirror", metavar="URL", help="the Debian mirror; by default, the one that apt uses")
    parser.add_argument("--roots", type=Path, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    os.umask(0o022)
    # Like Ctrl-C, SIGTERM ends the child processes and deletes the roots.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        if arguments.roots:
            return check_all(arguments.dist, arguments.roots)
        return check_release(arguments.dist.resolve(), arguments.mirror)
    except (CheckError, OSError) as error:
        print(f"{parser.prog}: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
