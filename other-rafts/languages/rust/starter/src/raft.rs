//! A small Raft: Figure 2 of the paper, with the blank entry of section 8. It knows nothing of the checker.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// What a server needs around it.
pub trait Surroundings {
    fn save(&mut self, stable: &Stable);
    fn send(&mut self, to: u64, term: u64, message: Message);
    fn apply(&mut self, command: &str);
}

/// What survives a crash.
#[derive(Default, Serialize, Deserialize)]
pub struct Stable {
    pub term: u64,
    pub voted_for: Option<u64>,
    /// The entry at index i is `log[i - 1]`.
    pub log: Vec<Entry>,
}

/// A term, and a command unless the entry is blank.
pub type Entry = (u64, Option<String>);

/// The term and the index of an entry. The greater pair is more up to date.
pub type Position = (u64, usize);

#[derive(Serialize, Deserialize)]
pub enum Message {
    RequestVote { last: Position },
    Vote,
    Append { previous: Position, entries: Vec<Entry>, commit: usize },
    Ack { index: usize },
    Refusal { index: usize },
    Stale,
}

pub enum Role {
    Follower,
    Candidate { votes: BTreeSet<u64> },
    Leader { followers: BTreeMap<u64, Progress> },
}

#[derive(Clone, Copy)]
pub struct Progress {
    pub matched: usize,
    pub next: usize,
}

pub struct Raft<S> {
    pub around: S,
    pub stable: Stable,
    pub role: Role,
    pub commit: usize,
    me: u64,
    peers: Vec<u64>,
}

impl<S: Surroundings> Raft<S> {
    pub fn new(me: u64, servers: &[u64], stable: Stable, around: S) -> Raft<S> {
        let peers = servers.iter().copied().filter(|server| *server != me).collect();
        Raft { around, stable, role: Role::Follower, commit: 0, me, peers }
    }

    fn majority(&self) -> usize {
        self.peers.len().div_ceil(2) + 1
    }

    fn store(&mut self) {
        self.around.save(&self.stable);
    }

    fn tell(&mut self, to: u64, message: Message) {
        self.around.send(to, self.stable.term, message);
    }

    fn position(&self, index: usize) -> Position {
        (index.checked_sub(1).map_or(0, |place| self.stable.log[place].0), index)
    }

    fn last(&self) -> Position {
        self.position(self.stable.log.len())
    }

    fn has(&self, (term, index): Position) -> bool {
        index <= self.stable.log.len() && self.position(index) == (term, index)
    }

    pub fn receive(&mut self, sender: u64, term: u64, message: Message) {
        if term > self.stable.term {
            (self.stable.term, self.stable.voted_for, self.role) = (term, None, Role::Follower);
            self.store();
        }
        match message {
            Message::RequestVote { .. } | Message::Append { .. } if term < self.stable.term => {
                self.tell(sender, Message::Stale);
            }
            _ if term < self.stable.term => {}
            Message::RequestVote { last } => self.consider_vote(sender, last),
            Message::Vote => self.count_vote(sender),
            Message::Append { previous, entries, commit } => {
                self.follow(sender, previous, entries, commit);
            }
            Message::Ack { index } => self.acknowledged(sender, index),
            Message::Refusal { index } => self.refused(sender, index),
            Message::Stale => {}
        }
    }

    // Elections (section 5.2)

    pub fn election_timeout(&mut self) {
        (self.stable.term, self.stable.voted_for) = (self.stable.term + 1, Some(self.me));
        self.store();
        self.role = Role::Candidate { votes: BTreeSet::new() };
        for peer in self.peers.clone() {
            self.tell(peer, Message::RequestVote { last: self.last() });
        }
        self.count_vote(self.me);
    }

    fn consider_vote(&mut self, candidate: u64, last: Position) {
        if self.stable.voted_for.is_none_or(|it| it == candidate) && last >= self.last() {
            self.stable.voted_for = Some(candidate);
            self.store(); // before the vote leaves
            self.tell(candidate, Message::Vote);
        }
    }

    fn count_vote(&mut self, voter: u64) {
        let Role::Candidate { votes } = &mut self.role else { return };
        votes.insert(voter);
        if votes.len() >= self.majority() {
            let progress = Progress { matched: 0, next: self.stable.log.len() + 1 };
            let followers = self.peers.iter().map(|peer| (*peer, progress)).collect();
            self.role = Role::Leader { followers };
            self.propose(None);
        }
    }

    // Replication (section 5.3)

    pub fn propose(&mut self, command: Option<String>) {
        if matches!(self.role, Role::Leader { .. }) {
            self.stable.log.push((self.stable.term, command));
            self.store();
            self.advance_commit();
            self.heartbeat();
        }
    }

    pub fn heartbeat(&mut self) {
        for peer in self.peers.clone() {
            self.replicate(peer);
        }
    }

    fn progress(&mut self, peer: u64) -> Option<&mut Progress> {
        if let Role::Leader { followers } = &mut self.role {
            followers.get_mut(&peer)
        } else {
            None
        }
    }

    fn replicate(&mut self, peer: u64) {
        let Some(index) = self.progress(peer).map(|it| it.next - 1) else { return };
        let (previous, entries) = (self.position(index), self.stable.log[index..].to_vec());
        self.tell(peer, Message::Append { previous, entries, commit: self.commit });
    }

    fn follow(&mut self, leader: u64, previous: Position, entries: Vec<Entry>, commit: usize) {
        self.role = Role::Follower;
        let (_, mut index) = previous;
        if !self.has(previous) {
            return self.tell(leader, Message::Refusal { index });
        }
        for entry in entries {
            index += 1;
            if !self.has((entry.0, index)) {
                self.stable.log.truncate(index - 1);
                self.stable.log.push(entry);
            }
        }
        self.store(); // before the acknowledgement leaves
        self.commit_up_to(commit.min(index));
        self.tell(leader, Message::Ack { index });
    }

    fn acknowledged(&mut self, peer: u64, index: usize) {
        if let Some(progress) = self.progress(peer).filter(|it| index > it.matched) {
            *progress = Progress { matched: index, next: index + 1 };
            self.advance_commit();
        }
    }

    fn refused(&mut self, peer: u64, index: usize) {
        let is_current = |it: &&mut Progress| it.matched < index && index == it.next - 1;
        if let Some(progress) = self.progress(peer).filter(is_current) {
            progress.next = index;
            self.replicate(peer);
        }
    }

    fn advance_commit(&mut self) {
        let Role::Leader { followers } = &self.role else { return };
        let mut matched: Vec<usize> = followers.values().map(|it| it.matched).collect();
        matched.push(self.stable.log.len());
        matched.sort_unstable();
        let index = matched[matched.len() - self.majority()];
        // Figure 8
        if self.has((self.stable.term, index)) {
            self.commit_up_to(index);
        }
    }

    fn commit_up_to(&mut self, index: usize) {
        while self.commit < index {
            if let (_, Some(command)) = &self.stable.log[self.commit] {
                self.around.apply(command);
            }
            self.commit += 1;
        }
    }
}
