"""What the benchmark needs from a feature."""

from abc import ABC, abstractmethod
from typing import Any, ClassVar

from rethinkdb.net import ReQLEncoder

from peers.audience.servers import PhotonDB
from peers.interfaces.connections import Http
from peers.interfaces.features.tables import READINGS, Table


class Feature(ABC):
    """Each call is about a random key of the feature's table. `sdk.mjs` has the calls through the SDK."""

    # On the command line, and in `sdk.mjs`.
    name: ClassVar[str]
    title: ClassVar[str]
    table: ClassVar[Table] = READINGS

    def __init__(self, server: PhotonDB, rows: int) -> None:
        self.server = server
        self.rows = rows

    def set_up(self) -> None:
        """Creates what it needs besides the table."""

    def argument(self, key: int) -> object:
        """What a client gets for one call, as JSON."""
        return key

    @abstractmethod
    def through_driver(self, connection: Any, argument: Any) -> object: ...

    @abstractmethod
    def through_http(self, http: Http, argument: Any) -> object: ...

    @abstractmethod
    def is_right(self, key: int, answer: Any) -> bool: ...

    def undo(self, keys: list[int]) -> None:
        """Restores the table after the calls for these keys."""


class Query(Feature):
    """A feature that is the same ReQL through each interface."""

    @abstractmethod
    def query(self, argument: Any) -> Any: ...

    def through_driver(self, connection: Any, argument: Any) -> object:
        result = self.query(argument).run(connection)
        return result if isinstance(result, int | dict) else list(result)

    def through_http(self, http: Http, argument: Any) -> object:
        body = ReQLEncoder().encode({"query": self.query(argument)})
        return http.post("/api/query", body.encode())["result"]
