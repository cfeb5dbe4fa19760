"""A driver for raftos, unpatched: raftcheck hunt "python3 driver.py"."""

# mypy: disable-error-code="import-not-found, import-untyped"

import ast
import asyncio
import functools
import importlib.metadata
import json
import sys
from collections.abc import Coroutine
from contextlib import suppress
from types import ModuleType, SimpleNamespace
from typing import Any

import raftdriver
from raftdriver import Host, Json
from raftdriver.notation import append, position

# raftos imports msgpack even if it has another serializer.
sys.modules.setdefault("msgpack", ModuleType("msgpack"))

import raftos
from raftos import server, state, storage, timer

HOST = "n"  # Server 2 has the address n:2.
KEY = "key"  # Each command sets this key of the replicated dictionary.

parse = functools.lru_cache(maxsize=1 << 16)(json.loads)
unpack = functools.lru_cache(maxsize=1 << 16)(lambda data: ast.literal_eval(data.decode()))


class Server(raftdriver.Server):
    """One server. It is also the queue of its outgoing datagrams, and its state machine."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.commands: list[str] = []
        state.StateMachine = lambda _address: self
        # The library keeps these two in its classes, and a new process would not have them.
        state.State.leader = None
        server.Node.nodes.clear()
        self.node = server.Node((HOST, host.id), loop=None)
        self.node.requests = self
        # The order of the library's set would differ between processes.
        self.node.cluster = [(HOST, peer) for peer in host.servers if peer != host.id]
        self.raft = self.node.state
        self.raft.start()

    def apply(self, command: Json) -> None:
        self.commands.append(command[KEY])

    async def put(self, datagram: Json) -> None:
        if self.host.replaying:
            return
        data = datagram["data"]
        if "request_id" in data:
            # It counts heartbeats without end, and only resets the timer for stepping down.
            # A message that lacks it must go on lacking it.
            data = {**data, "request_id": 0}
        message = json.dumps(data)
        self.host.send(datagram["destination"][1], message, term=data["term"], text=words(message))

    def receive(self, sender: int, message: str) -> None:
        self.node.request_handler({**parse(message), "sender": (HOST, sender)})

    def election_timeout(self) -> None:
        self.raft.state.election_timer._run()  # A candidate becomes a follower, and stands at the next one.

    def heartbeat(self) -> None:
        self.raft.state.heartbeat_timer._run()

    def propose(self, command: str) -> None:
        spawn(state.State.set_value(KEY, command))

    def view(self) -> Json:
        raft, log, role = self.raft, self.raft.log, self.raft.state
        view = {
            "term": raft.storage.term,
            "voted_for": number(raft.storage.voted_for),
            "role": type(role).__name__.lower(),
            "leader": number(raft.get_leader()),
            "log": [{"term": entry["term"], "command": entry["command"][KEY]} for entry in log.cache],
            "commit": log.commit_index,
            "applied": log.last_applied,
            "commands": self.commands,
            "disk": [self.host.disk.load(file.filename).decode() for file in (raft.storage, log)],
        }
        if isinstance(role, state.Candidate):
            view["more"] = {"votes": role.vote_count}
        if isinstance(role, state.Leader):
            view["followers"] = {
                number(peer): {"match": match, "next": log.next_index[peer]} for peer, match in log.match_index.items()
            }
        return view


def number(address: str | None) -> int | None:
    return int(address.partition(":")[2]) if address else None


@functools.lru_cache(maxsize=1 << 16)
def words(message: str) -> str:
    data = parse(message)
    term = data["term"]
    match data:
        case {"type": "request_vote"}:
            return f"vote? t{term} log {position(data['last_log_index'], data['last_log_term'])}"
        case {"vote_granted": granted}:
            return f"vote t{term}" if granted else f"no vote t{term}"
        case {"type": "append_entries"}:
            entries = (f"{entry['command'][KEY]}{entry['term']}" for entry in data["entries"])
            return append(term, position(data["prev_log_index"], data["prev_log_term"]), entries, data["commit_index"])
        case {"success": True}:
            return f"ack {data['last_log_index']} t{term}"
        case {"request_id": _}:
            return f"no t{term}"
        case {"type": "request_vote_response"}:
            return f"stale vote?, now t{term}"
    return f"stale, now t{term}"


def spawn(task: Coroutine[Any, Any, None], loop: None = None) -> None:
    """Runs a task until it waits. Only a client's task does, and it has nothing left to do afterwards."""

    def run() -> None:
        with suppress(StopIteration):
            task.send(None)

    Host.present.clock.call_soon(run)


def replace_asyncio() -> None:
    """raftos was written for Python 3.6. Later ones lack `futures.InvalidStateError` and the `loop` of a queue."""
    handle = SimpleNamespace(cancel=lambda: None)
    loop: Any = SimpleNamespace(call_later=lambda _delay, _callback: handle, get_debug=lambda: False)
    server.asyncio = state.asyncio = timer.asyncio = SimpleNamespace(
        ensure_future=spawn,
        get_event_loop=lambda: loop,
        iscoroutinefunction=lambda _callback: False,
        futures=asyncio.exceptions,
        Future=lambda **_options: asyncio.Future(loop=loop),
        Queue=lambda loop: None,
    )


def main() -> None:
    # The library reads and writes its file for each field, so the speed of this pair is that of the driver.
    serializer = SimpleNamespace(pack=lambda data: repr(data).encode(), unpack=lambda data: dict(unpack(data)))
    raftos.configure({"serializer": serializer})
    raftdriver.isolate(storage)
    # It closes a file after one write, so a buffer would only cost time.
    storage.open = functools.partial(storage.open, buffering=0)
    replace_asyncio()
    limits = [
        "crashes only between inputs",
        "no leader steps down for lack of answers",
        "an exception halts the server, although asyncio would only log it",
        "the state machine is empty after a restart, although raftos keeps it in a file",
    ]
    raftdriver.serve(f"raftos {importlib.metadata.version('raftos')}", Server, limits=limits, count_writes=False)


if __name__ == "__main__":
    main()
