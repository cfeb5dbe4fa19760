//! The runs that a configuration permits, for checks that execute single runs instead of searching.

use std::mem::discriminant;

use itertools::Itertools as _;
use raft_core::Message;
use raft_trace::{Action, ClusterTrace, Envelope, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::cluster::budget::{Bounds, Used};

/// The runs with these settings that begin with the script and stay within the bounds. Commands and read ids are
/// arbitrary: a search fixes them only as a symmetry reduction.
#[derive(Clone, Debug)]
pub struct Scope {
    pub settings: Settings,
    pub bounds: Bounds,
    pub script: Vec<Action>,
}

impl Scope {
    /// Removes the limits on heartbeats, duplicates and messages in flight.
    pub fn over_any_network(self) -> Scope {
        Scope { bounds: self.bounds.for_any_network(), ..self }
    }

    /// Returns whether a trace is one of these runs, or a prefix of the script.
    pub fn contains(&self, trace: &ClusterTrace, protocol: &dyn Protocol) -> bool {
        if trace.settings != self.settings {
            return false;
        }
        let (mut cluster, mut used) = (Cluster::boot(&self.settings, protocol), Used::default());
        trace.actions.iter().enumerate().all(|(step, action)| {
            let scripted = self.script.get(step);
            let is_permitted = scripted.map_or_else(
                || self.permits((&cluster, used), protocol, action),
                |it| it == action,
            );
            used = self.bounds.count(used, action);
            let before = cluster.clone();
            is_permitted
                && cluster.act(&self.settings, protocol, action).is_ok()
                && (scripted.is_some()
                    || cluster.in_flight().count() <= self.bounds.in_flight
                        && self.allows_result(&before, action, &cluster))
        })
    }

    /// Adapts a randomly chosen action to the bounds. Returns it, preceded by the message losses that make room for
    /// its own messages, or nothing if the bounds forbid it. Without those losses, a small network would stay full of
    /// withheld messages. `random` selects among the alternatives.
    pub(super) fn fit(
        &self,
        (cluster, used): (&Cluster, Used),
        protocol: &dyn Protocol,
        mut action: Action,
        random: usize,
    ) -> Option<Vec<Action>> {
        if matches!(action, Action::ChangeMembers { .. }) {
            let mut changes = self.alike((cluster, used), protocol, &action);
            action = changes.swap_remove(random.checked_rem(changes.len())?);
        }
        self.permits((cluster, used), protocol, &action).then_some(())?;
        let is_added =
            matches!(action, Action::Deliver(Envelope { message: Message::Variant { .. }, .. }));
        if self.bounds.in_flight == usize::MAX && self.bounds.pending_writes.is_none() && !is_added
        {
            return Some(vec![action]);
        }
        let mut after = cluster.clone();
        after.act(&self.settings, protocol, &action).ok()?;
        self.allows_result(cluster, &action, &after).then_some(())?;
        let excess = after.in_flight().count().saturating_sub(self.bounds.in_flight);
        let mut others: Vec<&Envelope> = cluster.in_flight().collect();
        if let Action::Deliver(own) | Action::Duplicate(own) = &action {
            others.remove(others.iter().position(|it| *it == own)?);
        }
        let first = random.checked_rem(others.len()).unwrap_or(0);
        others.rotate_left(first);
        let losses = others.get(..excess)?.iter().map(|it| Action::Drop((*it).clone()));
        Some(losses.chain([action]).collect_vec())
    }

    fn allows_result(&self, before: &Cluster, action: &Action, after: &Cluster) -> bool {
        let mut servers = before.servers.iter().zip(&after.servers);
        servers.all(|(was, is)| {
            self.bounds.allow_writes(was, is) && self.bounds.allow_term(action, is)
        })
    }

    /// Returns whether the bounds permit an action, apart from the limits on messages in flight and on pending writes.
    fn permits(&self, state: (&Cluster, Used), protocol: &dyn Protocol, action: &Action) -> bool {
        let is_same = |enabled: &Action| match (enabled, action) {
            (Action::Propose { .. }, Action::Propose { .. })
            | (Action::Read { .. }, Action::Read { .. }) => true,
            _ => enabled == action,
        };
        self.bounds.allow(state.1, action)
            && (matches!(action, Action::Deliver(_) | Action::Drop(_) | Action::Duplicate(_))
                || self.alike(state, protocol, action).iter().any(is_same))
    }

    /// Returns the actions of the same kind that the server of `action` is offered.
    fn alike(
        &self,
        (cluster, used): (&Cluster, Used),
        protocol: &dyn Protocol,
        action: &Action,
    ) -> Vec<Action> {
        let Some(server) = action.server().and_then(|id| cluster.server(id)) else {
            return Vec::new();
        };
        let enabled = self.bounds.local_actions(server, &self.settings);
        let is_offered = |it: &Action| {
            discriminant(it) == discriminant(action) && self.bounds.offer(server, protocol, it)
        };
        enabled.into_iter().map(|it| used.complete(server.id, it)).filter(is_offered).collect()
    }
}
