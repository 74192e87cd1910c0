"""A container image in the format of the Open Container Initiative, made without a container engine."""

from __future__ import annotations

import gzip
import hashlib
import json
import tempfile
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from files import File, archive, run

OCI = "application/vnd.oci.image"


class Blobs:
    """The parts of an image, named by their hashes."""

    def __init__(self) -> None:
        self.files: dict[str, File] = {}

    def add(self, content: bytes, kind: str) -> dict[str, Any]:
        """Stores a part and returns its descriptor."""
        digest = hashlib.sha256(content).hexdigest()
        path = f"blobs/sha256/{digest}"
        self.files[path] = File(path, content)
        return {"mediaType": f"{OCI}.{kind}", "digest": f"sha256:{digest}", "size": len(content)}


def smallest_gzip(layer: bytes) -> bytes:
    """All engines read the format gzip. libdeflate makes it 3 % smaller than zlib does."""
    with tempfile.NamedTemporaryFile() as file:
        file.write(layer)
        file.flush()
        return run("libdeflate-gzip", "-12", "-c", file.name)


def quickest_gzip(layer: bytes) -> bytes:
    """For images that are not published. It does not compress, and needs no other program."""
    return gzip.compress(layer, compresslevel=0, mtime=0)


def image(
    layers: list[list[File]],
    settings: dict[str, Any],
    architecture: str,
    name: str,
    seconds: int,
    *,
    compress: Callable[[bytes], bytes],
) -> bytes:
    """Returns the archive of an image. The same input results in the same bytes."""
    blobs = Blobs()
    tars = [archive(files, seconds) for files in layers]
    layer_entries = [blobs.add(compress(tar), "layer.v1.tar+gzip") for tar in tars]
    config = {
        "created": datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        "architecture": architecture,
        "os": "linux",
        "config": settings,
        "rootfs": {
            "type": "layers",
            "diff_ids": [f"sha256:{hashlib.sha256(tar).hexdigest()}" for tar in tars],
        },
    }
    config_entry = blobs.add(encoded(config), "config.v1+json")
    manifest = {
        "schemaVersion": 2,
        "mediaType": f"{OCI}.manifest.v1+json",
        "config": config_entry,
        "layers": layer_entries,
    }
    manifest_entry = blobs.add(encoded(manifest), "manifest.v1+json") | {
        "platform": {"architecture": architecture, "os": "linux"},
        "annotations": {
            "io.containerd.image.name": name,
            "org.opencontainers.image.ref.name": name.rsplit(":", maxsplit=1)[-1],
        },
    }
    path = {
        entry["digest"]: entry["digest"].replace("sha256:", "blobs/sha256/")
        for entry in [config_entry, *layer_entries]
    }
    # `docker load` of older versions reads this list instead of the index.
    listed = [
        {
            "Config": path[config_entry["digest"]],
            "RepoTags": [name],
            "Layers": [path[entry["digest"]] for entry in layer_entries],
        }
    ]
    index = {"schemaVersion": 2, "mediaType": f"{OCI}.index.v1+json", "manifests": [manifest_entry]}
    return archive(
        [
            File("oci-layout", encoded({"imageLayoutVersion": "1.0.0"})),
            File("index.json", encoded(index)),
            File("manifest.json", encoded(listed)),
            *blobs.files.values(),
        ],
        seconds,
    )


def encoded(value: object) -> bytes:
    """JSON without spaces."""
    return json.dumps(value, separators=(",", ":")).encode()
