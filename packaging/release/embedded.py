"""The packages for Python and Node.js. Each contains its library and the program."""

from __future__ import annotations

import gzip
import json
import runpy
import tempfile
from dataclasses import dataclass
from pathlib import Path

from files import File, ReleaseError, archive, run, write_tree
from program import Architecture, c_library_version, stripped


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
    """The package for one platform. It has no scripts, so installing it runs nothing."""
    library = build.library("node")
    manifest = json.loads((build.sources / "package.json").read_text())
    if manifest["version"] != version:
        raise ReleaseError(f"package.json has the version {manifest['version']} instead of {version}")
    del manifest["scripts"], manifest["devDependencies"]
    manifest |= {"os": ["linux"], "cpu": [build.architecture.node], "libc": ["glibc"]}
    run("npm", "install", "--include=dev", "--ignore-scripts", "--no-audit", "--prefer-offline", folder=build.sources)
    run(build.sources / "node_modules/.bin/tsc", "--project", build.sources / "bindings/node")
    (dist,) = manifest["files"]
    texts = [build.sources / "LICENSE", build.sources / "README.md", *(build.sources / dist).iterdir()]
    files = [
        File("package/package.json", json.dumps(manifest, indent=2).encode()),
        *(File(f"package/{path.relative_to(build.sources)}", path.read_bytes()) for path in texts),
        build.executable(f"package/{dist}/photondb", build.program),
        build.executable(f"package/{dist}/photondb.node", library),
    ]
    return gzip.compress(archive(files, seconds), build.compression_level, mtime=0)


def sdk_package(sources: Path, output: Path) -> Path:
    """Writes the package of the TypeScript SDK, which is the same for all platforms."""
    folder = sources / "bindings/typescript"
    run("npm", "ci", "--include=dev", "--ignore-scripts", "--no-audit", folder=folder)
    printed = run("npm", "pack", "--silent", "--pack-destination", output.resolve(), folder=folder)
    return output / printed.decode().splitlines()[-1]
