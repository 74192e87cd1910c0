"""Gives each claim a folder as its volume, and removes it with the claim. Sizes are recorded, but not enforced."""

import shutil
import time
import traceback

from harness import api
from harness.api import Object
from harness.settings import STATE

VOLUMES = "/api/v1/persistentvolumes"
FOLDERS = STATE / "volumes"
INTERVAL_SECONDS = 2


def provision(name: str, claim: Object) -> None:
    # A new file system is not empty either.
    (FOLDERS / name / "lost+found").mkdir(parents=True, exist_ok=True)

    # The only node has a name of its own for each volume, so a test can take one volume away.
    label = f"{name}/node"
    api.call("PATCH", "/api/v1/nodes/node", {"metadata": {"labels": {label: "node"}}})
    nodes = {"matchExpressions": [{"key": label, "operator": "In", "values": ["node"]}]}
    spec = {
        "storageClassName": "folders",
        "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
        "capacity": claim["spec"]["resources"]["requests"],
        "accessModes": claim["spec"]["accessModes"],
        # Unlike a `hostPath`, a local volume is given to the pod's `fsGroup`.
        "local": {"path": str(FOLDERS / name)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [nodes]}},
    }
    api.call("POST", VOLUMES, {"metadata": {"name": name}, "spec": spec})


def enlarge(name: str, claim: Object) -> None:
    size = {"capacity": claim["spec"]["resources"]["requests"]}
    path = "/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}/status".format(**claim["metadata"])
    api.call("PATCH", f"{VOLUMES}/{name}", {"spec": size})
    api.call("PATCH", path, {"status": size})


def reconcile() -> None:
    volumes = {volume["metadata"]["name"]: volume for volume in api.call("GET", VOLUMES)["items"]}

    for claim in api.call("GET", "/api/v1/persistentvolumeclaims")["items"]:
        name = f"pvc-{claim['metadata']['uid']}"
        status = claim["status"]
        if name not in volumes:
            provision(name, claim)
        elif status["phase"] == "Bound" and status["capacity"] != claim["spec"]["resources"]["requests"]:
            enlarge(name, claim)

    for name, volume in volumes.items():
        if volume["status"]["phase"] == "Released":
            shutil.rmtree(FOLDERS / name, ignore_errors=True)
            api.call("DELETE", f"{VOLUMES}/{name}")


if __name__ == "__main__":
    while True:
        try:
            reconcile()
        except (api.ApiError, OSError):
            # An object may have been deleted since it was listed.
            traceback.print_exc()
        time.sleep(INTERVAL_SECONDS)
