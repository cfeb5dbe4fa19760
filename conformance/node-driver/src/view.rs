//! A node as a hunt sees it.

use std::collections::BTreeSet;

use raft_core::{NodeId, Payload};
use raft_driver::{Entry, Follower, Position, Role, View};
use raft_node::Locked as _;
use raft_testbed::server::Running;

use crate::commands::{self, Commands};

/// Returns the memory of a server: its node, and its state machine.
pub(crate) fn of(running: &Running<Commands>) -> View {
    let (node, state) = (running.replica.stepper().node(), running.reader.0.locked());
    let base = node.log.base();
    let mut view = View {
        term: node.current_term.0,
        voted_for: node.voted_for.map(|id| id.0),
        snapshot: Position { index: base.index.0, term: base.term.0 },
        log: node.log.entries().iter().map(entry).collect(),
        commit: node.commit_index.0,
        applied: state.applied.0,
        commands: state.commands.clone(),
        ..View::default()
    };
    if let Some(members) = node.log.membership_at(base.index) {
        view.set_snapshot_voters(&numbers(&members.voters), &numbers(&members.old_voters));
    }
    match &node.role {
        raft_core::Role::Follower { leader, .. } => view.leader = leader.map(|id| id.0),
        raft_core::Role::PreCandidate { .. } => view.role = Role::PreCandidate,
        raft_core::Role::Candidate { .. } => view.role = Role::Candidate,
        raft_core::Role::Leader(leadership) => {
            view.role = Role::Leader;
            for (id, known) in &leadership.followers {
                let (match_index, next_index) = (known.match_index.0, known.next_index.0);
                view.followers.insert(id.0, Follower { match_index, next_index });
            }
        }
    }
    view.more("role", &node.role);
    view
}

fn entry(entry: &raft_core::Entry) -> Entry {
    let term = entry.term.0;
    match &entry.payload {
        Payload::Noop => Entry::blank(term),
        Payload::Command(bytes) => Entry::command(term, commands::decode(bytes)),
        Payload::Membership(members) => Entry {
            voters: Some(numbers(&members.voters)),
            old_voters: numbers(&members.old_voters),
            learners: numbers(&members.learners),
            ..Entry::blank(term)
        },
    }
}

fn numbers(ids: &BTreeSet<NodeId>) -> Vec<u64> {
    ids.iter().map(|id| id.0).collect()
}
