"""The memory and the disk space of a running server."""

import re
from contextlib import suppress
from pathlib import Path

from peers.processor import children


def memory_bytes(process: int) -> int:
    with suppress(OSError):
        text = Path(f"/proc/{process}/smaps_rollup").read_text()
        sizes = re.findall(r"^Pss_(?:Anon|Shmem): +(\d+)", text, re.MULTILINE)
        return 1024 * sum(map(int, sizes)) + sum(map(memory_bytes, children(process)))
    return 0


def disk_bytes(folder: Path) -> int:
    total = 0
    with suppress(FileNotFoundError):
        for path in folder.iterdir():
            with suppress(FileNotFoundError):
                total += disk_bytes(path) if path.is_dir() else 512 * path.stat().st_blocks
    return total
