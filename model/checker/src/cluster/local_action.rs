//! The local actions of a server, which are all its actions except receiving a message, and the guards that enable
//! them.

use std::collections::BTreeSet;

use raft_core::{Index, NodeId, Term, VariantInput};
use raft_trace::Settings;

use super::server::Server;

/// A compact, `Copy` form of a server's action. It omits the server's id, the proposed command and the read id, which
/// `Used::complete` fills in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum LocalAction {
    ElectionTimeout,
    Heartbeat,
    LeaderSilent,
    CheckQuorum,
    TransferLeadership { to: NodeId },
    EndTransfer,
    ChangeMembers { voters: ServerSet, learners: ServerSet },
    Propose,
    Read,
    Sync { writes: usize },
    Apply,
    StartSnapshot,
    FinishSnapshot,
    Crash { writes_kept: usize, applied_kept: Index },
    Restart,
    Variant(VariantInput),
}

/// Returns the enabled local actions of a server in a fixed order, except for membership changes, which depend on the
/// bounds. Every input is enabled in every role, unless its purpose is to start a term above `max_term`.
pub(super) fn enabled(server: &Server, settings: &Settings, max_term: Term) -> Vec<LocalAction> {
    let Some(process) = &server.process else { return vec![LocalAction::Restart] };
    let node = &process.node;
    let has_next_term = node.current_term < max_term;
    let mut actions = Vec::with_capacity(16);
    actions.extend([LocalAction::Heartbeat, LocalAction::Propose, LocalAction::Read]);
    actions.extend([LocalAction::CheckQuorum, LocalAction::EndTransfer]);
    let targets = (1..=settings.servers).filter(|_| has_next_term).map(NodeId);
    actions.extend(targets.map(|to| LocalAction::TransferLeadership { to }));
    actions.extend((has_next_term || node.is_leader()).then_some(LocalAction::ElectionTimeout));
    actions.push(LocalAction::LeaderSilent);
    actions.extend(settings.variant_inputs().into_iter().map(LocalAction::Variant));
    let waiting = process.writes.len();
    actions.extend((1..=waiting).map(|writes| LocalAction::Sync { writes }));
    actions.extend(process.can_apply().then_some(LocalAction::Apply));
    actions.extend(server.can_start_snapshot().then_some(LocalAction::StartSnapshot));
    actions.extend(process.storing.is_some().then_some(LocalAction::FinishSnapshot));
    let mut disk = server.disk.clone();
    for writes_kept in 0..=waiting {
        let crash = |applied| LocalAction::Crash { writes_kept, applied_kept: Index(applied) };
        actions.extend(server.applied_after_crash(settings, &disk).map(crash));
        if let Some((_, write)) = process.writes.get(writes_kept) {
            disk.write(write);
        }
    }
    actions
}

/// A bit set of the servers n1 to n16. Unlike a `BTreeSet`, it lets [`LocalAction`] be `Copy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ServerSet(u16);

impl From<&BTreeSet<NodeId>> for ServerSet {
    fn from(servers: &BTreeSet<NodeId>) -> ServerSet {
        let known = (0..u16::BITS).filter(|bit| servers.contains(&NodeId(u64::from(*bit) + 1)));
        ServerSet(known.fold(0, |bits, bit| bits | 1 << bit))
    }
}

impl From<ServerSet> for BTreeSet<NodeId> {
    fn from(set: ServerSet) -> BTreeSet<NodeId> {
        let members = (0..u16::BITS).filter(|bit| set.0 & 1 << bit != 0);
        members.map(|bit| NodeId(u64::from(bit) + 1)).collect()
    }
}
