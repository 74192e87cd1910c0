"""Runs programs, without a shell."""

import shlex
import subprocess
from pathlib import Path

from harness.settings import PATIENCE

TIMEOUT_SECONDS = 700 * PATIENCE


class CommandError(Exception):
    """A program has failed. The message is its output, without the command, so that tests can search it."""


def run(*words: str | Path, stdin: str = "") -> str:
    done = subprocess.run(words, input=stdin, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)
    if done.returncode != 0:
        print(f"Exit code {done.returncode}: {shlex.join(map(str, words))}")
        raise CommandError(done.stdout + done.stderr)
    return done.stdout
