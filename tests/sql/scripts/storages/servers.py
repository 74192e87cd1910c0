"""PhotonDB and the object stores of the tests. All of them listen on loopback, and get no settings from the environment."""

import base64
import email.utils
import hmac
import http.client
import http.server
import json
import os
import re
import socket
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse
from pathlib import Path

import duckdb
import psycopg

HOST = "127.0.0.1"
TIMEOUT_SECONDS = 180
SECRET = base64.b64encode(b"the secret of a test only..").decode()


def wait_for(condition):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition was not met in time"
        time.sleep(0.05)
    return result


def free_ports(count):
    listeners = [socket.create_server((HOST, 0)) for _ in range(count)]
    ports = [listener.getsockname()[1] for listener in listeners]
    for listener in listeners:
        listener.close()
    return ports


def request(port, method, path, headers=None, body=None):
    """The status and the body of a response, or None while the port is closed."""
    connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_SECONDS)
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()
    except ConnectionError:
        return None
    finally:
        connection.close()


def duck():
    return duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})


class Program:
    def __init__(self, folder, name, command, environment=None):
        self.log = folder / f"{name}.log"
        environment = {"PATH": os.environ["PATH"], "HOME": str(folder), **(environment or {})}
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(command, cwd=folder, env=environment, stdout=log, stderr=log)

    def wait_for(self, pattern):
        def found():
            assert self.process.poll() is None, self.log.read_text()
            return re.search(pattern, self.log.read_text())

        return wait_for(found)

    def kill(self):
        self.process.kill()
        self.process.wait()


class ServerTest(unittest.TestCase):
    """Each test has a server of its own."""

    extra_flags = ("--no-http-admin",)

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.folder / "cold"
        self.start()

    def spawn(self, name, command, environment=None):
        program = Program(self.folder, name, command, environment)
        self.addCleanup(program.kill)
        return program

    def start(self):
        flags = "serve --directory data --storage-root cold --driver-port 0 --postgres-port 0"
        self.server = self.spawn("photondb", [os.environ["PHOTONDB_BINARY"], *flags.split(), *self.extra_flags])
        self.port = self.server.wait_for(r"PostgreSQL.* port (\d+)\D")[1]
        self.admin = self.connect("admin", "")

    def restart(self):
        """Also empties the caches."""
        self.assertNotRegex(self.server.log.read_text(), f"panicked|{SECRET}")
        self.server.kill()
        self.start()

    def connect(self, user, password):
        address = f"hostaddr={HOST} port={self.port} dbname=test gssencmode=disable"
        connection = psycopg.connect(address, user=user, password=password, autocommit=True)
        self.addCleanup(connection.close)
        return connection

    def sql(self, statement):
        cursor = self.admin.execute(statement)
        return cursor.fetchall() if cursor.description else None

    def refused(self, statement, reason, connection=None):
        with self.assertRaisesRegex(psycopg.Error, reason) as caught:
            (connection or self.admin).execute(statement)
        self.assertNotIn(SECRET, str(caught.exception))

    def files(self, below=""):
        return sorted(Path(folder, name) for folder, _, names in os.walk(self.root / below) for name in names)


class SeaweedFS:
    definition = "TYPE s3 PATH 's3://files/cold'"

    def __init__(self, test):
        keys = {"accessKey": "tester", "secretKey": SECRET}
        identity = {"name": "tester", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]}
        visitor = {"name": "anonymous", "actions": ["List"]}
        (test.folder / "s3.json").write_text(json.dumps({"identities": [identity, visitor]}))
        flags = [f"-{part}.port{kind}" for part in ("s3", "filer", "master", "volume") for kind in ("", ".grpc")]
        ports = free_ports(len(flags))
        command = [os.environ["WEED"], "server", "-s3", f"-ip={HOST}", "-master.telemetry=false", "-s3.config=s3.json"]
        command += ["-dir=.", "-s3.port.iceberg=0", "-master.peers=none", "-volume.max=32", "-volume.minFreeSpace=0"]
        command += ["-filer.localSocket=filer.socket", "-s3.localSocket=s3.socket"]
        command += [f"{flag}={port}" for flag, port in zip(flags, ports, strict=True)]
        program = test.spawn("weed", command, {"WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"})
        program.wait_for("Start Seaweed S3 API Server")
        self.port = ports[0]
        # A new server accepts one upload, and refuses others for about 15 seconds.
        for _ in range(2):
            wait_for(lambda: request(ports[2], "PUT", "/warm-up", body=b"1")[0] == 201)
        test.assertEqual(request(ports[2], "POST", "/buckets/files/")[0], 201)
        self.credentials = {**keys, "endpoint": f"http://{HOST}:{self.port}"}

    def names(self):
        status, body = request(self.port, "GET", "/files?list-type=2")
        assert status == 200, body
        return re.findall("<Key>([^<]*[^/])</Key>", body)


