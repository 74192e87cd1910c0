"""Databases and their sessions. The driver and asyncio are imported on demand, because that takes long."""

from __future__ import annotations

import os
import socket as sockets
from typing import TYPE_CHECKING, Any, TypedDict

from . import _process
from ._cursor import Cursor
from ._errors import Error
from ._sync import Sync, SyncOptions
from ._tree import Tree
from ._values import decode, encode_arguments, encode_json

if TYPE_CHECKING:
    from typing_extensions import Self

    from ._native import Handle


class Address(TypedDict):
    """The arguments with which any driver connects to a port of `listen`."""

    host: str
    port: int
    user: str
    password: str


class Session:
    """Runs queries as one user. Threads may share it."""

    def __init__(self, handle: Handle, options: dict[str, Any] | None = None) -> None:
        self._handle = handle
        self._options = options or {}

    def run(self, query: str, *values: object) -> Any:
        """Runs ReQL text. If that is a function, it receives the values.

        Returns a value, the list of a sequence, or the `Cursor` of a changefeed.
        """
        reply = self._handle.call("run", query, encode_arguments(values))
        return decode(reply) if isinstance(reply, str) else Cursor(reply)

    async def run_async(self, query: str, *values: object) -> Any:
        """Like `run`, for asyncio."""
        reply = await self._start("run", query, values)
        return decode(reply) if isinstance(reply, str) else Cursor(reply)

    def cursor(self, query: str, *values: object) -> Cursor[Any]:
        """Like `run`, but reads the rows in batches."""
        return Cursor(self._call("cursor", query, encode_arguments(values)))

    async def cursor_async(self, query: str, *values: object) -> Cursor[Any]:
        """Like `cursor`, for asyncio."""
        return Cursor(decode(await self._start("cursor", query, values)))

    def with_options(self, **options: object) -> Session:
        """A session whose text queries have further run options, such as `db`, `durability` and `read_mode`."""
        options = self._options | options
        return Session(self._call("options", "", encode_json(options)), options)

    def tree(self, namespace: str = "default") -> Tree:
        """The JSON tree of a namespace. An administrator creates it by this call."""
        return Tree(self._call("tree", namespace))

    def connect(self, driver: Any = None, *, db: str | None = None) -> Any:
        """A connection of the official driver. If `driver` is an `r` with the loop type asyncio, await the result."""
        from . import _driver

        return _driver.connect(driver, self._open_socket, db)

    async def connect_async(self, *, db: str | None = None) -> Any:
        """A connection of the official driver for asyncio."""
        from . import _driver

        return await _driver.connect_async(self._open_socket, db)

    def listen(self, port: int = 0) -> Address:
        """Opens a port on the loopback address until the database is closed. Its clients act as this session's user."""
        address: Address = self._call("listen", "", encode_json(port))
        return address

    def _call(self, operation: str, text: str = "", json: str = "") -> Any:
        return decode(self._handle.call(operation, text, json))

    async def _start(self, operation: str, query: str, values: tuple[object, ...]) -> str | Handle:
        from . import _inbox

        return await _inbox.call(self._handle, operation, query, encode_arguments(values))

    def _open_socket(self) -> sockets.socket:
        return sockets.socket(fileno=self._call("connect"))


class Database(Session):
    """An open database, and the session of its user `admin`."""

    @property
    def sync(self) -> Sync:
        """The link to its server, if it was opened with `sync`."""
        return Sync(self._handle)

    def as_token(self, token: str | None) -> Session:
        """A session under the rules for a token or an API key, checked when it is used. None is a visitor of trees."""
        return Session(self._call("visitor") if token is None else self._call("token", token))

    def as_signed(self, token: str, secret: str) -> Session:
        """A session for trees, under the rules for a token that must be signed with HS256 and this secret."""
        return Session(self._call("signed", token, encode_json(secret)))

    def as_user(self, name: str) -> Session:
        """A session with the permissions of a user of the database."""
        return Session(self._call("user", name))

    def socket(self) -> sockets.socket:
        """A socket on which a driver logs in as it would at a server."""
        return sockets.socket(fileno=self._call("socket"))

    def clone(self) -> Database:
        """An independent copy of a database in memory. They share the data that neither has changed."""
        return Database(self._call("clone"))

    def close(self) -> None:
        """Ends the sessions, cursors and connections of this handle. The last handle of a directory releases it."""
        try:
            self._call("close")
        except Error as error:
            # A forked child leaves the `with` blocks of its parent when it exits.
            if error.code != "Forked":
                raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()


def open(
    directory: str | os.PathLike[str] | None = None,
    *,
    cache_size: int | str | None = None,
    lock_timeout: float | None = None,
    encryption_key_file: str | os.PathLike[str] | None = None,
    sync: SyncOptions | None = None,
) -> Database:
    """Opens or creates the database in a directory. Without one, it is in memory.

    `cache_size` is in megabytes, or a size such as "2GB"; the default is 64. If the process has opened the directory
    already, its cache stays as it is. `lock_timeout` is how many seconds to wait for another process to close the
    directory; the default is 5. `encryption_key_file` encrypts a new directory, and opens an encrypted one.
    `sync` makes the database a replica.
    """
    process = _process.native().Handle()
    if directory is None or directory == ":memory:":
        if cache_size is not None or lock_timeout is not None or encryption_key_file is not None:
            raise Error("A database in memory has no options besides `sync`.")
        return Database(decode(process.call("memory", "", encode_json({"sync": sync}))))
    path = os.fspath(directory)
    _process.note_directory(path)
    key_file = None if encryption_key_file is None else os.fspath(encryption_key_file)
    options = encode_json(
        {"cache_size": cache_size, "lock_timeout": lock_timeout, "encryption_key_file": key_file, "sync": sync}
    )
    return Database(decode(process.call("open", path, options)))
