"""Loads the tables, measures each feature through each interface, and prints the table."""

import argparse
import random
import sys
import time
from contextlib import ExitStack
from functools import partial

from peers.audience.servers import PhotonDB, empty_photondb
from peers.error import BenchmarkError
from peers.interfaces.features import callers, sdk
from peers.interfaces.features.callers import Caller
from peers.interfaces.features.cases import FEATURES
from peers.interfaces.features.feature import Feature
from peers.interfaces.features.tables import ARTICLES, POINTS, Table
from peers.interfaces.report import Costs, markdown
from peers.interfaces.turns import SETTLE_SECONDS_MAX, Turn, medians_ns
from peers.processor import processor_ns, wait_until_idle
from peers.tables import duration

CACHE_MEGABYTES = 2048
INTERFACES = {"driver": "drivers' port", "http": "HTTP", "sdk": "SDK"}
BUILD_SECONDS_MAX = 3600
BATCH_CALLS_MAX = 256


def load(server: PhotonDB, table: Table, rows: int) -> None:
    before = processor_ns(server.process)
    table.create(server, rows)
    # The graphs of a vector index are built in the background.
    if not wait_until_idle(server.process, BUILD_SECONDS_MAX):
        raise BenchmarkError(f"the server stays busy with `{table.name}`")
    cost = duration(processor_ns(server.process) - before)
    print(f"* `{table.name}` has {rows:,} rows, which took {cost} of CPU to load and index.", flush=True)


def turn_ns(feature: Feature, interface: str, caller: Caller, seconds: float) -> float:
    """Makes at least one call. The batches grow, and only the time within them counts."""
    process = feature.server.process
    wait_until_idle(process, SETTLE_SECONDS_MAX)
    calls, total_ns, deadline = 0, 0, time.monotonic() + seconds
    while not calls or time.monotonic() < deadline:
        keys = random.sample(range(feature.rows), min(calls + 1, BATCH_CALLS_MAX, feature.rows))
        arguments = [feature.argument(key) for key in keys]
        before = processor_ns(process)
        answers = caller(feature, arguments)
        total_ns += processor_ns(process) - before
        calls += len(keys)
        for key, answer in zip(keys, answers, strict=True):
            if not feature.is_right(key, answer):
                raise BenchmarkError(f"{interface} has answered `{feature.name}` of {key} with {answer!r:.500}")
        feature.undo(keys)
    return total_ns / calls


def compare(options: argparse.Namespace) -> None:
    kinds = [kind for name, kind in FEATURES.items() if name in (options.features or FEATURES)]
    rows = {ARTICLES.name: options.texts, POINTS.name: options.vectors}
    connect = {"driver": callers.driver, "http": callers.http}
    if "sdk" in options.interfaces:
        connect["sdk"] = partial(callers.sdk, script=sdk.build(options.folder))

    print("## Features, with one client\n", flush=True)
    costs: Costs = {}
    with empty_photondb(options.photondb, CACHE_MEGABYTES) as server:
        features = [kind(server, rows.get(kind.table.name) or options.rows) for kind in kinds]
        for feature in {feature.table.name: feature for feature in features}.values():
            load(server, feature.table, feature.rows)
        print(f"Measuring the process {server.process}.", file=sys.stderr)
        for feature in features:
            feature.set_up()
            with ExitStack() as clients:
                turns: dict[str, Turn] = {
                    title: partial(turn_ns, feature, title, clients.enter_context(connect[name](server)))
                    for name, title in INTERFACES.items()
                    if name in options.interfaces
                }
                costs[feature.title] = medians_ns(turns, options.runs, options.seconds)
    print(f"\n{markdown(costs, INTERFACES['driver'])}")
