"""The servers of the table, with all ports open, and what an administrator does to them."""

import dataclasses
import itertools
import json
import os
import re
import signal
import ssl
import subprocess
import time
from pathlib import Path

import relay
from clients import HOST, PATIENCE_S, PROTOCOLS, Driver, Fluxion, GraphqlSocket, Http, Postgres, Redis, TreeRest

PROGRAM = os.environ["PHOTONDB_BINARY"]
USERS = "r.db('rethinkdb').table('users')"
ANNOUNCEMENTS = {
    "driver": "client driver connections on",
    "http": "administrative HTTP connections on",
    "rpc": "Cap'n Proto connections on UDP",
    "postgres": "PostgreSQL clients on",
    "resp": "Redis clients on",
    "tree": "Firebase clients on",
    "fluxion": "FluxionDB clients on",
}
# The first three numbers of addresses.
OPEN, FEW_CONNECTIONS, FEW_QUERIES, CLOSED = "127.0.1", "127.0.2", "127.0.3", "127.0.4"
CLUSTER_SECRET = "--cluster-secret=secret-of-the-cluster-with-enough-characters"
PROXY_FLAGS = [
    *(f"--{listener}-port=0" for listener in ANNOUNCEMENTS if listener != "rpc"),
    "--fluxion-secret-key=secret-of-fluxion",
    "--tls-cert=cert.pem",
    "--tls-key=key.pem",
]
SERVER_FLAGS = [*PROXY_FLAGS, "--rpc-port=0", "--initial-password=secret-of-admin"]
FLAGS = [
    *SERVER_FLAGS,
    *(f"--connections-per-user=few_{protocol.__name__}=2" for protocol in PROTOCOLS),
    f"--connections-per-address={FEW_CONNECTIONS}.0/24=2",
    f"--queries-per-address={FEW_QUERIES}.0/24=1",
    "--allow-from=127.0.0.0/22",
    "--resp-script-time-ms=500",
    "--audit-log",
    "--log-level=debug",
]
OWN = "auth.uid == $uid"
SLOW_RULE = " && ".join(["!newData.val().replace('a', newData.val()).contains('b')"] * 20)
TEDIOUS_RULES = {"with": {"n": "auth => r.range(1e12).sum()"}, "read": [{"field": "id", "auth": "n"}]}
TREE_RULES = {
    "notes": {"$uid": {".read": OWN, ".write": OWN}},
    "bulk": {".write": True},
    "slow": {".write": True, "$n": {".validate": SLOW_RULE}},
}


@dataclasses.dataclass
class Login:
    user: str
    secret: str
    is_key: bool = False
    uid: str = "staff"
    """Whose notes it writes."""


class Tls:
    certificate = "cert.pem"
    context = ssl.create_default_context(cafile=certificate)


def wait_until(what, condition):
    end = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(0.05)


class Process(subprocess.Popen):
    """A server or proxy that is ready."""

    def __init__(self, cleanup, name, command):
        log = Path(f"{name}.log")
        with log.open("w") as output:
            super().__init__(command, stdout=output, stderr=output)
        cleanup.callback(self.wait)
        cleanup.callback(self.kill)
        wait_until(name, lambda: self.poll() is not None or re.search("(Server|Proxy) ready", log.read_text()))
        assert self.poll() is None, log.read_text()
        listeners = {words: listener for listener, words in ANNOUNCEMENTS.items()}
        announced = re.findall(r"Listening for (.*) port (\d+)", log.read_text())
        self.ports = {listeners[words]: int(port) for words, port in announced}


