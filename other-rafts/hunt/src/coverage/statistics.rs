//! Coverage statistics for the report.

use std::collections::BTreeMap;

use raft_driver::HostOutput;
use raft_view::obligations::whole_log::configurations;
use serde::Serialize;

use crate::cluster::{Cluster, Optional};
use crate::coverage::pairs::Pairs;
use crate::fuzz_target::Tally;
use crate::safety_oracle::ghost_state::log;

/// Totals and maxima over all random runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Reach {
    /// The number of runs.
    pub runs: u64,
    /// The total number of steps.
    pub steps: u64,
    /// The number of liveness checks, each of which stops all faults and waits for the cluster to recover.
    pub recoveries: u64,
    /// The largest cluster size.
    pub servers: u64,
    /// The highest term.
    pub terms: u64,
    /// The largest number of terms with a leader in one run.
    pub leaders: u64,
    /// The length of the longest log.
    pub entries: u64,
    /// The largest number of membership entries in one log.
    pub changes: u64,
    /// The number of runs discarded because multithreaded servers did not reproduce them.
    pub dropped: u64,
    /// The counts of replies to clients.
    pub replies: Tally,
    pub(crate) pairs: Pairs,
    /// For each optional input that was tried, whether it ever had a visible effect.
    #[serde(skip)]
    pub(crate) effects: BTreeMap<Optional, bool>,
}

impl Reach {
    pub(crate) fn count(&mut self, cluster: &Cluster, steps: u64, replies: Tally) {
        self.runs += 1;
        self.steps += steps;
        self.replies = self.replies.and(replies);
        self.servers = self.servers.max(cluster.size());
        self.leaders = self.leaders.max(cluster.ghost.tenures.len() as u64);
        for server in &cluster.ghost.servers {
            self.terms = self.terms.max(server.term.0);
            self.entries = self.entries.max(log(server).len() as u64);
            self.changes = self.changes.max(configurations(log(server)).count() as u64);
        }
    }

    /// Records which of the driver's declared features a response has used.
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
