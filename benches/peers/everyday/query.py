"""A query in its four forms."""

from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from peers.documents import Document


class Form(StrEnum):
    NAIVE = "naive ReQL"
    TUNED = "hand-written ReQL"
    POSTGRESQL = "PostgreSQL"
    MONGODB = "MongoDB"


@dataclass(frozen=True)
class Find:
    collection: str
    filter: Document
    projection: Document | None = None
    sort: dict[str, int] | None = None
    skip: int = 0
    limit: int = 0
    ignores_case: bool = False


class Aggregate:
    def __init__(self, collection: str, *pipeline: Document) -> None:
        self.collection = collection
        self.pipeline = list(pipeline)


@dataclass(frozen=True)
class Query:
    name: str
    # RethinkDB's driver has no types for its terms.
    naive: Any
    tuned: Any
    sql: str
    mongodb: Find | Aggregate
    # Whether the order of the rows is part of the answer.
    is_ordered: bool = False
