//! The bounds of a configuration, and the part of each that a run has used.

use std::collections::BTreeSet;

use raft_core::{Bytes, NodeId, ReadId, Role, Term};
use raft_trace::{Action, Settings};
pub use raft_view::bounds::{ANY, number_or_any};
use serde::{Deserialize, Serialize};

use super::Cluster;
use super::local_action::LocalAction;
use super::server::Server;

/// The bounds of a configuration. They are guards inside the actions: an action beyond them is not
/// possible, and every state within them is visited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bounds {
    /// No election timeout leads beyond this term.
    #[serde(deserialize_with = "number_or_any::terms")]
    pub max_term: u64,
    /// How many commands clients propose.
    #[serde(deserialize_with = "number_or_any::entries")]
    pub proposals: u8,
    /// How often a leader's heartbeat timer runs out.
    pub heartbeats: u8,
    /// How many reads clients begin.
    #[serde(default, deserialize_with = "number_or_any::reads")]
    pub reads: u8,
    /// How many crashes happen, or [`ANY`]. Restarts are free.
    #[serde(default, with = "number_or_any")]
    pub crashes: u8,
    /// How many messages the network repeats.
    #[serde(default)]
    pub duplicates: u8,
    /// How many snapshots servers take by themselves, or [`ANY`]. Installing them is free.
    #[serde(default, with = "number_or_any")]
    pub snapshots: u8,
    /// How often an operator asks a leader to hand over, or [`ANY`].
    #[serde(default, with = "number_or_any")]
    pub transfers: u8,
    /// How often an operator asks a leader to replace the members of the cluster.
    #[serde(default, deserialize_with = "number_or_any::entries")]
    pub changes: u8,
    /// The members for which the operator asks.
    #[serde(default)]
    pub members: Vec<Members>,
    /// How many messages are on the network at once. Beyond that, what sends is not possible.
    pub in_flight: usize,
}

/// Members for which an operator asks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Members {
    /// The servers that should vote.
    pub voters: BTreeSet<NodeId>,
    /// The servers that should receive the log, and neither vote nor count.
    #[serde(default)]
    pub learners: BTreeSet<NodeId>,
}

/// The part of each budget that a run has used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Used {
    pub(crate) proposals: u8,
    pub(crate) heartbeats: u8,
    pub(crate) reads: u8,
    pub(crate) crashes: u8,
    pub(crate) duplicates: u8,
    pub(crate) snapshots: u8,
    #[serde(default)]
    pub(crate) transfers: u8,
    #[serde(default)]
    pub(crate) changes: u8,
}

impl Used {
    /// Returns an action in full, given that this much was used before it. The k-th proposal of a
    /// run proposes the k-th value. The values stand for any distinct commands, and numbering them
    /// in this order folds their symmetry.
    pub(crate) fn complete(self, server: NodeId, action: LocalAction) -> Action {
        match action {
            LocalAction::ElectionTimeout => Action::ElectionTimeout { server },
            LocalAction::Heartbeat => Action::Heartbeat { server },
            LocalAction::LeaderSilent => Action::LeaderSilent { server },
            LocalAction::CheckQuorum => Action::CheckQuorum { server },
            LocalAction::TransferLeadership { to } => Action::TransferLeadership { server, to },
            LocalAction::EndTransfer => Action::EndTransfer { server },
            LocalAction::ChangeMembers { voters, learners } => {
                let (voters, learners) = (voters.into(), learners.into());
                Action::ChangeMembers { server, voters, learners }
            }
            LocalAction::Propose => Action::Propose { server, command: value(self.proposals) },
            LocalAction::Read => Action::Read { server, id: ReadId(u64::from(self.reads) + 1) },
            LocalAction::Sync { writes } => Action::Sync { server, writes },
            LocalAction::Apply => Action::Apply { server },
            LocalAction::StartSnapshot => Action::StartSnapshot { server },
            LocalAction::FinishSnapshot => Action::FinishSnapshot { server },
            LocalAction::Crash { writes_kept, applied_kept } => {
                Action::Crash { server, writes_kept, applied_kept }
            }
            LocalAction::Restart => Action::Restart { server },
        }
    }

    /// Returns the counter of an action, if it has one.
    fn counter(&mut self, action: LocalAction) -> Option<&mut u8> {
        match action {
            LocalAction::Propose => Some(&mut self.proposals),
            LocalAction::Heartbeat => Some(&mut self.heartbeats),
            LocalAction::Read => Some(&mut self.reads),
            LocalAction::Crash { .. } => Some(&mut self.crashes),
            LocalAction::StartSnapshot => Some(&mut self.snapshots),
            LocalAction::TransferLeadership { .. } => Some(&mut self.transfers),
            LocalAction::ChangeMembers { .. } => Some(&mut self.changes),
            LocalAction::ElectionTimeout
            | LocalAction::LeaderSilent
            | LocalAction::CheckQuorum
            | LocalAction::EndTransfer
            | LocalAction::Sync { .. }
            | LocalAction::Apply
            | LocalAction::FinishSnapshot
            | LocalAction::Restart => None,
        }
    }
}

/// Returns all actions that are possible in a cluster within the bounds. Some of them may change
/// nothing.
pub(crate) fn possible(
    cluster: &Cluster,
    settings: &Settings,
    bounds: &Bounds,
    used: Used,
) -> Vec<Action> {
    let mut actions = Vec::new();
    for server in &cluster.servers {
        let local = bounds.local_actions(server, settings);
        let allowed = local.into_iter().filter(|action| bounds.allow(used, *action));
        actions.extend(allowed.map(|action| used.complete(server.id, action)));
    }
    let is_up = |id| cluster.server(id).is_some_and(|server| server.process.is_some());
    for envelope in cluster.network.keys() {
        if is_up(envelope.to) {
            actions.push(Action::Deliver(envelope.clone()));
        }
        actions.push(Action::Drop(envelope.clone()));
        if bounds.allow_duplicate(used) {
            actions.push(Action::Duplicate(envelope.clone()));
        }
    }
    actions
}

