#!/usr/bin/env python3
"""Runs three servers of a `checked_raft::Service`, with a state in memory and on a disk, with fixed ids and discovery.

    release/service.py build SOURCES DIR      builds release/service against a release, as DIR/debug/service
    release/service.py data SERVER ARCHIVE    writes the data and backups that later releases have to open
    release/service.py rolling OLD NEW        upgrades one server at a time under load, rolls back, and upgrades again

An upgrade fails if an acknowledged command is lost, if one is applied twice, or if a server raises an alarm.
The tables of idempotency keys are full meanwhile.
With discovery, wiped servers of both releases also have to rejoin the mixed cluster.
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
KINDS = ("memory", "disk", "memory-discovery", "disk-discovery")

# From this number on, some commands have values in the extended encoding. See service/ledger.rs.
FIRST_EXTENDED = 156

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
    """The processes of one service on 127.0.0.1. They are numbered from 1, whatever their ids are."""

    def __init__(self, kind: str, directory: pathlib.Path) -> None:
        self.kind, self.directory = kind, directory
        self.port = wait_for("free ports", free_ports)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.binaries: dict[int, str] = {}
        self.ids: dict[int, int] = {}
        # The servers whose running process has replaced a previous id.
        self.replacements: set[int] = set()
        self.uses_discovery = kind.endswith("-discovery")
        # The numbers of the commands that have found no room for their keys.
        self.refused: set[int] = set()
        self.unused_numbers = itertools.count(FIRST_EXTENDED)

    def close(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.communicate()
        self.processes.clear()

    def command(self, binary: str, server: int) -> list[str]:
        return [binary, self.kind, str(server), str(self.port), f"{self.directory}/{server}"]

    def start(self, binary: str, *servers: int) -> None:
        for server in servers:
            self.processes[server] = subprocess.Popen(self.command(binary, server), stdin=subprocess.PIPE)
            self.binaries[server] = binary
        if not self.ids:
            subprocess.run(self.command(binary, 0), check=True)
        for server in servers:
            joined = self.done(server, "join")
            assert self.ids.setdefault(server, joined) == joined, f"server {server} has changed its id"
            self.done(server, "numbers")

    def stop(self, server: int) -> None:
        self.processes[server].communicate(timeout=30)
        assert self.processes.pop(server).returncode == 0, f"server {server} has failed"
        self.replacements.discard(server)

    def wipe(self, server: int) -> None:
        """Restarts a server without its data, and waits until it has replaced its previous id."""
        self.stop(server)
        shutil.rmtree(self.directory / str(server))
        previous = self.ids.pop(server)
        self.start(self.binaries[server], server)
        self.replacements.add(server)
        members = sorted(self.ids.values())
        assert previous not in members, f"server {server} has reused its id"
        wait_for(f"the members {members}", lambda: all(self.done(it, "members") == members for it in FOUNDERS))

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
            leader = {member: number for number, member in self.ids.items()}.get(self.done(server, "leader"))
            if leader and leader != server:
                self.ask(leader, f"transfer {self.ids[server]}")
            return leader == server

        wait_for(f"server {server} as the leader", leads)

    def is_transient(self, server: int, alarm: str) -> bool:
        """Returns whether a restart or a wipe explains an alarm. Such an alarm has to end by itself."""
        # In 0.2.0, a replacement refuses the peers that still dial its previous id, and reports that for 5 s.
        return "NotReached" in alarm or ("Refused" in alarm and server in self.replacements)

    def alarms(self, server: int) -> list[str]:
        """Returns a server's alarms, except the one that the load is meant to raise."""
        return [it for it in self.done(server, "alarms") if "KeysFull" not in it]

    def compare(self, leader: int) -> bool:
        """Runs a consistency check. Returns whether all servers had a digest, and the same one."""

        def digests() -> list[str]:
            self.elect(leader)
            found: list[str] = self.done(leader, "digests")
            return [] if "Pending" in found else found

        def has_no_alarms() -> bool:
            alarms = [(server, alarm) for server in FOUNDERS for alarm in self.alarms(server)]
            assert all(self.is_transient(*it) for it in alarms), f"alarms: {alarms}"
            return not alarms

        self.elect(leader)
        self.done(leader, "compare")
        found = set(wait_for("a consistency check", digests))
        wait_for("the end of the transient alarms", has_no_alarms)
        return len(found) == 1 and found != {"Missing"}


