//! The fairness assumption of the liveness properties, its settings, and the answers that a property can have.

use std::ops::{BitAnd, BitOr, BitOrAssign, Sub};
use std::sync::Arc;

use raft_core::quorum::Decision;
use raft_core::{Entry, Membership, Message, NodeId, Variant};
use raft_trace::{Envelope, Settings};
use raft_view::history::History;
use serde::{Deserialize, Serialize};

use crate::cluster::place;
use crate::cluster::rename::Renaming;
use crate::cluster::server::Server;
use crate::cluster::unfolded_server::unfolded;

/// The fairness assumption of every liveness property. `scheduler.rs` generates exactly the runs that satisfy it.
pub const FAIRNESS: &str = "Fairness: once the faults end, a majority stays up. Messages, writes and applies finish before \
    the next timeout. Leaders send heartbeats before an election timer runs out. Every timer that is not reset runs out, \
    in any order.";

/// The settings of the liveness properties: the table `[fairness]` of a configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Fairness {
    /// The orders in which messages may arrive once the faults end.
    pub deliveries: Deliveries,
    /// Whether every server restarts when the faults end. Otherwise a minority may stay down.
    pub all_up: bool,
    /// Whether `can-recover` must hold in every fair run even after a membership change. Otherwise probability 1 is
    /// enough in that case.
    pub every_run: bool,
    /// Whether it is enough for a liveness query to hold with probability 1. Otherwise it must hold in every fair run.
    #[serde(rename = "probability-1")]
    pub probability_1: bool,
}

/// The orders in which messages may arrive once the faults end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Deliveries {
    /// Every order of deliveries, writes and applies.
    #[default]
    Any,
    /// All messages in flight arrive, in any order, before any message sent in response to them. Unlike FIFO delivery,
    /// this is symmetric in the servers, so no verdict depends on server ids.
    Rounds,
}

/// The answer to a liveness property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Answer {
    /// The goal is reached in every fair run.
    EveryFairRun,
    /// A fair loop never reaches the goal, but random timers leave every such loop with probability 1.
    #[serde(rename = "probability-1")]
    ProbabilityOne,
    /// The goal is unreachable from some state, or a fair loop avoids a goal that must be reached in every fair run.
    Violated,
    /// The search could not decide.
    Undecided,
}

impl Answer {
    /// Returns the answer's name in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Answer::EveryFairRun => "every-fair-run",
            Answer::ProbabilityOne => "probability-1",
            Answer::Violated => "violated",
            Answer::Undecided => "undecided",
        }
    }
}

impl Fairness {
    /// Returns the settings for checking a single run, which has to be fast: every delivery order for up to three
    /// servers, and delivery in rounds for larger clusters.
    pub(crate) fn for_one_run(settings: &Settings) -> Fairness {
        let deliveries = if settings.servers <= 3 { Deliveries::Any } else { Deliveries::Rounds };
        Fairness { deliveries, ..Fairness::default() }
    }

    /// Returns whether a fair loop violates a liveness query even if random timers leave it.
    pub(crate) fn demands_every_run_of_queries(self) -> bool {
        self.every_run || !self.probability_1
    }

    /// Describes the fairness assumption under these settings, in full sentences for the user.
    pub fn assumption(self) -> String {
        let deliveries = match self.deliveries {
            Deliveries::Any => "Messages arrive in any order.",
            Deliveries::Rounds => {
                "Messages arrive only in rounds: none overtakes a message of an earlier round."
            }
        };
        let minority =
            if self.all_up { "No server stays down." } else { "A minority may stay down." };
        let request = if self.probability_1 {
            " Probability 1 is accepted, as `probability-1` requests."
        } else {
            ""
        };
        format!("{FAIRNESS} {deliveries} {minority}{request}")
    }

    /// Returns every set of servers that may stay up after the faults end, smallest first. Each set can elect and
    /// commit in every membership in `in_force`.
    pub(crate) fn live_sets(
        self,
        servers: usize,
        in_force: &[Arc<Membership>],
        variant: &Variant,
    ) -> Vec<Servers> {
        let all = Servers::first(servers);
        let mut sets: Vec<Servers> = (1..=all.0).map(Servers).collect();
        sets.retain(|live| live.can_decide(in_force, variant) && (*live == all || !self.all_up));
        sets.sort_by_key(|live| live.0.count_ones());
        sets
    }
}

