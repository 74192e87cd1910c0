"""A server in a chroot, and the queries that show that it works."""

from __future__ import annotations

import json
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from check.commands import CheckError, require
from check.root import Chroot

TIMEOUT_SECONDS = 60
DOCUMENT = {"id": 1, "text": "Written by the release check"}


@contextmanager
def serving(
    chroot: Chroot, command: Sequence[str], is_ready: Callable[[], bool], stop: signal.Signals = signal.SIGTERM
) -> Iterator[None]:
    """Runs a server, which must become ready and later stop cleanly. Errors include its log."""
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        process = subprocess.Popen(
            chroot.command(*command), env=chroot.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
        )
        try:
            deadline = time.monotonic() + TIMEOUT_SECONDS
            while not is_ready():
                require(process.poll() is None, f"the server exited with code {process.returncode}")
                require(time.monotonic() < deadline, f"the server is not ready after {TIMEOUT_SECONDS} seconds")
                time.sleep(0.1)
            yield
            process.send_signal(stop)
            require(process.wait(TIMEOUT_SECONDS) == 0, f"{stop.name} resulted in exit code {process.returncode}")
        except (CheckError, subprocess.TimeoutExpired) as error:
            log.seek(0)
            raise CheckError(f"{error}\nThe log of the server:\n{log.read()}") from None
        finally:
            process.kill()
            process.wait()


def write_document(chroot: Chroot) -> None:
    """Creates a table with one document."""
    chroot.run("photondb", "query", 'r.tableCreate("release")')
    chroot.run("photondb", "query", f'r.table("release").insert({json.dumps(DOCUMENT)})')


def read_document(chroot: Chroot, *options: str) -> None:
    """Requires the document of `write_document`. The options are those of `photondb query`."""
    found = json.loads(chroot.run("photondb", "query", *options, "--output=json", 'r.table("release").get(1)'))
    require(found == DOCUMENT, f"wrote {DOCUMENT}, but read {found}")
