"""A driver for PySyncObj 0.3.17 and 0.3.11, unpatched: raftcheck hunt "python3 driver.py".

Its log begins with a placeholder at index 1, so views and texts show every index less 1.
"""

# mypy: disable-error-code="import-not-found, import-untyped"
# mypy: allow-subclassing-any, allow-untyped-decorators

import argparse
import ast
import functools
import math
import pickle
from types import SimpleNamespace

import raftdriver
from pysyncobj import SyncObj, SyncObjConf, journal, replicated, serializer, syncobj
from pysyncobj.node import Node
from pysyncobj.transport import Transport
from pysyncobj.version import VERSION
from raftdriver import Host, Json
from raftdriver.notation import append, position

Entry = tuple[bytes, int, int]  # The command, the index and the term.

ROLES = ("follower", "candidate", "leader")
REGULAR, MEMBERSHIP = 0, 2  # The first byte of a command.
JOURNAL, META, DUMP = "journal", "journal.meta", "dump"
DUMPS = (DUMP, "dump.tmp", "dump.1.tmp")  # With the one that it writes, and the one that it receives.
FIRST_META = repr({"raftCommitIndex": 1})  # What the library makes of a missing file.
# In seconds. No run has enough of one kind to add up to the next.
HEARTBEAT, FALLBACK, ELECTION = 1, 10**5, 10**9
# One byte more than a command. An append then ends with the entry after its first command, so a
# follower can get part of a log. With less, the library would cut each command into pieces.
SMALL_BATCH = len(pickle.dumps((0, ("a",)), 2)) + 2
CHUNK = 128  # Most dumps have 50 to 300 bytes.
DEFAULT_SIZE = 2**16  # Of a batch, and of a chunk.

parse = functools.lru_cache(maxsize=1 << 16)(ast.literal_eval)
node_of = functools.cache(Node)


class Machine(SyncObj):
    """The replicated object: a list of commands."""

    commands: list[str]

    @replicated
    def add(self, command: str) -> None:
        self.commands.append(command)

    def __dir__(self) -> list[str]:
        # The library searches dir(self) for replicated methods, which is most of a start's time.
        return ["add", "add_v0"]


class Network(Transport):
    """Like TCPTransport, it is connected to exactly the members that the server knows."""

    def __init__(self, server: Server) -> None:
        super().__init__(None, None, None)
        self.server = server
        self.peers: set[int] = set()

    def addNode(self, node: Node) -> None:
        self.peers.add(node.id)
        self._onNodeConnected(node)

    def dropNode(self, node: Node) -> None:
        self.peers.discard(node.id)
        self._onNodeDisconnected(node)

    def send(self, node: Node, message: Json) -> bool:
        if node.id in self.peers and not self.server.host.replaying:
            text, term = repr(message), self.server.raft.raftCurrentTerm
            self.server.host.send(node.id, text, term=term, text=words(text, term))
        return node.id in self.peers


class MappedFile:
    """The file under the library's own FileJournal.

    The journal writes records beyond the end that its header names, and then moves that end. Only this second write
    changes what a restart reads, so only it counts.
    """

    def __init__(self, name: str, defaultContent: bytes) -> None:
        self.disk = Host.present.disk
        self.content = bytearray(self.disk.load(name, defaultContent))

    def read(self, offset: int, size: int) -> bytes:
        return bytes(self.content[offset : offset + size])

    def write(self, offset: int, values: bytes) -> None:
        self.content[offset : offset + len(values)] = values
        if offset == journal.LAST_RECORD_OFFSET_OFFSET:
            self.disk.store(JOURNAL, bytes(self.content[: int.from_bytes(values, "little")]))


class MetaStorer:
    """The commit index, and in 0.3.17 the term and the vote. The library's own class replaces its file at once too."""

    def __init__(self, name: str) -> None:
        self.disk, self.name = Host.present.disk, name
        self.stored: Json = parse(self.disk.load(name, FIRST_META))

    def getMeta(self) -> Json:
        return dict(self.stored)

    def storeMeta(self, meta: Json) -> None:
        if meta != self.stored:
            self.stored = dict(meta)
            self.disk.store(self.name, repr(meta))


