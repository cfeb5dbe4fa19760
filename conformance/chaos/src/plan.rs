//! The choice of what each run exercises (swarm testing: a feature that is always on can hide another's bug).

use itertools::Itertools as _;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde::Serialize;

use crate::feature::{Feature, Features, Kind, Target};

/// A run with few features repeats them, up to this many rounds.
const MIN_ROUNDS: usize = 10;

/// The input of one run. Timing also affects a run, so a plan does not repeat it exactly.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Plan {
    /// The seed of the operator's and the clients' choices.
    pub seed: u64,
    /// The kind of cluster.
    pub target: Target,
    /// What is switched on.
    pub features: Features,
}

impl Plan {
    /// Returns a plan with all of `features` that the target has.
    pub fn new(seed: u64, target: Target, features: &Features) -> Plan {
        let features = features.iter().copied().filter(|it| it.applies_to(target)).collect();
        Plan { seed, target, features }
    }

    /// Returns two plans with random subsets of the features, and consecutive seeds. Each feature is in at least one.
    pub fn split(&self) -> [Plan; 2] {
        let mut random = SmallRng::seed_from_u64(self.seed);
        let mut features = self.features.iter().copied().collect_vec();
        features.shuffle(&mut random);
        features.sort_by_key(|it| it.kind() as u8);
        let mut plans =
            [0, 1].map(|it| Plan::new(self.seed.wrapping_add(it), self.target, &Features::new()));
        for (number, feature) in features.into_iter().enumerate() {
            plans[number % 2].features.insert(feature);
            // A setting takes no time, and bugs are where several meet.
            if feature.kind() == Kind::Setting && random.random_ratio(2, 5) {
                plans[1 - number % 2].features.insert(feature);
            }
        }
        plans
    }

    /// Returns the feature of each round. Some procedures come twice in a row.
    pub(crate) fn rounds(&self, random: &mut SmallRng) -> Vec<Option<Feature>> {
        let mut features = self.features.iter().copied().filter(|it| it.has_round()).collect_vec();
        if features.is_empty() {
            return vec![None; MIN_ROUNDS];
        }
        let mut rounds = Vec::new();
        while rounds.len() < MIN_ROUNDS {
            features.shuffle(random);
            for feature in &features {
                let is_repeated = feature.kind() != Kind::Fault && random.random_ratio(1, 6);
                // That round would only begin again with a new cluster.
                let is_repeated = is_repeated && *feature != Feature::WipeMajority;
                rounds.extend(std::iter::repeat_n(Some(*feature), 1 + usize::from(is_repeated)));
            }
        }
        rounds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn everything(seed: u64) -> Plan {
        Plan::new(seed, Target::DiskDiscovery, &Feature::ALL.iter().copied().collect())
    }

    #[test]
    fn two_runs_together_have_every_feature() {
        for whole in (0..50).map(everything) {
            let [first, second] = whole.split();
            assert_eq!(&first.features | &second.features, whole.features);
        }
    }

    #[test]
    fn every_two_features_meet_in_some_run() {
        let plans = (0..50).flat_map(|seed| everything(seed).split()).collect_vec();
        let all = everything(0).features;
        for (one, other) in itertools::iproduct!(&all, &all) {
            let meet = |it: &Plan| it.features.contains(one) && it.features.contains(other);
            assert!(plans.iter().any(meet), "{one} and {other}");
        }
    }

    #[test]
    fn every_procedure_comes_twice_in_a_row_in_some_run() {
        let (plan, mut random) = (everything(0), SmallRng::seed_from_u64(0));
        let runs = (0..80).map(|_| plan.rounds(&mut random)).collect_vec();
        for feature in plan.features.iter().filter(|it| it.kind() == Kind::Procedure) {
            assert!(runs.iter().flat_map(|it| it.windows(2)).any(|it| it == [Some(*feature); 2]));
        }
    }
}
