#!/usr/bin/env python3
"""Runs three servers of a `checked_raft::Service`, with a state in memory and with one on a disk.

    release/service.py build SOURCES DIR      builds release/service against a release, as DIR/debug/service
    release/service.py data SERVER ARCHIVE    writes the data that later releases have to open
    release/service.py rolling OLD NEW        upgrades one server at a time under load, and rolls back

An upgrade fails if an acknowledged command is lost, if one is applied twice, or if a server raises an alarm.
"""

import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import shutil
import socket
import subprocess
import sys
import tarfile
import tempfile
import threading
from collections.abc import Iterator
from typing import Any

from cluster import FOUNDERS, free_ports, wait_for

HERE = pathlib.Path(__file__).resolve().parent
KINDS = ("memory", "disk")

# No restart explains these errors, so a retry must not hide them.
FATAL = ("Changed", "Differs", "State(")


def build(sources: pathlib.Path, directory: pathlib.Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    shutil.copy(sources / "Cargo.lock", directory)
    (directory / "Cargo.toml").write_text(f"""
        package = {{ name = "service", edition = "2024" }}
        bin = [{{ name = "service", path = '{HERE}/service/main.rs' }}]
        dependencies.checked-raft.path = '{sources}/impl/checked-raft'
        dependencies.serde = {{ version = "1", features = ["derive"] }}
        profile.dev.debug = false
        [workspace]
    """)
    subprocess.run(["cargo", "build", "--quiet", "--target-dir", "."], cwd=directory, check=True)


class Servers:
    """The processes of one service on 127.0.0.1."""

    def __init__(self, kind: str, directory: pathlib.Path) -> None:
        self.kind, self.directory = kind, directory
        self.port = wait_for("free ports", free_ports)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.binaries: dict[int, str] = {}
        self.unused_numbers = itertools.count()

    def close(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.communicate()

    def start(self, binary: str, *servers: int) -> None:
        for server in servers:
            command = [binary, self.kind, str(server), str(self.port), f"{self.directory}/{server}"]
            self.processes[server], self.binaries[server] = subprocess.Popen(command, stdin=subprocess.PIPE), binary
        for server in servers:
            self.done(server, "numbers")

    def stop(self, server: int) -> None:
        self.processes[server].communicate(timeout=30)
        assert self.processes.pop(server).returncode == 0, f"server {server} has failed"

    def ask(self, server: int, request: str) -> str:
        """Returns the reply, which begins with `error` if there is none."""
        reply = ""
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port + server), 30) as stream:
            stream.sendall(f"{request}\n".encode())
            reply = stream.makefile(encoding="utf-8").readline().strip()
        assert not any(it in reply for it in FATAL), f"{request} at server {server}: {reply}"
        return reply or "error: no reply"

    def done(self, server: int, request: str) -> Any:
        """Repeats a request until it succeeds."""
        reply = ""

        def succeeds() -> bool:
            nonlocal reply
            reply = self.ask(server, request)
            return not reply.startswith("error")

        with contextlib.suppress(TimeoutError):
            wait_for(request, succeeds)
            return json.loads(reply)
        raise TimeoutError(f"{request} at server {server}: {reply}")

    def compact(self, server: int) -> None:
        index = self.done(server, "snapshot")
        wait_for("a compacted log", lambda: self.done(server, "compacted") >= index)

    def elect(self, server: int) -> None:
        def leads() -> bool:
            if (leader := self.done(server, "leader")) not in (0, server):
                self.ask(leader, f"transfer {server}")
            return bool(leader == server)

        wait_for(f"server {server} as the leader", leads)

    def compare(self, leader: int) -> bool:
        """Runs a consistency check. Returns whether all servers had a digest, and the same one."""

        def digests() -> list[str]:
            self.elect(leader)
            found: list[str] = self.done(leader, "digests")
            return [] if "Pending" in found else found

        def has_no_alarms() -> bool:
            alarms = [(server, alarm) for server in FOUNDERS for alarm in self.done(server, "alarms")]
            # This one is true while a server restarts, and has to end by itself.
            assert all("NotReached" in alarm for _, alarm in alarms), f"alarms: {alarms}"
            return not alarms

        self.elect(leader)
        self.done(leader, "compare")
        found = set(wait_for("a consistency check", digests))
        wait_for("the end of the alarm NotReached", has_no_alarms)
        return len(found) == 1 and found != {"Missing"}