class Server(raftdriver.Server):
    """The library does its work in ticks, so each input ends with one."""

    def __init__(self, options: argparse.Namespace, settings: Json, host: Host) -> None:
        self.options, self.host, self.network = options, host, Network(self)
        clock = host.clock
        clock.now = 1  # A TimeoutNow sets the deadline of the election to 0, which has to be in the past.
        syncobj.monotonicTime = lambda: clock.now
        conf = SyncObjConf(**settings, serializer=self.write_dump, deserializer=self.read_dump)
        others = [node_of(server) for server in host.servers if server != host.id]
        self.raft = Machine(node_of(host.id), others, conf, nodeClass=Node, transport=self.network)
        self.raft.commands = []
        self.log = self.raft._SyncObj__raftLog
        for node in others:
            self.network.addNode(node)
        self.tick()

    def tick(self, after: float = 0) -> None:
        """Commits, applies, and fires a timer that is due. Otherwise a tick sends nothing."""
        self.host.clock.now += after
        self.raft.doTick()
        self.log.onOneSecondTimer()  # Stores the commit index.

    def write_dump(self, name: str, data: tuple[Entry, Entry, set[Node]]) -> None:
        """Replaces the default format, in which equal dumps differ: gzip has the time, pickle has identities."""
        last, before, members = data
        dump = (last[1:], self.raft.commands, last, before, sorted(node.id for node in members))
        self.host.disk.store(name, repr(dump).encode())

    def read_dump(self, name: str) -> tuple[Entry, Entry, set[Node]]:
        _, commands, last, before, members = parse(self.host.disk.load(name).decode())
        self.raft.commands = list(commands)
        return last, before, {node_of(member) for member in members}

    def receive(self, sender: int, message: str) -> None:
        if sender in self.network.peers:
            self.network._onMessageReceived(node_of(sender), parse(message))
        self.tick()

    def election_timeout(self) -> None:
        self.tick(after=3 * ELECTION)

    def heartbeat(self) -> None:
        self.tick(after=2 * HEARTBEAT)

    def check_quorum(self) -> None:
        if self.options.check_quorum:
            self.tick(after=0.75 * FALLBACK)  # What came before the last check is now too old.

    def propose(self, command: str) -> None:
        self.raft.add(command)
        self.tick()  # A tick appends after it has committed, so it takes two.
        self.tick()

    def disconnect(self, peer: int) -> None:
        if peer in self.network.peers:
            self.network.dropNode(node_of(peer))
            self.network.addNode(node_of(peer))
        self.tick()

    def snapshot(self) -> None:
        if self.options.snapshots:
            self.raft.forceLogCompaction()
            self.tick()  # This tick writes the dump, and the next cuts the log.
            self.tick()

    def transfer(self, to: int) -> None:
        if self.options.transfers:
            self.raft.transferLeadership(node_of(to))

    def change_members(self, voters: list[int], learners: list[int]) -> None:
        changed = set(voters) ^ {self.host.id, *self.network.peers}
        # The library asks its user to wait for the end of a change.
        is_pending = any(it[0][0] == MEMBERSHIP and it[1] > self.raft.raftLastApplied for it in self.log[:])
        if self.options.members and len(changed) == 1 and not learners and not is_pending:
            # An entry names only this server. A node may carry any data, here for the view.
            node = Node(changed.pop(), voters=sorted(voters))
            (self.raft.addNodeToCluster if node.id in voters else self.raft.removeNodeFromCluster)(node)
            self.tick()
            self.tick()

    def view(self) -> Json:
        raft, disk, entries = self.raft, self.host.disk, self.log[:]
        role, leader = ROLES[raft._SyncObj__raftState], raft._getLeader()
        view = {
            "term": raft.raftCurrentTerm,
            "voted_for": raft._SyncObj__votedForNodeId,
            "role": role,
            "leader": leader and leader.id,
            "commit": raft.raftCommitIndex - 1,
            "applied": raft.raftLastApplied - 1,
            "commands": raft.commands,
            # The journal writes through, and its entries are shorter than its bytes.
            "disk": repr((entries, disk.load(META, FIRST_META), *map(disk.load, DUMPS))),
            "more": self.more(role),
        }
        if dump := disk.load(DUMP):
            _, _, last, _, members = parse(dump.decode())
            # The journal keeps the last two entries of the dump, unless an append has cut it since.
            if entries[1:2] == [last]:
                entries = entries[1:]
            view["snapshot"] = {"index": entries[0][1] - 1, "term": entries[0][2]}
            if self.options.members:
                view["snapshot"]["voters"] = members
        view["log"] = [shown(command, term) for command, _, term in entries[1:]]
        if role == "leader":
            matches, nexts = raft._SyncObj__raftMatchIndex, raft._SyncObj__raftNextIndex
            peers = sorted(raft.otherNodes, key=hash)
            view["followers"] = {p.id: {"match": max(matches[p] - 1, 0), "next": nexts[p] - 1} for p in peers}
        return view

    def more(self, role: str) -> Json:
        raft = self.raft
        more: Json = {}
        if role == "candidate":
            more["votes"] = raft._SyncObj__votesCount
        if role == "leader":
            # Its match indexes 0 and 1 both show as 0, but 0.3.17 tells them apart.
            more["unmatched"] = sorted(peer.id for peer, match in raft._SyncObj__raftMatchIndex.items() if not match)
        if role == "leader" and self.options.check_quorum:
            since = self.host.clock.now - FALLBACK / 2
            more["heard"] = sorted(peer.id for peer, time in raft._SyncObj__lastResponseTime.items() if time > since)
        if self.options.snapshots:
            more["receives"] = raft._SyncObj__serializer._Serializer__incomingTransmissionFile is not None
            more["compacted"] = raft._SyncObj__lastSerializedEntry
        if self.options.members:
            more["peers"] = sorted(self.network.peers)
            more["blank"] = raft._SyncObj__noopIDx if role == "leader" else None
        return more


