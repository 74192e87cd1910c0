"""The namespace of Kubernetes that one step has to itself."""

import base64
import json
import re
import secrets
from pathlib import Path

from harness import api
from harness.api import Object
from harness.commands import run
from harness.settings import IMAGE, PROJECT, STATE

# The API groups of the resources that are not in the core group.
GROUPS = {
    "deployments": "apis/apps/v1",
    "jobs": "apis/batch/v1",
    "photondbclusters": "apis/photondb.io/v1alpha1",
    "poddisruptionbudgets": "apis/policy/v1",
    "statefulsets": "apis/apps/v1",
}


class Namespace:
    """It admits only pods that meet the level `restricted` of Pod Security."""

    def __init__(self) -> None:
        self.name = f"step{secrets.token_hex(3)}"
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": self.name, "labels": labels}})

    def remove(self) -> None:
        api.call("DELETE", f"/api/v1/namespaces/{self.name}")
        # Otherwise, the servers would have ten minutes to stop.
        api.call("DELETE", self.path("pods?gracePeriodSeconds=1"))

    def label(self, key: str, value: str | None) -> None:
        api.call("PATCH", f"/api/v1/namespaces/{self.name}", {"metadata": {"labels": {key: value}}})

    def path(self, resource: str) -> str:
        """The full path of something like `pods` or `pods/NAME/log`."""
        group = GROUPS.get(re.split("[/?]", resource)[0], "api/v1")
        return f"/{group}/namespaces/{self.name}/{resource}"

    def get(self, resource: str) -> Object:
        return api.call("GET", self.path(resource))

    def items(self, resource: str) -> list[Object]:
        return list(self.get(resource)["items"])

    def create(self, resource: str, body: Object) -> None:
        api.call("POST", self.path(resource), body)

    def patch(self, resource: str, change: Object) -> None:
        api.call("PATCH", self.path(resource), change)

    def delete(self, resource: str) -> None:
        api.call("DELETE", self.path(resource))

    def kubectl(self, *words: str, stdin: str = "") -> str:
        return run("kubectl", "--namespace", self.name, *words, stdin=stdin)

    def apply_manifest(self, name: str) -> None:
        """Applies a file of the folder `k8s`, with this namespace and the image under test."""
        text = (PROJECT / "k8s" / name).read_text()
        text = re.sub(r"image: photondb:\S+", f"image: {IMAGE}", text)
        text = re.sub(r"(namespace: |-servers\.)default\b", rf"\g<1>{self.name}", text)

        # Applied by the client, a definition that two steps create at once would fail in one of them.
        self.kubectl("apply", "--server-side", "--filename=-", stdin=text)

    def create_secret(self, name: str, **texts: str) -> None:
        self.create("secrets", {"metadata": {"name": name}, "stringData": texts})

    def change_secret(self, name: str, **texts: str) -> None:
        self.patch(f"secrets/{name}", {"stringData": texts})

    def secret(self, name: str) -> dict[str, str]:
        return {key: base64.b64decode(value).decode() for key, value in self.get(f"secrets/{name}")["data"].items()}

    def claims(self) -> dict[str, Object]:
        return {claim["metadata"]["name"]: claim for claim in self.items("persistentvolumeclaims")}

    def volumes(self) -> dict[str, Path]:
        """The folder of each claim."""
        return {name: STATE / "volumes" / claim["spec"]["volumeName"] for name, claim in self.claims().items()}

    def calls_of(self, account: str) -> list[Object]:
        """The audit events of a service account."""
        user = f'"username":"system:serviceaccount:{self.name}:{account}"'
        with (STATE / "log/audit").open() as log:
            # The last line may be unfinished.
            return [json.loads(line) for line in log if user in line and line.endswith("\n")]
