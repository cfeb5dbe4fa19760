//! Measures how far the servers of a cluster resemble those that take part in a known step.
//!
//! The step comes from an enumeration, so no run need reach its exact state. But a bug depends on a few *traits* of that state,
//! such as a snapshot or a joint configuration, and a run can collect them one after the other.

use raft_core::{Entry, Index, Input, Membership, Message, Node, Role, Snapshot};
use raft_steps::{Case, Stimulus};

use crate::cluster::server::{Server, leadership};

/// The traits of a step's server, and of the leader whose request it gets, with one bit each.
#[derive(Clone, Copy)]
pub(super) struct Likeness([u32; 2]);

impl Likeness {
    pub(super) fn to(case: &Case) -> Likeness {
        let of_sender = match &case.stimulus {
            Stimulus::Input(Input::Receive { message, .. }, log) if !log.is_empty() => {
                let snapshot = if let Message::InstallSnapshot(it) = message {
                    &it.snapshot
                } else {
                    &Snapshot::none()
                };
                shown_in_request(
                    true,
                    snapshot,
                    log.iter().rev().find_map(Entry::membership).map(|it| &**it),
                )
            }
            _ => 0,
        };
        Likeness([traits(&case.server.node), of_sender])
    }

    /// Counts the traits that the most similar servers have.
    pub(super) fn of(self, servers: &mut dyn Iterator<Item = &Server>) -> u32 {
        let mut most = [0; 2];
        for traits in servers.filter_map(Server::node).map(traits) {
            for (most, wanted) in most.iter_mut().zip(self.0) {
                *most = (traits & wanted).count_ones().max(*most);
            }
        }
        most.iter().sum()
    }
}

fn traits(node: &Node) -> u32 {
    let (leads, entries) = (leadership(node), node.log.entries());
    let own = bits([
        matches!(node.role, Role::Candidate { .. } | Role::PreCandidate { .. }),
        leads.is_some_and(|it| it.transfer.is_some()),
        leads.is_some_and(|it| !it.reads.is_empty()),
        node.is_changing_members(),
        !node.membership.voters.contains(&node.id()),
        entries.first().is_some_and(|it| it.term < node.current_term),
        node.commit_index > Index::ZERO,
        node.commit_index < node.log.last_index(),
        node.last_applied < node.commit_index,
        node.durable_index() < node.log.last_index(),
    ]);
    own << 8 | shown_in_request(leads.is_some(), node.log.snapshot(), Some(&node.membership))
}

/// Returns the traits that a request shows of its sender.
fn shown_in_request(leads: bool, snapshot: &Snapshot, latest: Option<&Membership>) -> u32 {
    let (compacted, has_learners) =
        (snapshot.membership.as_deref(), |it: &Membership| !it.learners.is_empty());
    bits([
        leads,
        snapshot.last_included_index > Index::ZERO,
        compacted.is_some(),
        compacted.is_some_and(Membership::is_joint),
        compacted.is_some_and(has_learners),
        latest.is_some_and(Membership::is_joint),
        latest.is_some_and(has_learners),
    ])
}

fn bits<const N: usize>(flags: [bool; N]) -> u32 {
    flags.into_iter().fold(0, |all, it| all << 1 | u32::from(it))
}