@functools.cache
def shown(command: bytes, term: int) -> Json:
    if command[0] == REGULAR:
        return {"term": term, "command": pickle.loads(command[1:])[1][0]}
    if command[0] == MEMBERSHIP:
        return {"term": term, "voters": pickle.loads(command[1:])[2].voters}
    return {"term": term}


def entry_words(entry: Entry) -> str:
    match shown(entry[0], entry[2]):
        case {"voters": voters}:
            return f"{{{','.join(map(str, voters))}}}{entry[2]}"
        case other:
            return f"{other.get('command', '-')}{entry[2]}"


@functools.lru_cache(maxsize=1 << 16)
def words(message: str, term: int) -> str:
    match parse(message):
        case {"type": "request_vote", "last_log_index": index, "last_log_term": created}:
            return f"vote? t{term} log {position(index - 1, created)}"
        case {"type": "response_vote"}:
            return f"vote t{term}"
        case {"type": "timeout_now"}:
            return f"timeout now t{term}"
        case {"entries": entries, "prevLogIdx": index, "prevLogTerm": created, "commit_index": commit}:
            previous = position(index - 1, created) if index else "none"  # The next index is beyond the log.
            return append(term, previous, map(entry_words, entries), commit - 1)
        case {"serialized": (data, True, _), "commit_index": commit}:
            index, created = parse(data[1 : data.index(b")") + 1].decode())
            return f"snapshot t{term} {position(index - 1, created)} c{commit - 1}"
        case {"serialized": (_, _, is_last), "commit_index": commit}:
            return f"{'end' if is_last else 'more'} of snapshot t{term} c{commit - 1}"
        # These two have no term on the wire.
        case {"next_node_idx": index, "success": True}:
            return f"ack {index - 2} t{term}"
        case {"next_node_idx": index, "reset": True}:
            return f"no, try after {index - 2} t{term}"
    return message


def replace_surroundings() -> None:
    """Replaces the names by which the library reaches sockets and files."""
    raftdriver.isolate(syncobj, serializer)
    serializer.open = functools.partial(serializer.open, buffering=0)  # So the disk shows each chunk that has come.
    poller = SimpleNamespace(poll=lambda _timeout: None)
    syncobj.createPoller = lambda _kind: poller
    journal.ResizableFile, journal.MetaStorer = MappedFile, MetaStorer


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description="A driver for PySyncObj.")
    parser.add_argument("--any-network", action="store_true", help="do not ask for an ordered network")
    parser.add_argument("--torn-writes", action="store_true", help="let servers crash between two writes")
    parser.add_argument("--snapshots", action="store_true", help="compact the log at `snapshot`")
    parser.add_argument("--members", action="store_true", help="add or remove one server at `change_members`")
    parser.add_argument("--transfers", action="store_true", help="hand the leadership over at `transfer`")
    parser.add_argument("--check-quorum", action="store_true", help="let a leader without answers step down")
    options = parser.parse_args()
    if options.transfers and not hasattr(SyncObj, "transferLeadership"):
        parser.error(f"PySyncObj {VERSION} has no transfers; leave out --transfers")
    return options


def main() -> None:
    options = parse_options()
    # A change of the members is longer than a small batch. And the entries that a follower drops at a small batch
    # would hide those that it drops at a snapshot: both findings have one name.
    batch = DEFAULT_SIZE if options.members or options.snapshots else SMALL_BATCH
    settings = {
        "autoTick": False,
        "journalFile": JOURNAL,
        "fullDumpFile": DUMP,
        "dynamicMembershipChange": options.members,
        "appendEntriesBatchSizeBytes": batch,
        "logCompactionBatchSize": DEFAULT_SIZE if options.any_network else CHUNK,  # Chunks have no numbers.
        "appendEntriesPeriod": HEARTBEAT,
        "raftMinTimeout": ELECTION,
        "raftMaxTimeout": 2 * ELECTION,
        "connectionTimeout": math.inf,
        "leaderFallbackTimeout": FALLBACK if options.check_quorum else math.inf,
        "logCompactionMinTime": math.inf,
    }
    limits = {
        "crashes only between inputs": not options.torn_writes,
        "a crash ends the process, and loses nothing that it has written": True,
        "the commit index is stored at once, not within a second": True,
        "a tick follows every message": True,
        "no leader steps down for lack of answers": not options.check_quorum,
        "no entry is sent in pieces, and followers forward no commands": True,
        "a snapshot is taken at once": options.snapshots,
        "messages in flight survive if their sender is removed and added again": options.members,
    }
    flags = [flag.replace("_", " ") for flag, is_set in vars(options).items() if is_set]
    replace_surroundings()
    raftdriver.serve(
        ", ".join([f"PySyncObj {VERSION}", f"batches of {batch} bytes", *flags]),
        functools.partial(Server, options, settings),
        limits=[limit for limit, applies in limits.items() if applies],
        ordered=not options.any_network,
        count_writes=options.torn_writes,
    )


if __name__ == "__main__":
    main()
