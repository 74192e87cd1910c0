"""Builds a copy of the TypeScript SDK, so that nothing is written to its sources."""

import shutil
import subprocess
from pathlib import Path

from peers.error import BenchmarkError
from peers.options import TARGET
from peers.products.installed import program

SOURCES = TARGET.parent / "bindings/typescript"
SCRIPT = Path(__file__).with_name("sdk.mjs")
STEPS = [
    ["install", "--ignore-scripts", "--no-audit", "--no-fund"],
    ["exec", "--no", "--", "vite", "build"],
    ["exec", "--no", "--", "vite", "build", "--mode", "sync"],
]


def build(folder: Path) -> Path:
    """Returns a copy of `sdk.mjs` within the package, where it can import the package by its name."""
    package = folder.absolute() / "sdk"
    shutil.copytree(SOURCES, package, ignore=shutil.ignore_patterns("node_modules", "dist"), dirs_exist_ok=True)
    for step in STEPS:
        ran = subprocess.run([program("npm"), *step], cwd=package, capture_output=True, text=True, check=False)
        if ran.returncode != 0:
            raise BenchmarkError(f"`npm {' '.join(step)}` failed:\n{ran.stdout}{ran.stderr}")
    return Path(shutil.copy(SCRIPT, package))
