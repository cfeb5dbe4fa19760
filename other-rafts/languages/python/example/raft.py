"""A small Raft: Figure 2 of the paper, with the blank entry of section 8. It knows nothing of the checker."""


class Raft:
    """A server. It starts from `disk`, and calls `save(disk)`, `send(to, message)` and `apply(command)`."""

    def __init__(self, me, servers, disk, save, send, apply):
        self.me, self.save, self.send, self.apply = me, save, send, apply
        self.peers = [server for server in servers if server != me]
        self.majority = len(servers) // 2 + 1
        self.term = disk.get("term", 0)
        self.voted_for = disk.get("voted_for")
        self.log = list(disk.get("log", []))  # The entry at index i is log[i - 1]: [term, command].
        self.commit = self.applied = 0
        self.become("follower")

    def become(self, role):
        self.role = role
        self.votes, self.next, self.match = set(), {}, {}

    def store(self):
        self.save({"term": self.term, "voted_for": self.voted_for, "log": list(self.log)})

    def tell(self, to, kind, **fields):
        self.send(to, {"kind": kind, "term": self.term, **fields})

    def term_at(self, index):
        return self.log[index - 1][0] if index else 0

    def last(self):
        """Returns the term and the index of the last entry. The greater pair is more up to date."""
        return [self.term_at(len(self.log)), len(self.log)]

    def receive(self, sender, message):
        if message["term"] > self.term:
            self.term, self.voted_for = message["term"], None
            self.store()
            self.become("follower")
        if message["term"] < self.term:
            if message["kind"] in ("vote?", "append"):
                self.tell(sender, "stale")
            return
        kind = message["kind"]
        if kind == "vote?":
            self.consider_vote(sender, message["last"])
        elif kind == "vote" and self.role == "candidate":
            self.count_vote(sender)
        elif kind == "append":
            self.follow(sender, message["prev"], message["entries"], message["commit"])
        elif kind == "ack" and self.role == "leader":
            self.acknowledged(sender, message["index"])
        elif kind == "no" and self.role == "leader":
            self.refused(sender, message["index"])

    # Elections (section 5.2)

    def election_timeout(self):
        self.term, self.voted_for = self.term + 1, self.me
        self.store()
        self.become("candidate")
        for peer in self.peers:
            self.tell(peer, "vote?", last=self.last())
        self.count_vote(self.me)

    def consider_vote(self, candidate, last):
        if self.voted_for in (None, candidate) and last >= self.last():
            self.voted_for = candidate
            self.store()  # before the vote leaves
            self.tell(candidate, "vote")

    def count_vote(self, voter):
        self.votes.add(voter)
        if len(self.votes) >= self.majority:
            self.become("leader")
            self.next = dict.fromkeys(self.peers, len(self.log) + 1)
            self.match = dict.fromkeys(self.peers, 0)
            self.propose(None)

    # Replication (section 5.3)

    def propose(self, command):
        if self.role == "leader":
            self.log.append([self.term, command])
            self.store()
            self.advance_commit()
            self.heartbeat()

    def heartbeat(self):
        for peer in self.next:
            self.replicate(peer)

    def replicate(self, peer):
        index = self.next[peer] - 1
        self.tell(peer, "append", prev=[self.term_at(index), index], entries=self.log[index:], commit=self.commit)

    def follow(self, leader, prev, entries, commit):
        self.become("follower")
        term, index = prev
        if index > len(self.log) or self.term_at(index) != term:
            self.tell(leader, "no", index=index)
            return
        for entry in entries:
            index += 1
            if index > len(self.log) or self.term_at(index) != entry[0]:
                self.log[index - 1 :] = [entry]
        self.store()  # before the acknowledgement leaves
        self.commit_up_to(min(commit, index))
        self.tell(leader, "ack", index=index)

    def acknowledged(self, peer, index):
        if index > self.match[peer]:
            self.match[peer], self.next[peer] = index, index + 1
            self.advance_commit()

    def refused(self, peer, index):
        if self.match[peer] < index == self.next[peer] - 1:
            self.next[peer] = index
            self.replicate(peer)

    def advance_commit(self):
        index = sorted([len(self.log), *self.match.values()])[-self.majority]
        if self.term_at(index) == self.term:  # Figure 8
            self.commit_up_to(index)

    def commit_up_to(self, index):
        self.commit = max(self.commit, index)
        for _, command in self.log[self.applied : self.commit]:
            if command is not None:
                self.apply(command)
        self.applied = self.commit
