//! Pairwise coverage. Features are usually tested alone, so bugs hide where two overlap.
//!
//! Two activities overlap, or *meet*, if the second begins after the first and no entry is committed in between.

use std::collections::BTreeMap;

use fastrand::Rng;
use raft_core::NodeId;
use raft_driver::{HostInput, Input};
use serde::{Serialize, Serializer};

use crate::cluster::{Capabilities, Cluster, Delivery, Feature, FeatureSet, Stimulus};

/// `Pairs::rare` picks the rarest of this many random pairs. The rarest of all may be impossible, and waste every run.
const DRAWS: usize = 3;

/// The use of a feature, or a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Activity {
    Command,
    Read,
    Transfer,
    /// A membership change that adds a voter.
    Promotion,
    /// Any other membership change.
    Change,
    Snapshot,
    Election,
    Restart,
    /// A lost or already delivered message arrives.
    LateMessage,
    SlowJob,
    /// Some servers are cut off from the leader for an election timeout.
    Partition,
}

impl Activity {
    pub(crate) fn possible(capabilities: &Capabilities, features: FeatureSet) -> Vec<Activity> {
        let all = [
            (Activity::Command, true),
            (Activity::Read, capabilities.has(Feature::Reads)),
            (Activity::Transfer, capabilities.has(Feature::Transfers)),
            (Activity::Promotion, features.members),
            (Activity::Change, features.members),
            (Activity::Snapshot, features.snapshots),
            (Activity::Election, true),
            (Activity::Restart, !capabilities.conventions.never_crashes),
            (Activity::LateMessage, !capabilities.conventions.is_ordered),
            (Activity::SlowJob, capabilities.has(Feature::Jobs)),
            (Activity::Partition, true),
        ];
        all.into_iter().filter_map(|(it, is_possible)| is_possible.then_some(it)).collect()
    }

    /// Returns the activity that a stimulus starts. Elections and partitions span several steps, and are counted elsewhere.
    pub(crate) fn of(cluster: &Cluster, server: u64, stimulus: &Stimulus) -> Option<Activity> {
        let votes = |id: &u64| cluster.members(server).is_voter(NodeId(*id));
        Some(match stimulus {
            Stimulus::Arrival(it)
                if cluster.network.envelopes[*it].delivery != Delivery::InFlight =>
            {
                Activity::LateMessage
            }
            Stimulus::Host(HostInput::Hold { .. }) => Activity::SlowJob,
            Stimulus::Local(input) => match &**input {
                Input::Propose { .. } => Activity::Command,
                Input::Read { .. } => Activity::Read,
                Input::Transfer { .. } => Activity::Transfer,
                Input::ChangeMembers { voters, .. } if voters.iter().all(votes) => Activity::Change,
                Input::ChangeMembers { .. } => Activity::Promotion,
                Input::Snapshot => Activity::Snapshot,
                Input::Restart { .. } => Activity::Restart,
                _ => return None,
            },
            _ => return None,
        })
    }
}

/// An ordered pair of activities. Runs in virtual time (`timed`) are counted separately, because only they can test leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Pair {
    pub(crate) first: Activity,
    pub(crate) second: Activity,
    pub(crate) timed: bool,
}

/// How often each pair has overlapped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pairs(BTreeMap<Pair, u64>);

impl Pairs {
    pub(crate) fn add(&mut self, pair: Pair, meetings: u64) {
        *self.0.entry(pair).or_default() += meetings;
    }

    pub(crate) fn rare(&self, of: &[Activity], timed: bool, rng: &mut Rng) -> Option<Pair> {
        let draw = |_| Some(Pair { first: *rng.choice(of)?, second: *rng.choice(of)?, timed });
        (0..DRAWS).filter_map(draw).min_by_key(|pair| self.0.get(pair))
    }

    pub(crate) fn and(mut self, other: &Pairs) -> Pairs {
        for (pair, meetings) in &other.0 {
            self.add(*pair, *meetings);
        }
        self
    }
}

impl Serialize for Pairs {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Row {
            #[serde(flatten)]
            pair: Pair,
            meetings: u64,
        }
        out.collect_seq(self.0.iter().map(|(&pair, &meetings)| Row { pair, meetings }))
    }
}

#[cfg(test)]
mod tests {
    use super::Activity::{Read, Transfer};
    use super::*;

    #[test]
    fn the_one_of_four_pairs_that_has_never_met_gets_most_runs_and_not_all() {
        let pair = |(first, second)| Pair { first, second, timed: true };
        let (mut pairs, mut rng) = (Pairs::default(), Rng::with_seed(1));
        for usual in [(Read, Read), (Read, Transfer), (Transfer, Transfer)] {
            pairs.add(pair(usual), 10);
        }
        let chosen = (0..1000).filter_map(|_| pairs.rare(&[Read, Transfer], true, &mut rng));
        assert!((500..700).contains(&chosen.filter(|it| *it == pair((Transfer, Read))).count()));
    }
}
