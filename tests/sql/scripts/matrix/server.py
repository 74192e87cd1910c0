"""The local server with the ports DRIVER_PORT, HTTP_PORT and POSTGRES_PORT, and its program PHOTONDB_BINARY."""

import json
import os
import subprocess
from contextlib import closing
from http.client import HTTPConnection

import psycopg

HOST = "127.0.0.1"
HTTP_PORT = int(os.environ["HTTP_PORT"])
TIMEOUT_SECONDS = 300


def request(method, path, body=None):
    with closing(HTTPConnection(HOST, HTTP_PORT, timeout=TIMEOUT_SECONDS)) as connection:
        text = None if body is None else json.dumps(body)
        connection.request(method, f"/api/{path}", text, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.loads(response.read() or "null")


def reql(text):
    status, answer = request("POST", "query", {"query": text})
    assert status == 200, (text, answer)
    return answer["result"]


def connect():
    port = os.environ["POSTGRES_PORT"]
    return psycopg.connect(host=HOST, port=port, user="admin", dbname="test", autocommit=True, prepare_threshold=None)


def command(*words, text=""):
    line = [os.environ["PHOTONDB_BINARY"], *words, "--connect", f"{HOST}:{os.environ['DRIVER_PORT']}"]
    return subprocess.run(line, input=text, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)
