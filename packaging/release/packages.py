"""Packages for Debian and Red Hat. Both install the same files and run the same scripts."""

from __future__ import annotations

import tempfile
from pathlib import Path, PurePosixPath

from files import File, run, write_tree
from program import Architecture

SUMMARY = "Document database that speaks RethinkDB's query language"
DESCRIPTION = "RethinkDB's drivers connect to it unchanged. The service is photondb.service."
SETTINGS = "/etc/default/photondb"
# Folders that a system may not have. RPM deletes a folder on removal only if the package lists it.
OWNED_FOLDERS = (
    "usr/share/bash-completion",
    "usr/share/doc/photondb",
    "usr/share/fish",
    "usr/share/photondb",
    "usr/share/zsh",
)

SCRIPTS = {
    ("postinst", "post"): "installed",
    ("prerm", "preun"): "removing",
    ("postrm", "postun"): "removed",
}


def package_version(version: str) -> str:
    """The version in packages, where a release follows its previews."""
    return version.replace("-", "~")


def scripts(sources: Path) -> dict[tuple[str, str], str]:
    """The scripts that both kinds of packages run, by the names of their steps in Debian and in RPM."""
    folder = sources / "packaging" / "install"
    return {steps: (folder / f"{name}.sh").read_text() for steps, name in SCRIPTS.items()}


def debian(
    files: list[File], sources: Path, version: str, architecture: Architecture, c_library: str, output: Path
) -> Path:
    """Makes a package for Debian and Ubuntu."""
    bytes_total = sum(len(file.content) for file in files)
    control = f"""\
Package: photondb
Version: {package_version(version)}
Architecture: {architecture.debian}
Maintainer: The PhotonDB maintainers
Installed-Size: {-(-bytes_total // 1024)}
Depends: libc6 (>= {c_library}), libgcc-s1, passwd
Recommends: ca-certificates
Section: database
Priority: optional
Description: {SUMMARY}
 {DESCRIPTION}
"""
    parts = [File("DEBIAN/control", control.encode()), File("DEBIAN/conffiles", f"{SETTINGS}\n".encode())]
    for (step, _), script in scripts(sources).items():
        parts.append(File(f"DEBIAN/{step}", script.encode(), 0o755))
    package = output / f"photondb_{package_version(version)}_{architecture.debian}.deb"
    with tempfile.TemporaryDirectory() as folder:
        # dpkg-deb refuses a folder that others can write to.
        Path(folder).chmod(0o755)
        write_tree([*files, *parts], Path(folder))
        run("dpkg-deb", "--root-owner-group", "-Zxz", "--build", folder, package)
    return package


def red_hat(files: list[File], sources: Path, version: str, architecture: Architecture, output: Path) -> Path:
    """Makes a package for Fedora, Red Hat Enterprise Linux and openSUSE."""
    paths = [f"/{file.path}" for file in files]
    listed = "\n".join(f"%config(noreplace) {path}" if path == SETTINGS else path for path in paths)
    parents = {str(parent) for file in files for parent in PurePosixPath(file.path).parents}
    folders = "\n".join(f"%dir /{parent}" for parent in sorted(parents) if parent.startswith(OWNED_FOLDERS))
    steps = "\n".join(f"%{step}\n{script}" for (_, step), script in scripts(sources).items())
    with tempfile.TemporaryDirectory() as folder:
        top, tree = Path(folder), Path(folder) / "tree"
        write_tree(files, tree)
        specification = f"""\
%global debug_package %{{nil}}
%global __os_install_post %{{nil}}
%global _build_id_links none
Name: photondb
Version: {package_version(version)}
Release: 1
Summary: {SUMMARY}
License: Apache-2.0
Requires(post): /usr/sbin/useradd

%description
{DESCRIPTION}

%install
cp -a {tree}/. %{{buildroot}}

%files
%defattr(-,root,root)
{folders}
{listed}

{steps}
"""
        (top / "photondb.spec").write_text(specification)
        run(
            "rpmbuild",
            "-bb",
            "--quiet",
            "--target",
            architecture.rpm,
            "--define",
            f"_topdir {top}",
            top / "photondb.spec",
        )
        (built,) = (top / "RPMS").rglob("*.rpm")
        package = output / built.name
        package.write_bytes(built.read_bytes())
    return package
