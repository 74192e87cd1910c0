"""Connections of the official driver over a socket that is logged in already."""

# The driver has no types.
# mypy: allow-subclassing-any

from __future__ import annotations

import asyncio
import os
import socket
from collections.abc import Callable
from typing import Any

from rethinkdb import net
from rethinkdb.asyncio_net import net_asyncio

from ._errors import Error, from_reply


class _Socket(net.SocketWrapper):
    def __init__(self, connection: _Connection) -> None:
        self.host = connection.host
        self.port = connection.port
        self._read_buffer = None
        self._socket = connection.open_socket()


class _BlockingInstance(net.ConnectionInstance):
    def connect(self, timeout: float) -> Any:
        self._socket = _Socket(self._parent)
        return self._parent


class _AsyncioInstance(net_asyncio.ConnectionInstance):
    async def connect(self, timeout: float) -> Any:
        self._streamreader, self._streamwriter = await asyncio.open_unix_connection(sock=self._parent.open_socket())
        self._reader_task = asyncio.ensure_future(self._reader())
        return self._parent


class _Connection(net.Connection):
    """A forked child must not use the socket, not even to shut it down: it is the parent's too."""

    def __init__(self, instance_type: type, opener: Callable[[], socket.socket], db: str | None) -> None:
        net.Connection.__init__(self, instance_type, "embedded", 0, db, None, "admin", None, 20, {}, 10)
        self._opener = opener
        self._owner = os.getpid()

    def open_socket(self) -> socket.socket:
        try:
            return self._opener()
        except BaseException:
            self._instance = None
            raise

    def check_open(self) -> None:
        if self._owner != os.getpid():
            raise from_reply("!Forked:other The connection was opened before this process was forked.")
        super().check_open()

    def close(self, noreply_wait: bool = True) -> Any:
        if self._owner != os.getpid():
            self._instance = None
        return super().close(noreply_wait)

    def client_address(self) -> str | None:
        return "127.0.0.1" if self.is_open() else None

    def client_port(self) -> int | None:
        return 0 if self.is_open() else None


class _AsyncioConnection(_Connection, net_asyncio.Connection):
    pass


def connect(driver: Any, opener: Callable[[], socket.socket], db: str | None) -> Any:
    """Connects like `driver.connect`, whose result depends on its loop type."""
    kind = net.DefaultConnection if driver is None else getattr(driver, "connection_type", None)
    if kind is net.DefaultConnection:
        return _Connection(_BlockingInstance, opener, db).reconnect()
    if kind is net_asyncio.Connection:
        return connect_async(opener, db)
    raise Error("Expected the driver's `r`, blocking or with asyncio. Other loop types can connect to `listen()`.")


async def connect_async(opener: Callable[[], socket.socket], db: str | None) -> Any:
    """Returns a connection for asyncio."""
    return await _AsyncioConnection(_AsyncioInstance, opener, db).reconnect()
