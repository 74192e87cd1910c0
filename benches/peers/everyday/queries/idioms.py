"""Parts that many queries share."""

from typing import Any

from rethinkdb import r

from peers.documents import Document


def with_prefix(table: Any, index: str, first: Any) -> Any:
    """Selects documents by the first field of a compound index."""
    return table.between([first, r.minval], [first, r.maxval], index=index)


def newest(table: Any, field: str, value: Any) -> Any:
    """Selects documents through the index on `field` and `created`, the newest first."""
    index = f"{field}_created"
    return with_prefix(table, index, value).order_by(index=r.desc(index))


def with_name(pair: Any) -> Any:
    """Turns a pair of a join into its left document, with the name of the right one."""
    return pair["left"].merge({"name": pair["right"]["name"]})


def lookup(collection: str, local: str, foreign: str, **options: object) -> Document:
    """MongoDB's join, which puts the matching documents into `found`."""
    return {"$lookup": {"from": collection, "localField": local, "foreignField": foreign, "as": "found", **options}}


def lookup_name(collection: str, local: str) -> list[Document]:
    """MongoDB's stages that add the name of the document whose key is in `local`."""
    return [lookup(collection, local, "_id"), {"$set": {"name": {"$first": "$found.name"}}}, {"$unset": "found"}]
