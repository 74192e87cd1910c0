"""The licences and notices of the code of others, which must accompany each binary copy.

    python3 packaging/release/notices.py > THIRD-PARTY-NOTICES
"""

from __future__ import annotations

import html
import json
import re
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

from files import ReleaseError, run

NAME = "THIRD-PARTY-NOTICES"
INTRODUCTION = """\
PhotonDB contains, or is built with, the following software of others.
The sources of each crate are at https://crates.io/crates/NAME/VERSION.
"""
NOTICE_FILE = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)
UNUSED_FOLDERS = {"assets", "test_data", "tests"}
RULE = "=" * 80
WEBASSEMBLY = "wasm32-unknown-unknown"


def crates(workspace: Path, target: str) -> list[dict[str, Any]]:
    """The crates of others. Build dependencies count, because some contain sources in C, such as Lua's."""
    options = ["--locked", "--features=photondb/sql"]
    native = [*options, *(f"--package={name}" for name in ("photondb", "photondb-node", "photondb-python"))]
    roots = ["--locked", "--package=photondb-wasm"] if target == WEBASSEMBLY else native
    tree = run("cargo", "tree", *roots, "--target", target, "--edges=no-dev", "--prefix=none", folder=workspace)
    used = {tuple(line.split()[:2]) for line in tree.decode().splitlines()}
    metadata = run("cargo", "metadata", *options, "--format-version=1", "--filter-platform", target, folder=workspace)
    packages = json.loads(metadata)["packages"]
    return [crate for crate in packages if crate["source"] and (crate["name"], f"v{crate['version']}") in used]


def texts_of(crate: dict[str, Any], standard_texts: Path) -> list[str]:
    """The notices of a crate and of the libraries inside it. Without its own, it gets the licence's standard text."""
    folder = Path(crate["manifest_path"]).parent
    paths = [
        path
        for path in sorted(folder.rglob("*"))
        if NOTICE_FILE.match(path.name) and path.is_file() and UNUSED_FOLDERS.isdisjoint(path.relative_to(folder).parts)
    ]
    texts = [path.read_text("utf-8", "replace") for path in paths]
    if any(path.parent == folder for path in paths):
        return texts
    named = [standard_texts / f"{word}.txt" for word in re.findall(r"[\w.-]+", crate["license"] or "")]
    standard = [path.read_text("utf-8") for path in named if path.is_file()]
    if not standard:
        raise ReleaseError(f"the text of the licence of the crate {crate['name']} is missing")
    authors = ", ".join(crate["authors"]) or f"the authors of {crate['name']}"
    return texts + [text.replace("<year> <copyright holders>", authors) for text in standard]


def collect(workspace: Path, target: str) -> bytes:
    """Each distinct text once, after the names of what it applies to."""
    rust = Path(run("rustc", "--print=sysroot", folder=workspace).decode().strip()) / "share/doc/rust"
    users: dict[str, set[str]] = defaultdict(set)
    for crate in crates(workspace, target):
        for text in texts_of(crate, rust / "licenses"):
            users[text.strip()].add(f"{crate['name']} {crate['version']} ({crate['license'] or 'see the text'})")
    library = html.unescape(re.sub(r"<[^>]*>", "", (rust / "COPYRIGHT-library.html").read_text("utf-8")))
    users[re.sub(r"\n\s*\n", "\n\n", library).strip()].add("Rust's standard library")
    if target != WEBASSEMBLY:
        users[(workspace / "static/dist/licences.md").read_text("utf-8")].add("The admin interface")
    sections = ["\n".join([RULE, *sorted(names), RULE, "", text, ""]) for text, names in users.items()]
    return "\n".join([INTRODUCTION, *sections]).encode()


if __name__ == "__main__":
    sys.stdout.buffer.write(collect(Path.cwd(), run("rustc", "--print=host-tuple").decode().strip()))
