"""Observes the pods of one StatefulSet. Servers are identified by the ordinals of their pods."""

import json
import re

from harness import api
from harness.api import Object
from harness.namespace import Namespace
from harness.waiting import await_value, eventually


def ordinal_of(name: str) -> int:
    return int(name.rpartition("-")[2])


def is_ready(pod: Object) -> bool:
    return api.conditions(pod).get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def container_of(pod: Object) -> str:
    """The id of the pod's first container, which changes with every restart."""
    return str(pod["status"]["containerStatuses"][0]["containerID"]).removeprefix("containerd://")


class Servers:
    def __init__(self, namespace: Namespace, name: str) -> None:
        self.namespace = namespace
        self.name = name

    def stateful_set(self) -> Object:
        return self.namespace.get(f"statefulsets/{self.name}")

    def record(self) -> dict[str, str]:
        """What the servers have recorded about their cluster."""
        return dict(self.namespace.get(f"configmaps/{self.name}-cluster").get("data", {}))

    def pod_name(self, ordinal: int) -> str:
        return f"{self.name}-{ordinal}"

    def pods(self) -> dict[int, Object]:
        named = {pod["metadata"]["name"]: pod for pod in self.namespace.items("pods")}
        return {ordinal_of(name): pod for name, pod in named.items() if re.fullmatch(rf"{self.name}-\d+", name)}

    def ready(self) -> list[int]:
        return sorted(ordinal for ordinal, pod in self.pods().items() if is_ready(pod))

    def pending(self) -> list[int]:
        return sorted(ordinal for ordinal, pod in self.pods().items() if pod["status"]["phase"] == "Pending")

    def address(self, ordinal: int) -> str:
        return str(self.pods()[ordinal]["status"]["podIP"])

    def uids(self) -> dict[int, str]:
        return {ordinal: pod["metadata"]["uid"] for ordinal, pod in self.pods().items()}

    def containers(self) -> dict[int, str]:
        return {ordinal: container_of(pod) for ordinal, pod in self.pods().items()}

    def tags(self) -> set[str]:
        return {pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in self.pods().values()}

    def restarted(self) -> list[int]:
        """The present pods in which the server has been restarted."""
        return [
            ordinal for ordinal, pod in self.pods().items() if pod["status"]["containerStatuses"][0]["restartCount"]
        ]

    def execute(self, ordinal: int, *command: str) -> str:
        return self.namespace.kubectl("exec", self.pod_name(ordinal), "--container=photondb", "--", *command)

    def status(self) -> dict[int, Object]:
        """The rows of `photondb cluster status` at a ready server."""
        lines = self.execute(self.ready()[0], "photondb", "cluster", "status", "--output=ndjson").splitlines()
        return {ordinal_of(row["name"]): row for row in map(json.loads, lines)}

    def leader(self) -> int:
        return eventually(lambda: {row["state"]: ordinal for ordinal, row in self.status().items()}["leader"])

    def await_voters(self, count: int) -> None:
        """Waits until the first pods vote, and the cluster has no other members."""

        def votes() -> dict[int, bool]:
            return {ordinal: row["votes"] for ordinal, row in self.status().items()}

        await_value(votes, dict.fromkeys(range(count), True), 180)

    def assert_rolled_out(self, count: int) -> None:
        """Exactly so many pods exist, and all are ready and of the newest revision."""
        stateful_set = self.stateful_set()
        status = stateful_set["status"]
        assert status["observedGeneration"] == stateful_set["metadata"]["generation"]
        assert stateful_set["spec"]["replicas"] == count

        pods = self.pods()
        revisions = {pod["metadata"]["labels"]["controller-revision-hash"] for pod in pods.values()}
        readiness = {ordinal: is_ready(pod) for ordinal, pod in pods.items()}
        assert readiness == dict.fromkeys(range(count), True)
        assert revisions == {status["updateRevision"]}
