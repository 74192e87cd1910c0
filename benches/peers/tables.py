"""The results as Markdown."""

import os
import platform
import re
from collections.abc import Callable
from pathlib import Path

from peers.results import Figures, Section


def rounded(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def duration(nanoseconds: float) -> str:
    for unit, length in (("s", 1e9), ("ms", 1e6)):
        if nanoseconds >= length:
            return f"{rounded(nanoseconds / length)} {unit}"
    return f"{rounded(nanoseconds / 1e3)} µs"


def processor_cell(figures: Figures) -> str:
    return duration(figures.processor_ns) + (" †" if figures.has_fewer_runs else "")


def wall_cell(figures: Figures) -> str:
    return f"{duration(figures.latency_ns)}; {rounded(figures.operations_per_second)}/s"


def table(section: Section, heading: str, cell: Callable[[Figures], str]) -> str:
    names = section.products()
    rows = [
        [title, *(cell(row[name]) if name in row else "" for name in names)] for title, row in section.rows.items()
    ]
    return grid([heading, *names], rows)


def grid(headings: list[str], rows: list[list[str]]) -> str:
    """A table with titles in its first column, and figures in the others."""
    lines = [headings, ["---", *("---:" for _ in headings[1:])], *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def markdown(section: Section) -> str:
    parts = [
        f"## {section.title}",
        table(section, "server CPU for each operation", processor_cell),
        table(section, "median latency; throughput", wall_cell),
    ]
    if any(figures.has_fewer_runs for row in section.rows.values() for figures in row.values()):
        parts.append("† Fewer runs, because one took longer than `--patience`.")
    return "\n\n".join(parts) + "\n"


def machine() -> str:
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    cores = f"{len(os.sched_getaffinity(0))} cores of {model[1] if model else platform.machine()}"
    return f"{cores}, shared by servers and clients; Python {platform.python_version()}"
