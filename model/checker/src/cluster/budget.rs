//! The bounds of a configuration, and the part of each that a run has used.

use std::collections::BTreeSet;

use raft_core::{Bytes, NodeId, ReadId, Term};
use raft_trace::{Action, Settings};
pub use raft_view::bounds::{ANY, number_or_any};
use serde::{Deserialize, Serialize};

use super::Cluster;
use super::local_action::{self, LocalAction};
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
    /// How many messages are on the network at once. An action that would send more is not possible.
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
    /// run proposes the k-th value. This is a symmetry reduction: the values stand for any
    /// distinct commands, so one order of them is enough.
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
        let local = bounds.local_actions(server, settings).into_iter();
        actions.extend(local.map(|action| used.complete(server.id, action)));
    }
    for envelope in cluster.network.keys() {
        if cluster.is_up(envelope.to) {
            actions.push(Action::Deliver(envelope.clone()));
        }
        actions.extend([Action::Drop(envelope.clone()), Action::Duplicate(envelope.clone())]);
    }
    actions.retain(|action| bounds.allow(used, action));
    actions
}

impl Bounds {
    /// Returns all actions that a server can do by itself, in a fixed order, with the requests of operators.
    pub(crate) fn local_actions(&self, server: &Server, settings: &Settings) -> Vec<LocalAction> {
        let mut actions = local_action::enabled(server, settings, Term(self.max_term));
        if let Some(leader) = server.node().filter(|node| node.is_leader()) {
            let now = (&leader.membership.voters, &leader.membership.learners);
            let asked = self.members.iter().map(|members| (&members.voters, &members.learners));
            actions.extend(asked.filter(|asked| *asked != now).map(|(voters, learners)| {
                LocalAction::ChangeMembers { voters: voters.into(), learners: learners.into() }
            }));
        }
        actions
    }

    /// Returns the counter of an action and its bound; none if the action is not counted.
    /// [`local_actions`](Bounds::local_actions) checks the bound on terms.
    fn budget<'u>(&self, used: &'u mut Used, action: &Action) -> Option<(&'u mut u8, u8)> {
        let unless_any = |counter: &'u mut u8, bound| (bound != ANY).then_some((counter, bound));
        match action {
            Action::Propose { .. } => Some((&mut used.proposals, self.proposals)),
            Action::Heartbeat { .. } => Some((&mut used.heartbeats, self.heartbeats)),
            Action::Read { .. } => Some((&mut used.reads, self.reads)),
            Action::ChangeMembers { .. } => Some((&mut used.changes, self.changes)),
            Action::Duplicate(_) => Some((&mut used.duplicates, self.duplicates)),
            Action::Crash { .. } => unless_any(&mut used.crashes, self.crashes),
            Action::StartSnapshot { .. } => unless_any(&mut used.snapshots, self.snapshots),
            Action::TransferLeadership { .. } => unless_any(&mut used.transfers, self.transfers),
            _ => None,
        }
    }

    /// Lets each action that may happen any number of times happen so often at most.
    pub fn limit_free_actions(&mut self, times: u8) {
        for bound in [&mut self.crashes, &mut self.snapshots, &mut self.transfers] {
            if *bound == ANY {
                *bound = times;
            }
        }
    }

    /// Returns the bounds for single runs over any network, in which messages and heartbeats hardly count.
    pub(crate) fn for_any_network(&self) -> Bounds {
        Bounds { heartbeats: u8::MAX, duplicates: u8::MAX, in_flight: usize::MAX, ..self.clone() }
    }

    /// Decides whether an action is still within the budgets.
    pub(crate) fn allow(&self, mut used: Used, action: &Action) -> bool {
        self.budget(&mut used, action).is_none_or(|(counter, bound)| *counter < bound)
    }

    /// Returns the counters after an action.
    pub(crate) fn count(&self, mut used: Used, action: &Action) -> Used {
        if let Some((counter, _)) = self.budget(&mut used, action) {
            *counter = counter.saturating_add(1);
        }
        used
    }
}

/// Returns the command of the proposal after `proposals` others: `a`, `b`, .. `z`, `a1`, ..
pub(crate) fn value(proposals: u8) -> Bytes {
    let letter = char::from(b'a' + proposals % 26);
    match proposals / 26 {
        0 => Bytes::from(letter.to_string().as_str()),
        round => Bytes::from(format!("{letter}{round}").as_str()),
    }
}
