"""An installation of several members and a proxy, which a test can stop and replace."""

import json
import subprocess

from clients import HOST, PROTOCOLS, Driver
from installation import CLUSTER_SECRET, PROGRAM, PROXY_FLAGS, SERVER_FLAGS, Installation, Process, Tls

PROXY = "proxy"


class Cluster(Installation):
    def __init__(self, cleanup, cluster_ports, program=PROGRAM, flags=(), protocols=PROTOCOLS):
        self.protocols = protocols
        self.flags = flags
        self.first_program = program
        self.processes = {}
        self.members = {f"member{number}": port for number, port in enumerate(cluster_ports)}
        super().__init__(cleanup, cluster_ports)

    def start_servers(self, cluster_ports):
        for number, (name, port) in enumerate(self.members.items()):
            flags = [*SERVER_FLAGS, CLUSTER_SECRET, f"--cluster-port={port}", *self.flags]
            joining = [f"--join={HOST}:{cluster_ports[0]}"] if number else []
            self.launch(name, [self.first_program, "serve", "-d", name, f"--server-name={name}", *flags, *joining])
        joining = [f"--join={HOST}:{port}" for port in cluster_ports]
        self.launch(PROXY, [self.first_program, "proxy", *PROXY_FLAGS, CLUSTER_SECRET, *joining])
        self.ports = self.processes[self.leader()].ports

    def launch(self, name, command):
        self.processes[name] = Process(self.cleanup, name, command)
        if name != PROXY:
            self.administer("wait", name)

    def administer(self, command, member="member0"):
        return subprocess.check_output([self.program_of(member), "cluster", command, "-d", member])

    def program_of(self, name):
        return self.processes[name].args[0]

    def leader(self):
        return next(row["name"] for row in json.loads(self.administer("status")) if row["state"] == "leader")

    def followers(self):
        return sorted(self.members.keys() - {self.leader()})

    def restart(self, name, program):
        process = self.processes[name]
        process.terminate()
        assert process.wait() == 0
        self.launch(name, [program, *process.args[1:]])

    def use(self, name):
        """Lets new clients connect to this server. Returns its protocols that can write."""
        self.ports = self.processes[name].ports
        self.driver.close()
        self.driver = Driver(self.ports["driver"], Tls, self.admin)
        return [protocol for protocol in self.protocols if protocol.can_write and protocol.listener in self.ports]
