//! The state of a server, and the steps that all its roles share.

use std::collections::BTreeMap;
use std::mem::take;

use raft_driver::{Follower, Output, Role};
use serde::Serialize;

use crate::bug::Bug;
use crate::log::{Config, Log, Payload, Servers, Snapshot};
use crate::message::{Body, Message};
use crate::switches::Switches;

/// What survives a crash.
#[derive(Clone, Default, PartialEq, Serialize)]
pub(crate) struct Disk {
    pub(crate) term: u64,
    pub(crate) vote: Option<u64>,
    pub(crate) snapshot: Snapshot,
    pub(crate) log: Log,
    /// The index of the last change that it has applied. Only [`Bug::RestartForgetsChange`] writes it.
    pub(crate) applied_change: u64,
}

#[derive(Default)]
pub(crate) struct Node {
    pub(crate) id: u64,
    pub(crate) switches: Switches,

    pub(crate) term: u64,
    pub(crate) vote: Option<u64>,
    pub(crate) snapshot: Snapshot,
    pub(crate) log: Log,

    pub(crate) role: Role,
    /// The latest members in the log. They count at once, committed or not (thesis, 4.1).
    pub(crate) config: Config,
    /// What is committed is applied at once.
    pub(crate) commit: u64,
    /// The state machine.
    pub(crate) commands: Vec<String>,
    /// The leader that it has heard lately; with pre-vote only.
    pub(crate) leader: Option<u64>,
    /// Whether it is no voter, and yet a candidate with a worse log has asked for its vote.
    pub(crate) blocks_candidate: bool,
    /// The votes or pre-votes of a campaign, sorted.
    pub(crate) votes: Vec<u64>,

    pub(crate) followers: BTreeMap<u64, Follower>,
    /// Who has answered since the last check of the quorum; with pre-vote only.
    pub(crate) answered: Servers,
    /// The pending reads, each with the servers that have confirmed the leadership since it began.
    pub(crate) reads: BTreeMap<u64, Servers>,
    pub(crate) successor: Option<u64>,

    pub(crate) disk: Disk,
    /// The disk before each write of the present input.
    pub(crate) earlier_disks: Vec<Disk>,
    pub(crate) out: Output,
}

impl Node {
    pub(crate) fn has(&self, bug: Bug) -> bool {
        self.switches.bug == Some(bug)
    }

    pub(crate) fn leads(&self) -> bool {
        self.role == Role::Leader
    }

    pub(crate) fn is_voter(&self) -> bool {
        self.config.members.all_voters().contains(&self.id)
    }

    /// Until this holds, a leader may not know all that is committed (paper, 8).
    pub(crate) fn has_committed_in_term(&self) -> bool {
        self.log.term_at(self.commit) == Some(self.term)
    }

    pub(crate) fn send(&mut self, to: u64, body: Body) {
        let message = Message { term: self.term, body };
        let json = serde_json::to_string(&message).expect("a message has no maps");
        self.out.send(to, json).term(self.term).text(message.to_string());
    }

    /// Takes a role, and forgets what belonged to the last one.
    pub(crate) fn assume(&mut self, role: Role) {
        if self.leads() && self.has(Bug::StepdownRollback) {
            self.truncate_after(self.commit);
        }
        if !self.has(Bug::MatchSurvivesElection) {
            self.followers.clear();
        }
        for read in take(&mut self.reads).into_keys() {
            self.out.refuse_read(read);
        }
        self.votes.clear();
        self.answered.clear();
        (self.role, self.leader, self.successor) = (role, None, None);
    }

    pub(crate) fn commit_up_to(&mut self, index: u64) {
        while self.commit < index.min(self.log.last().index) {
            self.commit += 1;
            match self.log.entry(self.commit).map(|entry| &entry.payload) {
                Some(Payload::Command(command)) => self.commands.push(command.clone()),
                Some(Payload::Change(_)) => self.apply_change(self.commit),
                Some(Payload::Blank) | None => {}
            }
        }
    }
}
