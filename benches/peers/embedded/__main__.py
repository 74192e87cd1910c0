"""Compares the packages for Python and Node.js with sqlite3 and better-sqlite3.

    cargo build --release -p photondb -p photondb-node -p photondb-python
    python3 benches/peers/embedded target/release

Both sides take and return the language's objects. SQLite stores them as JSON text, with WAL and synchronous=NORMAL,
which survives a killed process as a soft write does. The products take turns, and each figure is the median of the
rounds. The first run compiles better-sqlite3, for which it needs a C++ compiler and the headers of Node.js.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROJECT = HERE.parents[2]
BETTER_SQLITE3 = "better-sqlite3@12.6.2"
NPM_INSTALL = ("npm", "install", "--ignore-scripts", "--no-audit", "--no-fund")

Times = dict[str, tuple[float, float]]
"""The CPU time and the elapsed time of each operation, in microseconds."""


def run(folder: Path, *command: str | Path) -> str:
    return subprocess.check_output(command, cwd=folder, text=True)


def prepare_python(folder: Path) -> list[str]:
    """Installs the package, and returns the command that measures it."""
    run(folder, sys.executable, "-m", "pip", "install", "-qU", "--no-deps", "--target=.", PROJECT / "bindings/python")
    return [sys.executable, str(shutil.copy(HERE / "measure.py", folder))]


def prepare_node(folder: Path) -> list[str]:
    """Builds both packages, and returns the command that measures them."""
    peer = folder / "node_modules/better-sqlite3"
    if not (peer / "build/Release/better_sqlite3.node").exists():
        run(folder, *NPM_INSTALL, "--prefix=.", BETTER_SQLITE3)
        headers = Path(run(folder, "node", "--print", "process.execPath").strip()).parents[1]
        run(peer, "npm", "run", "build-release", "--", f"--nodedir={headers}")
    own = folder / "node_modules/photondb"
    shutil.copytree(PROJECT / "bindings/node", own / "bindings/node", dirs_exist_ok=True)
    shutil.copy(PROJECT / "package.json", own)
    run(own, *NPM_INSTALL)
    run(own, "npm", "run", "prepare")
    return ["node", str(shutil.copy(HERE / "measure.cjs", folder))]


def compare(command: list[str], folder: Path, peer: str, rows: int, rounds: int) -> None:
    """Prints a table for one language."""
    results: dict[str, list[Times]] = {"photondb": [], "sqlite": []}
    for _ in range(rounds):
        for product, times in results.items():
            with tempfile.TemporaryDirectory(dir=folder) as data:
                times.append(json.loads(run(Path(data), *command, product, str(rows))))
    print(f"\n| CPU time in µs (elapsed) | PhotonDB | {peer} | ratio |\n|---|--:|--:|--:|")
    for name in results["photondb"][0]:
        own, other = (
            [statistics.median(times[name][clock] for times in product) for clock in (0, 1)]
            for product in results.values()
        )
        print(f"| {name} | {own[0]:.1f} ({own[1]:.1f}) | {other[0]:.1f} ({other[1]:.1f}) | {own[0] / other[0]:.2f} |")


def main() -> None:
    languages = {"python": (prepare_python, "sqlite3"), "node": (prepare_node, "better-sqlite3")}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("artifacts", type=Path, help="the folder with the program and the two libraries")
    parser.add_argument("--rows", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", choices=languages)
    parser.add_argument("--folder", type=Path, default=PROJECT / "target/embedded", help="for packages and data")
    arguments = parser.parse_args()
    os.environ["PHOTONDB_ARTIFACTS"] = str(arguments.artifacts.resolve())
    for language, (prepare, peer) in languages.items():
        if arguments.only in (None, language):
            folder = arguments.folder.resolve() / language
            folder.mkdir(parents=True, exist_ok=True)
            compare(prepare(folder), folder, peer, arguments.rows, arguments.rounds)


if __name__ == "__main__":
    main()
