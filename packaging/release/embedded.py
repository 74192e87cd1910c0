"""The packages for Python and npm. Those for Python and Node.js contain their library and the program."""

from __future__ import annotations

import gzip
import json
import os
import runpy
import shutil
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import notices
from files import File, ReleaseError, archive, run, write_tree
from program import ARCHITECTURES, BUILD_FOLDER, Architecture, c_library_version, stripped

NODE_DIST = "bindings/node/dist"


@dataclass(frozen=True)
class Build:
    """What the packages are made from. The libraries are in the folder of the program."""

    sources: Path
    program: Path
    architecture: Architecture
    compression_level: int

    def library(self, language: str) -> Path:
        """The built library for a language."""
        path = self.program.with_name(f"libphotondb_{language}.so")
        if not path.is_file():
            raise ReleaseError(f"{path} does not exist; build `photondb-{language}` too, or choose files with --only")
        return path

    def executable(self, name: str, built: Path) -> File:
        """The program or a library as it is installed."""
        return File(name, stripped(built, self.architecture), 0o755)


def wheel(build: Build, output: Path) -> Path:
    """Writes the wheel with the package's own build backend. Its tag names the oldest C library that it runs with."""
    library = build.library("python")
    major, minor, *_ = c_library_version(build.program, library).split(".")
    platform = f"manylinux_{major}_{minor}_{build.architecture.rpm}"
    backend = runpy.run_path(str(build.sources / "bindings/python/backend/photondb_build.py"))
    with tempfile.TemporaryDirectory() as folder:
        write_tree([build.executable("photondb", build.program), build.executable(library.name, library)], Path(folder))
        return output / str(backend["pack"](Path(folder), output, platform, build.compression_level))


def npm_package(build: Build, version: str, seconds: int) -> bytes:
    """The whole package for one platform, to install as a file. It is private, as all platforms have its name."""
    manifest = npm_manifest(build, version) | npm_platform(build) | {"private": True}
    return npm_archive(build, manifest, [*binaries(build, f"package/{NODE_DIST}"), *javascript(build)], seconds)


def registry_package(build: Build, version: str, seconds: int) -> bytes:
    """The package for a registry. Of its optional dependencies, npm installs the one that fits the machine."""
    platforms = {platform_name(architecture): version for architecture in ARCHITECTURES.values()}
    manifest = npm_manifest(build, version) | {"optionalDependencies": platforms}
    return npm_archive(build, manifest, javascript(build), seconds)


def platform_package(build: Build, version: str, seconds: int) -> bytes:
    """The addon and the program for the package in a registry."""
    manifest = {
        "name": platform_name(build.architecture),
        "version": version,
        "description": "The compiled files of the package photondb",
        "license": npm_manifest(build, version)["license"],
        **npm_platform(build),
    }
    return npm_archive(build, manifest, binaries(build, "package"), seconds)


def platform_name(architecture: Architecture) -> str:
    """The name under which `bindings/node/lib/binaries.ts` looks for the compiled files."""
    return f"@photondb/linux-{architecture.node}"


def npm_platform(build: Build) -> dict[str, Any]:
    """The fields of a manifest that limit it to the machines of a build."""
    return {"os": ["linux"], "cpu": [build.architecture.node], "libc": ["glibc"]}


def npm_manifest(build: Build, version: str) -> dict[str, Any]:
    """The manifest without scripts, so that installing runs nothing."""
    manifest: dict[str, Any] = json.loads((build.sources / "package.json").read_text())
    if manifest["version"] != version:
        raise ReleaseError(f"package.json has the version {manifest['version']} instead of {version}")
    del manifest["scripts"], manifest["devDependencies"]
    return manifest


def javascript(build: Build) -> list[File]:
    """The files that are the same for all platforms."""
    run("npm", "install", "--include=dev", "--ignore-scripts", "--no-audit", "--prefer-offline", folder=build.sources)
    run(build.sources / "node_modules/.bin/tsc", "--project", build.sources / "bindings/node")
    paths = [build.sources / "README.md", *(build.sources / NODE_DIST).iterdir()]
    return [File(f"package/{path.relative_to(build.sources)}", path.read_bytes()) for path in paths]


def binaries(build: Build, folder: str) -> list[File]:
    """The addon and the program, with their notices."""
    return [
        build.executable(f"{folder}/photondb.node", build.library("node")),
        build.executable(f"{folder}/photondb", build.program),
        File(f"package/{notices.NAME}", (build.sources / notices.NAME).read_bytes()),
    ]


def npm_archive(build: Build, manifest: dict[str, Any], files: list[File], seconds: int) -> bytes:
    """Packs files with a manifest and the licence."""
    common = [
        File("package/package.json", json.dumps(manifest, indent=2).encode()),
        File("package/LICENSE", (build.sources / "LICENSE").read_bytes()),
    ]
    return gzip.compress(archive([*common, *files], seconds), build.compression_level, mtime=0)


def sdk_package(sources: Path, output: Path) -> Path:
    """Writes the package of the TypeScript SDK, which is the same for all platforms."""
    return pack(sources, sources / "bindings/typescript", output)


def wasm_package(sources: Path, output: Path) -> Path:
    """Writes the package for WebAssembly. Its own script compiles the module, unless PHOTONDB_WASM names it."""
    folder = sources / "bindings/wasm"
    (folder / notices.NAME).write_bytes(notices.collect(sources, notices.WEBASSEMBLY))
    os.environ.setdefault("CARGO_TARGET_DIR", str(BUILD_FOLDER))
    return pack(sources, folder, output)


def pack(sources: Path, folder: Path, output: Path) -> Path:
    """Lets npm build and pack a folder, with the licence."""
    shutil.copy(sources / "LICENSE", folder)
    run("npm", "ci", "--include=dev", "--ignore-scripts", "--no-audit", folder=folder)
    printed = run("npm", "pack", "--silent", "--pack-destination", output.resolve(), folder=folder)
    return output / printed.decode().splitlines()[-1]
