"""The few files of Debian that the program needs in a container image."""

from __future__ import annotations

import io
import tarfile
import tempfile
from pathlib import Path, PurePosixPath

from files import File, ReleaseError, run

SUITE = "bookworm"
MIRROR = "http://deb.debian.org"
KEYS = "/usr/share/keyrings/debian-archive-keyring.gpg"
PACKAGES = ["base-files", "bash", "ca-certificates", "libc6", "libgcc-s1", "libtinfo6"]

AUTHORITIES = "usr/share/ca-certificates/"
# Packages contain these folders, but in a system they are links into /usr.
MERGED = ("bin", "lib", "lib64", "sbin")
# Documentation, translations, modules for rare character sets, and vectorized mathematics, which nothing links.
LEFT_OUT = (
    "usr/share/bug/",
    "usr/share/doc/",
    "usr/share/doc-base/",
    "usr/share/info/",
    "usr/share/lintian/",
    "usr/share/locale/",
    "usr/share/man/",
    "usr/share/menu/",
    "/gconv/",
    "/audit/",
    "/libmvec.so.1/",
)


def files(architecture: str) -> list[File]:
    """Downloads the packages and returns their files. `apt-get` verifies their signatures."""
    with tempfile.TemporaryDirectory() as folder:
        found: dict[str, File] = {}
        for package in download(architecture, Path(folder)):
            found |= {file.path: file for file in unpack(package)}
    authorities = [found.pop(path) for path in sorted(found) if path.startswith(AUTHORITIES)]
    certificates = b"".join(file.content for file in authorities if file.path.endswith(".crt"))
    made = [
        File("etc/ssl/certs/ca-certificates.crt", certificates),
        File("etc/nsswitch.conf", b"hosts: files dns\n"),
        File("etc/hosts", b"127.0.0.1 localhost\n::1 localhost\n"),
        File("usr/bin/sh", link="bash"),
        *(File(name, link=f"usr/{name}") for name in MERGED),
    ]
    return list((found | {file.path: file for file in made}).values())


def download(architecture: str, folder: Path) -> list[Path]:
    """Downloads the packages with settings of their own, so that this machine's packages do not matter."""
    for name in ("state/lists/partial", "cache/archives/partial", "etc/apt.conf.d", "etc/preferences.d"):
        (folder / name).mkdir(parents=True)
    (folder / "status").touch()
    options = f"arch={architecture} signed-by={KEYS}"
    (folder / "etc/sources.list").write_text(
        f"deb [{options}] {MIRROR}/debian {SUITE} main\n"
        f"deb [{options}] {MIRROR}/debian-security {SUITE}-security main\n"
    )
    settings = {
        "Dir::State": folder / "state",
        "Dir::State::status": folder / "status",
        "Dir::Cache": folder / "cache",
        "Dir::Etc": folder / "etc",
        "APT::Architecture": architecture,
        "APT::Architectures": architecture,
        # The user that downloads otherwise cannot read the temporary folder.
        "APT::Sandbox::User": "root",
        "Acquire::Languages": "none",
    }
    apt = [
        "apt-get",
        "-qq",
        *(word for name, value in settings.items() for word in ("-o", f"{name}={value}")),
    ]
    run(*apt, "update")
    run(*apt, "download", *PACKAGES, folder=folder)
    packages = sorted(folder.glob("*.deb"))
    if len(packages) != len(PACKAGES):
        raise ReleaseError(f"Debian has no {architecture} packages for some of {', '.join(PACKAGES)}")
    return packages


def unpack(package: Path) -> list[File]:
    """The files of a package that are kept."""
    kept: list[File] = []
    with tarfile.open(fileobj=io.BytesIO(run("dpkg-deb", "--fsys-tarfile", package))) as tar:
        for entry in tar:
            path = merged(str(PurePosixPath(entry.name)))
            is_license = path.endswith("/copyright")
            if path in (".", *MERGED) or (not is_license and any(part in f"{path}/" for part in LEFT_OUT)):
                continue
            if entry.issym():
                kept.append(File(path, link=entry.linkname))
            elif entry.isdir():
                kept.append(File(path, mode=entry.mode, is_folder=True))
            else:
                # For hard links, this reads the file that they name.
                content = tar.extractfile(entry)
                kept.append(File(path, content.read() if content else b"", entry.mode))
    return kept


def merged(path: str) -> str:
    """The place of a file, whose folder may be a link into /usr."""
    return f"usr/{path}" if path.split("/", maxsplit=1)[0] in MERGED and "/" in path else path
