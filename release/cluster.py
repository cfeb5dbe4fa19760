"""Servers of any release as processes on 127.0.0.1, for the scripts of this folder."""

import collections
import contextlib
import http.client
import json
import pathlib
import random
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

FOUNDERS = (1, 2, 3)
PATIENCE = 30

Answer = collections.namedtuple("Answer", "status headers body")


def wait_for[T](what: str, found: Callable[[], T | None]) -> T:
    """Calls `found` until it returns something true."""
    deadline = time.monotonic() + PATIENCE
    while not (result := found()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"{what}: not within {PATIENCE} s")
        time.sleep(0.01)
    return result


def free_ports() -> int | None:
    """Returns the first of 20 ports, or None if one is taken. They are below those that the system hands out."""
    first = random.randrange(12000, 16000, 20)
    with contextlib.suppress(OSError):
        for port in range(first, first + 20):
            socket.create_server(("127.0.0.1", port)).close()
        return first
    return None


def in_session(client, serial):
    return {"Raft-Client": str(client), "Raft-Serial": str(serial)}


class Cluster(contextlib.AbstractContextManager):
    """The cluster "test" in a temporary folder. `tables` end the configuration of each server."""

    def __init__(self, tables=""):
        self.temporary = tempfile.TemporaryDirectory()
        self.folder = pathlib.Path(self.temporary.name)
        self.ports = wait_for("free ports", free_ports)
        self.tables = tables
        self.processes = {}
        self.asked = 1

    def __exit__(self, failure, *_):
        self.stop(*self.processes)
        for log in sorted(self.folder.glob("*.log")) if failure else []:
            print(f"the end of {log.name}:", *log.read_text().splitlines()[-8:], sep="\n", file=sys.stderr)
        self.temporary.cleanup()

    def client(self, server):
        return f"127.0.0.1:{self.ports + server}"

    def peer(self, server):
        return f"127.0.0.1:{self.ports + 10 + server}"

    def new_member(self, server):
        return json.dumps({"peer_address": self.peer(server), "client_address": self.client(server)})

    def configuration(self, server):
        def addresses(server):
            return f'peer = "{self.peer(server)}"\nclient = "{self.client(server)}"\n'

        text = f'cluster = "test"\nid = {server}\ndata = "node-{server}"\n'
        text += "".join(f"[[members]]\nid = {founder}\n{addresses(founder)}" for founder in FOUNDERS)
        return text + ("" if server in FOUNDERS else f"[join]\n{addresses(server)}") + self.tables

    def start(self, programs, *servers):
        """Starts servers with the raftd in a folder, and waits until they answer."""
        raftd = pathlib.Path(programs, "raftd")
        for server in servers:
            config = self.folder / f"node-{server}.toml"
            with open(self.folder / f"node-{server}.log", "a") as log:
                if not config.exists():
                    config.write_text(self.configuration(server))
                    subprocess.run([raftd, "init", "--config", config], stdout=log, stderr=log, check=False)
                self.processes[server] = subprocess.Popen([raftd, "run", "--config", config], stderr=log)
        wait_for("the start", lambda: all(map(self.status, servers)))

    def stop(self, *servers, by=signal.SIGKILL):
        for server in servers:
            self.processes[server].send_signal(by)
        for server in servers:
            self.processes.pop(server).wait(PATIENCE)

    def ask(self, server, method, path, body=None, headers=None, timeout=8):
        """Sends one request. The status is 0 if there is no answer."""
        with contextlib.closing(http.client.HTTPConnection(self.client(server), timeout=timeout)) as connection:
            try:
                connection.request(method, path, body, headers or {})
                answer = connection.getresponse()
                return Answer(answer.status, answer.headers, answer.read())
            except (OSError, http.client.HTTPException):
                return Answer(0, {}, b"")

    def request(self, *request):
        """Repeats a request at one founder after the other, until a leader gives a final answer."""

        def attempt():
            answer = self.ask(server := self.asked, *request)
            if answer.status not in (0, 307, 503, 504):
                return answer
            self.asked = server % len(FOUNDERS) + 1
            return None

        return wait_for(request[:2], attempt)

    def done(self, *request):
        """Returns the JSON of a request that has to succeed."""
        answer = self.request(*request)
        assert answer.status < 300, (request[:2], answer)
        return json.loads(answer.body)

    def status(self, server):
        answer = self.ask(server, "GET", "/v1/status")
        return json.loads(answer.body) if answer.status == 200 else {}

    def settle(self):
        """Waits until the running servers have applied what a leader has now. Returns that leader."""

        def leader():
            return next((it for it in map(self.status, self.processes) if it.get("role") == "leader"), None)

        def applied():
            return min(self.status(server).get("applied_index", 0) for server in self.processes)

        status = wait_for("a leader", leader)
        wait_for("all to catch up", lambda: applied() >= status["last_index"])
        return status["id"]

    def snapshot(self, server):
        index = json.loads(self.ask(server, "POST", "/v1/snapshot").body)["index"]
        wait_for("a snapshot", lambda: self.status(server)["snapshot_index"] >= index)
