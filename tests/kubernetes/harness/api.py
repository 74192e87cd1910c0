"""Calls the API server over one connection. Polling with kubectl would take much of the processor."""

import functools
import json
from typing import Any

import requests

from harness.settings import STATE

Object = dict[str, Any]
SERVER = "https://10.244.0.1:6443"


class ApiError(Exception):
    """The API server has refused a call."""

    def __init__(self, response: requests.Response) -> None:
        super().__init__(f"{response.url}: {response.text}")
        self.status = response.status_code


@functools.cache
def session() -> requests.Session:
    token = json.loads((STATE / "kubeconfig").read_text())["users"][0]["user"]["token"]
    created = requests.Session()
    created.trust_env = False
    created.verify = str(STATE / "ca.crt")
    created.headers["Authorization"] = f"Bearer {token}"
    return created


def request(method: str, path: str, body: Object | None = None) -> str:
    headers = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else {}
    response = session().request(method, SERVER + path, json=body, headers=headers, timeout=60)
    if not response.ok:
        raise ApiError(response)
    return response.content.decode(errors="replace")


def call(method: str, path: str, body: Object | None = None) -> Object:
    answer: Object = json.loads(request(method, path, body))
    return answer


def conditions(owner: Object) -> dict[str, str]:
    """The status of each condition of an object, by its type."""
    return {each["type"]: each["status"] for each in owner.get("status", {}).get("conditions", [])}