class Installation:
    """A single server, or a cluster of which clients use a follower. The files are in the current folder."""

    protocols = PROTOCOLS

    def __init__(self, cleanup, cluster_ports):
        self.cleanup = cleanup
        self.numbers = itertools.count(1)
        self.hosts = itertools.count(1)
        self.secrets = ["secret-of-"]
        self.clients = []
        self.servers = []
        self.start_servers(cluster_ports)
        self.prepare()

    def start_servers(self, cluster_ports):
        if cluster_ports:
            leader, follower = cluster_ports
            self.start("leader", CLUSTER_SECRET, f"--cluster-port={leader}")
            self.start("follower", CLUSTER_SECRET, f"--cluster-port={follower}", f"--join={HOST}:{leader}")
            subprocess.run([PROGRAM, "cluster", "wait", "-d", "follower"], check=True, capture_output=True)
        else:
            self.start("single")

    def start(self, name, *flags):
        server = Process(self.cleanup, name, [PROGRAM, "serve", "-d", name, *FLAGS, *flags])
        self.servers.append(server)
        self.ports = server.ports
        assert set(self.ports) == set(ANNOUNCEMENTS)

    def pause_servers(self, seconds):
        for server in self.servers:
            server.send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        for server in self.servers:
            server.send_signal(signal.SIGCONT)

    def prepare(self):
        self.admin = Login("admin", "secret-of-admin")
        self.driver = Driver(self.ports["driver"], Tls, self.admin)
        self.connect(Postgres, self.admin).run("""
            CREATE TABLE notes (id text PRIMARY KEY, author text, text text);
            INSERT INTO notes VALUES ('b', 'bob', 'of-bob'), ('c', 'ann', 'of-ann')""")
        self.run("r.table('notes').config().update({'rules': {'owner': 'author'}})")
        if GraphqlSocket in self.protocols:
            self.run("r.table('notes').config().update({'graphql': {}})")
            self.run("r.table_create('tedious')")
            self.run("r.table('tedious').insert({'id': 1})")
            self.run(f"r.table('tedious').config().update({ {'graphql': {}, 'rules': TEDIOUS_RULES} })")
        self.admin_key = self.key("admin")
        tree = self.connect(TreeRest, self.admin_key)
        tree.run(("/.settings/rules", json.dumps({"rules": TREE_RULES})))
        tree.run(("/notes", '{"bob": {"b": "of-bob"}, "ann": {"c": "of-ann"}}'))
        self.connect(Redis, self.admin).write("first")
        self.connect(Fluxion, Login("", "secret-of-fluxion", is_key=True)).write("a" * 60)

    def partition_notes(self, replicas):
        self.run(f"r.table('notes').reconfigure(shards=2, replicas={replicas}, partition='key')")
        self.run("r.table('notes').wait()")
        assert len(self.system_table("groups")) == 2

    def run(self, query):
        return self.driver.send(query)

    def system_table(self, name):
        return self.run(f"r.db('rethinkdb').table('{name}')")

    def http(self, method, path, body=None):
        return self.connect(Http, self.admin).request(method, path, body).read().decode()

    def name(self):
        return f"name{next(self.numbers)}x"

    def address(self, network):
        return f"{network}.{next(self.hosts)}"

    def user(self, role="service", name=None):
        name = name or self.name()
        self.run(f"{USERS}.insert({ {'id': name, 'password': f'secret-of-{name}', 'role': role} })")
        return Login(name, f"secret-of-{name}")

    def key(self, user, scope="read_write_delete", **more):
        key = json.loads(self.http("POST", "/api/auth/keys", json.dumps({"user": user, "scope": scope, **more})))
        self.secrets.append(key["key"])
        return Login(f"pdb_{key['id']}", key["key"], is_key=True)

    def ann(self):
        """The key of a restricted user."""
        return dataclasses.replace(self.key("app", auth={"uid": "ann"}), uid="ann")

    def connect(self, protocol, login, address=None, tls=Tls):
        port = self.ports[protocol.listener]
        if address:
            port = (relay.udp if protocol.listener == "rpc" else relay.tcp)(address, port)
        self.clients.append(protocol(port, tls, login))
        return self.clients[-1]

    def publish(self, protocol, uid="staff"):
        """Writes a note where the protocol finds it, and returns its text."""
        text = self.name()
        writer = self.driver if protocol.language.database == "test" else self.connect(protocol, self.admin_key)
        writer.run(writer.language.write(uid, text))
        return text

    def close_clients(self):
        while self.clients:
            self.clients.pop().close()
