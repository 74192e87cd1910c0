"""PhotonDB with RethinkDB's driver."""

import json
import subprocess
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

from rethinkdb import r

from peers import server
from peers.documents import MODULUS, RANGE_LENGTH, SCANNED_FIELDS, SHIFT, WEIGHT_LIMIT, Document
from peers.error import BenchmarkError
from peers.products.interface import DocumentConnection, Instance, ServerProduct

TABLE = r.table("documents")
INDEXES = ["email", "number"]


class PhotonDB(ServerProduct):
    name = "PhotonDB"
    driver = "rethinkdb"

    def serve(self, instance: Instance) -> AbstractContextManager[int]:
        command = [str(self.program), "serve", "--directory", "data", "--no-http-admin"]
        command += ["--driver-port", str(instance.port), "--cache-size", str(instance.cache_megabytes)]
        return server.serving(command, instance.folder, instance.port)

    def connect(self, instance: Instance) -> DocumentConnection:
        return Connection(instance, self.program)


class Connection(DocumentConnection):
    def __init__(self, instance: Instance, program: Path) -> None:
        self.connection = r.connect(server.HOST, instance.port)
        self.instance = instance
        self.program = program

    def write(self, query: Any) -> Any:
        result = query.run(self.connection)
        if result["errors"]:
            raise BenchmarkError(result["first_error"])
        return result

    def version(self) -> str:
        return subprocess.check_output([self.program, "--version"], text=True).split()[1]

    def create_table(self) -> None:
        r.table_create("documents", durability="hard").run(self.connection)

    def load(self, documents: list[Document]) -> None:
        # The driver takes far longer to turn each value into a term.
        self.write(TABLE.insert(r.json(json.dumps(documents)), durability="soft"))

    def finish_load(self) -> None:
        for index in INDEXES:
            TABLE.index_create(index).run(self.connection)
        TABLE.index_wait().run(self.connection)
        TABLE.sync().run(self.connection)

    def warm_cache(self) -> None:
        TABLE.sum("version").run(self.connection)
        for index in INDEXES:
            TABLE.distinct(index=index).count().run(self.connection)

    def count_filtered(self) -> int:
        return int(TABLE.filter(r.row["weight"] < WEIGHT_LIMIT).count().run(self.connection))

    def sum_groups(self) -> dict[str, int]:
        return dict(TABLE.group("tag").sum("amount").run(self.connection))

    def first_ten(self) -> list[tuple[str, int]]:
        rows = TABLE.order_by(r.desc("score")).limit(10).pluck("id", "score").run(self.connection)
        return [(row["id"], row["score"]) for row in rows]

    def shift(self, keys: list[str]) -> None:
        self.write(TABLE.get_all(*keys).update({field: (r.row[field] + SHIFT) % MODULUS for field in SCANNED_FIELDS}))

    def read_key(self, key: str) -> list[Document]:
        return [TABLE.get(key).run(self.connection)]

    def read_index(self, email: str) -> list[Document]:
        return list(TABLE.get_all(email, index="email").run(self.connection))

    def read_range(self, start: int) -> list[Document]:
        query = TABLE.between(start, start + RANGE_LENGTH, index="number").order_by(index="number")
        return list(query.run(self.connection))

    def insert(self, document: Document) -> None:
        self.write(TABLE.insert(document))

    def update(self, key: str, version: int) -> None:
        self.write(TABLE.get(key).update({"version": version}))

    def delete_from(self, start: int) -> int:
        return int(self.write(TABLE.between(start, r.maxval, index="number").delete())["deleted"])

    def add_index(self, field: str) -> None:
        TABLE.index_create(field).run(self.connection)
        TABLE.index_wait(field).run(self.connection)

    def back_up(self) -> bool:
        address = f"{server.HOST}:{self.instance.port}"
        server.run([str(self.program), "backup", "--connect", address, "--into", "backup"], self.instance.folder)
        return True

    def close(self) -> None:
        self.connection.close(noreply_wait=False)
