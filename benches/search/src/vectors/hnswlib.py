"""Searches word vectors with hnswlib. Arguments: the JSON file of the npm package, a file for the floats, and the
numbers of vectors, queries and repetitions. Writes the floats in random order, and prints a report."""
import json
import os
import sys
import time

import hnswlib
import numpy
from numpy.typing import NDArray

source, target = sys.argv[1:3]
count, query_count, repetitions = map(int, sys.argv[3:])
DIMENSIONS = 100
NEAREST = 10

if not os.path.exists(target):
    with open(source) as file:
        words = json.load(file)["vectors"].values()
    # Two more numbers follow each vector.
    floats = numpy.array([word[:DIMENSIONS] for word in words], dtype="<f4")
    numpy.random.default_rng(1).permutation(floats).tofile(target + ".part")
    os.rename(target + ".part", target)

floats = numpy.fromfile(target, dtype="<f4").reshape(-1, DIMENSIONS)
vectors, queries = floats[:count], floats[count:count + query_count]


def normalized(rows: NDArray[numpy.float32]) -> NDArray[numpy.floating]:
    lengths: NDArray[numpy.float32] = numpy.linalg.norm(rows, axis=1, keepdims=True)
    return rows / lengths


units = normalized(vectors).T
exact = [set(numpy.argpartition(-(query @ units), NEAREST)[:NEAREST]) for query in normalized(queries)]

index = hnswlib.Index("cosine", DIMENSIONS)
index.init_index(count, M=16, ef_construction=100)
index.set_num_threads(1)
start = time.perf_counter()
index.add_items(vectors)
build_seconds = time.perf_counter() - start

searches = []
for effort in (16, 32, 64, 100, 150, 220, 320, 450, 640):
    index.set_ef(effort)
    seconds = []
    for _ in range(repetitions):
        start = time.perf_counter()
        found = [index.knn_query(query, NEAREST, num_threads=1)[0][0] for query in queries]
        seconds.append(time.perf_counter() - start)
    recall = sum(len(exact.intersection(found)) for exact, found in zip(exact, found)) / NEAREST / len(found)
    searches.append([recall, len(found) / min(seconds)])
print(json.dumps({"build_seconds": build_seconds, "searches": searches}))