def write_data(servers: Servers) -> None:
    """Leaves commands in snapshots and in the logs, and a file of requests with the replies that they have to get."""
    latest = {}
    for position, number in enumerate(itertools.islice(servers.unused_numbers, 156)):
        name = [[], [f"order-{number}"], [f"till-{number // 9}", str(number)]][number % 3]
        request = " ".join(["submit", str(number), *name])
        assert servers.done(FOUNDERS[number // 3 % 3], request) == position
        if name:
            latest[name[0]] = f"{request} => {position}\n"
        # Each server has another part in its snapshot.
        if server := {40: 1, 80: 2, 110: 3}.get(position):
            servers.compact(server)
        # The replacement is in the log of server 1, and in the snapshots of the others.
        if position == 60 and servers.uses_discovery:
            servers.wipe(2)
    [numbers] = {servers.ask(server, "numbers") for server in FOUNDERS}
    (servers.directory / "numbers.txt").write_text(numbers)
    (servers.directory / "answers.txt").write_text("".join(latest.values()))
    members = [f"{servers.ids[server]} {servers.done(server, 'address')}\n" for server in FOUNDERS]
    (servers.directory / "members.txt").write_text("".join(members))
    # The other two are killed.
    servers.stop(3)
    servers.close()


def data(binary: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as home, tarfile.open(archive, "w:gz") as tar:
        for kind in KINDS:
            with contextlib.closing(Servers(kind, pathlib.Path(home, kind))) as servers:
                servers.start(binary, *FOUNDERS)
                write_data(servers)
                # The ballast is 8 MiB without content, and a server allocates it again.
                tar.add(servers.directory, kind, filter=lambda it: None if it.name.endswith("/spare") else it)
                # A backup takes a snapshot, so it is made after the logs are archived.
                servers.start(binary, *FOUNDERS)
                backup = servers.directory / "backup"
                backup.write_bytes(bytes(servers.done(1, "backup")))
                tar.add(backup, f"{kind}/backup")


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

    def flood(server: int) -> None:
        """Submits under ever new keys of both kinds. A refused command must never be applied."""
        while not is_over.wait(0.005):
            number = next(servers.unused_numbers)
            reply = servers.ask(server, f"submit {number} visitor-{number} {'1' * (number % 2)}")
            if "Overloaded" in reply:
                servers.refused.add(number)
            elif not reply.startswith("error"):
                positions[number] = int(reply)

    clients = list(itertools.product(FOUNDERS, ["", "order-{number}", "till-{server} {number}"]))
    with concurrent.futures.ThreadPoolExecutor(len(clients) + len(FOUNDERS)) as pool:
        writers = [pool.submit(write, *client) for client in clients] + [pool.submit(flood, it) for it in FOUNDERS]
        try:
            yield positions
        finally:
            is_over.set()
        for writer in writers:
            writer.result()
    for server in FOUNDERS:
        applied = servers.done(server, "numbers")
        assert len(set(applied)) == len(applied), f"server {server} has applied a command twice"
        assert servers.refused.isdisjoint(applied), f"server {server} has applied a refused command"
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


def wipe_in_turn(servers: Servers) -> Iterator[bool]:
    """Wipes a server of each release under a leader of the other release. Yields the results of consistency checks."""
    for server, leader in itertools.permutations([FOUNDERS[0], FOUNDERS[-1]]):
        servers.elect(leader)
        servers.wipe(server)
        yield servers.compare(leader)


def outrun(servers: Servers, leader: int) -> None:
    """Waits for entries that a stopped server lacks, and removes them from the log."""
    count = len(servers.done(leader, "numbers"))
    wait_for("more commands", lambda: len(servers.done(leader, "numbers")) > count)
    servers.compact(leader)


def replace(servers: Servers, binary: str) -> str:
    mixed: list[bool] = []
    with load(servers) as positions:
        # The first server, too, gets a snapshot and a log of the other release.
        outrun(servers, FOUNDERS[0])
        for server in FOUNDERS:
            servers.stop(server)
            servers.start(binary, server)
            mixed += lead_in_turn(servers)
            if servers.uses_discovery:
                mixed += wipe_in_turn(servers)
    wait_for("equal digests", lambda: servers.compare(FOUNDERS[0]))
    return (
        f"{len(positions)} commands, none lost or applied twice; no alarm in {len(mixed)} consistency checks, "
        f"{sum(mixed)} of them with three equal digests"
    )


def rolling(old: str, new: str) -> None:
    passes = ("upgrade", new), ("rollback", old), ("second upgrade", new)
    for kind in KINDS:
        with tempfile.TemporaryDirectory() as home, contextlib.closing(Servers(kind, pathlib.Path(home))) as servers:
            servers.start(old, *FOUNDERS)
            for name, binary in passes:
                print(f"{kind}, {name}: {replace(servers, binary)}", flush=True)
            assert servers.refused, "the tables of keys were never full"
            print(f"{kind}: {len(servers.refused)} new keys were refused, and had no effect", flush=True)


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
