"""What `cluster` passes to the programs that it runs."""

import os
from pathlib import Path

if "PHOTONDB_KUBERNETES_STATE" not in os.environ:
    raise SystemExit("Start these tests with `tests/kubernetes/cluster test`.")

PROJECT = Path(__file__).parents[3]
STATE = Path(os.environ["PHOTONDB_KUBERNETES_STATE"])
# Multiplies the time limits of the tests and of the servers.
PATIENCE = int(os.environ.get("PHOTONDB_KUBERNETES_PATIENCE", "1"))

CHART = PROJECT / "helm/photondb"
RELEASED_CHART = STATE / "released-chart"
PROGRAM = STATE / "photondb-test"
# It has the tags `test`, `next` (the same program) and `released`.
REPOSITORY = "localhost/photondb"
IMAGE = f"{REPOSITORY}:test"