/// Returns the memberships that may be in force: the latest committed membership, and every later membership in a log,
/// on a disk or in a message in flight. Messages count because a leader sends an entry before it is durable, so after a
/// crash the entry may exist only in a message.
pub(crate) fn may_be_in_force(
    servers: &[&Server],
    in_flight: &[&Envelope],
    history: &History,
) -> Vec<Arc<Membership>> {
    let founders = || {
        let ids = servers.iter().map(|server| server.id);
        let ids = ids.filter(|id| history.founders.is_empty() || history.founders.contains(id));
        Membership::of_voters(ids.collect()).into()
    };
    let mut all = vec![history.committed_membership().cloned().unwrap_or_else(founders)];
    let known = history.decided.iter().filter(|decided| decided.committed_in.is_some()).count();
    let logs = servers.iter().flat_map(|server| [server.log(), &server.disk.log]);
    for log in logs.filter(|log| log.membership_at(log.last_index()).is_some()) {
        all.extend(unfolded(log).iter().skip(known).filter_map(Entry::membership).cloned());
    }
    for Envelope { to, message, .. } in in_flight {
        // Skip requests from a term below the receiver's, because the receiver would reject them.
        if let Message::AppendEntries(request) = message
            && servers.get(place(*to)).is_some_and(|it| request.term >= it.current_term())
        {
            let later = (request.prev_log.index.0..).zip(&request.entries);
            let later = later.filter(|(before, _)| *before >= known as u64);
            all.extend(later.filter_map(|(_, entry)| entry.membership()).cloned());
        }
    }
    all
}

/// A set of servers, as a bit mask indexed by position in the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Servers(u8);

impl Servers {
    /// The size of the largest cluster whose fair runs can be searched.
    pub(crate) const MAX: usize = u8::BITS as usize;

    pub(crate) const NONE: Servers = Servers(0);

    pub(crate) fn only(place: usize) -> Servers {
        Servers(1 << place)
    }

    /// Returns the first `count` servers.
    pub(crate) fn first(count: usize) -> Servers {
        (0..count.min(Servers::MAX)).collect()
    }

    pub(crate) fn contains(self, place: usize) -> bool {
        place < Servers::MAX && self.0 >> place & 1 == 1
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) fn places(self) -> impl Iterator<Item = usize> + Clone {
        let rest = std::iter::successors(Some(self.0), |bits| Some(bits & bits.wrapping_sub(1)));
        rest.take_while(|bits| *bits != 0).map(|bits| bits.trailing_zeros() as usize)
    }

    pub(crate) fn ids(self) -> impl Iterator<Item = NodeId> + Clone {
        self.places().map(|place| NodeId(place as u64 + 1))
    }

    pub(super) fn renamed(self, renaming: &Renaming) -> Servers {
        self.ids().map(|id| place(renaming.id(id))).collect()
    }

    pub(super) fn can_decide(self, memberships: &[Arc<Membership>], variant: &Variant) -> bool {
        let is_live = |id| self.contains(place(id));
        // Reads and check quorum count a majority in every variant.
        memberships.iter().all(|members| {
            let can = |decision| variant.is_quorum(decision, members, is_live);
            members.has_majority(is_live) && can(Decision::Election) && can(Decision::Commit)
        })
    }
}

impl FromIterator<usize> for Servers {
    fn from_iter<I: IntoIterator<Item = usize>>(places: I) -> Servers {
        places.into_iter().map(Servers::only).fold(Servers::NONE, BitOr::bitor)
    }
}

impl BitOr for Servers {
    type Output = Servers;

    fn bitor(self, other: Servers) -> Servers {
        Servers(self.0 | other.0)
    }
}

impl BitOrAssign for Servers {
    fn bitor_assign(&mut self, other: Servers) {
        self.0 |= other.0;
    }
}

impl BitAnd for Servers {
    type Output = Servers;

    fn bitand(self, other: Servers) -> Servers {
        Servers(self.0 & other.0)
    }
}

impl Sub for Servers {
    type Output = Servers;

    fn sub(self, other: Servers) -> Servers {
        Servers(self.0 & !other.0)
    }
}
