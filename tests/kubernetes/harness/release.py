"""A release of the chart, alone or with the operator."""

import json
import secrets
from collections.abc import Mapping
from pathlib import Path

from rethinkdb import r

from harness import api
from harness.client import Client
from harness.commands import run
from harness.namespace import Namespace
from harness.operator import Operator
from harness.servers import Servers
from harness.settings import CHART, PATIENCE, REPOSITORY
from harness.waiting import await_value, eventually

Values = Mapping[str, object]

# The node pulls nothing, and has room for several releases only if they request little.
USUAL: Values = {
    "image.repository": REPOSITORY,
    "image.tag": "test",
    "image.pullPolicy": "Never",
    "resources.requests.cpu": "50m",
    "resources.requests.memory": "128Mi",
    "clusterTimeoutFactor": PATIENCE,
}
# The steps start their backups themselves.
BACKUPS: Values = {"backup.schedule": "0 0 29 2 *"}
CHANGED_PODS: Values = {"podAnnotations.changed": "yes"}
ROLLOUT_SECONDS = 300
TIMEOUT = f"--timeout={ROLLOUT_SECONDS * PATIENCE}s"


class Release:
    def __init__(self, namespace: Namespace, name: str, operator: Operator | None) -> None:
        self.namespace = namespace
        self.name = name
        self.operator = operator
        self.servers = Servers(namespace, name if name == "photondb" else f"{name}-photondb")
        self.values: dict[str, object] = {}

    def helm(self, verb: str, *words: str | Path) -> str:
        return run("helm", verb, self.name, "--namespace", self.namespace.name, *words)

    def apply(self, verb: str, chart: Path, values: Values, *flags: str) -> None:
        if self.operator:
            values = {"operator.enabled": True, **values}
        settings = [f"--set-json={key}={json.dumps(value)}" for key, value in values.items()]

        self.helm(verb, chart, TIMEOUT, *flags, *settings)
        self.values.update(values)

    def install(self, values: Values | None = None, chart: Path = CHART) -> None:
        self.apply("install", chart, {**USUAL, **(values or {})}, "--wait")
        self.await_settled()

    def start_upgrade(self, values: Values) -> None:
        self.apply("upgrade", CHART, values, "--reuse-values")

    def upgrade(self, values: Values) -> None:
        self.apply("upgrade", CHART, values, "--reuse-values", "--wait")
        self.await_settled()

    def uninstall(self) -> None:
        self.helm("uninstall", "--wait", TIMEOUT)
        self.values.clear()
        await_value(self.servers.uids, {})

    def await_settled(self, replicas: int | None = None) -> None:
        """Waits until the rollout is over, the pods are the voters, and the Service answers."""
        count = replicas or int(str(self.values.get("replicas", 3)))

        def assert_rolled_out() -> None:
            if self.operator:
                self.operator.assert_finished(self.servers.name)
            self.servers.assert_rolled_out(count)

        eventually(assert_rolled_out, ROLLOUT_SECONDS)
        self.servers.await_voters(count)
        eventually(lambda: self.client().run(r.db_list()))

    def client(self, host: str | None = None) -> Client:
        """Logs in with the password that the Secret has now, by default at the Service."""
        secret = str(self.values.get("auth.existingSecret", f"{self.servers.name}-admin"))
        service = f"{self.servers.name}.{self.namespace.name}.svc.cluster.local"
        return Client(host or service, self.namespace.secret(secret)["password"])

    def endpoints(self) -> set[str]:
        """The addresses to which the Service sends clients."""
        subsets = self.namespace.get(f"endpoints/{self.servers.name}").get("subsets", [])
        return {address["ip"] for subset in subsets for address in subset.get("addresses", [])}

    def await_serving(self, *ordinals: int) -> None:
        """Waits until exactly these pods are ready and behind the Service."""
        await_value(self.servers.ready, list(ordinals))
        await_value(self.endpoints, {self.servers.address(ordinal) for ordinal in ordinals})

    def back_up(self) -> None:
        job = f"backup-{secrets.token_hex(3)}"
        self.namespace.kubectl("create", "job", job, f"--from=cronjob/{self.servers.name}-backup")
        await_value(lambda: api.conditions(self.namespace.get(f"jobs/{job}")).get("Complete"), "True")
