"""Unpacks an image archive in the format of the Open Container Initiative."""

from __future__ import annotations

import gzip
import hashlib
import io
import json
import tarfile
from pathlib import Path
from typing import Any

from check.commands import CheckError, require


def unpack(archive: Path, root: Path) -> dict[str, Any]:
    """Verifies the digests, writes the layers into a new folder, and returns the settings of the container."""
    root.mkdir()
    with tarfile.open(archive) as tar:
        manifests = json.loads(member(tar, "index.json"))["manifests"]
        require(len(manifests) == 1, f"the archive contains {len(manifests)} images")
        manifest = json.loads(blob(tar, manifests[0]))
        config = json.loads(blob(tar, manifest["config"]))
        layers = [gzip.decompress(blob(tar, layer)) for layer in manifest["layers"]]
    require([digest(layer) for layer in layers] == config["rootfs"]["diff_ids"], "the layers do not match diff_ids")
    for layer in layers:
        with tarfile.open(fileobj=io.BytesIO(layer)) as tar:
            tar.extractall(root, numeric_owner=True, filter=inside_root)
    settings: dict[str, Any] = config["config"]
    return settings


def inside_root(entry: tarfile.TarInfo, root: str) -> tarfile.TarInfo:
    """Refuses entries that would be written outside of the root. Unlike the standard filters, it keeps modes."""
    require(entry.isfile() or entry.isdir() or entry.issym(), f"{entry.name} is not a file, folder or symbolic link")
    return tarfile.tar_filter(entry, root).replace(mode=entry.mode)


def blob(tar: tarfile.TarFile, descriptor: dict[str, Any]) -> bytes:
    """The verified content that a descriptor refers to."""
    name = "blobs/" + descriptor["digest"].replace(":", "/")
    content = member(tar, name)
    require((digest(content), len(content)) == (descriptor["digest"], descriptor["size"]), f"{name} is damaged")
    return content


def member(tar: tarfile.TarFile, name: str) -> bytes:
    """The content of a file in the archive."""
    file = tar.extractfile(name) if name in tar.getnames() else None
    if file is None:
        raise CheckError(f"the archive has no file {name}")
    return file.read()


def digest(content: bytes) -> str:
    """A hash as images write it."""
    return f"sha256:{hashlib.sha256(content).hexdigest()}"
