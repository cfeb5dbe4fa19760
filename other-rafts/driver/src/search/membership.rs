//! Which servers decide, while the members change.
//!
//! Rafts differ here. They change by joint consensus or one server at a time, and they use a configuration when it is
//! in the log, or when it is applied. No check in this file may reject any safe way.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools as _;
use raft_core::{Membership, NodeId};
use raft_view::properties::committed_on_majority::Shortfall;

use crate::bounds::{Bounds, Members};
use crate::interface::common_view;
use crate::interface::view::{Role, View};
use crate::learning::transitions::State;
use crate::search::history::History;

/// Returns whether the latest configuration in a log has the voters for which the operator has asked.
pub(crate) fn shows(view: &View, asked: &Members) -> bool {
    let latest = view.log.iter().rev().find_map(|entry| entry.voters.as_ref());
    latest.is_some_and(|voters| ids(voters) == ids(&asked.voters))
}

/// Returns the voters that a leader counts alone, although they are not committed.
pub(crate) fn uncommitted_voters(
    leader: &raft_view::View<'_>,
    initial_members: &Membership,
) -> Option<BTreeSet<NodeId>> {
    let committed = leader.log.membership_at(leader.commit).map_or(initial_members, |it| it);
    let latest = &**leader.log.membership_at(leader.log.last().index)?;
    (latest != committed && !latest.is_joint() && !common_view::counts_when_applied(latest))
        .then(|| latest.voters.clone())
}

/// Returns whether a change of the members explains why an entry is on no majority of the latest committed voters.
pub(crate) fn allows(shortfall: &Shortfall, servers: u64, history: &History) -> bool {
    let committed = history.common.decided.iter().filter(|it| it.committed_in.is_some());
    let mut latest_first = committed.filter_map(|it| it.entry.membership()).rev();
    let latest = latest_first.next();
    let former =
        latest_first.next().map_or_else(|| initial_members(servers).voters, |it| it.voters.clone());
    let by_former = latest.is_some_and(|latest| {
        if common_view::counts_when_applied(latest) {
            shortfall.is_on_majority_of(&former)
        } else {
            !latest.is_joint() && shortfall.is_safe_by(&former)
        }
    });
    by_former || history.counted.iter().any(|voters| shortfall.is_safe_by(voters))
}

/// What a run has shown of the members, and views do not.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct KnownMembers {
    /// The members at the end of each snapshot that a server has, by its index; 0 is that of no snapshot.
    at_snapshots: BTreeMap<u64, Membership>,
    /// The members to which servers may change, although no entry says so.
    hidden: Vec<Membership>,
}

impl KnownMembers {
    pub(crate) fn new(servers: &[&State], history: &History, bounds: &Bounds) -> KnownMembers {
        if bounds.members.is_empty() {
            return KnownMembers::default();
        }
        let at = |index: u64| {
            let latest = history.decided(index)?.iter().rev().find_map(|it| it.entry.membership());
            Some((
                index,
                latest.map_or_else(|| initial_members(bounds.servers), |it| (**it).clone()),
            ))
        };
        let snapshots = servers.iter().map(|state| once_up(state).snapshot.index);
        KnownMembers {
            at_snapshots: snapshots.filter_map(at).collect(),
            hidden: history.hidden_changes.iter().map(|it| asked(&bounds.members[*it])).collect(),
        }
    }

    /// Returns the sets of places whose servers have to recover alone, the largest first: those with a majority of
    /// every configuration that one of them may use.
    pub(crate) fn majorities(&self, servers: &[&State], bounds: &Bounds) -> Vec<Vec<usize>> {
        let usable = |state: &&State| {
            let view = once_up(state);
            self.configurations(view, view.commit.min(view.applied), bounds)
        };
        let usable = servers.iter().map(usable).collect_vec();
        let decides = |up: &Vec<usize>| {
            let is_up = |id: NodeId| up.contains(&crate::learning::symmetry::place(id.0));
            let mut used = up.iter().flat_map(|place| &usable[*place]);
            !up.is_empty() && used.all(|members| members.has_majority(is_up))
        };
        let all = (0..servers.len()).powerset();
        all.filter(decides).sorted_by_key(|up| servers.len() - up.len()).collect()
    }

    /// Returns the configurations that a server may have at an index of its log, and those after it.
    pub(crate) fn configurations(
        &self,
        view: &View,
        index: u64,
        bounds: &Bounds,
    ) -> Vec<Membership> {
        let mut all = match self.at_snapshots.get(&view.snapshot.index) {
            Some(members) => vec![members.clone()],
            // The server has taken this snapshot during the recovery, or the members never change.
            None => {
                bounds.members.iter().map(asked).chain([initial_members(bounds.servers)]).collect()
            }
        };
        let entries = (view.snapshot.index + 1..).zip(&view.log);
        for (at, members) in entries.filter_map(|(at, it)| Some((at, common_view::membership(it)?)))
        {
            if at <= index {
                all.clear();
            }
            all.push(members);
        }
        all.extend(self.hidden.iter().cloned());
        all
    }
}

/// Returns the view with which a server begins a recovery.
fn once_up(state: &State) -> &View {
    if state.view.role == Role::Stopped { &state.restarted } else { &state.view }
}

/// Returns the members with which a cluster of so many servers begins.
pub(crate) fn initial_members(servers: u64) -> Membership {
    Membership::of_voters((1..=servers).map(NodeId).collect())
}

fn asked(Members { voters, learners }: &Members) -> Membership {
    Membership { learners: ids(learners), ..Membership::of_voters(ids(voters)) }
}

fn ids(servers: &[u64]) -> BTreeSet<NodeId> {
    servers.iter().copied().map(NodeId).collect()
}
