"""Connects raft.py to the checker: raftcheck hunt "python3 driver.py". Put your Raft in its place."""

import json

import raftdriver
from raft import Raft
from raftdriver import Host, Json, notation


class Server(raftdriver.Server):
    """It starts from the host's disk, also after a crash. Its base class has the other inputs."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.commands: list[str] = []
        self.raft = Raft(host.id, host.servers, host.disk.load("raft", {}), self.save, self.send, self.commands.append)

    def save(self, state: Json) -> None:
        self.host.disk.store("raft", state)

    def send(self, to: int, message: Json) -> None:
        if not self.host.replaying:
            self.host.send(to, json.dumps(message, sort_keys=True), term=self.raft.term, text=words(message))

    def receive(self, sender: int, message: str) -> None:
        self.raft.receive(sender, json.loads(message))

    def election_timeout(self) -> None:
        self.raft.election_timeout()

    def heartbeat(self) -> None:
        self.raft.heartbeat()

    def propose(self, command: str) -> None:
        self.raft.propose(command)

    def view(self) -> Json:
        raft = self.raft
        return {
            "term": raft.term,
            "voted_for": raft.voted_for,
            "role": raft.role,
            "log": [{"term": term, "command": command} for term, command in raft.log],
            "commit": raft.commit,
            "applied": raft.applied,
            "commands": self.commands,
            "followers": {peer: {"match": raft.match[peer], "next": raft.next[peer]} for peer in raft.next},
            # Only a check needs the rest of the state. raftdriver.fields(raft, without=[..]) finds it by itself.
            "more": {"votes": sorted(raft.votes)},
        }


def words(message: Json) -> str:
    """Returns a message as tables show it. A driver works without this."""
    kind, term = message["kind"], message["term"]
    if kind == "vote?":
        created, index = message["last"]
        return f"vote? t{term} log {notation.position(index, created)}"
    if kind == "append":
        created, index = message["prev"]
        log = (f"{command or '-'}{term}" for term, command in message["entries"])
        return notation.append(term, notation.position(index, created), log, message["commit"])
    return f"{kind} {message['index']} t{term}" if "index" in message else f"{kind} t{term}"


if __name__ == "__main__":
    raftdriver.serve("a small Raft in Python", Server)
