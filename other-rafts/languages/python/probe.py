"""The server of ../vectors.txt."""

import sys

import raftdriver
from raftdriver import Host, Json, Offers, Timing

FULL: Json = {
    "term": 3,
    "voted_for": 2,
    "role": "leader",
    "leader": 2,
    "snapshot": {"index": 4, "term": 1, "voters": [1, 2], "old_voters": [1, 2, 3]},
    "log": [
        {"term": 2},
        {"term": 2, "command": "a"},
        {"term": 3, "voters": [1, 2], "old_voters": [1], "learners": [3], "when_applied": True},
    ],
    "commit": 6,
    "applied": 5,
    "commands": ["z"],
    "followers": {1: {"match": 6, "next": 8}},
}
EVERYTHING = Offers(
    jobs=["write", "apply"],
    errors=True,
    joining=True,
    outcomes=True,
    retries=True,
    learners_campaign=True,
    any_server=True,
    clock=Timing(300, drift=10, recovery=20),
    threads=True,
)


class Probe(raftdriver.Clocked):
    def __init__(self, host: Host) -> None:
        self.host, self.is_full = host, False
        self.left, self.alarm = 0, ""
        self.seen = [f"{'join' if host.is_joiner else 'start'} {host.id} of {len(host.servers)}"]
        if host.disk.load("b") == "greet":
            self.obey(1, "send 1 back")
        if host.disk.load("b") == "load":
            self.obey(1, "job write 0 try load send 1 loaded")

    def receive(self, sender: int, message: str) -> None:
        for order in message.split(";"):
            self.obey(sender, order)

    def obey(self, sender: int, order: str) -> None:
        host = self.host
        match order.split(" "):
            case ["store", key, value]:
                host.disk.store(key, value)
            case ["send", to, text]:
                host.send(int(to), text)
            case ["answer", text]:
                host.send(sender, text, term=7, text="in words", answers=order)
            case ["read", number, index]:
                host.answer_read(int(number), int(index))
            case ["refuse", number]:
                host.refuse_read(int(number))
            case ["broken", name, text]:
                host.broken(name, text)
            case ["print", text]:
                print(text)
            case ["panic", text]:
                raise ValueError(text)
            case ["job" | "anyjob" as how, kind, number, *rest]:
                host.job(f"{kind} {number}", lambda: self.obey(sender, " ".join(rest)), any_order=how == "anyjob")
            case ["try", operation, *rest]:
                if not host.fails(operation):
                    self.obey(sender, " ".join(rest))
            case ["timer", ms, *rest]:
                self.left, self.alarm = int(ms), " ".join(rest)
            case ["done" | "refused" | "unknown" as outcome, command]:
                getattr(host, outcome)(command)
            case ["full"]:
                self.is_full = True
            case _:
                assert order != "assert"

    def wait(self, ms: int) -> None:
        self.seen.append(f"wait {ms}")
        if self.left:
            self.left -= ms
            if not self.left:
                self.obey(self.host.id, self.alarm)

    def timer(self) -> int:
        return self.left

    def election_timeout(self) -> None:
        self.seen.append("election_timeout")

    def heartbeat(self) -> None:
        self.seen.append("heartbeat")

    def propose(self, command: str) -> None:
        self.seen.append(f"propose {command}")

    def snapshot(self) -> None:
        self.seen.append("snapshot")

    def read(self, number: int) -> None:
        self.seen.append(f"read {number}")

    def transfer(self, to: int) -> None:
        self.seen.append(f"transfer {to}")

    def end_transfer(self) -> None:
        self.seen.append("end_transfer")

    def change_members(self, voters: list[int], learners: list[int]) -> None:
        self.seen.append(f"change_members {''.join(map(str, voters))}+{''.join(map(str, learners))}")

    def check_quorum(self) -> None:
        self.seen.append("check_quorum")

    def leader_silent(self) -> None:
        self.seen.append("leader_silent")

    def disconnect(self, peer: int) -> None:
        self.seen.append(f"disconnect {peer}")

    def view(self) -> Json:
        stored = {key: self.host.disk.load(key, "") for key in "ab"}
        return FULL if self.is_full else {"commands": self.seen, "more": stored}


raftdriver.serve("probe", Probe, limits=["a limit"], ordered=True, offers=EVERYTHING if sys.argv[1:] else None)
