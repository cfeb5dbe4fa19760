//! The state of a server, and the steps that all its roles share.

use std::collections::{BTreeMap, BTreeSet};

use raft_driver::{Follower, HostOutput, Output, Role};

use crate::bug::Bug;
use crate::job::Jobs;
use crate::log::{Config, Log, Servers, Snapshot};
use crate::message::{Body, Message};
use crate::parts::{Clock, Debts, Disk, Errors, Lease, Proposals, Reports, Window};
use crate::switches::Switches;

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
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
    pub(crate) commit: u64,
    /// The leader that it has heard lately; only with pre-vote, or with requests at any server.
    pub(crate) leader: Option<u64>,
    /// Whether a leader's lease may still rest on this server.
    pub(crate) backs_lease: bool,
    /// Whether it is no voter, and yet a candidate with a worse log has asked for its vote.
    pub(crate) blocks_candidate: bool,
    /// The votes or pre-votes of a campaign, sorted.
    pub(crate) votes: Vec<u64>,

    pub(crate) followers: BTreeMap<u64, Follower>,
    /// Who has answered since the last check of the quorum; with pre-vote only.
    pub(crate) answered: Servers,
    /// The pending reads, each with the servers that have confirmed the leadership since it began.
    pub(crate) reads: BTreeMap<u64, Servers>,
    /// The same reads in the order of their arrival, each with the server of its client; with requests at any server only.
    pub(crate) askers: Vec<(u64, u64)>,
    pub(crate) successor: Option<u64>,
    pub(crate) windows: BTreeMap<u64, Window>,
    pub(crate) lease: Lease,

    /// The state machine.
    pub(crate) commands: Vec<String>,
    pub(crate) applied: u64,
    /// The index up to which the state machine was told to apply.
    pub(crate) notified: u64,
    pub(crate) applies_unstored: bool,
    pub(crate) proposals: Proposals,
    /// The reads for which it has asked a leader.
    pub(crate) forwarded: BTreeSet<u64>,
    /// The reads that wait for the state machine, each with its index.
    pub(crate) read_indexes: BTreeMap<u64, u64>,

    /// The index of a snapshot of which it has all bytes. Only [`Bug::FailedLoadStuck`] keeps it.
    pub(crate) received_snapshot: Option<u64>,
    /// The successor that it has told to campaign. Only [`Bug::TransferBeforeStored`] keeps it.
    pub(crate) asked_successor: Option<u64>,
    /// Only [`Bug::PromotedLearnerKeepsRole`] keeps it.
    pub(crate) was_learner: bool,

    pub(crate) jobs: Jobs,
    pub(crate) errors: Errors,
    pub(crate) clock: Clock,
    pub(crate) reports: Reports,
    pub(crate) debts: Debts,
    /// The last index of each table of entries that waits to leave the memory.
    pub(crate) tables: BTreeSet<u64>,
    pub(crate) disk: Disk,
    /// The disk before each write of the present input.
    pub(crate) earlier_disks: Vec<Disk>,
    pub(crate) out: Output,
    /// What the host shows of the present input.
    pub(crate) told: HostOutput,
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
        if !self.has(Bug::FormerLeaderAppliesUnstored) {
            self.applies_unstored = false;
        }
        self.refuse_reads();
        self.windows.clear();
        (self.lease, self.asked_successor) = (Lease::default(), None);
        self.votes.clear();
        self.answered.clear();
        (self.role, self.leader, self.successor) = (role, None, None);
    }
}