class Azurite:
    definition = "TYPE azure_blob PATH 'azure://files/cold'"

    def __init__(self, test):
        command = [
            "node",
            os.environ["AZURITE"],
            "--disableTelemetry",
            "--skipApiVersionCheck",
            "--inMemoryPersistence",
        ]
        command += ["--blobHost", HOST, "--blobPort", str(free_ports(1)[0])]
        environment = {"AZURITE_ACCOUNTS": f"tester:{SECRET}", "APPLICATION_INSIGHTS_NO_STATSBEAT": "true"}
        self.port = int(test.spawn("azurite", command, environment).wait_for(r"listens on .*:(\d+)\n")[1])
        self.on_container("PUT", restype="container")
        endpoint = f"http://{HOST}:{self.port}/tester"
        self.credentials = {"connection_string": f"AccountName=tester;AccountKey={SECRET};BlobEndpoint={endpoint}"}

    def on_container(self, method, **query):
        """Sends a request that is signed with the shared key. The parameters are in alphabetical order."""
        headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": "2023-11-03"}
        lines = [method, *[""] * 11, *map(":".join, headers.items()), "/tester/tester/files"]
        text = "\n".join([*lines, *map(":".join, query.items())])
        signature = base64.b64encode(hmac.digest(base64.b64decode(SECRET), text.encode(), "sha256")).decode()
        headers["Authorization"] = f"SharedKey tester:{signature}"
        status, body = request(self.port, method, f"/tester/files?{urllib.parse.urlencode(query)}", headers)
        assert status in (200, 201), body
        return body

    def names(self):
        return re.findall("<Name>(.*?)</Name>", self.on_container("GET", comp="list", restype="container"))


class GoogleMock(http.server.ThreadingHTTPServer):
    """The requests of Google's XML API that PhotonDB sends: put, get, ranged get and delete."""

    definition = "TYPE gcs PATH 'gs://files/cold'"

    def __init__(self, test):
        super().__init__((HOST, 0), GoogleRequest)
        self.objects = {}
        self.failures_left = 0
        self.truncates = False
        self.ignores_ranges = False
        self.credentials = {"bearer_token": SECRET, "endpoint": f"http://{HOST}:{self.server_port}"}
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def names(self):
        return list(self.objects)


class GoogleRequest(http.server.BaseHTTPRequestHandler):
    def answer(self):
        mock = self.server
        name = urllib.parse.unquote(self.path).removeprefix("/files/")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.headers["Authorization"] != f"Bearer {SECRET}":
            return 403, b"<Error><Code>AccessDenied</Code></Error>", {}
        if mock.failures_left > 0:
            mock.failures_left -= 1
            return 503, f"<Error><Code>SlowDown</Code><Details>{SECRET}</Details></Error>".encode(), {}
        if self.command == "PUT":
            mock.objects[name] = body[:-1] if mock.truncates else body
            return 200, b"", {}
        if (content := mock.objects.get(name)) is None:
            return 404, b"<Error><Code>NoSuchKey</Code></Error>", {}
        if self.command == "DELETE":
            del mock.objects[name]
            return 204, b"", {}
        if "Range" in self.headers and not mock.ignores_ranges:
            first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
            return 206, content[first : last + 1], {"Content-Range": f"bytes {first}-{last}/{len(content)}"}
        return 200, content, {}

    def respond(self):
        status, body, headers = self.answer()
        self.send_response_only(status)
        usual = {"Content-Length": len(body), "ETag": '"1"', "Last-Modified": self.date_time_string()}
        for name, value in (usual | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_DELETE = respond
