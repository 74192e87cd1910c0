"""What can happen to the pods of a step. Nothing here affects those of another step."""

from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus

from harness.api import ApiError, Object
from harness.commands import run
from harness.servers import Servers, container_of
from harness.waiting import await_value


def signal(pod: Object, name: str) -> None:
    run("ctr", "tasks", "kill", "--signal", name, container_of(pod))


def delete_pods(servers: Servers, *ordinals: int, grace_seconds: int | None = None) -> None:
    """Returns when they are gone. Their successors may exist by then."""
    uids = {servers.uids()[ordinal] for ordinal in ordinals}
    options = "" if grace_seconds is None else f"?gracePeriodSeconds={grace_seconds}"
    for ordinal in ordinals:
        servers.namespace.delete(f"pods/{servers.pod_name(ordinal)}{options}")

    await_value(lambda: uids.intersection(servers.uids().values()), set())


def lose_volumes(servers: Servers, *ordinals: int) -> None:
    for ordinal in ordinals:
        servers.namespace.delete(f"persistentvolumeclaims/data-{servers.pod_name(ordinal)}")
    delete_pods(servers, *ordinals, grace_seconds=1)


def lose_node(servers: Servers, ordinal: int) -> None:
    """No node can mount the volume of this server any more. See `node/volumes.py`."""
    volume = servers.namespace.volumes()[f"data-{servers.pod_name(ordinal)}"].name
    run("kubectl", "label", "node", "node", f"{volume}/node-")
    delete_pods(servers, ordinal, grace_seconds=1)


def evict(servers: Servers, ordinal: int) -> bool:
    """Asks what `kubectl drain` asks, and returns whether the disruption budget grants it."""
    name = servers.pod_name(ordinal)
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    try:
        servers.namespace.create(f"pods/{name}/eviction", eviction)
    except ApiError as error:
        if error.status == HTTPStatus.TOO_MANY_REQUESTS:
            return False
        raise
    return True


@contextmanager
def cut_off(servers: Servers, ordinal: int) -> Iterator[None]:
    """Drops the cluster's packets between this server and other pods. Clients and the kubelet still reach it."""
    table = f"{servers.namespace.name}_{ordinal}"
    address = servers.address(ordinal)
    rules = f"""table bridge {table} {{
        chain cut {{
            type filter hook forward priority 0
            ip saddr {address} meta l4proto udp drop
            ip daddr {address} meta l4proto udp drop
        }}
    }}"""

    run("nft", "--file", "-", stdin=rules)
    try:
        yield
    finally:
        run("nft", "delete", "table", "bridge", table)


@contextmanager
def new_pods_held(servers: Servers) -> Iterator[None]:
    """New pods stay pending, like those whose node or volume is not available. See `node/settings/objects.yaml`."""
    servers.namespace.label("held", "true")
    try:
        yield
    finally:
        servers.namespace.label("held", None)
