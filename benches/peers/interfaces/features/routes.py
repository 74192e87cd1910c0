"""The features that have routes of their own. At the drivers' port, the nearest equivalent stands for them."""

import json
from contextlib import closing
from typing import Any

from rethinkdb import r

from peers.audience.readers import TABLE, compact
from peers.interfaces.connections import Http, WebSocket, unexpected
from peers.interfaces.features.feature import Feature
from peers.interfaces.features.tables import PASSWORD, USER, driver_connection, value_of

# The digest of a replica that has no rows.
NO_ROWS = "0" * 16


class StoredFunction(Feature):
    """A driver runs the function's body as ReQL."""

    name, title = "function", "stored function that reads a row"

    def set_up(self) -> None:
        body = "SELECT value FROM readings WHERE id = wanted"
        self.server.sql(f"CREATE FUNCTION value_of(wanted int) RETURNS int LANGUAGE sql STABLE AS '{body}'")

    def through_driver(self, connection: Any, argument: Any) -> object:
        return r.table("readings").get(argument)["value"].run(connection)

    def through_http(self, http: Http, argument: Any) -> object:
        answer = http.post("/api/sql", compact({"sql": "SELECT value_of($1) AS value", "params": [argument]}))
        return answer["results"][0]["rows"][0]["value"]

    def is_right(self, key: int, answer: Any) -> bool:
        return bool(answer == value_of(key))


class Login(Feature):
    """A driver connects with SCRAM, and hashes the password itself. For the others, the server hashes it."""

    name, title = "login", "login with a password"

    def set_up(self) -> None:
        self.server.sql(f"CREATE USER '{USER}' WITH PASSWORD '{PASSWORD}' ROLE user")

    def argument(self, key: int) -> object:
        return {"user": USER, "password": PASSWORD}

    def through_driver(self, connection: Any, argument: Any) -> object:
        with driver_connection(self.server, **argument) as own:
            return own.is_open()

    def through_http(self, http: Http, argument: Any) -> object:
        return bool(http.post("/v1/api/auth/login", compact(argument))["access_token"])

    def is_right(self, key: int, answer: Any) -> bool:
        return answer is True


class FirstLoad(Feature):
    """A driver reads the same rows on its open connection. The answer is their number."""

    name, title = "replica", "first load of a replica"

    def through_driver(self, connection: Any, argument: Any) -> object:
        return sum(1 for _ in r.table("readings").run(connection, time_format="raw"))

    def through_http(self, http: Http, argument: Any) -> object:
        shape = {"query": json.dumps([TABLE, ["readings"]]), "digests": NO_ROWS}
        with closing(WebSocket(self.server.port, "/api/sync")) as socket:
            socket.send(compact({"type": "follow", "shapes": [shape]}))
            count = 0
            while (message := socket.read_message())["type"] != "checkpoint":
                if message["type"] in ("error", "refused", "reload"):
                    raise unexpected(message)
                count += len(message.get("rows", []))
            return count

    def is_right(self, key: int, answer: Any) -> bool:
        return bool(answer == self.rows)
