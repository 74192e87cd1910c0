"""Runs the measurements, and prints a table in Markdown."""

import argparse
import statistics
import tempfile
import time
from concurrent.futures import Future, ProcessPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from peers import files, server, tables
from peers.command import exit_status, new_parser, positive
from peers.error import BenchmarkError
from peers.files.client import Client, pieces
from peers.processor import processor_ns, resident_bytes, wait_until_idle

# The name and size of a file, and the downloads in a turn.
DOWNLOADS = [("100 kB", 100_000, 3000), ("100 MB", 100_000_000, 5)]
QUIET_SECONDS = 5
NGINX = """daemon off; master_process off; pid pid; events {{}}
http {{ access_log off; sendfile on; tcp_nopush on; keepalive_requests 1000000; server {{ listen {address}; root .; }} }}"""
TABLE = """r.tableCreate('posts', {columns: [{name: 'cover', type: 'file'}, {name: 'owner', type: 'text'}]})"""
RULES = """r.table('posts').config().update({rules: {owner: 'owner'}})"""


@dataclass(frozen=True)
class Running:
    process: int
    port: int


def main() -> int:
    parser = new_parser(files.__doc__, runs=5)
    parser.add_argument("--large", type=positive, default=2000, metavar="MB", help="the size of the large file")
    options = parser.parse_args()
    return exit_status(lambda: run(options))


def run(options: argparse.Namespace) -> None:
    port, peer_port = server.free_ports(2)
    command = [str(options.photondb.absolute()), "serve", "--driver-port", "0", "--http-port", str(port)]
    with tempfile.TemporaryDirectory() as own, tempfile.TemporaryDirectory() as other:
        root = Path(other)
        (root / "conf").write_text(NGINX.format(address=f"{server.HOST}:{peer_port}"))
        with (
            server.serving(command, Path(own), port, "HTTP connections") as process,
            server.serving(["nginx", "-e", "stderr", "-p", other, "-c", "conf"], root, peer_port) as peer,
        ):
            photondb = Running(process, port)
            for query in (TABLE, RULES, "r.tableCreate('small')"):
                Client(port).query(query)
            print("| work | PhotonDB | beside | ratio |\n|---|---:|---|---:|")
            report_downloads(photondb, Running(peer, peer_port), root, options.runs)
            report_large_file(photondb, options.large * 1_000_000)
    print(f"\n* medians of {options.runs} turns\n* {tables.machine()}")


def report_downloads(photondb: Running, nginx: Running, root: Path, runs: int) -> None:
    admin = Client(photondb.port)
    admin.post("auth/settings", {"signup": True, "guests": True}, "PATCH")
    guest = Client(photondb.port, admin.post("auth/signup", {"guest": True})["access_token"])
    for name, size, count in DOWNLOADS:
        content = b"".join(pieces(size))
        (root / "a.bin").write_bytes(content)
        file = guest.publish([content], size)
        contestants = [(photondb, guest.post("files/urls", {"ids": [file["id"]]})["urls"][0]), (nginx, "/a.bin")]
        for running, path in contestants:
            Client(running.port).verify(path, file["sha256"])

        wait_until_idle(photondb.process, 30)
        turns = [[download_ns(running, path, size, count) for running, path in contestants] for _ in range(runs)]
        own, other = (statistics.median(times) / 1000 for times in zip(*turns, strict=True))
        print(f"| a cached download of {name} | {own:,.0f} µs | nginx: {other:,.0f} µs | {own / other:.1f} |", flush=True)


def download_ns(running: Running, path: str, size: int, count: int) -> float:
    client = Client(running.port)
    before = processor_ns(running.process)
    for _ in range(count):
        if sum(map(len, client.download(path))) != size:
            raise BenchmarkError(f"{path} has another size than its upload")
    return (processor_ns(running.process) - before) / count


def report_large_file(photondb: Running, size: int) -> None:
    wait_until_idle(photondb.process, 30)
    before = resident_bytes(photondb.process, "VmRSS")
    Path(f"/proc/{photondb.process}/clear_refs").write_text("5")  # Resets VmHWM.

    # Other processes transfer the file, so that the writer does not wait for Python's lock.
    with ProcessPoolExecutor(1) as pool:
        quiet = write_percentile_ms(photondb.port, pool.submit(time.sleep, QUIET_SECONDS))
        began = time.monotonic()
        busy = write_percentile_ms(photondb.port, uploading := pool.submit(upload, photondb.port, size))
        speed = size / 1e6 / (time.monotonic() - began)
    file = uploading.result()
    Client(photondb.port).verify(f"/api/files/{file['id']}", file["sha256"])

    added = (resident_bytes(photondb.process, "VmHWM") - before) / 1e6
    print(f"| the 99th percentile of small writes, during an upload at {speed:.0f} MB/s | {busy:.2f} ms", end="")
    print(f" | without it: {quiet:.2f} ms | {busy / quiet:.1f} |")
    print(f"| the memory that an upload and a download of {size // 1_000_000:,} MB add | {added:.0f} MB | | |")


def upload(port: int, size: int) -> Any:
    return Client(port).publish(pieces(size), size)


def write_percentile_ms(port: int, until: Future[Any]) -> float:
    client = Client(port)
    times: list[float] = []
    while not until.done() or len(times) < 2:
        began = time.perf_counter()
        client.query("r.table('small').insert({})")
        times.append(time.perf_counter() - began)
    return statistics.quantiles(times, n=100)[-1] * 1000
