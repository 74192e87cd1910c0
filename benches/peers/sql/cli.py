"""Runs the comparison, and prints a table in Markdown."""

import argparse
from pathlib import Path

import psycopg

from peers import sql, tables
from peers.command import exit_status, new_parser, positive
from peers.sql.servers import photondb, postgresql
from peers.sql.workloads import Comparison

WORKLOADS = ["transactions", "copy", "tpch"]


def main() -> int:
    parser = new_parser(sql.__doc__, runs=3)
    parser.add_argument("--tpch", type=Path, default="target/tpch", help="the folder with the files of TPC-H")
    parser.add_argument("--workloads", nargs="+", choices=WORKLOADS, default=WORKLOADS)
    parser.add_argument("--seconds", type=positive, default=2, help="the length of a turn of pgbench")
    parser.add_argument("--clients", type=positive, default=1, help="connections of pgbench")
    options = parser.parse_args()
    if "tpch" in options.workloads and not (options.tpch / "schema.sql").exists():
        parser.error(f"{options.tpch} lacks the files of TPC-H; --help shows how to write them")
    return exit_status(lambda: run(options), psycopg.Error)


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
