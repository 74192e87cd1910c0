"""The features that are queries, and their right answers."""

import math
from collections import defaultdict
from statistics import fmean
from typing import Any

from rethinkdb import r

from peers.interfaces.features.feature import Query
from peers.interfaces.features.tables import (
    ARTICLES,
    DEVICES,
    POINTS,
    READING_INTERVAL_SECONDS,
    READINGS,
    value_of,
    vector_of,
    word_of,
)

RESULTS = 10
# A search among more vectors is approximate.
EXACT_VECTORS_MAX = 20_000
SPAN_SECONDS, WINDOW_SECONDS = 3600, 600


class TextSearch(Query):
    name, title, table = "text", f"text search, best {RESULTS}", ARTICLES

    def argument(self, key: int) -> object:
        return f"{word_of(key, 53)} {word_of(key, 1009)} only{key}"

    def query(self, argument: Any) -> Any:
        return r.table("articles").get_nearest(argument, index="words", max_results=RESULTS)["doc"]

    def is_right(self, key: int, answer: Any) -> bool:
        return bool(answer) and answer[0]["id"] == key


class VectorSearch(Query):
    name, title, table = "vector", f"nearest {RESULTS} vectors", POINTS

    def argument(self, key: int) -> object:
        return vector_of(key)

    def query(self, argument: Any) -> Any:
        return r.table("points").get_nearest(argument, index="near", max_results=RESULTS)["doc"].without("embedding")

    def is_right(self, key: int, answer: Any) -> bool:
        keys = [row["id"] for row in answer]
        return len(set(keys)) == min(RESULTS, self.rows) and (keys[0] == key or self.rows > EXACT_VECTORS_MAX)


class Series(Query):
    name, title = "series", "averages in the windows of an hour"

    def keys(self, key: int) -> range:
        """The hour that begins at a reading, or else the last one."""
        length = min(SPAN_SECONDS // READING_INTERVAL_SECONDS, self.rows)
        first = min(key, self.rows - length)
        return range(first, first + length)

    def argument(self, key: int) -> object:
        start = self.keys(key).start * READING_INTERVAL_SECONDS
        return {"start": start, "end": start + SPAN_SECONDS, "window": WINDOW_SECONDS}

    def query(self, argument: Any) -> Any:
        hour = r.table("readings").between(r.epoch_time(argument["start"]), r.epoch_time(argument["end"]), index="at")
        windows = hour.group(lambda row: row["at"].to_epoch_time().div(argument["window"]).floor())
        return windows.avg("value").ungroup()

    def is_right(self, key: int, answer: Any) -> bool:
        windows = defaultdict(list)
        for each in self.keys(key):
            windows[each * READING_INTERVAL_SECONDS // WINDOW_SECONDS].append(value_of(each))
        return [row["group"] for row in answer] == list(windows) and all(
            math.isclose(row["reduction"], fmean(windows[row["group"]])) for row in answer
        )


class Count(Query):
    name, title = "count", "count of the table"

    def query(self, argument: Any) -> Any:
        return r.table("readings").count()

    def is_right(self, key: int, answer: Any) -> bool:
        return bool(answer == self.rows)


class IndexCount(Query):
    name, title = "index-count", f"count of 1 in {DEVICES} by an index"

    def argument(self, key: int) -> object:
        return key % DEVICES

    def query(self, argument: Any) -> Any:
        return r.table("readings").get_all(argument, index="device").count()

    def is_right(self, key: int, answer: Any) -> bool:
        return bool(answer == len(range(key % DEVICES, self.rows, DEVICES)))


class Update(Query):
    name, title = "update", "update by key"

    def query(self, argument: Any) -> Any:
        return r.table("readings").get(argument).update(lambda row: {"checks": row["checks"] + 1})

    def is_right(self, key: int, answer: Any) -> bool:
        return bool(answer["replaced"] == 1)


class Delete(Query):
    name, title = "delete", "delete by key"

    def query(self, argument: Any) -> Any:
        return r.table("readings").get(argument).delete()

    def is_right(self, key: int, answer: Any) -> bool:
        return bool(answer["deleted"] == 1)

    def undo(self, keys: list[int]) -> None:
        READINGS.insert(self.server, f"unnest(ARRAY{keys})")
