"""Writes an image to the standard output, with the code of `packaging/release`."""

import shutil
import sys
from pathlib import Path
from typing import Any

import debian_base
import dockerfile
from files import File, run
from image import image, quickest_gzip

DOCKERFILE = Path(__file__).parents[3] / "Dockerfile"
ARCHITECTURE = run("dpkg", "--print-architecture").decode().strip()
USER = 10001
# With a fixed time, all images share the layer with Debian's files.
CREATED_SECONDS = 1_700_000_000


def write(name: str, layers: list[list[File]], settings: dict[str, Any]) -> None:
    # The node unpacks the image at once, and compressing it would take most of a minute.
    content = image(layers, settings, ARCHITECTURE, f"localhost/{name}", CREATED_SECONDS, compress=quickest_gzip)
    sys.stdout.buffer.write(content)


def write_pause() -> None:
    """The container that holds the namespaces of a pod."""
    busybox = Path(shutil.which("busybox") or sys.exit("busybox is missing."))
    program = File("busybox", busybox.read_bytes(), 0o755)
    write("pause:test", [[program]], {"Entrypoint": ["/busybox", "sleep", str(2**31 - 1)]})


def write_photondb(tag: str, path: Path) -> None:
    """The same files and settings as in the image of a release."""
    users = f"root:x:0:0::/:/bin/sh\nphotondb:x:{USER}:{USER}::/data:/usr/sbin/nologin\n"
    base = [
        *debian_base.files(ARCHITECTURE),
        File("etc/passwd", users.encode()),
        File("data", mode=0o755, is_folder=True, owner=USER),
        File("tmp", mode=0o1777, is_folder=True),
    ]
    program = File("usr/local/bin/photondb", path.read_bytes(), 0o755)
    write(f"photondb:{tag}", [base, [program]], dockerfile.settings(DOCKERFILE.read_text()))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["pause"]:
            write_pause()
        case ["photondb", tag, path]:
            write_photondb(tag, Path(path))
        case _:
            sys.exit("usage: images.py pause | photondb TAG PROGRAM")
