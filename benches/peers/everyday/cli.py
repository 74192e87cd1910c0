"""Runs the queries against each product, with the report on standard output and the progress on standard error."""

import argparse
import math
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from peers import everyday, server
from peers.command import exit_status, new_parser, positive
from peers.error import BenchmarkError
from peers.everyday import report, sessions
from peers.everyday.dataset import DOCUMENTS_MIN, Generator
from peers.everyday.measurement import Meter, Results
from peers.everyday.queries import QUERIES
from peers.everyday.schema import TABLES
from peers.products.installed import find_all
from peers.products.interface import Instance, ServerProduct
from peers.tables import machine

PEERS = ["postgresql", "mongodb"]
CACHE_MEGABYTES = 2048


def main() -> int:
    parser = new_parser(everyday.__doc__, runs=3)
    add = parser.add_argument
    add("--peers", nargs="*", choices=PEERS, default=PEERS, help="without a value, PhotonDB runs alone")
    add("--queries", nargs="+", default=[""], metavar="TEXT", help="parts of names, such as chat/ or front-page")
    add("--documents", type=positive, default=1_000_000, metavar="N", help="documents in all tables together")
    add("--seconds", type=float, default=0.05, help="length of a turn")
    add("--timeout", type=positive, default=10, metavar="SECONDS", help="a query that takes longer is stopped")
    add("--directory", type=Path, help="a folder on a disk, instead of that for temporary files")
    options = parser.parse_args()

    if options.documents < DOCUMENTS_MIN:
        parser.error(f"--documents must be at least {DOCUMENTS_MIN}")
    if not 0 < options.seconds < math.inf:
        parser.error("--seconds must be positive")
    for text in options.queries:
        if not any(text in query.name for query in QUERIES):
            parser.error(f"`{text}` matches none of {', '.join(query.name for query in QUERIES)}")
    return exit_status(lambda: run(options))


def run(options: argparse.Namespace) -> None:
    queries = [query for query in QUERIES if any(text in query.name for text in options.queries)]
    results: Results = {query.name: {} for query in queries}
    versions = []
    for product in find_all(options.peers, options.photondb):
        assert isinstance(product, ServerProduct)
        with loaded_server(product, options) as meter:
            versions.append(f"{product.name} {meter.session.client.version()}")
            for query in queries:
                for form in meter.session.forms:
                    outcome = meter.measure(query, form)
                    results[query.name][form] = outcome
                    print(f"{query.name}, {form}: {report.time_cell(outcome)}", file=sys.stderr)

    print(report.markdown(results))
    print(f"* {'; '.join(versions)}")
    print(f"* {options.documents:,} documents; caches of {CACHE_MEGABYTES:,} MB; {machine()}")
    print(f"* Medians of up to {options.runs} turns of {options.seconds} s, after one to warm up.")

    if faults := report.faults(results):
        raise BenchmarkError("\n".join(faults))
    compared = sum(len(report.measured(outcomes)) > 1 for outcomes in results.values())
    print(f"* The answers to {compared} of {len(queries)} queries were compared, and are equal.")


@contextmanager
def loaded_server(product: ServerProduct, options: argparse.Namespace) -> Iterator[Meter]:
    print(f"loading {product.name}", file=sys.stderr)
    with tempfile.TemporaryDirectory(dir=options.directory) as folder:
        instance = Instance(Path(folder).resolve(), server.free_port(), CACHE_MEGABYTES)
        with product.serve(instance) as process:
            session = sessions.connect(product, instance, options.timeout)
            with closing(session.client):
                for table in TABLES:
                    session.load(table, Generator(table.name, options.documents).batches())

                meter = Meter(session, process, options.seconds, options.runs)
                meter.wait_until_idle()
                yield meter
