"""Starts the servers, measures each request through each interface, and prints the table."""

import argparse
import shutil
import sys
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from importlib.util import find_spec

from peers.audience.servers import PhotonDB, empty_photondb
from peers.error import BenchmarkError
from peers.interfaces.report import Costs, markdown
from peers.interfaces.requests.cases import REQUESTS
from peers.interfaces.requests.chat import Chat
from peers.interfaces.requests.clients import (
    Client,
    DriverClient,
    GraphqlClient,
    HttpClient,
    HttpSqlClient,
    WebSocketClient,
)
from peers.interfaces.requests.load import Interface, connected
from peers.interfaces.turns import medians_ns

# As much as PostgreSQL has.
CACHE_MEGABYTES = 1024
PEER, PEER_TITLE = "postgresql", "PostgreSQL"
USERS = {"trusted": "trusted", "rules": "under rules"}


def sql_port_client(server: PhotonDB, user: int | None) -> Client:
    from peers.interfaces.requests.postgresql import photondb_client

    return photondb_client(server, user)


INTERFACES: dict[str, tuple[str, Callable[[PhotonDB, int | None], Client]]] = {
    "driver": ("drivers' port", DriverClient),
    "sql": ("PostgreSQL's port", sql_port_client),
    "ws": ("/api/ws", WebSocketClient),
    "http": ("/api/query", HttpClient),
    "http-sql": ("/api/sql", HttpSqlClient),
    "graphql": ("GraphQL", GraphqlClient),
}


def start_photondb(stack: ExitStack, chat: Chat, options: argparse.Namespace) -> list[Interface]:
    selected = {name: each for name, each in INTERFACES.items() if name in options.interfaces}
    if "sql" in selected and not find_spec("psycopg"):
        print(f"Skipped {selected.pop('sql')[0]}: psycopg is not installed.\n")
    if not selected:
        raise BenchmarkError("no interface is left; install benches/peers/requirements.txt")
    server = stack.enter_context(empty_photondb(options.photondb, CACHE_MEGABYTES, opens_sql_port=True))
    chat.set_up_photondb(server)
    return [Interface(title, server.process, partial(client, server)) for title, client in selected.values()]


def start_peers(stack: ExitStack, chat: Chat, options: argparse.Namespace) -> list[Interface]:
    if PEER not in options.peers:
        return []
    if not (find_spec("psycopg") and shutil.which("postgres")):
        print(f"Skipped {PEER_TITLE}: it needs psycopg and the program `postgres`.\n")
        return []
    from peers.interfaces.requests.postgresql import peer, peer_client

    server = stack.enter_context(peer(chat))
    return [Interface(PEER_TITLE, server.process, partial(peer_client, server))]


def compare(options: argparse.Namespace) -> None:
    chat = Chat(options.rooms, options.clients)
    print(f"## {chat.users} clients, {chat.length:,} messages\n", flush=True)
    costs: Costs = {}
    with ExitStack() as servers:
        own = start_photondb(servers, chat, options)
        interfaces = [*start_peers(servers, chat, options), *own]
        print(f"Measuring the process {own[0].process}.", file=sys.stderr)
        for request in (request for name, request in REQUESTS.items() if name in options.requests):
            for users in dict.fromkeys(options.users):
                with ExitStack() as clients:
                    turns = {
                        each.title: clients.enter_context(connected(each, chat, request, users == "rules")).turn_ns
                        for each in interfaces
                    }
                    costs[f"{request.title}, {USERS[users]}"] = medians_ns(turns, options.runs, options.seconds)
    print(markdown(costs, PEER_TITLE))
