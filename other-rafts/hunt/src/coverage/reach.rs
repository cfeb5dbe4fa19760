//! How far the long runs of a hunt have come.

use std::collections::BTreeMap;

use raft_driver::HostOutput;
use raft_view::obligations::whole_log::configurations;
use serde::Serialize;

use crate::cluster::Cluster;
use crate::cluster::capabilities::Optional;
use crate::coverage::pairs::Pairs;
use crate::safety_oracle::ledger::log;
use crate::target::tally::Tally;

/// Sums over all long runs, and the most that one of them has had.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Reach {
    /// The number of runs.
    pub runs: u64,
    /// The number of their steps.
    pub steps: u64,
    /// The number of attempts to recover.
    pub recoveries: u64,
    /// The most servers.
    pub servers: u64,
    /// The highest term.
    pub terms: u64,
    /// The most terms with a leader.
    pub leaders: u64,
    /// The longest log.
    pub entries: u64,
    /// The most configurations in a log.
    pub changes: u64,
    /// The number of runs that were dropped, because servers with threads of their own did not repeat them.
    pub dropped: u64,
    /// The replies to clients.
    pub replies: Tally,
    pub(crate) pairs: Pairs,
    /// The optional inputs that were given, and whether one has ever had an effect that others could see.
    #[serde(skip)]
    pub(crate) effects: BTreeMap<Optional, bool>,
}

impl Reach {
    /// Counts a run that has ended with this cluster.
    pub(crate) fn count(&mut self, cluster: &Cluster, steps: u64, replies: Tally) {
        self.runs += 1;
        self.steps += steps;
        self.replies = self.replies.and(replies);
        self.servers = self.servers.max(cluster.size());
        self.leaders = self.leaders.max(cluster.ledger.reigns.len() as u64);
        for server in &cluster.ledger.servers {
            self.terms = self.terms.max(server.term.0);
            self.entries = self.entries.max(log(server).len() as u64);
            self.changes = self.changes.max(configurations(log(server)).count() as u64);
        }
    }

    /// Notes the offers that a host has made good in a step.
    pub(crate) fn note(&mut self, host: &HostOutput) {
        let shown = [
            (Optional::JOBS, !host.jobs.is_empty()),
            (Optional::FALLIBLE, !host.fallible.is_empty()),
            (Optional::DONE, !host.done.is_empty()),
            (Optional::TIMER, host.timer.is_some()),
        ];
        self.effects.extend(shown.into_iter().filter(|(_, is_shown)| *is_shown));
    }

    pub(crate) fn and(mut self, other: Reach) -> Reach {
        for (name, has_effect) in other.effects {
            *self.effects.entry(name).or_default() |= has_effect;
        }
        Reach {
            runs: self.runs + other.runs,
            steps: self.steps + other.steps,
            recoveries: self.recoveries + other.recoveries,
            servers: self.servers.max(other.servers),
            terms: self.terms.max(other.terms),
            leaders: self.leaders.max(other.leaders),
            entries: self.entries.max(other.entries),
            changes: self.changes.max(other.changes),
            dropped: self.dropped + other.dropped,
            replies: self.replies.and(other.replies),
            pairs: self.pairs.and(&other.pairs),
            effects: self.effects,
        }
    }
}
