"""A client for each interface. Sending and receiving are apart, so that one process keeps many of them busy."""

import itertools
import json
from abc import ABC, abstractmethod
from typing import Any

from peers.audience.readers import START, DriverWriter, compact, driver_frame
from peers.audience.servers import PhotonDB, token_of
from peers.interfaces.connections import Connection, Http, WebSocket, unexpected
from peers.interfaces.requests.cases import Request, Values

# ReQL's numbers for the types of complete responses.
ATOM, SEQUENCE = 1, 2


class Client(ABC):
    @abstractmethod
    def fileno(self) -> int: ...

    @abstractmethod
    def send(self, request: Request, values: Values) -> None: ...

    @abstractmethod
    def receive(self) -> list[int]:
        """Waits for the whole answer, and returns it in the form of `Request.answer`."""

    @abstractmethod
    def close(self) -> None: ...


def numbers_in(result: Any) -> list[int]:
    """Reduces a result of ReQL or GraphQL to the form of `Request.answer`."""
    match result:
        case None:
            return []
        case [*items] | {"nodes": items}:
            return [number for item in items for number in numbers_in(item)]
        case {"id": number} | {"inserted": number, "errors": 0} | {"count": number}:
            return [number]
    raise unexpected(result)


def token_or_none(user: int | None) -> str | None:
    return None if user is None else token_of(user)


class SocketClient(Client):
    connection: Connection

    def fileno(self) -> int:
        return self.connection.socket.fileno()

    def close(self) -> None:
        self.connection.close()


class DriverClient(SocketClient):
    def __init__(self, server: PhotonDB, user: int | None) -> None:
        self.connection = Connection(DriverWriter(server.driver_port, token_or_none(user) or "admin").socket)
        self.ids = itertools.count()

    def send(self, request: Request, values: Values) -> None:
        self.connection.socket.sendall(driver_frame(next(self.ids), [START, request.term(values), {}]))

    def receive(self) -> list[int]:
        length = int.from_bytes(self.connection.read(12)[8:], "little")
        response = json.loads(self.connection.read(length))
        if response["t"] not in (ATOM, SEQUENCE):
            raise unexpected(response)
        return numbers_in(response["r"])


class WebSocketClient(SocketClient):
    connection: WebSocket

    def __init__(self, server: PhotonDB, user: int | None) -> None:
        self.connection = WebSocket(server.port, "/api/ws", token_or_none(user))
        self.ids = itertools.count()

    def send(self, request: Request, values: Values) -> None:
        self.connection.send(compact({"id": next(self.ids), "type": "query", "query": request.term(values)}))

    def receive(self) -> list[int]:
        numbers: list[int] = []
        while (message := self.connection.read_message())["type"] == "rows":
            numbers += numbers_in(message["rows"])
        if message["type"] != "done":
            raise unexpected(message)
        return numbers


class HttpClient(SocketClient):
    connection: Http

    def __init__(self, server: PhotonDB, user: int | None) -> None:
        self.connection = Http(server.port, token_or_none(user))

    def send(self, request: Request, values: Values) -> None:
        self.connection.start_post("/api/query", compact({"query": request.term(values)}))

    def receive(self) -> list[int]:
        return numbers_in(self.connection.read_json()["result"])


class HttpSqlClient(HttpClient):
    def send(self, request: Request, values: Values) -> None:
        self.connection.start_post("/api/sql", compact({"sql": request.sql, "params": list(values.values())}))

    def receive(self) -> list[int]:
        [result] = self.connection.read_json()["results"]
        return numbers_in(result["rows"]) if result.get("columns") else [result["row_count"]]


class GraphqlClient(HttpClient):
    def send(self, request: Request, values: Values) -> None:
        self.connection.start_post("/api/graphql/test", compact({"query": request.graphql, "variables": values}))

    def receive(self) -> list[int]:
        answer = self.connection.read_json()
        if "errors" in answer:
            raise unexpected(answer)
        return numbers_in(list(answer["data"].values()))
