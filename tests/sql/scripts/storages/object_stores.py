"""Cold files in S3, Azure Blob Storage and a mock of Google Cloud Storage. Each storage has keys and a local endpoint."""

import http.server
import json
import math
import threading
import unittest

from servers import HOST, SECRET, Azurite, GoogleMock, SeaweedFS, ServerTest, wait_for

TOTAL = "SELECT sum(n), max(length(body)) FROM notes"


class ObjectStores(ServerTest):
    def prepare(self, service):
        self.sql(f"CREATE STORAGE remote {service.definition} CREDENTIALS '{json.dumps(service.credentials)}'")
        self.sql("CREATE USER TABLE notes (id int PRIMARY KEY, n int, body text) STORAGE remote")
        self.sql("INSERT INTO notes SELECT i, i, repeat(md5(i::text), 1000) FROM generate_series(1, 100) i")
        return service

    def life_cycle(self, service):
        self.prepare(service)
        self.assertEqual(self.sql("STORAGE CHECK remote")[0][2:], ("healthy", None))
        self.assertEqual(self.sql("FLUSH TABLE notes")[0][2:4], (100, 1))
        self.assertRegex(" ".join(service.names()), r"^cold/test/notes/admin/\S+\.parquet$")
        self.restart()

        wrong = json.dumps(service.credentials).replace(SECRET, SECRET[::-1])
        self.sql(f"ALTER STORAGE remote SET CREDENTIALS '{wrong}'")
        self.refused(TOTAL, "403 Forbidden")
        self.assertEqual(self.sql("STORAGE CHECK remote")[0][2], "unreachable")
        self.sql(f"ALTER STORAGE remote SET CREDENTIALS '{json.dumps(service.credentials)}'")
        self.assertEqual(self.sql(TOTAL), [(5050, 32000)])
        self.assertNotIn(SECRET, str([self.sql(f"SELECT * FROM system.{name}") for name in ("storages", "jobs")]))

        export = f"EXPORT USER 'admin' TO {service.definition.split()[-1].replace('/cold', '/cold/export')}"
        self.assertEqual(self.sql(export)[0][2], 100)
        self.refused(export, "is not empty")
        self.sql("DROP TABLE notes")
        wait_for(lambda: all(name.startswith("cold/export/") for name in service.names()))
        self.assertEqual(len(service.names()), 2)

    def test_s3(self):
        self.life_cycle(SeaweedFS(self))

    def test_azure(self):
        self.life_cycle(Azurite(self))

    def test_google(self):
        self.life_cycle(GoogleMock(self))

    def test_google_failures(self):
        mock = self.prepare(GoogleMock(self))
        mock.ignores_ranges = True
        self.assertRegex(str(self.sql("STORAGE CHECK remote")), "unreachable.*need range requests")
        self.refused("FLUSH TABLE notes", "need range requests")
        self.assertEqual(self.sql(TOTAL), [(5050, 32000)])
        mock.ignores_ranges = False
        mock.truncates = True
        self.refused("FLUSH TABLE notes", "damaged")
        mock.truncates = False
        mock.failures_left = 2
        self.assertEqual(self.sql("FLUSH TABLE notes")[0][2], 100)
        wait_for(lambda: len(mock.names()) == 1)
        self.restart()

        mock.failures_left = math.inf
        self.sql("INSERT INTO notes VALUES (101, 0, 'hot')")
        self.assertEqual(self.sql("SELECT body FROM notes WHERE id = 101"), [("hot",)])
        self.refused(TOTAL, r"503 Service Unavailable \(SlowDown\)")
        self.refused("FLUSH TABLE notes", "503")
        mock.failures_left = 0

        name, content = mock.objects.popitem()
        self.refused(TOTAL, "missing")
        mock.objects[name] = content[:50] + bytes(20) + content[70:]
        self.refused("SELECT _doc FROM notes", "damaged")
        mock.objects[name] = content
        self.assertEqual(self.sql(TOTAL), [(5050, 32000)])

    def test_another_endpoint_needs_the_files(self):
        mock = self.prepare(GoogleMock(self))
        self.sql("FLUSH TABLE notes")
        other = GoogleMock(self)
        statement = f"ALTER STORAGE remote SET ENDPOINT '{other.credentials['endpoint']}'"
        self.refused(statement, "must be copied")
        other.objects.update(mock.objects)
        self.sql(statement)


class ProxyRequest(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.targets.append(self.path)
        self.send_error(403)


class Environment(ServerTest):
    """The environment has keys, so no metadata service is asked. All addresses are those of one mock."""

    def spawn(self, name, command):
        self.mock = self.enterContext(http.server.ThreadingHTTPServer((HOST, 0), ProxyRequest))
        self.mock.targets = []
        threading.Thread(target=self.mock.serve_forever, args=[0.05], daemon=True).start()
        self.addCleanup(self.mock.shutdown)
        self.url = f"http://{HOST}:{self.mock.server_port}"
        addresses = dict.fromkeys(["AWS_ENDPOINT_URL", "AWS_PROXY_URL", "AWS_METADATA_ENDPOINT"], self.url)
        keys = {"AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": SECRET}
        return super().spawn(name, command, {**addresses, **keys, "AWS_ALLOW_HTTP": "true"})

    def test_client_options(self):
        self.sql("CREATE STORAGE remote TYPE s3 PATH 's3://files/cold' CREDENTIALS 'instance'")
        self.assertIn("403 Forbidden", self.sql("STORAGE CHECK remote")[0][3])
        # Only a request to a proxy has the whole URL.
        self.assertRegex(self.mock.targets[0], f"^{self.url}/files/cold/")


unittest.main()
