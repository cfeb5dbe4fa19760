//! A whole Raft that changes one server at a time (thesis, section 4.1), unlike raft-core. It has habits to choose.

use std::collections::{BTreeMap, BTreeSet};

use raft_driver::{Entry, Follower, Input, Output, Position, Raft, Role, Server, View};
use serde::{Deserialize, Serialize};

/// How the servers differ from the thesis, or their views from the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Habit {
    None,
    // Nothing is wrong with these.
    /// A configuration counts when it is committed. The view says so, or not.
    WhenCommitted {
        says_so: bool,
    },
    /// The view shows a change of the members as a no-op entry.
    HidesMembers,
    /// A leader sends the last entry that a follower has again.
    RepeatsMatch,
    /// A follower ignores candidates until its leader is silent, and no leader checks its quorum.
    StaysLoyal,
    // Bugs in the Raft.
    /// A snapshot has the latest members of the log, committed or not.
    SnapshotHasLatestMembers,
    /// A follower does not answer a snapshot whose entries it has committed.
    IgnoresOldSnapshot,
    /// A late refusal takes the next index below the match index.
    BelievesLateRefusal,
    /// Any number of servers may go in one change.
    ChangesMany,
    /// A leader commits what half of the voters have.
    CommitsByHalf,
    /// This change of the view is a bug in the driver, or none.
    Shows(Distortion),
}

