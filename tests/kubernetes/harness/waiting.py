"""Waits for states. A time limit only ends a step that has failed; none is a promise of speed."""

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import TypeVar

from rethinkdb.errors import ReqlError

from harness.api import ApiError
from harness.commands import CommandError
from harness.settings import PATIENCE

T = TypeVar("T")
INTERVAL_SECONDS = 3
# How an observation fails while objects are missing or servers restart.
TRANSIENT = (ApiError, AssertionError, CommandError, LookupError, OSError, ReqlError)


def eventually(attempt: Callable[[], T], seconds: int = 120) -> T:
    """Repeats the attempt until it raises no error. After the time limit, its last error is raised."""
    deadline = time.monotonic() + seconds * PATIENCE
    while True:
        try:
            return attempt()
        except TRANSIENT:
            if time.monotonic() > deadline:
                raise
        time.sleep(INTERVAL_SECONDS)


def await_value(observe: Callable[[], object], expected: object, seconds: int = 120) -> None:
    def compare() -> None:
        observed = observe()
        assert observed == expected

    eventually(compare, seconds)


def assert_stays(observe: Callable[[], object], expected: object, seconds: int = 30) -> None:
    """Gives a wrong action the time to happen. The default covers two rounds of the operator."""
    for _ in range(seconds // INTERVAL_SECONDS):
        time.sleep(INTERVAL_SECONDS)
        observed = observe()
        assert observed == expected


def in_background(work: Callable[[], T]) -> Future[T]:
    """Unlike a thread of an executor, one that hangs here does not keep the process from ending."""
    future: Future[T] = Future()

    def complete() -> None:
        try:
            future.set_result(work())
        except Exception as error:  # noqa: BLE001 - `result` raises it again.
            future.set_exception(error)

    threading.Thread(target=complete, daemon=True).start()
    return future
