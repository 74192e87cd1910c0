"""Checks a container image that the release script makes. Runs in the project's folder."""

import gzip
import hashlib
import io
import json
import pathlib
import sys
import tarfile

sys.path.insert(0, "packaging/release")

import dockerfile
from files import File
from image import image, quickest_gzip

settings = dockerfile.settings(pathlib.Path("Dockerfile").read_text())
assert settings["User"] == "10001" and settings["Entrypoint"] == ["photondb"], settings
assert "PHOTONDB_BIND=all" in settings["Env"] and settings["Healthcheck"]["Test"][:2] == ["CMD", "bash"]
assert settings["Healthcheck"]["StartPeriod"] == 60 * 10**9, settings["Healthcheck"]

layers = [
    [File("data", is_folder=True, owner=10001), File("bin", link="usr/bin")],
    [File("usr/bin/x", b"x", 0o755)],
]
arguments = (settings, "arm64", "photondb:1.2", 1_700_000_000)
content = image(layers, *arguments, compress=quickest_gzip)
assert content == image([layer[::-1] for layer in layers], *arguments, compress=quickest_gzip)

with tarfile.open(fileobj=io.BytesIO(content)) as archive:
    parts = {entry.name: archive.extractfile(entry).read() for entry in archive}


def part(entry: dict) -> bytes:
    """The part that an entry describes, after a check of its hash and size."""
    data = parts["blobs/" + entry["digest"].replace(":", "/")]
    assert len(data) == entry["size"] and entry["digest"] == "sha256:" + hashlib.sha256(data).hexdigest()
    return data


(index,) = json.loads(parts["index.json"])["manifests"]
manifest = json.loads(part(index))
config = json.loads(part(manifest["config"]))
assert config["architecture"] == "arm64" and config["config"] == settings
tars = [gzip.decompress(part(layer)) for layer in manifest["layers"]]
assert config["rootfs"]["diff_ids"] == ["sha256:" + hashlib.sha256(tar).hexdigest() for tar in tars]
with tarfile.open(fileobj=io.BytesIO(tars[0])) as layer:
    assert layer.getmember("data").uid == 10001 and layer.getmember("bin").linkname == "usr/bin"
(listed,) = json.loads(parts["manifest.json"])
assert listed["RepoTags"] == ["photondb:1.2"] and all(
    path in parts for path in [listed["Config"], *listed["Layers"]]
)