/// What a driver makes of a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Distortion {
    Placeholder,
    /// The log begins with a no-op entry, and all indexes count it.
    CountedFirstEntry,
    NoOpAs(&'static str),
    EmptyVoters,
    NoApplied,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Snapshot {
    end: Position,
    commands: Vec<String>,
    voters: Vec<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
enum Message {
    AskVote(Position),
    Vote,
    Append { after: Position, entries: Vec<Entry>, commit: u64 },
    Install(Snapshot),
    Matched(u64),
    Refused(u64),
}

/// A server. Its term, vote, snapshot and log are stored at once.
#[derive(Default)]
pub(crate) struct Node {
    habit: Option<Habit>,
    id: u64,
    term: u64,
    vote: Option<u64>,
    snapshot: Snapshot,
    log: Vec<Entry>,
    commit: u64,
    role: Role,
    is_loyal: bool,
    votes: BTreeSet<u64>,
    followers: BTreeMap<u64, Follower>,
}

impl Raft for Habit {
    type Server = Node;

    fn start(&self, id: u64, servers: &[u64]) -> Node {
        let snapshot = Snapshot { voters: servers.to_vec(), ..Snapshot::default() };
        Node { habit: Some(*self), id, snapshot, ..Node::default() }
    }
}

impl Server for Node {
    fn input(&mut self, input: &Input, out: &mut Output) {
        match input {
            Input::Receive { from, message, .. } => {
                let (term, message) = serde_json::from_str(message).unwrap();
                self.receive(*from, term, message, out);
            }
            Input::ElectionTimeout => self.campaign(out),
            Input::Heartbeat => self.replicate(out),
            Input::Propose { command } => self.append(Entry::command(self.term, command), out),
            Input::ChangeMembers { voters, learners } if learners.is_empty() => {
                self.change(voters, out);
            }
            Input::Snapshot => self.take_snapshot(),
            Input::LeaderSilent => self.is_loyal = false,
            Input::Restart { .. } => {
                self.take_role(Role::Follower);
                self.commit = self.snapshot.end.index;
            }
            _ => {}
        }
    }

    fn view(&self) -> View {
        let mut view = View {
            term: self.term,
            voted_for: self.vote,
            role: self.role,
            snapshot: self.snapshot.end,
            log: self.log.clone(),
            commit: self.commit,
            applied: self.commit,
            commands: self.commands(),
            followers: self.followers.clone(),
            disk: Some(format!("{:?}", (&self.snapshot, &self.log))),
            ..View::default()
        };
        view.more("votes", &(&self.votes, self.is_loyal));
        match self.habit {
            Some(Habit::HidesMembers) => view.log.iter_mut().for_each(|it| it.voters = None),
            Some(Habit::Shows(distortion)) => distortion.apply(&mut view),
            _ => {}
        }
        view
    }
}

impl Distortion {
    fn apply(self, view: &mut View) {
        let no_ops = view.log.iter_mut().filter(|entry| entry.command.is_none());
        match self {
            Distortion::NoOpAs(text) => no_ops.for_each(|it| it.command = Some(text.to_owned())),
            Distortion::EmptyVoters => no_ops.for_each(|it| it.voters = Some(Vec::new())),
            Distortion::NoApplied => view.applied = 0,
            Distortion::Placeholder => view.log.insert(0, Entry::blank(0)),
            Distortion::CountedFirstEntry => {
                view.log.insert(0, Entry::blank(0));
                (view.commit, view.applied) = (view.commit + 1, view.applied + 1);
            }
        }
    }
}

impl Node {
    fn has(&self, habit: Habit) -> bool {
        self.habit == Some(habit)
    }

    /// Returns the entries after the snapshot, up to an index.
    fn up_to(&self, index: u64) -> &[Entry] {
        &self.log[..usize::try_from(index - self.snapshot.end.index).unwrap()]
    }

    fn end(&self) -> u64 {
        self.snapshot.end.index + self.log.len() as u64
    }

    fn position(&self, index: u64) -> Position {
        self.up_to(index).last().map_or(self.snapshot.end, |it| Position { index, term: it.term })
    }

    fn holds(&self, position: Position) -> bool {
        position.index <= self.end() && self.position(position.index) == position
    }

    fn commands(&self) -> Vec<String> {
        let later = self.up_to(self.commit).iter().filter_map(|entry| entry.command.clone());
        self.snapshot.commands.iter().cloned().chain(later).collect()
    }

    fn voters_at(&self, index: u64) -> &Vec<u64> {
        let latest = self.up_to(index).iter().rev().find_map(|entry| entry.voters.as_ref());
        latest.unwrap_or(&self.snapshot.voters)
    }

    fn voters(&self) -> &Vec<u64> {
        let waits = matches!(self.habit, Some(Habit::WhenCommitted { .. }));
        self.voters_at(if waits { self.commit } else { self.end() })
    }

    fn is_changing(&self) -> bool {
        self.log[self.up_to(self.commit).len()..].iter().any(|entry| entry.voters.is_some())
    }

    /// Returns whether the server is out, and knows that this is committed.
    fn is_removed(&self) -> bool {
        !self.voters().contains(&self.id) && !self.is_changing()
    }

    fn send(&self, to: u64, message: &Message, out: &mut Output) {
        out.send(to, serde_json::to_string(&(self.term, message)).unwrap()).term(self.term);
    }

    fn take_role(&mut self, role: Role) {
        (self.role, self.is_loyal) = (role, false);
        self.votes.clear();
        self.followers.clear();
    }

    fn receive(&mut self, from: u64, term: u64, message: Message, out: &mut Output) {
        if self.is_loyal && matches!(message, Message::AskVote(_)) {
            return;
        }
        if term > self.term {
            (self.term, self.vote) = (term, None);
            self.take_role(Role::Follower);
        }
        match message {
            Message::Append { .. } | Message::Install(_) if term < self.term => {
                self.send(from, &Message::Refused(0), out);
            }
            _ if term < self.term => {}
            Message::AskVote(theirs) => {
                let own = self.position(self.end());
                let is_up_to_date = (theirs.term, theirs.index) >= (own.term, own.index);
                if is_up_to_date && *self.vote.get_or_insert(from) == from {
                    self.send(from, &Message::Vote, out);
                }
            }
            Message::Vote => self.count_vote(from, out),
            Message::Append { after, entries, commit } => {
                self.take_role(Role::Follower);
                self.is_loyal = self.has(Habit::StaysLoyal);
                let answer = self.follow(after, entries, commit);
                self.send(from, &answer, out);
            }
            Message::Install(snapshot) => self.install(from, snapshot, out),
            Message::Matched(index) => self.note_match(from, index, out),
            Message::Refused(index) => {
                let believes = self.has(Habit::BelievesLateRefusal);
                if let Some(known) = self.followers.get_mut(&from).filter(|_| index > 0)
                    && (believes || index > known.match_index)
                {
                    known.next_index = known.next_index.min(index);
                }
            }
        }
    }

    fn campaign(&mut self, out: &mut Output) {
        if self.is_removed() {
            return;
        }
        (self.term, self.vote) = (self.term + 1, Some(self.id));
        self.take_role(Role::Candidate);
        for peer in self.voters().iter().filter(|id| **id != self.id) {
            self.send(*peer, &Message::AskVote(self.position(self.end())), out);
        }
        self.count_vote(self.id, out);
    }

    fn count_vote(&mut self, from: u64, out: &mut Output) {
        if self.role == Role::Candidate {
            self.votes.insert(from);
            let votes = self.voters().iter().filter(|id| self.votes.contains(id)).count();
            if 2 * votes > self.voters().len() {
                self.take_role(Role::Leader);
                self.append(Entry::blank(self.term), out);
            }
        }
    }

    fn change(&mut self, voters: &[u64], out: &mut Output) {
        let [old, new] = [self.voters().as_slice(), voters].map(BTreeSet::from_iter);
        let changed = old.symmetric_difference(&new).count();
        let is_settled = self.position(self.commit).term == self.term && !self.is_changing();
        if is_settled && (changed == 1 || (changed > 1 && self.has(Habit::ChangesMany))) {
            let when_applied = self.has(Habit::WhenCommitted { says_so: true });
            let voters = Some(voters.to_vec());
            self.append(Entry { voters, when_applied, ..Entry::blank(self.term) }, out);
        }
    }

    fn append(&mut self, entry: Entry, out: &mut Output) {
        self.log.push(entry);
        self.advance_commit(out);
        self.replicate(out);
    }

    fn replicate(&mut self, out: &mut Output) {
        if self.role != Role::Leader {
            return;
        }
        for peer in self.voters().clone().into_iter().filter(|id| *id != self.id) {
            let first = Follower { match_index: 0, next_index: self.end() };
            let after = self.followers.entry(peer).or_insert(first).next_index.max(1) - 1;
            let message = if after < self.snapshot.end.index {
                Message::Install(self.snapshot.clone())
            } else {
                let entries = self.log[self.up_to(after).len()..].to_vec();
                Message::Append { after: self.position(after), entries, commit: self.commit }
            };
            self.send(peer, &message, out);
        }
    }

    fn follow(&mut self, after: Position, entries: Vec<Entry>, commit: u64) -> Message {
        let base = self.snapshot.end.index;
        if after.index >= base && !self.holds(after) {
            return Message::Refused(after.index);
        }
        let end = after.index + entries.len() as u64;
        for (index, entry) in (after.index + 1..).zip(entries) {
            if index > base && !self.holds(Position { index, term: entry.term }) {
                self.log.truncate(self.up_to(index - 1).len());
                self.log.push(entry);
            }
        }
        self.commit = self.commit.max(commit.min(end));
        Message::Matched(end)
    }

    fn note_match(&mut self, from: u64, index: u64, out: &mut Output) {
        let next_index = index + u64::from(!self.has(Habit::RepeatsMatch));
        if let Some(known) = self.followers.get_mut(&from).filter(|it| it.match_index < index) {
            *known = Follower { match_index: index, next_index };
            self.advance_commit(out);
        }
    }

    fn advance_commit(&mut self, out: &mut Output) {
        let is_committed = |index: &u64| {
            let has = |id: &&u64| {
                **id == self.id || self.followers.get(id).is_some_and(|it| it.match_index >= *index)
            };
            let holders = self.voters().iter().filter(has).count();
            self.position(*index).term == self.term
                && 2 * holders + usize::from(self.has(Habit::CommitsByHalf)) > self.voters().len()
        };
        self.commit = (self.commit + 1..=self.end()).rfind(is_committed).unwrap_or(self.commit);
        if self.is_removed() {
            self.replicate(out);
            self.take_role(Role::Follower);
        }
    }

    fn take_snapshot(&mut self) {
        let latest = self.has(Habit::SnapshotHasLatestMembers);
        let voters = self.voters_at(if latest { self.end() } else { self.commit }).clone();
        let (end, commands) = (self.position(self.commit), self.commands());
        self.log.drain(..self.up_to(self.commit).len());
        self.snapshot = Snapshot { end, commands, voters };
    }

    fn install(&mut self, from: u64, snapshot: Snapshot, out: &mut Output) {
        self.take_role(Role::Follower);
        let end = snapshot.end;
        if end.index > self.commit {
            let replaced =
                if self.holds(end) { self.up_to(end.index).len() } else { self.log.len() };
            self.log.drain(..replaced);
            (self.snapshot, self.commit) = (snapshot, end.index);
        } else if self.has(Habit::IgnoresOldSnapshot) {
            return;
        }
        self.send(from, &Message::Matched(end.index), out);
    }
}
