"""Searches texts with SQLite's FTS5. Reads a task as JSON from standard input and prints a report."""
import json
import os
import sqlite3
import sys
import time

task = json.load(sys.stdin)
connection = sqlite3.connect(os.path.join(task["folder"], "fts5.sqlite"), isolation_level=None)
connection.execute("CREATE VIRTUAL TABLE texts USING fts5(text)")


def insert(rows: list[tuple[int, str]]) -> None:
    connection.executemany("INSERT INTO texts(rowid, text) VALUES (?, ?)", rows)


rows = list(enumerate(task["texts"]))
start = time.perf_counter()
connection.execute("BEGIN")
insert(rows)
connection.execute("COMMIT")
bulk_seconds = time.perf_counter() - start

singles = [(len(rows) + number, text) for number, text in rows[: task["singles"]]]
start = time.perf_counter()
for row in singles:
    insert([row])
single_seconds = time.perf_counter() - start
for key, _ in singles:
    connection.execute("DELETE FROM texts WHERE rowid = ?", (key,))


def run(sql: str, query: str) -> tuple[list[int], float]:
    """Returns the rows, and the time of the fastest run."""
    seconds = []
    for _ in range(task["repetitions"]):
        start = time.perf_counter()
        found = connection.execute(sql, (query,)).fetchall()
        seconds.append(time.perf_counter() - start)
    return [row[0] for row in found], min(seconds)


ALL = "SELECT rowid FROM texts WHERE texts MATCH ? ORDER BY rowid"
BEST = "SELECT rowid, text FROM texts WHERE texts MATCH ? ORDER BY rank LIMIT 10"
print(json.dumps({
    "bulk_seconds": bulk_seconds,
    "single_seconds": single_seconds,
    "all": [run(ALL, query) for query in task["all"]],
    "best": [run(BEST, query) for query in task["best"]],
}))
