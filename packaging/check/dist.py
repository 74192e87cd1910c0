"""The folder with the files of a release."""

from __future__ import annotations

import hashlib
import platform
from dataclasses import dataclass
from pathlib import Path

from check.commands import passed, require, run

SUMS = "SHA256SUMS"


@dataclass(frozen=True)
class Release:
    """The files that can run on this machine."""

    deb: Path
    rpm: Path
    image: Path


def find_release(folder: Path) -> Release:
    """Selects the packages and the image of this machine's architecture."""

    def only(pattern: str) -> Path:
        found = list(folder.glob(pattern))
        require(len(found) == 1, f"expected one file {pattern} in {folder}, but found {len(found)}")
        return found[0]

    architecture = run("dpkg", "--print-architecture").strip()
    return Release(
        deb=only(f"photondb_*_{architecture}.deb"),
        rpm=only(f"photondb-*.{platform.machine()}.rpm"),
        image=only(f"photondb-*-image-{architecture}.tar"),
    )


def verify_checksums(folder: Path) -> None:
    """Every file must be listed, and every listed file must exist and match."""
    require((folder / SUMS).is_file(), f"{folder / SUMS} does not exist; `packaging/release` writes it")
    listed: dict[str, str] = {}
    for line in (folder / SUMS).read_text().splitlines():
        digest, _, name = line.partition("  ")
        require(name, f"{SUMS} has an invalid line: {line!r}")
        listed[name] = digest
    present = {path.name for path in folder.iterdir()} - {SUMS}
    require(present <= listed.keys(), f"{SUMS} does not list {', '.join(sorted(present - listed.keys()))}")
    for name, digest in listed.items():
        require(name in present, f"{name} is listed in {SUMS}, but does not exist")
        actual = hashlib.sha256((folder / name).read_bytes()).hexdigest()
        require(actual == digest, f"{name} does not match its checksum")
    passed("checksums", f"{len(listed)} files match")
