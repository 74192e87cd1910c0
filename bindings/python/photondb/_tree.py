"""The JSON tree."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ._cursor import Cursor
from ._values import decode, encode_json

if TYPE_CHECKING:
    from ._native import Handle

Parameter = str | float | bool | None


class TreeEvent(TypedDict):
    """A write at or below a watched path."""

    type: Literal["put", "patch"]
    """`put` replaces the node, and `patch` the children that `data` names."""
    path: str
    """Relative to the watched path."""
    data: Any


def _camel_case(query: Mapping[str, Parameter]) -> dict[str, Parameter]:
    return {re.sub("_(.)", lambda found: found[1].upper(), name): value for name, value in query.items()}


class Tree:
    """A JSON tree, as one user sees it. Writes block until they are durable.

    A query has `order_by`, and any of `start_at`, `start_after`, `end_at`, `end_before`, `equal_to`, `limit_to_first`
    and `limit_to_last`.
    """

    def __init__(self, handle: Handle) -> None:
        self._handle = handle

    def get(self, path: str = "/", **query: Parameter) -> Any:
        """The value at a path, or None."""
        return self._call("get", path, _camel_case(query))

    def set(self, path: str, value: object) -> None:
        """Replaces the value at a path."""
        self._call("set", path, value)

    def update(self, path: str, children: dict[str, Any]) -> None:
        """Replaces several children at once. Their names may be paths."""
        self._call("update", path, children)

    def push(self, path: str, value: object) -> str:
        """Adds a child, and returns its key. Later keys sort after earlier ones."""
        return str(self._call("push", path, value))

    def remove(self, path: str) -> None:
        """Removes the value at a path."""
        self.set(path, None)

    def watch(self, path: str = "/", **query: Parameter) -> Cursor[TreeEvent]:
        """A `put` with the current value, and then an event for each write."""
        return Cursor(self._call("watch", path, _camel_case(query)))

    def values(self, path: str = "/", **query: Parameter) -> Cursor[Any]:
        """The whole value, now and after each write."""
        return Cursor(self._call("values", path, _camel_case(query)))

    def rules(self) -> str:
        """The text of the rules."""
        return str(self._call("rules", ""))

    def set_rules(self, rules: str | dict[str, Any]) -> list[str]:
        """Stores rules, and returns the warnings about them."""
        return list(self._call("set_rules", rules if isinstance(rules, str) else encode_json(rules)))

    def create_token(self, uid: str, email: str | None = None) -> str:
        """Signs a token for `Database.as_token`. It is valid for an hour, and only for this tree."""
        return str(self._call("token", uid, email))

    def _call(self, operation: str, text: str, value: object = None) -> Any:
        return decode(self._handle.call(operation, text, encode_json(value)))
