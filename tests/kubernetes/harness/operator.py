"""The operator of one namespace."""

import json
from http import HTTPStatus

from harness import api
from harness.api import Object
from harness.faults import signal
from harness.namespace import Namespace
from harness.servers import is_ready
from harness.waiting import await_value

# Of its Deployment and its service account.
NAME = "photondb-operator"


class Operator:
    def __init__(self, namespace: Namespace) -> None:
        self.namespace = namespace
        namespace.apply_manifest("operator.yaml")

        # This fails until the API server has accepted the definition.
        await_value(lambda: namespace.items("photondbclusters"), [])
        await_value(lambda: is_ready(self.pod()), True)

    def pod(self) -> Object:
        pods = [pod for pod in self.namespace.items("pods") if pod["spec"]["serviceAccountName"] == NAME]
        assert len(pods) == 1
        return pods[0]

    def kill(self) -> None:
        """Ends its process without warning, and waits for its successor."""
        pod = self.pod()
        signal(pod, "SIGKILL")

        # In the same pod, the kubelet would wait longer before each restart.
        self.namespace.delete(f"pods/{pod['metadata']['name']}?gracePeriodSeconds=1")
        await_value(lambda: is_ready(self.pod()), True)

    def resource(self, name: str) -> Object:
        return self.namespace.get(f"photondbclusters/{name}")

    def conditions(self, name: str) -> dict[str, str]:
        """The conditions of a resource. Fails until they describe its present specification."""
        resource = self.resource(name)
        assert resource["status"]["observedGeneration"] == resource["metadata"]["generation"]
        return api.conditions(resource)

    def explanation(self, name: str) -> str:
        return " ".join(condition["message"] for condition in self.resource(name)["status"]["conditions"])

    def assert_finished(self, name: str) -> None:
        conditions = self.conditions(name)
        assert (conditions["Available"], conditions["Progressing"]) == ("True", "False")

    def allow_reading_volumes(self) -> None:
        binding = ["clusterrolebinding", self.namespace.name, f"--clusterrole={NAME}-volumes"]
        self.namespace.kubectl("create", *binding, f"--serviceaccount={self.namespace.name}:{NAME}")

    def unused_rights(self) -> set[tuple[str, str]]:
        """The resources and verbs of its roles that none of its calls has needed."""
        roles = self.namespace.kubectl("get", f"role/{NAME}", f"clusterrole/{NAME}-volumes", "--output=json")
        rules = [rule for role in json.loads(roles)["items"] for rule in role["rules"]]
        rights = {(resource, verb) for rule in rules for resource in rule["resources"] for verb in rule["verbs"]}

        for call in self.namespace.calls_of(NAME):
            target = call["objectRef"]
            resource = "/".join(target[key] for key in ("resource", "subresource") if key in target)
            rights.discard((resource, call["verb"]))
            # A patch that creates its object needs both rights.
            if call["responseStatus"]["code"] == HTTPStatus.CREATED:
                rights.discard((resource, "create"))
        return rights

    def assert_never_forbidden(self) -> None:
        statuses = [call["responseStatus"] for call in self.namespace.calls_of(NAME)]
        assert statuses, "the audit log lacks the operator's calls"

        forbidden = {status.get("message") for status in statuses if status["code"] == HTTPStatus.FORBIDDEN}
        assert not forbidden
