"""Describes the namespace of a step that has failed."""

import json
from collections.abc import Callable, Iterator
from functools import partial

from harness import api
from harness.namespace import Namespace
from harness.waiting import TRANSIENT

EVENTS = 30
LOG_LINES = 25


def describe(namespace: Namespace) -> str:
    parts: dict[str, Callable[[], str]] = {
        "pods": partial(namespace.kubectl, "get", "pods,statefulsets,persistentvolumeclaims,jobs"),
        "events": partial(events, namespace),
        "status of the resources": partial(fields, namespace, "photondbclusters", "status"),
        "records": partial(fields, namespace, "configmaps?fieldSelector=metadata.name!=kube-root-ca.crt", "data"),
        "logs": lambda: "\n".join(logs(namespace)),
    }
    return "\n".join(section(title, read) for title, read in parts.items())


def section(title: str, read: Callable[[], str]) -> str:
    try:
        return f"## {title}\n{read()}"
    except TRANSIENT as error:
        # The other sections may still explain the failure.
        return f"## {title}\nNot available: {error}"


def events(namespace: Namespace) -> str:
    lines = [
        f"{event['lastTimestamp'] or event['eventTime']} {event['involvedObject']['name']} "
        f"{event['reason']}: {event.get('message', '').strip()}"
        for event in namespace.items("events")
        if event["reason"] not in ("Pulled", "Created", "Scheduled")
    ]
    return "\n".join(sorted(lines)[-EVENTS:])


def fields(namespace: Namespace, resource: str, field: str) -> str:
    return json.dumps({item["metadata"]["name"]: item.get(field) for item in namespace.items(resource)}, indent=1)


def logs(namespace: Namespace) -> Iterator[str]:
    for pod in namespace.items("pods"):
        name = pod["metadata"]["name"]
        for container in pod["status"].get("initContainerStatuses", []) + pod["status"].get("containerStatuses", []):
            title = f"{name}, container {container['name']}"
            path = namespace.path(f"pods/{name}/log?container={container['name']}&tailLines={LOG_LINES}")

            if container["restartCount"]:
                yield section(f"{title}, before its restart", partial(api.request, "GET", f"{path}&previous=true"))
            yield section(title, partial(api.request, "GET", path))
