"""Connects raft.py to the checker: raftcheck check --driver "python3 driver.py"."""

import json
import sys
import traceback

from raft import Raft


class Host:
    """One server with its disk, its network and its state machine."""

    def __init__(self, me, servers):
        self.me, self.servers, self.sent = me, servers, []
        self.boot({})

    def boot(self, disk):
        self.disks = [disk]  # The disk before the present input, and after each of its writes.
        self.commands = []
        self.raft = Raft(self.me, self.servers, disk, self.save, self.send, self.commands.append)

    def save(self, disk):
        if disk != self.disks[-1]:
            self.disks.append(disk)  # Make a deep copy if your Raft goes on using a part of it.

    def send(self, to, message):
        self.sent.append((to, json.dumps(message, sort_keys=True), len(self.disks) - 1))

    def take(self, event):
        disk = self.disks[event.get("writes", -1)]  # A restart may lose the last writes.
        self.sent, self.disks = [], [disk]
        if event["input"] == "receive":
            self.raft.receive(event["from"], json.loads(event["message"]))
        elif event["input"] == "election_timeout":
            self.raft.election_timeout()
        elif event["input"] == "heartbeat":
            self.raft.heartbeat()
        elif event["input"] == "propose":
            self.raft.propose(event["command"])
        elif event["input"] == "restart":
            self.boot(disk)

    def answer(self):
        sent = [
            {"to": to, "message": message, "after_writes": writes, "term": self.raft.term, "text": words(message)}
            for to, message, writes in self.sent
        ]
        return {"view": self.view(), "sent": sent, "writes": len(self.disks) - 1}

    def view(self):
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
            "disk": self.disks[-1],
            "more": {"votes": sorted(raft.votes)},
        }


def words(message):
    """Returns a message as tables show it. A driver works without this."""
    message = json.loads(message)
    kind, term = message["kind"], message["term"]
    if kind == "vote?":
        return f"vote? t{term} log {position(*message['last'])}"
    if kind == "append":
        log = " ".join(f"{command or '-'}{created}" for created, command in message["entries"])
        return f"append t{term} {position(*message['prev'])}+[{log}] c{message['commit']}"
    return f"{kind} {message['index']} t{term}" if "index" in message else f"{kind} t{term}"


def position(term, index):
    return f"{index}@{term}" if index else "start"


def main():
    pipe, sys.stdout = sys.stdout, sys.stderr  # What the Raft prints must not get into the pipe.
    print(json.dumps({"protocol": 1, "name": "a small Raft in Python"}), file=pipe, flush=True)
    for line in sys.stdin:
        request = json.loads(line)
        try:
            if "start" in request:
                host = Host(request["start"]["id"], request["start"]["servers"])
            for event in request["inputs"]:
                host.take(event)
            answer = host.answer()
        except Exception:  # noqa: BLE001 (every failure of the server is a finding)
            answer = {"panic": traceback.format_exc(limit=-2)}
        print(json.dumps(answer), file=pipe, flush=True)


if __name__ == "__main__":
    main()
