"""Runs the benchmark, with the report on standard output and the progress on standard error."""

import sys
from contextlib import closing

from peers import chart, tables
from peers.command import exit_status
from peers.error import BenchmarkError
from peers.options import Options, parse
from peers.products.installed import find_all
from peers.schedule import Schedule


def main() -> int:
    options = parse()
    return exit_status(lambda: run(options))


def run(options: Options) -> None:
    if sys.platform != "linux":
        raise BenchmarkError("CPU times can only be measured on Linux")
    products = find_all(options.peers, options.photondb)
    options.chart.parent.mkdir(parents=True, exist_ok=True)

    schedule, finished = Schedule(options, products), []
    with closing(schedule.sections()) as sections:
        for section in sections:
            finished.append(section)
            print(tables.markdown(section), flush=True)
            options.chart.write_text(chart.svg(finished), encoding="utf-8")
    if not finished:
        raise BenchmarkError("these workloads need `--scan-clients 1`")

    print("## Conditions\n")
    for name, version in schedule.versions.items():
        print(f"* {name} {version}")
    print(f"* {tables.machine()}")
    print(f"* Medians of {options.runs} turns of {options.seconds} s. A first scan is measured once.")
    print("* The cache of the operating system is not limited.")
    print(f"* All {schedule.checked_answers:,} checked answers equal those of the model.")
    schedule.progress(f"the chart is in {options.chart}")
