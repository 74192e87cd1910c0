"""Calls that do not block asyncio. This module is imported on demand, because importing asyncio takes long."""

from __future__ import annotations

import asyncio
import os
import weakref
from typing import TYPE_CHECKING

from . import _process

if TYPE_CHECKING:
    from ._native import Handle, Inbox

_IMMEDIATE_REPLIES_MAX = 128
"""After so many replies that needed no waiting, other tasks get a turn."""


class _Receiver:
    """Receives the replies for an event loop, which keeps it alive."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        module = _process.native()
        self.handle_type: type[Handle] = module.Handle
        self.inbox: Inbox = module.Inbox()
        self.pending: dict[int, asyncio.Future[str | Handle]] = {}
        self.number = 0
        self.immediate_replies = 0
        self.descriptor = self.inbox.connect()
        weakref.finalize(self, os.close, self.descriptor)
        loop.add_reader(self.descriptor, self.deliver)

    def next_number(self) -> int:
        while True:
            self.number = (self.number + 1) % 2**32
            if self.number not in self.pending:
                return self.number

    def deliver(self) -> None:
        os.read(self.descriptor, 64)
        for number, reply in self.inbox.take():
            future = self.pending.pop(number, None)
            if future is not None and not future.done():
                future.set_result(reply)


_receivers: weakref.WeakValueDictionary[asyncio.AbstractEventLoop, _Receiver] = weakref.WeakValueDictionary()


async def call(handle: Handle, operation: str, text: str, json: str) -> str | Handle:
    """Runs an operation. Cancelling the task cancels it."""
    loop = asyncio.get_running_loop()
    receiver = _receivers.get(loop) or _receivers.setdefault(loop, _Receiver(loop))
    if type(handle) is not receiver.handle_type:
        # It was inherited at a fork, so this fails at once.
        return handle.call(operation, text, json)
    number = receiver.next_number()
    reply = handle.start(receiver.inbox, number, operation, text, json)
    if reply is not None:
        receiver.immediate_replies += 1
        if receiver.immediate_replies % _IMMEDIATE_REPLIES_MAX == 0:
            await asyncio.sleep(0)
        return reply
    receiver.pending[number] = loop.create_future()
    try:
        return await receiver.pending[number]
    finally:
        if receiver.pending.pop(number, None) is not None:
            receiver.inbox.cancel(number)
