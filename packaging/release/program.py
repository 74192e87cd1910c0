"""The program of a release, and what is installed with it."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

import notices
from files import File, ReleaseError, run

PROJECT = Path(__file__).resolve().parents[2]
BUILD_FOLDER = PROJECT / "target" / "packaging"


@dataclass(frozen=True)
class Architecture:
    """The names of an architecture."""

    debian: str
    """Also the name in container images."""
    rpm: str
    tools: str
    """The prefix of the compiler and its tools."""
    target: str
    """The name in Rust."""
    node: str


ARCHITECTURES = {
    "amd64": Architecture("amd64", "x86_64", "x86_64-linux-gnu", "x86_64-unknown-linux-gnu", "x64"),
    "arm64": Architecture("arm64", "aarch64", "aarch64-linux-gnu", "aarch64-unknown-linux-gnu", "arm64"),
}


def build(sources: Path, architecture: Architecture, libraries: list[str]) -> Path:
    """Compiles the program, and libraries beside it. The compiled files are kept in the project for the next time."""
    variable = f"CARGO_TARGET_{architecture.target.upper().replace('-', '_')}_LINKER"
    os.environ.setdefault(variable, f"{architecture.tools}-gcc")
    os.environ.setdefault(f"CC_{architecture.target}", f"{architecture.tools}-gcc")
    os.environ.setdefault(f"CXX_{architecture.target}", f"{architecture.tools}-g++")
    options = ["--profile", "published", "--locked", "--package", "photondb", "--features", "photondb/sql"]
    options += [f"--package={library}" for library in libraries]
    run("cargo", "build", *options, "--target", architecture.target, "--target-dir", BUILD_FOLDER, folder=sources)
    return BUILD_FOLDER / architecture.target / "published" / "photondb"


def stripped(program: Path, architecture: Architecture) -> bytes:
    """The program without information for debuggers."""
    tool = f"{architecture.tools}-strip"
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder) / "photondb"
        run(tool if shutil.which(tool) else "strip", "-o", copy, program)
        return copy.read_bytes()


def c_library_version(program: Path, *libraries: Path) -> str:
    """The oldest version of the GNU C library with which the program and the libraries run."""
    needed = run("readelf", "--wide", "--version-info", program, *libraries).decode()
    versions = [tuple(map(int, found.split("."))) for found in re.findall(r"GLIBC_([0-9.]+)", needed)]
    if not versions:
        raise ReleaseError(f"{program} is not a program for the GNU C library")
    return ".".join(map(str, max(versions)))


def shell_files(program: Path) -> list[File]:
    """The manual pages and completion scripts. There are none if the program cannot run on this machine."""
    try:
        subprocess.run([program, "version"], stdout=subprocess.DEVNULL, check=True)
    except OSError:
        print("The program is for another machine, so there are no manual pages and completion scripts.")
        return []
    files = [
        File(f"usr/share/{path}", run(program, "completions", shell))
        for shell, path in (
            ("bash", "bash-completion/completions/photondb"),
            ("zsh", "zsh/vendor-completions/_photondb"),
            ("fish", "fish/vendor_completions.d/photondb.fish"),
        )
    ]
    with tempfile.TemporaryDirectory() as folder:
        run(program, "man", "-d", folder)
        pages = sorted(Path(folder).iterdir())
        files += [File(f"usr/share/man/man1/{page.name}", page.read_bytes()) for page in pages]
    return files


def licences(sources: Path) -> list[File]:
    """PhotonDB's licence, and those of the code of others."""
    return [
        File("usr/share/doc/photondb/copyright", (sources / "LICENSE").read_bytes()),
        File(f"usr/share/doc/photondb/{notices.NAME}", (sources / notices.NAME).read_bytes()),
    ]


def monitoring_files(sources: Path) -> list[File]:
    """The alerts and dashboards, and the guide to whose runbook the alerts link."""
    folders = {"helm/photondb/monitoring": "usr/share/photondb", "docs/guide": "usr/share/doc/photondb/guide"}
    return [
        File(f"{target}/{path.name}", path.read_bytes())
        for source, target in folders.items()
        for path in sorted((sources / source).glob("*.*"))
    ]


def installation(program: Path, architecture: Architecture, sources: Path) -> list[File]:
    """What packages install: the program, its service and its documentation."""
    service = (sources / "packaging" / "photondb.service").read_text()
    # The comment at the beginning explains how to install the service by hand.
    service = service[service.index("[Unit]") :].replace("/usr/local/bin/", "/usr/bin/")
    return [
        File("usr/bin/photondb", stripped(program, architecture), 0o755),
        File("usr/lib/systemd/system/photondb.service", service.encode()),
        File("etc/default/photondb", (sources / "packaging" / "install" / "settings").read_bytes(), 0o640),
        *licences(sources),
        *monitoring_files(sources),
        *shell_files(program),
    ]
