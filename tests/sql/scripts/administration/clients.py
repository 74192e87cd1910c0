"""Three ways to send SQL to the local server with the ports POSTGRES_PORT, HTTP_PORT and DRIVER_PORT."""

import base64
import http.client
import json
import os
import re
import socket
import subprocess
from contextlib import closing

import psycopg

HOST = "127.0.0.1"


class RefusedError(Exception):
    """Its text is a SQLSTATE, or the status of a refused login."""


def password_of(user: str) -> str:
    return "" if user == "admin" else f"hush-{user}"


def connect(user: str = "admin", autocommit: bool = True) -> psycopg.Connection:
    address = f"hostaddr={HOST} port={os.environ['POSTGRES_PORT']} dbname=test gssencmode=disable"
    return psycopg.connect(address, user=user, password=password_of(user), autocommit=autocommit)


def over_postgres(sql: str, user: str = "admin") -> list:
    """A single statement uses the extended protocol."""
    try:
        with connect(user) as connection:
            cursor = connection.execute(sql, binary=";" not in sql)
            while cursor.nextset():
                pass
            return cursor.fetchall() if cursor.description else []
    except psycopg.Error as error:
        raise RefusedError(error.sqlstate) from error


def basic(user: str, password: str) -> str:
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def post(path: str, body: dict, login: str = "") -> dict:
    headers = {"Content-Type": "application/json"} | ({"Authorization": login} if login else {})
    with closing(http.client.HTTPConnection(HOST, int(os.environ["HTTP_PORT"]))) as connection:
        connection.request("POST", path, json.dumps(body), headers)
        response = connection.getresponse()
        if response.status == http.HTTPStatus.UNAUTHORIZED:
            raise RefusedError(response.status)
        return json.load(response)


def over_http(sql: str, user: str = "admin", login: str = "") -> list:
    answer = post("/v1/api/sql", {"sql": sql}, login or basic(user, password_of(user)))
    if "error" in answer:
        raise RefusedError(answer["error"]["sqlstate"]) from ValueError(answer)
    return answer["results"][-1]["rows"]


def subscribe(table: str, user: str) -> socket.socket:
    """Opens a WebSocket, and sends one short frame with a mask of zeros."""
    port = int(os.environ["HTTP_PORT"])
    headers = [f"Host: {HOST}:{port}", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13"]
    headers += [f"Sec-WebSocket-Key: {'A' * 22}==", f"Authorization: {basic(user, password_of(user))}"]
    connection = socket.create_connection((HOST, port), timeout=120)
    connection.sendall("\r\n".join(["GET /v1/ws HTTP/1.1", *headers, "", ""]).encode())
    read_until(connection, b"101 Switching")
    message = json.dumps({"type": "subscribe", "subscription": {"id": table, "sql": f"SUBSCRIBE TO {table}"}})
    connection.sendall(bytes([0x81, 0x80 | len(message), 0, 0, 0, 0]) + message.encode())
    read_until(connection, b"initial_data_batch")
    return connection


def read_until(connection: socket.socket, wanted: bytes) -> None:
    received = b""
    while wanted not in received:
        part = connection.recv(4096)
        assert part, received
        received += part


def command(*arguments: str, user: str = "admin", text: str = "") -> str:
    environment = {"PHOTONDB_CONNECT": f"{HOST}:{os.environ['DRIVER_PORT']}", "PHOTONDB_USER": user}
    program = [os.environ["PHOTONDB_BINARY"], *arguments]
    ran = subprocess.run(program, input=text, env=environment, capture_output=True, text=True, check=False)
    if ran.returncode:
        state = re.search(r"SQLSTATE (\w+)", ran.stderr)
        raise RefusedError(state[1] if state else ran.stderr) from ValueError(ran.stderr)
    return ran.stdout


def over_command_line(sql: str, user: str = "admin") -> list:
    login = ["--password-file", "/dev/stdin"] if password_of(user) else []
    lines = command("query", sql, "-o", "ndjson", *login, user=user, text=password_of(user)).splitlines()
    return [json.loads(line).values() for line in lines if line.startswith("{")]
