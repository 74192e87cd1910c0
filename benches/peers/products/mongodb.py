"""A single server of MongoDB, with journaled writes."""

import shutil
from collections.abc import Iterable
from contextlib import AbstractContextManager

from pymongo import DESCENDING, IndexModel, MongoClient

from peers import server
from peers.documents import MODULUS, RANGE_LENGTH, SCANNED_FIELDS, SHIFT, WEIGHT_LIMIT, Document
from peers.products.interface import DocumentConnection, Instance, ServerProduct


class MongoDB(ServerProduct):
    name = "MongoDB"
    driver = "pymongo"

    def serve(self, instance: Instance) -> AbstractContextManager[int]:
        (instance.folder / "data").mkdir(exist_ok=True)
        command = [str(self.program), "--dbpath", "data", "--bind_ip", server.HOST, "--port", str(instance.port)]
        command += ["--nounixsocket", "--quiet", "--setParameter", "diagnosticDataCollectionEnabled=false"]
        # `--wiredTigerCacheSizeGB` allows no less than 256 MB.
        command += ["--wiredTigerEngineConfigString", f"cache_size={instance.cache_megabytes}M"]
        return server.serving(command, instance.folder, instance.port)

    def connect(self, instance: Instance) -> DocumentConnection:
        return Connection(instance)


def renamed(documents: Iterable[Document], old: str, new: str) -> list[Document]:
    """Renames a field in place, because MongoDB calls the key `_id`."""
    result = list(documents)
    for document in result:
        document[new] = document.pop(old)
    return result


class Connection(DocumentConnection):
    def __init__(self, instance: Instance) -> None:
        self.client = MongoClient[Document](server.HOST, instance.port, directConnection=True, journal=True)
        self.instance = instance
        self.table = self.client.test.documents
        # The driver connects at its first command.
        self.client.test.command("ping")

    def version(self) -> str:
        build = self.client.server_info()
        return str(build["version"]) + (", built with debug checks that slow it down" if build["debug"] else "")

    def create_table(self) -> None:
        self.client.test.create_collection("documents")

    def load(self, documents: list[Document]) -> None:
        self.table.insert_many(renamed(documents, "id", "_id"), ordered=False)

    def finish_load(self) -> None:
        self.table.create_indexes([IndexModel("email"), IndexModel("number")])

    def warm_cache(self) -> None:
        self.table.count_documents({"version": -1})
        for index, start in (("_id", ""), ("email", ""), ("number", 0)):
            self.table.count_documents({index: {"$gte": start}})

    def count_filtered(self) -> int:
        return self.table.count_documents({"weight": {"$lt": WEIGHT_LIMIT}})

    def sum_groups(self) -> dict[str, int]:
        # If they may, builds with debug checks spill groups to disk on purpose, which takes ten times as long.
        rows = self.table.aggregate([{"$group": {"_id": "$tag", "sum": {"$sum": "$amount"}}}], allowDiskUse=False)
        return {row["_id"]: row["sum"] for row in rows}

    def first_ten(self) -> list[tuple[str, int]]:
        return [
            (row["_id"], row["score"]) for row in self.table.find({}, ["score"]).sort("score", DESCENDING).limit(10)
        ]

    def shift(self, keys: list[str]) -> None:
        fields = {field: {"$mod": [{"$add": [f"${field}", SHIFT]}, MODULUS]} for field in SCANNED_FIELDS}
        self.table.update_many({"_id": {"$in": keys}}, [{"$set": fields}])

    def read_key(self, key: str) -> list[Document]:
        document = self.table.find_one({"_id": key})
        return renamed([document], "_id", "id") if document else []

    def read_index(self, email: str) -> list[Document]:
        return renamed(self.table.find({"email": email}), "_id", "id")

    def read_range(self, start: int) -> list[Document]:
        rows = self.table.find({"number": {"$gte": start, "$lt": start + RANGE_LENGTH}}).sort("number")
        return renamed(rows, "_id", "id")

    def insert(self, document: Document) -> None:
        self.table.insert_one(renamed([document], "id", "_id")[0])

    def update(self, key: str, version: int) -> None:
        self.table.update_one({"_id": key}, {"$set": {"version": version}})

    def delete_from(self, start: int) -> int:
        return self.table.delete_many({"number": {"$gte": start}}).deleted_count

    def add_index(self, field: str) -> None:
        self.table.create_index(field)

    def back_up(self) -> bool:
        program = shutil.which("mongodump")
        if program:
            server.run([program, f"--host={server.HOST}:{self.instance.port}", "--out=backup"], self.instance.folder)
        return program is not None

    def close(self) -> None:
        self.client.close()
