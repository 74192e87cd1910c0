"""The tables and indexes that all products get."""

from dataclasses import dataclass
from enum import Enum, auto


class IndexKind(Enum):
    # One field, or several in a compound index.
    PLAIN = auto()
    # Each element of an array.
    MULTI = auto()
    # A field of an object, given as its path.
    NESTED = auto()
    # A string, regardless of its case.
    LOWERCASE = auto()


class Index:
    def __init__(self, *fields: str, kind: IndexKind = IndexKind.PLAIN) -> None:
        self.fields = fields
        self.kind = kind
        self.name = "_".join(fields) + ("_lower" if kind is IndexKind.LOWERCASE else "")


@dataclass(frozen=True)
class Table:
    name: str
    # Its share of all documents.
    per_thousand: int
    # The fields in SQL, apart from `id` and `created`, which every table has.
    columns: str
    indexes: list[Index]


TAGS = Index("tags", kind=IndexKind.MULTI)

TABLES = [
    Table(
        "users",
        50,
        "name text, email text, address jsonb",
        [Index("email", kind=IndexKind.LOWERCASE), Index("address", "city", kind=IndexKind.NESTED)],
    ),
    Table(
        "products",
        50,
        "name text, category text, price int, stock int, tags text[], description text",
        [Index("price"), Index("category", "price"), TAGS],
    ),
    Table(
        "orders",
        200,
        "customer int, status text, total int, items jsonb",
        [Index("customer"), Index("created"), Index("status", "created")],
    ),
    Table("reviews", 100, "product int, author int, stars int, body text", [Index("product")]),
    Table("rooms", 2, "name text", []),
    Table("memberships", 48, "room int, member int, last_read timestamptz", [Index("room"), Index("member")]),
    Table(
        "messages",
        300,
        "room int, sender int, mentions int[], body text",
        [Index("sender"), Index("created"), Index("room", "created"), Index("mentions", kind=IndexKind.MULTI)],
    ),
    Table(
        "posts",
        100,
        "author int, slug text, title text, status text, views int, tags text[], body text",
        [Index("author"), Index("slug"), Index("status"), Index("status", "created"), TAGS],
    ),
    Table("comments", 150, "post int, author int, body text", [Index("post"), Index("created")]),
]
