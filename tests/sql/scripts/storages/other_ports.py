"""Cold rows in the procedures of Redis and of trees, and in the restoration of one table."""

import json
import socket
import unittest

from servers import HOST, TIMEOUT_SECONDS, ServerTest, request, wait_for


class OtherPorts(ServerTest):
    extra_flags = ("--http-port=0", "--resp-port=0", "--tree-port=0", "--tree-emulator")

    def port_of(self, protocol):
        return int(self.server.wait_for(rf"{protocol}.* port (\d+)\D")[1])

    def send(self, protocol, method, path, body=None):
        headers = {"Content-Type": "application/json"}
        status, text = request(self.port_of(protocol), method, path, headers, body and json.dumps(body))
        self.assertLess(status, 300, text)
        return json.loads(text)

    def redis(self, command):
        with socket.create_connection((HOST, self.port_of("Redis")), TIMEOUT_SECONDS) as connection:
            connection.sendall(f"{command}\r\n".encode())
            with connection.makefile() as replies:
                return replies.readline().strip()

    def flush(self, table):
        self.sql(f"ALTER TABLE {table} SET (STORAGE_ID = 'local')")
        return self.sql(f"FLUSH TABLE {table}")[0][2]

    def run_backup_task(self, path, body):
        self.send("HTTP", "POST", f"/api/backups{path}", body)
        wait_for(lambda: request(self.port_of("HTTP"), "GET", "/api/backups/running")[0] == 404)

    def test_redis(self):
        self.redis("MSET a 1 b 2 c 3 d 4 e 5")
        self.redis("RPUSH list x y")
        self.assertEqual(self.flush('keys."default"'), 6)
        self.assertEqual(self.redis("INCR a"), ":2")
        self.assertEqual(self.redis("""EVAL "return redis.call('INCRBY', 'b', redis.call('LLEN', 'list'))" 0"""), ":4")
        [file] = self.files()
        self.restart()
        hidden = file.rename(self.folder / "hidden")
        self.assertRegex(self.redis("INCR c"), "^-.*missing")
        self.assertEqual(self.redis("INCR a"), ":3")
        hidden.rename(file)
        self.assertEqual(self.redis("INCR c"), ":4")

    def test_tree(self):
        path = "/room.json?ns=chat"
        self.send("Firebase", "PUT", path, {"visits": 1, "topic": "old", "users": {"ann": True}})
        self.assertEqual(self.flush("tree.chat"), 3)
        self.send("Firebase", "PATCH", path, {"visits": {".sv": {"increment": 2}}, "users": None})
        self.assertEqual(self.send("Firebase", "GET", path), {"visits": 3, "topic": "old"})

    def test_restoring_one_table(self):
        self.sql("CREATE STORAGE disk TYPE filesystem PATH 'disk'")
        self.sql("CREATE SHARED TABLE t (id int PRIMARY KEY, n int) STORAGE disk")
        self.sql("INSERT INTO t SELECT i, i FROM generate_series(1, 100) i")
        self.sql("FLUSH TABLE t")
        self.run_backup_task("", {"mode": "full"})
        [backup] = self.send("HTTP", "GET", "/api/backups")["sets"]
        restore = f"/sets/{backup['name']}/restore"
        self.run_backup_task(restore, {"table": "test.t", "into": "test.beside"})
        self.assertEqual(self.sql("FLUSH TABLE beside")[0][2], 100)
        self.assertEqual(self.sql("SELECT * FROM beside ORDER BY id"), self.sql("SELECT * FROM t ORDER BY id"))

        self.sql("DROP TABLE t, beside")
        self.sql("DROP STORAGE disk")
        wait_for(lambda: not self.files())
        self.run_backup_task(restore, {"table": "test.t"})
        self.assertEqual(self.sql("SELECT sum(n) FROM t"), [(5050,)])


unittest.main()
