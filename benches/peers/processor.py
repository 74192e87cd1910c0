"""The CPU time of a process, its threads and its descendants, and its memory."""

import os
import time
from contextlib import suppress
from pathlib import Path

# Linux adds the time of a running thread to its process only when it sleeps, or at the next tick.
SETTLE_SECONDS = 0.001
IDLE_SECONDS = 0.1


def processor_ns(process: int) -> int:
    """Exact for live processes, with their ended threads. Linux reports ended processes in steps of 10 ms."""
    if process == os.getpid():
        return time.process_time_ns()
    time.sleep(SETTLE_SECONDS)
    return tree_ns(process)


def wait_until_idle(process: int, seconds_max: float) -> bool:
    """Returns whether the process has used less than 2 % of a core for a moment, within this time."""
    for _ in range(int(seconds_max / IDLE_SECONDS)):
        before = processor_ns(process)
        time.sleep(IDLE_SECONDS)
        if processor_ns(process) - before < IDLE_SECONDS * 1e9 / 50:
            return True
    return False


def resident_bytes(process: int, name: str) -> int:
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{process}/status").read_text().splitlines())
    return int(fields[name].split()[0]) * 1024


def tree_ns(process: int) -> int:
    while True:
        ended = ended_children_ns(process)
        # The clock that `clock_getcpuclockid` returns, which Python lacks.
        total = ended + time.clock_gettime_ns(~process << 3 | 2)
        for child in children(process):
            with suppress(OSError):
                total += tree_ns(child)
        # Otherwise, a child has ended meanwhile and may be missing from the sum.
        if ended == ended_children_ns(process):
            return total


def ended_children_ns(process: int) -> int:
    ticks = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[13:15]
    return sum(map(int, ticks)) * 10**9 // os.sysconf("SC_CLK_TCK")


def children(process: int) -> list[int]:
    found: list[int] = []
    for thread in Path(f"/proc/{process}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            found += map(int, (thread / "children").read_text().split())
    return found
