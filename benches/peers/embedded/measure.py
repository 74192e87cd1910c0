"""Measures one product in the current folder, and prints the times as JSON. `measure.cjs` does the same in Node.js."""

from __future__ import annotations

import json
import sqlite3
import sys
import time
from collections.abc import Callable
from typing import Any

import photondb

REPEATS = 20


class Photon:
    def __init__(self, path: str) -> None:
        self.db = photondb.open(path)

    def create(self) -> None:
        self.db.run("r.tableCreate('t', {durability: 'soft'})")

    def insert(self, row: dict[str, Any]) -> None:
        self.db.run("row => r.table('t').insert(row)", row)

    def get(self, key: int) -> Any:
        return self.db.run("id => r.table('t').get(id)", key)

    def count(self, age: int) -> Any:
        return self.db.run("age => r.table('t').filter(row => row('age').gt(age)).count()", age)


class Sqlite:
    def __init__(self, path: str) -> None:
        self.db = sqlite3.connect(path, isolation_level=None)
        self.db.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA cache_size=-65536")

    def create(self) -> None:
        self.db.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, doc TEXT)")

    def insert(self, row: dict[str, Any]) -> None:
        self.db.execute("INSERT INTO t VALUES (?, ?)", (row["id"], json.dumps(row)))

    def get(self, key: int) -> Any:
        return json.loads(self.db.execute("SELECT doc FROM t WHERE id = ?", (key,)).fetchone()[0])

    def count(self, age: int) -> Any:
        return self.db.execute("SELECT count(*) FROM t WHERE json_extract(doc, '$.age') > ?", (age,)).fetchone()[0]


def measure(count: int, work: Callable[[int], object]) -> tuple[float, float]:
    """The CPU time of all threads and the elapsed time, in microseconds for each call."""
    processor, elapsed = time.process_time(), time.perf_counter()
    for number in range(count):
        work(number)
    return (time.process_time() - processor) * 1e6 / count, (time.perf_counter() - elapsed) * 1e6 / count


def opening(product: Callable[[str], Photon | Sqlite], path: Callable[[int], str]) -> tuple[float, float]:
    """The median time to open a database, without closing it."""
    opened: list[Photon | Sqlite] = []
    times = []
    for _ in range(REPEATS):
        times.append(measure(1, lambda _: opened.append(product(path(len(opened))))))
        opened[-1].db.close()
    processor, elapsed = (sorted(clock)[REPEATS // 2] for clock in zip(*times))
    return processor, elapsed


def answering(store: Photon | Sqlite) -> Photon | Sqlite:
    assert store.get(0)["id"] == 0
    return store


def main() -> None:
    product: Callable[[str], Photon | Sqlite] = Photon if sys.argv[1] == "photondb" else Sqlite
    count = int(sys.argv[2])
    rows = [
        {"id": n, "name": f"User {n}", "email": f"user{n}@example.com", "age": n % 80, "tags": ["a", "b"]}
        for n in range(count)
    ]
    store = product("data")
    store.create()
    times = {
        "soft insert": measure(count, lambda n: store.insert(rows[n])),
        "read by key": measure(count, lambda n: store.get(n * 7919 % count)),
        "first count with a filter": measure(1, store.count),
        "later counts": measure(REPEATS, store.count),
    }
    assert store.get(count - 1) == rows[-1] and store.count(40) == sum(n % 80 > 40 for n in range(count))
    store.db.close()
    times["open this database"] = opening(product, lambda _: "data")
    times["open it and read by key"] = opening(lambda path: answering(product(path)), lambda _: "data")
    times["create a database"] = opening(product, lambda n: f"new-{n}")
    times["open in memory"] = opening(product, lambda _: ":memory:")
    print(json.dumps(times))


if __name__ == "__main__":
    main()