def write_data(servers: Servers) -> None:
    """Leaves commands in snapshots and in the logs, and a file of requests with the replies that they have to get."""
    latest = {}
    for number in range(156):
        name = [[], [f"order-{number}"], [f"till-{number // 9}", str(number)]][number % 3]
        request = " ".join(["submit", str(number), *name])
        assert servers.done(FOUNDERS[number // 3 % 3], request) == number
        if name:
            latest[name[0]] = f"{request} => {number}\n"
        # Each server has another part in its snapshot.
        if server := {40: 1, 80: 2, 110: 3}.get(number):
            servers.compact(server)
    [numbers] = {servers.ask(server, "numbers") for server in FOUNDERS}
    (servers.directory / "numbers.txt").write_text(numbers)
    (servers.directory / "answers.txt").write_text("".join(latest.values()))
    # The other two are killed.
    servers.stop(3)


def data(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as home, tarfile.open(archive, "w:gz") as tar:
        for kind in KINDS:
            with contextlib.closing(Servers(kind, pathlib.Path(home, kind))) as servers:
                servers.start(binary, *FOUNDERS)
                write_data(servers)
            tar.add(servers.directory, kind)


@contextlib.contextmanager
def load(servers: Servers) -> Iterator[dict[int, int]]:
    """Submits commands at all servers, and checks them at the end. Yields the position of each acknowledged number."""
    positions: dict[int, int] = {}
    is_over = threading.Event()

    def write(server: int, name: str) -> None:
        while not is_over.wait(0.02):
            number = next(servers.unused_numbers)
            request = f"submit {number} {name.format(server=server, number=number)}"
            if not (reply := servers.ask(server, request)).startswith("error"):
                positions[number] = int(reply)
            if name:
                again = servers.done(server % len(FOUNDERS) + 1, request)
                assert positions.setdefault(number, again) == again, f"{request} has two answers"

    clients = list(itertools.product(FOUNDERS, ["", "order-{number}", "till-{server} {number}"]))
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        writers = [pool.submit(write, *client) for client in clients]
        try:
            yield positions
        finally:
            is_over.set()
        for writer in writers:
            writer.result()
    for server in FOUNDERS:
        applied = servers.done(server, "numbers")
        assert len(set(applied)) == len(applied), f"server {server} has applied a command twice"
        lost = [number for number, position in positions.items() if applied[position : position + 1] != [number]]
        assert not lost, f"server {server} has lost {lost}"


def lead_in_turn(servers: Servers) -> Iterator[bool]:
    """Has each server lead, send a snapshot to the next one, and run consistency checks. Yields their results."""
    for leader in FOUNDERS:
        yield servers.compare(leader)
        follower = leader % len(FOUNDERS) + 1
        servers.stop(follower)
        outrun(servers, leader)
        servers.start(servers.binaries[follower], follower)
        yield servers.compare(leader)


def outrun(servers: Servers, leader: int) -> None:
    """Waits for entries that a stopped server lacks, and removes them from the log."""
    count = len(servers.done(leader, "numbers"))
    wait_for("more commands", lambda: len(servers.done(leader, "numbers")) > count)
    servers.compact(leader)


def replace_all(servers: Servers, binary: str) -> str:
    mixed: list[bool] = []
    with load(servers) as positions:
        # The first server, too, gets a snapshot and a log of the other release.
        outrun(servers, FOUNDERS[0])
        for server in FOUNDERS:
            servers.stop(server)
            servers.start(binary, server)
            if server != FOUNDERS[-1]:
                mixed += lead_in_turn(servers)
    wait_for("equal digests", lambda: servers.compare(FOUNDERS[0]))
    return (
        f"{len(positions)} commands, none lost or applied twice; no alarm in {len(mixed)} consistency checks of mixed "
        f"servers, {sum(mixed)} of them with three equal digests"
    )


def rolling(old: str, new: str) -> None:
    for kind in KINDS:
        with tempfile.TemporaryDirectory() as home, contextlib.closing(Servers(kind, pathlib.Path(home))) as servers:
            servers.start(old, *FOUNDERS)
            for name, binary in ("upgrade", new), ("rollback", old):
                print(f"{kind}, {name}: {replace_all(servers, binary)}", flush=True)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["build", sources, directory]:
            build(pathlib.Path(sources).resolve(), pathlib.Path(directory))
        case ["data", binary, archive]:
            data(binary, archive)
        case ["rolling", old, new]:
            rolling(old, new)
        case _:
            sys.exit(__doc__)
