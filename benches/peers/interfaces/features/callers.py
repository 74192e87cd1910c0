"""The clients of the three interfaces. Each makes one call after the other."""

import json
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from peers.audience.servers import PhotonDB
from peers.error import BenchmarkError
from peers.interfaces.connections import Http
from peers.interfaces.features.feature import Feature
from peers.interfaces.features.tables import driver_connection
from peers.products.installed import program
from peers.server import HOST

# Calls a feature with each of the arguments, and returns the answers.
Caller = Callable[[Feature, list[object]], list[object]]

# A replica keeps all rows in memory.
NODE_HEAP_MEGABYTES = 8192


@contextmanager
def driver(server: PhotonDB) -> Iterator[Caller]:
    with driver_connection(server) as connection:
        yield lambda feature, arguments: [feature.through_driver(connection, each) for each in arguments]


@contextmanager
def http(server: PhotonDB) -> Iterator[Caller]:
    with closing(Http(server.port)) as connection:
        yield lambda feature, arguments: [feature.through_http(connection, each) for each in arguments]


@contextmanager
def sdk(server: PhotonDB, script: Path) -> Iterator[Caller]:
    command = [str(program("node")), f"--max-old-space-size={NODE_HEAP_MEGABYTES}", str(script)]
    command.append(f"http://{HOST}:{server.port}")
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as node:

        def call(feature: Feature, arguments: list[object]) -> list[object]:
            assert node.stdin and node.stdout
            print(json.dumps([feature.name, arguments]), file=node.stdin, flush=True)
            if not (line := node.stdout.readline()):
                raise BenchmarkError(f"the SDK has failed at `{feature.name}`")
            return list(json.loads(line))

        try:
            yield call
        finally:
            node.kill()
