"""The link of a replica to its server."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ._values import decode, encode_arguments, encode_json

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from ._native import Handle


class SyncOptions(TypedDict, total=False):
    """Makes a database a replica: of tables with `urls`, or of a tree with `tree_url`."""

    urls: str | Sequence[str]
    """The HTTP URL of a server, or those of several servers of a cluster."""
    follow: Sequence[str]
    """Shapes as ReQL text. They replace those that this option had at the last `open`."""
    writable: bool
    """Whether the followed tables accept writes, also without a network."""
    tree_url: str | Sequence[str]
    """The URL of the tree port, or several. `?ns=` names another namespace than `default`."""
    paths: Sequence[str]
    """The default is the whole tree."""
    token: str | None
    """An API key or an access token."""
    ca: str
    """A PEM file with the certificates to trust for `https`, instead of the system's."""


class SyncStatus(TypedDict):
    """The state of a replica."""

    state: Literal["offline", "loading", "live", "denied"]
    """`denied` means that the server refuses the token, or one of the shapes."""
    pending: int
    """The number of local commits that the server has not answered."""
    synced_at: datetime | None
    """When the server last confirmed the rows."""
    error: str | None


class _RejectedCall(TypedDict, total=False):
    call: dict[str, Any]
    """Takes the place of the writes, and has `db`, `name` and `arguments`."""


class RejectedWrite(_RejectedCall):
    """A local commit that the server has not accepted. It has been undone."""

    id: str
    kind: Literal["Denied", "Conflict", "Invalid", "OutcomeUnknown"]
    message: str
    writes: list[dict[str, Any]]
    """Each has `db`, `table`, `key`, `old` and `new`."""


class Sync:
    """The link of a replica to its server."""

    def __init__(self, handle: Handle) -> None:
        self._handle = handle

    def status(self) -> SyncStatus:
        """Does not wait for the network."""
        status: SyncStatus = self._call("status")
        return status

    def wait(self, timeout: float = 30) -> None:
        """Waits until the earlier writes of both sides have arrived, or raises `UnreachableError` or `DeniedError`.

        Writes that the server has rejected count as arrived.
        """
        self._call("wait", "", encode_json(timeout))

    async def wait_async(self, timeout: float = 30) -> None:
        """Like `wait`, for asyncio."""
        from . import _inbox

        decode(await _inbox.call(self._handle, "sync_wait", "", encode_json(timeout)))

    def follow(self, shape: str, *values: object) -> None:
        """Adds a shape, which may be a function of the values, or a path of a tree. A shape stays after a restart."""
        self._call("follow", shape, encode_arguments(values))

    def unfollow(self, shape: str, *values: object) -> None:
        """Removes a shape or a path, and the data that no other one has."""
        self._call("unfollow", shape, encode_arguments(values))

    def rejected(self) -> list[RejectedWrite]:
        """The rejected writes, beginning with the oldest. They stay until they are dismissed."""
        rejected: list[RejectedWrite] = self._call("rejected")
        return rejected

    def dismiss(self, id: str) -> None:
        """Forgets a rejected write."""
        self._call("dismiss", id)

    def resend(self, id: str, rows: Sequence[Mapping[str, object] | None] | None = None) -> None:
        """Makes the changes of a rejected write again on today's rows, and dismisses it.

        `rows` replaces the `new` of each of its `writes`.
        """
        self._call("resend", id, encode_arguments((rows,)))

    def call(self, name: str, arguments: Mapping[str, object] | Sequence[object] = ()) -> None:
        """Lets the call of a stored function wait in the outbox.

        It runs once, in order with the writes, and may be rejected like them.
        """
        self._call("call", name, encode_arguments((arguments,)))

    def set_token(self, token: str) -> None:
        """Continues with another token of the same user."""
        self._call("token", token)

    def pause(self) -> None:
        """Stays offline until `resume`."""
        self._call("pause")

    def resume(self) -> None:
        """Ends `pause`."""
        self._call("resume")

    def _call(self, operation: str, text: str = "", json: str = "") -> Any:
        return decode(self._handle.call(f"sync_{operation}", text, json))