impl Bounds {
    /// Returns all actions that a server can do by itself, in a fixed order, with the requests of operators.
    pub(crate) fn local_actions(&self, server: &Server, settings: &Settings) -> Vec<LocalAction> {
        let mut actions = server.local_actions(settings, self.max_term());
        let node = server.process.as_ref().map(|process| &process.node);
        if let Some(node) = node.filter(|node| matches!(node.role, Role::Leader(_))) {
            let now = (&node.membership.voters, &node.membership.learners);
            let wanted =
                self.members.iter().filter(|members| now != (&members.voters, &members.learners));
            actions.extend(wanted.map(|members| {
                let (voters, learners) = ((&members.voters).into(), (&members.learners).into());
                LocalAction::ChangeMembers { voters, learners }
            }));
        }
        actions
    }

    pub(crate) fn max_term(&self) -> Term {
        Term(self.max_term)
    }

    /// Returns the bound on an action, if it has one. The bound on terms is checked elsewhere.
    fn bound(&self, action: LocalAction) -> Option<u8> {
        let Bounds { proposals, heartbeats, reads, crashes, snapshots, transfers, changes, .. } =
            *self;
        let mut bounds = Used {
            proposals,
            heartbeats,
            reads,
            crashes,
            duplicates: 0,
            snapshots,
            transfers,
            changes,
        };
        bounds.counter(action).copied()
    }

    /// Returns whether an action may happen any number of times. Then it is not counted.
    fn is_free(&self, action: LocalAction) -> bool {
        match action {
            LocalAction::Crash { .. } => self.crashes == ANY,
            LocalAction::StartSnapshot => self.snapshots == ANY,
            LocalAction::TransferLeadership { .. } => self.transfers == ANY,
            _ => false,
        }
    }

    /// Lets each action that may happen any number of times happen so often at most.
    pub(crate) fn limit_free_actions(&mut self, times: u8) {
        for bound in [&mut self.crashes, &mut self.snapshots, &mut self.transfers] {
            if *bound == ANY {
                *bound = times;
            }
        }
    }

    /// Decides whether an action is still within the budgets.
    pub(crate) fn allow(&self, mut used: Used, action: LocalAction) -> bool {
        match (self.bound(action), used.counter(action)) {
            (Some(bound), Some(count)) => self.is_free(action) || *count < bound,
            _ => true,
        }
    }

    /// Returns the counters after an action.
    pub(crate) fn count(&self, mut used: Used, action: LocalAction) -> Used {
        if !self.is_free(action)
            && let Some(count) = used.counter(action)
        {
            *count = count.saturating_add(1);
        }
        used
    }

    /// Returns the counters after an action of a run.
    pub(crate) fn count_action(&self, used: Used, action: &Action) -> Used {
        match local_action(action) {
            Some(local) => self.count(used, local),
            None if matches!(action, Action::Duplicate(_)) => {
                Used { duplicates: used.duplicates.saturating_add(1), ..used }
            }
            None => used,
        }
    }

    /// Decides whether the network may repeat one more message.
    pub(crate) fn allow_duplicate(&self, used: Used) -> bool {
        used.duplicates < self.duplicates
    }
}

/// Returns the local action behind an action of a trace, if it is one of a server.
fn local_action(action: &Action) -> Option<LocalAction> {
    match action {
        Action::ElectionTimeout { .. } => Some(LocalAction::ElectionTimeout),
        Action::Heartbeat { .. } => Some(LocalAction::Heartbeat),
        Action::LeaderSilent { .. } => Some(LocalAction::LeaderSilent),
        Action::CheckQuorum { .. } => Some(LocalAction::CheckQuorum),
        Action::TransferLeadership { to, .. } => Some(LocalAction::TransferLeadership { to: *to }),
        Action::EndTransfer { .. } => Some(LocalAction::EndTransfer),
        Action::ChangeMembers { voters, learners, .. } => {
            let (voters, learners) = (voters.into(), learners.into());
            Some(LocalAction::ChangeMembers { voters, learners })
        }
        Action::Propose { .. } => Some(LocalAction::Propose),
        Action::Read { .. } => Some(LocalAction::Read),
        Action::Sync { writes, .. } => Some(LocalAction::Sync { writes: *writes }),
        Action::Apply { .. } => Some(LocalAction::Apply),
        Action::StartSnapshot { .. } => Some(LocalAction::StartSnapshot),
        Action::FinishSnapshot { .. } => Some(LocalAction::FinishSnapshot),
        Action::Crash { writes_kept, applied_kept, .. } => {
            Some(LocalAction::Crash { writes_kept: *writes_kept, applied_kept: *applied_kept })
        }
        Action::Restart { .. } => Some(LocalAction::Restart),
        Action::Deliver(_) | Action::Drop(_) | Action::Duplicate(_) => None,
    }
}

/// Returns the command of the proposal after `proposals` others: `a`, `b`, .. `z`, `a1`, ..
fn value(proposals: u8) -> Bytes {
    let letter = char::from(b'a' + proposals % 26);
    match proposals / 26 {
        0 => Bytes::from(letter.to_string().as_str()),
        round => Bytes::from(format!("{letter}{round}").as_str()),
    }
}
