"""Checks that this process can neither reach the machine's network nor change its settings. It sends no packet."""

import json
import os

from harness.commands import run
from harness.settings import STATE

NETWORKS = {"10.244.0.0/24", "10.96.0.0/24"}


def assert_confined() -> None:
    for outer in (STATE / "outer-namespaces").read_text().split():
        kind = outer.partition(":")[0]
        assert os.readlink(f"/proc/self/ns/{kind}") != outer, f"this is the machine's `{kind}` namespace"

    for link in json.loads(run("ip", "-json", "-details", "link", "show")):
        is_of_pod = link.get("linkinfo", {}).get("info_kind") == "veth"
        is_expected = is_of_pod or link["ifname"] in ("lo", "cni0")
        assert is_expected or "UP" not in link["flags"], f"{link['ifname']} may lead out of the cluster"

    routes = {(route["dst"], route["dev"], route.get("gateway")) for route in json.loads(run("ip", "-json", "route"))}
    assert routes == {(network, "cni0", None) for network in NETWORKS}, f"the routes are {routes}"

    for path in ("/proc/sys/kernel", "/proc/sys/vm", "/proc/sys/fs", "/sys"):
        assert os.statvfs(path).f_flag & os.ST_RDONLY, f"{path} is writable"


if __name__ == "__main__":
    assert_confined()
