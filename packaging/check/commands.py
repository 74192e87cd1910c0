"""Running programs and reporting results."""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Mapping
from pathlib import Path

TIMEOUT_SECONDS = 1200


class CheckError(Exception):
    """A fault of the release, or the reason why it cannot be checked."""


def require(condition: object, fault: str) -> None:
    """Ends the check with the message `fault` unless the condition holds."""
    if not condition:
        raise CheckError(fault)


def passed(subject: str, result: str) -> None:
    """Reports a step that succeeded."""
    print(f"{subject}: {result}", flush=True)


def attempt(
    *command: str | Path, environment: Mapping[str, str] | None = None, timeout_seconds: float = TIMEOUT_SECONDS
) -> subprocess.CompletedProcess[str]:
    """Runs a program that may fail, and captures its output."""
    words = [str(word) for word in command]
    try:
        return subprocess.run(
            words,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=timeout_seconds,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise CheckError(f"`{shlex.join(words)}` did not finish within {timeout_seconds:g} seconds") from None


def run(*command: str | Path, environment: Mapping[str, str] | None = None) -> str:
    """Runs a program that must succeed, and returns its standard output."""
    result = attempt(*command, environment=environment)
    last_lines = "\n".join((result.stdout + result.stderr).splitlines()[-20:])
    require(
        result.returncode == 0,
        f"`{shlex.join(result.args)}` failed with exit code {result.returncode}:\n{last_lines}",
    )
    return result.stdout
