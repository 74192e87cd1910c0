"""Starts and stops the programs of servers."""

import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from peers.error import BenchmarkError

HOST = "127.0.0.1"
TIMEOUT_SECONDS = 120


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


def free_ports(count: int) -> list[int]:
    """Ports that differ from each other."""
    ports: set[int] = set()
    while len(ports) < count:
        ports.add(free_port())
    return list(ports)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def spawn(command: list[str], folder: Path) -> subprocess.Popen[bytes]:
    """Starts a program as the owner of `folder`, without the settings and credentials of the environment."""
    environment = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ}
    owner = folder.stat()
    is_other = owner.st_uid != os.geteuid()
    with (folder / "log").open("wb") as log:
        return subprocess.Popen(
            command,
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            user=owner.st_uid if is_other else None,
            group=owner.st_gid if is_other else None,
            extra_groups=[] if is_other else None,
        )


def output(folder: Path) -> str:
    return (folder / "log").read_text(errors="replace")


def run(command: list[str], folder: Path) -> str:
    if spawn(command, folder).wait() != 0:
        raise BenchmarkError(f"{command[0]} failed:\n{output(folder)}")
    return output(folder)


@contextmanager
def serving(command: list[str], folder: Path, port: int, ready: str = "") -> Iterator[int]:
    """Yields the server's process id when it has printed `ready` and listens."""
    process = spawn(command, folder)
    try:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not (ready in output(folder) and is_listening(port)):
            if process.poll() is not None or time.monotonic() > deadline:
                raise BenchmarkError(f"{command[0]} did not start:\n{output(folder)[-3000:]}")
            time.sleep(0.05)
        yield process.pid
    finally:
        process.send_signal(signal.SIGINT)
        try:
            process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
