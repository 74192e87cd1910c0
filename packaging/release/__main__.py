"""Makes the files of a release from a tag.

    python3 packaging/release v0.2.0

Writes an archive of the sources, an archive with the program, packages for Debian and Red Hat, a container
image, the packages for Python and npm, and their checksums into the folder `dist`.
"""

from __future__ import annotations

import argparse
import gzip
import hashlib
import os
import sys
import tempfile
import tomllib
from pathlib import Path

import debian_base
import dockerfile
import embedded
import notices
import packages
from files import File, ReleaseError, archive, run
from image import image, smallest_gzip
from program import ARCHITECTURES, PROJECT, Architecture, build, c_library_version, installation, licences, stripped

USER = 10001
PASSWD = f"""\
root:x:0:0:root:/:/bin/sh
photondb:x:{USER}:{USER}:PhotonDB:/data:/usr/sbin/nologin
"""
GROUP = f"root:x:0:\nphotondb:x:{USER}:\n"
KINDS = ("sources", "archive", "deb", "rpm", "image", "wheel", "npm", "registry", "sdk", "wasm")
LIBRARIES = {"wheel": "photondb-python", "npm": "photondb-node", "registry": "photondb-node"}


def image_archive(
    program: Path, architecture: Architecture, sources: Path, version: str, seconds: int
) -> bytes:
    """A small container image: parts of Debian, and the program in a layer of its own."""
    base = [
        *debian_base.files(architecture.debian),
        File("etc/passwd", PASSWD.encode()),
        File("etc/group", GROUP.encode()),
        File("data", mode=0o755, is_folder=True, owner=USER),
        File("tmp", mode=0o1777, is_folder=True),
    ]
    settings = dockerfile.settings((sources / "Dockerfile").read_text())
    layers = [base, [File("usr/local/bin/photondb", stripped(program, architecture), 0o755), *licences(sources)]]
    return image(layers, settings, architecture.debian, f"photondb:{version}", seconds, compress=smallest_gzip)


def make(arguments: argparse.Namespace, folder: Path) -> list[Path]:
    """Makes the chosen kinds of files."""
    output: Path = arguments.output
    output.mkdir(parents=True, exist_ok=True)
    # The Python of Debian 12 lacks the extraction filters of `tarfile`.
    with tempfile.NamedTemporaryFile() as sources:
        run("git", "archive", "--format=tar", "--output", sources.name, arguments.tag, folder=PROJECT)
        # With the commit's time, the files could be older than the last build, and Cargo would reuse another tag's code.
        run("tar", "--extract", "--touch", "--no-same-permissions", "--file", sources.name, folder=folder)
    version: str = tomllib.loads((folder / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    if arguments.tag.startswith("v") and arguments.tag != f"v{version}":
        raise ReleaseError(f"the tag {arguments.tag} contains the version {version}")
    seconds = int(run("git", "log", "-1", "--format=%ct", arguments.tag, folder=PROJECT))
    architecture = ARCHITECTURES[arguments.architecture]
    name = f"photondb-{version}"
    made: list[Path] = []

    def write(file: str, content: bytes) -> None:
        made.append(output / file)
        made[-1].write_bytes(content)

    if "sources" in arguments.only:
        write(
            f"{name}.tar.gz",
            run("git", "archive", "--format=tar.gz", f"--prefix={name}/", arguments.tag, folder=PROJECT),
        )
    if "sdk" in arguments.only:
        made.append(embedded.sdk_package(folder, output))
    if "wasm" in arguments.only:
        made.append(embedded.wasm_package(folder, output))
    if set(arguments.only) <= {"sources", "sdk", "wasm"}:
        return made
    libraries = sorted({crate for kind, crate in LIBRARIES.items() if kind in arguments.only})
    program: Path = arguments.program or build(folder, architecture, libraries)
    # A given program was built from the checkout.
    workspace = PROJECT if arguments.program else folder
    (folder / notices.NAME).write_bytes(notices.collect(workspace, architecture.target))
    built = embedded.Build(folder, program, architecture, arguments.compression)
    if "wheel" in arguments.only:
        made.append(embedded.wheel(built, output))
    if "npm" in arguments.only:
        write(f"{name}-npm-linux-{architecture.node}.tgz", embedded.npm_package(built, version, seconds))
    if "registry" in arguments.only:
        write(f"{name}-registry.tgz", embedded.registry_package(built, version, seconds))
        write(f"{name}-registry-linux-{architecture.node}.tgz", embedded.platform_package(built, version, seconds))
    files = installation(program, architecture, folder) if {"archive", "deb", "rpm"} & set(arguments.only) else []
    if "archive" in arguments.only:
        content = gzip.compress(archive(files, seconds), arguments.compression, mtime=0)
        write(f"{name}-linux-{architecture.debian}.tar.gz", content)
    if "deb" in arguments.only:
        made.append(packages.debian(files, folder, version, architecture, c_library_version(program), output))
    if "rpm" in arguments.only:
        made.append(packages.red_hat(files, folder, version, architecture, output))
    if "image" in arguments.only:
        write(
            f"{name}-image-{architecture.debian}.tar",
            image_archive(program, architecture, folder, version, seconds),
        )
    return made


def main() -> int:
    """Runs the command."""
    parser = argparse.ArgumentParser(prog="packaging/release", description="Makes the files of a release.")
    parser.add_argument("tag", help="the tag or commit")
    parser.add_argument("--architecture", choices=ARCHITECTURES, default="amd64")
    parser.add_argument("--program", type=Path, help="use this program and the libraries beside it; compile nothing")
    parser.add_argument(
        "--compression", type=int, choices=range(10), default=9, help="level for the archive, the wheel and npm"
    )
    parser.add_argument("--output", type=Path, default=Path("dist"), help="folder for the files")
    parser.add_argument("--only", nargs="+", choices=KINDS, default=list(KINDS), help="make only these")
    arguments = parser.parse_args()
    # The folders in the packages get their modes from the umask.
    os.umask(0o022)
    try:
        with tempfile.TemporaryDirectory() as folder:
            made = make(arguments, Path(folder))
    except ReleaseError as error:
        print(f"{parser.prog}: {error}", file=sys.stderr)
        return 1
    sums = arguments.output / "SHA256SUMS"
    known = (
        dict(reversed(line.split("  ", 1)) for line in sums.read_text().splitlines()) if sums.exists() else {}
    )
    for path in made:
        known[path.name] = hashlib.sha256(path.read_bytes()).hexdigest()
        print(f"{path}: {path.stat().st_size / 1e6:.1f} MB")
    sums.write_text("".join(f"{digest}  {name}\n" for name, digest in sorted(known.items())))
    return 0


if __name__ == "__main__":
    sys.exit(main())
