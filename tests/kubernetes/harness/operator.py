"""The operator of one namespace."""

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

    def assert_never_forbidden(self) -> None:
        statuses = [call["responseStatus"] for call in self.namespace.calls_of(NAME)]
        assert statuses, "the audit log lacks the operator's calls"

        forbidden = {status.get("message") for status in statuses if status["code"] == HTTPStatus.FORBIDDEN}
        assert not forbidden
