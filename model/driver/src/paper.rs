//! A driver's view as a server of the paper, so that properties, tables and pictures are those of raft-core.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::Arc;

use raft_checker::cluster::server::{Process, Server};
use raft_core::{
    Bytes, Config, DiskProgress, Index, LeaderStability, Leadership, Limits, Log, Membership, Node,
    NodeId, Pace, Payload, PersistentState, Progress, ReadRound, Snapshot, Term,
};

use crate::view::{Entry, Position, Role, View};

/// The context of members that count [when they are applied](Entry::when_applied).
const WHEN_APPLIED: &str = "when applied";

/// Returns an entry of the paper.
pub(crate) fn entry(entry: &Entry) -> raft_core::Entry {
    let payload = match (&entry.command, membership(entry)) {
        (Some(command), _) => Payload::Command(Bytes::from(command.as_str())),
        (None, Some(members)) => Payload::Membership(Arc::new(members)),
        (None, None) => Payload::Noop,
    };
    raft_core::Entry { term: Term(entry.term), payload }
}

/// Returns the members that an entry sets.
pub(crate) fn membership(entry: &Entry) -> Option<Membership> {
    let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
    Some(Membership {
        voters: ids(entry.voters.as_ref().filter(|_| entry.command.is_none())?),
        old_voters: ids(&entry.old_voters),
        learners: ids(&entry.learners),
        context: Bytes::from(if entry.when_applied { WHEN_APPLIED } else { "" }),
    })
}

/// Returns whether servers use these members only [when they have applied them](Entry::when_applied).
pub(crate) fn counts_when_applied(members: &Membership) -> bool {
    members.context.as_slice() == WHEN_APPLIED.as_bytes()
}

impl fmt::Display for Entry {
    /// Writes the entry as tables do: `a1`, `-2`, `{1,2}2`.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&raft_checker::notation::describe_entry(&entry(self)))
    }
}

impl fmt::Display for Position {
    /// Writes the position as tables do: `2@1` for index 2 of term 1, or `start`.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.index == 0 {
            out.write_str("start")
        } else {
            write!(out, "{}@{}", self.index, self.term)
        }
    }
}

/// Returns the log of a view.
fn log(view: &View) -> Log {
    let snapshot = Snapshot {
        last_included_index: Index(view.snapshot.index),
        last_included_term: Term(view.snapshot.term),
        handle: Bytes::empty(),
        membership: None,
    };
    Log::new(snapshot, view.log.iter().map(entry).collect())
}

/// Returns a server of the paper: as its view shows it now, with what a restart would find on its disk.
pub(crate) fn server(
    id: u64,
    founders: &BTreeSet<NodeId>,
    now: &View,
    restarted: &View,
    released_vote: Option<(Term, NodeId)>,
) -> Server {
    let disk = PersistentState {
        current_term: Term(restarted.term),
        voted_for: restarted.voted_for.map(NodeId),
        log: log(restarted),
    };
    let node = node(id, founders, now);
    let applied = usize::try_from(now.applied.saturating_sub(now.snapshot.index)).unwrap_or(0);
    let state_machine = node.log.entries().iter().take(applied).cloned().collect();
    let process = (now.role != Role::Stopped).then(|| Process {
        node,
        writes: VecDeque::new(),
        outbox: Vec::new(),
        apply_queue: VecDeque::new(),
        storing: None,
        memory: BTreeMap::new(),
    });
    Server { id: NodeId(id), disk, state_machine, process, released_vote }
}

fn node(id: u64, founders: &BTreeSet<NodeId>, view: &View) -> Node {
    let (limits, stability) = (Limits::default(), LeaderStability::off());
    let config = Config::new(NodeId(id), founders.clone(), limits, stability);
    let log = log(view);
    Node {
        membership: config.membership_at(&log, log.last_index()),
        config,
        current_term: Term(view.term),
        voted_for: view.voted_for.map(NodeId),
        log,
        disk: DiskProgress::default(),
        // Some Rafts begin at 0 after a restart, although their snapshot is committed.
        commit_index: Index(view.commit.max(view.snapshot.index)),
        last_applied: Index(view.applied),
        apply_requested: Index(view.applied),
        role: role(id, view),
    }
}

fn role(id: u64, view: &View) -> raft_core::Role {
    let itself = BTreeSet::from([NodeId(id)]);
    match view.role {
        Role::Follower | Role::Learner | Role::Stopped => {
            raft_core::Role::Follower { leader: view.leader.map(NodeId), in_contact: false }
        }
        Role::PreCandidate => raft_core::Role::PreCandidate { pre_votes: itself },
        Role::Candidate => raft_core::Role::Candidate { votes: itself },
        Role::Leader => {
            let progress = view.followers.iter().filter(|(follower, _)| **follower != id);
            let progress = progress.map(|(follower, known)| {
                // Raft-core stays above match_index. Others may send that entry again.
                let repeats_match = known.next_index == known.match_index;
                let progress = Progress {
                    next_index: Index(known.next_index + u64::from(repeats_match)),
                    match_index: Index(known.match_index),
                    pace: Pace::Probe,
                    acked_round: ReadRound::default(),
                };
                (NodeId(*follower), progress)
            });
            raft_core::Role::Leader(Leadership {
                followers: progress.collect(),
                read_round: ReadRound::default(),
                reads: VecDeque::new(),
                answered: BTreeSet::new(),
                transfer: None,
            })
        }
    }
}
