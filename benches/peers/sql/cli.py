"""Runs the comparison, and prints a table in Markdown."""

import argparse
import signal
import sys
from pathlib import Path

import psycopg

from peers import sql, tables
from peers.error import BenchmarkError
from peers.options import TARGET
from peers.sql.servers import photondb, postgresql
from peers.sql.workloads import Comparison

WORKLOADS = ["transactions", "copy", "tpch"]


def main() -> int:
    parser = argparse.ArgumentParser(description=sql.__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--photondb", type=Path, default=TARGET / "release/photondb", help="a program with SQL")
    parser.add_argument("--tpch", type=Path, default="target/tpch", help="the folder with the files of TPC-H")
    parser.add_argument("--workloads", nargs="+", choices=WORKLOADS, default=WORKLOADS)
    parser.add_argument("--runs", type=int, default=3, help="turns of each server, whose median counts")
    parser.add_argument("--seconds", type=int, default=2, help="the length of a turn of pgbench")
    parser.add_argument("--clients", type=int, default=1, help="connections of pgbench")
    options = parser.parse_args()
    if min(options.runs, options.seconds, options.clients) < 1:
        parser.error("numbers must be positive")
    if "tpch" in options.workloads and not (options.tpch / "schema.sql").exists():
        parser.error(f"{options.tpch} lacks the files of TPC-H; --help shows how to write them")
    # Like Ctrl-C, this stops the servers and removes their data.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        run(options)
    except (BenchmarkError, OSError, psycopg.Error) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def run(options: argparse.Namespace) -> None:
    with photondb(options.photondb) as ours, postgresql() as theirs:
        comparison = Comparison([ours, theirs], options.runs, options.seconds, options.clients)
        workloads = [comparison.transactions(), comparison.copy(), comparison.tpch(options.tpch)]
        print("| server CPU | PhotonDB | PostgreSQL | ratio |\n|---|---:|---:|---:|")
        for workload, measurements in zip(WORKLOADS, workloads, strict=True):
            for name, (our_ns, their_ns) in measurements if workload in options.workloads else []:
                print(f"| {name} | {duration(our_ns)} | {duration(their_ns)} | {our_ns / their_ns:.2f} |", flush=True)
        print(f"\n* PostgreSQL {theirs.connection.info.parameter_status('server_version')}")
    print("* For TPC-H, it has 64 MB of `work_mem`, no JIT and no parallel workers.")
    print(f"* {tables.machine()}")
    print(f"* Medians of {options.runs} turns; pgbench with `--time={options.seconds} --client={options.clients}`.")


def duration(time_ns: float) -> str:
    return f"{time_ns / 1e6:,.1f} ms" if time_ns >= 1e6 else f"{time_ns / 1e3:.1f} µs"
