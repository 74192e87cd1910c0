"""A server for replicas. As a program, it runs a guide's script with a server."""

import json
import re
import subprocess
import sys
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path

WORDS = "-m photondb serve --in-memory --driver-port 0 --http-port 0 --tree-port 0 --tree-emulator --log-level error"


class Server:
    def __init__(self, output):
        printed = ""
        while "Server ready" not in printed:
            printed += next(output)
        self.port = int(re.search(r"HTTP .* port (\d+)", printed)[1])
        self.url = f"http://127.0.0.1:{self.port}"
        self.tree_url = "http://127.0.0.1:" + re.search(r"Firebase .* port (\d+)", printed)[1]

    def run(self, query):
        """Runs ReQL text as `admin`."""
        connection = HTTPConnection("127.0.0.1", self.port)
        connection.request("POST", "/api/query", json.dumps({"query": query}), {"Content-Type": "application/json"})
        answer = json.load(connection.getresponse())
        connection.close()
        assert "result" in answer, answer
        return answer["result"]


@contextmanager
def start_server():
    """The server has an empty table `tasks`."""
    with subprocess.Popen([sys.executable, *WORDS.split()], stdout=subprocess.PIPE, text=True) as process:
        try:
            server = Server(process.stdout)
            server.run("r.tableCreate('tasks')")
            yield server
        finally:
            process.kill()


if __name__ == "__main__":
    with start_server() as started:
        script = Path(sys.argv[1]).read_text().replace("http://localhost:8080", started.url)
        subprocess.run([sys.executable, "-c", script], check=True)
