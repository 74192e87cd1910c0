"""Results that are read in batches."""

from __future__ import annotations

import time
from collections import deque
from typing import TYPE_CHECKING, Generic, TypeVar

from ._values import decode

if TYPE_CHECKING:
    from typing_extensions import Self

    from ._native import Handle

Row = TypeVar("Row")


class Cursor(Generic[Row]):
    """The rows of a sequence, the changes of a feed, or the events of a tree, for `for` and `async for`."""

    def __init__(self, handle: Handle) -> None:
        self._handle = handle
        self._rows: deque[Row] = deque()
        self._has_ended = False

    def next(self, timeout: float | None = None) -> Row:
        """Waits for the next row. Raises `TimeoutError` after `timeout` seconds, and `StopIteration` at the end."""
        deadline = None if timeout is None else time.monotonic() + timeout
        while not self._rows:
            if self._has_ended:
                raise StopIteration
            self._fetch("" if deadline is None else str(max(0, deadline - time.monotonic())))
            if not self._rows and not self._has_ended and deadline is not None and time.monotonic() >= deadline:
                raise TimeoutError(f"There was no row within {timeout} seconds.")
        return self._rows.popleft()

    def close(self) -> None:
        """Ends the query, and the loops that wait for it."""
        self._has_ended = True
        self._rows.clear()
        self._handle.call("close", "", "")

    def _fetch(self, seconds: str) -> None:
        rows = decode(self._handle.call("next", "", seconds))
        if rows is None:
            self._has_ended = True
        elif not self._has_ended:
            self._rows.extend(rows)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Row:
        return self.next()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Row:
        while not self._rows:
            from . import _inbox

            if self._has_ended:
                raise StopAsyncIteration
            # Waiting takes no rows, so a task that is cancelled here loses none.
            decode(await _inbox.call(self._handle, "ready", "", ""))
            self._fetch("0")
        return self._rows.popleft()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_exception: object) -> None:
        self.close()
