"""Seeded documents. Keys count from 0, and `created` rises with them, so it has no ties within a table."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from random import Random

from peers.documents import Document
from peers.everyday.schema import TABLES

# With fewer, some keys that the queries name would not exist.
DOCUMENTS_MIN = 2000
BATCH_LENGTH = 2000
NOW = datetime(2025, 1, 1, tzinfo=UTC)
HISTORY_SECONDS = 730 * 86400

CATEGORIES = 40
USERS_PER_CITY = 50
USERS_PER_AUTHOR = 25
DOCUMENTS_PER_TAG = 100
# This room has a tenth of all messages, in addition to its even share.
BUSY_ROOM = 0
ORDER_STATUSES = 16 * ["delivered"] + 2 * ["shipped"] + ["pending", "cancelled"]
POST_STATUSES = 8 * ["published"] + ["draft", "archived"]
WORDS = [f"word{number:03}" for number in range(500)]


def days_ago(days: int) -> datetime:
    return NOW - timedelta(days)


class Generator:
    """Generates the documents of one table, in a data set with `documents` in all."""

    def __init__(self, table: str, documents: int) -> None:
        self.table = table
        self.sizes = {each.name: documents * each.per_thousand // 1000 for each in TABLES}
        self.random = Random(table)

    def batches(self) -> Iterator[list[Document]]:
        size = self.sizes[self.table]
        for start in range(0, size, BATCH_LENGTH):
            batch = []
            for key in range(start, min(start + BATCH_LENGTH, size)):
                age = timedelta(seconds=HISTORY_SECONDS * (size - key) // size)
                batch.append({"id": key, "created": NOW - age, **self.fields(key)})
            yield batch

    def fields(self, key: int) -> Document:
        number = self.random.randrange
        match self.table:
            case "users":
                city = number(self.sizes["users"] // USERS_PER_CITY)
                address = {"city": f"city-{city}", "street": self.text(2)}
                return {"name": f"User {key}", "email": f"User{key}@Example.com", "address": address}
            case "products":
                return {
                    "name": self.text(3),
                    "category": f"category-{number(CATEGORIES)}",
                    "price": number(100, 100_000),
                    "stock": number(100),
                    "tags": self.tags(),
                    "description": self.text(20),
                }
            case "orders":
                items = [{"product": self.key_of("products"), "quantity": number(1, 5)} for _ in range(number(1, 4))]
                return {
                    "customer": self.key_of("users"),
                    "status": self.random.choice(ORDER_STATUSES),
                    "total": number(100, 200_000),
                    "items": items,
                }
            case "reviews":
                return {
                    "product": self.key_of("products"),
                    "author": self.key_of("users"),
                    "stars": number(1, 6),
                    "body": self.text(10),
                }
            case "rooms":
                return {"name": f"Room {key}"}
            case "memberships":
                # Each member is in four different rooms.
                return {"room": key % self.sizes["rooms"], "member": key // 4, "last_read": days_ago(number(60))}
            case "messages":
                return {
                    "room": BUSY_ROOM if number(10) == 0 else self.key_of("rooms"),
                    "sender": self.key_of("users"),
                    "mentions": sorted({self.key_of("users") for _ in range(number(3))}),
                    "body": self.text(8),
                }
            case "posts":
                return {
                    "author": number(self.sizes["users"] // USERS_PER_AUTHOR),
                    "slug": f"post-{key}",
                    "title": self.text(5),
                    "status": self.random.choice(POST_STATUSES),
                    "views": int(100 * self.random.paretovariate(1.5)),
                    "tags": self.tags(),
                    "body": self.text(60),
                }
            case "comments":
                return {"post": self.key_of("posts"), "author": self.key_of("users"), "body": self.text(10)}
            case _:
                raise ValueError(f"there is no table {self.table}")

    def key_of(self, table: str) -> int:
        return self.random.randrange(self.sizes[table])

    def text(self, words: int) -> str:
        return " ".join(self.random.choices(WORDS, k=words))

    def tags(self) -> list[str]:
        known = 3 * self.sizes[self.table] // DOCUMENTS_PER_TAG
        return sorted({f"tag-{self.random.randrange(known)}" for _ in range(3)})
