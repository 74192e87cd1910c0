"""Clients that each send their next request when they have an answer."""

import select
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass

from peers.error import BenchmarkError
from peers.interfaces.requests.cases import KEY, Request
from peers.interfaces.requests.chat import Chat, Target
from peers.interfaces.requests.clients import Client
from peers.interfaces.turns import SETTLE_SECONDS_MAX
from peers.processor import processor_ns, wait_until_idle
from peers.server import TIMEOUT_SECONDS


@dataclass(frozen=True)
class Interface:
    title: str
    process: int
    # Connects as a user, or with None as the trusted backend.
    connect: Callable[[int | None], Client]


@dataclass(frozen=True)
class Load:
    interface: Interface
    chat: Chat
    request: Request
    # By the numbers of their users.
    clients: list[Client]

    def turn_ns(self, seconds: float) -> float:
        wait_until_idle(self.interface.process, SETTLE_SECONDS_MAX)
        before = processor_ns(self.interface.process)
        count = self.run(seconds)
        return (processor_ns(self.interface.process) - before) / count

    def run(self, seconds: float) -> int:
        """Returns the number of answers."""
        users = {client.fileno(): user for user, client in enumerate(self.clients)}
        count, deadline = 0, time.monotonic() + seconds
        with select.epoll() as events:
            for descriptor in users:
                events.register(descriptor, select.EPOLLIN)
            pending = {user: self.send(user) for user in users.values()}
            while pending:
                ready = events.poll(TIMEOUT_SECONDS)
                if not ready:
                    raise BenchmarkError(f"{len(pending)} answers of {self.interface.title} are missing")
                for descriptor, _ in ready:
                    user = users[descriptor]
                    self.check(self.clients[user], self.request.answer(pending.pop(user)))
                    count += 1
                    if time.monotonic() < deadline:
                        pending[user] = self.send(user)
                    else:
                        events.unregister(descriptor)
        return count

    def send(self, user: int) -> Target:
        target = self.chat.own_target(user)
        self.clients[user].send(self.request, self.request.values(target))
        return target

    def check(self, client: Client, expected: list[int]) -> None:
        if (answer := client.receive()) != expected:
            raise BenchmarkError(f"{self.interface.title} has answered {answer} instead of {expected}")

    def check_rules(self) -> None:
        for client in self.clients:
            client.send(KEY, KEY.values(self.chat.hidden_target()))
            self.check(client, [])


@contextmanager
def connected(interface: Interface, chat: Chat, request: Request, has_rules: bool) -> Iterator[Load]:
    with ExitStack() as stack:
        users = (user if has_rules else None for user in range(chat.users))
        load = Load(interface, chat, request, [stack.enter_context(closing(interface.connect(user))) for user in users])
        if has_rules:
            load.check_rules()
        yield load
