//! The types of earlier releases, for programs that were written against them. Their `Feature` is exhaustive, so it lacks the
//! features that were added since.

#![allow(missing_docs)]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::environment::programs::Programs;
use crate::feature::{self, Kind, Target};
use crate::plan;
use crate::violation::Stop;

macro_rules! former_features {
    ($($name:ident)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Feature {
            $($name,)*
        }

        impl Feature {
            pub const ALL: &[Feature] = &[$(Feature::$name,)*];

            fn current(self) -> feature::Feature {
                match self { $(Feature::$name => feature::Feature::$name,)* }
            }
        }
    };
}

former_features! {
    IdempotencyKeys Reads Subscriptions Backups Snapshots ConsistencyChecks LargeState Learner
    TwoVersions Tls StrictDurability RelativePaths OwnDatabase Kill KillAll
    CrashAtFsync Pause Partition SlowDisk FailingDisk FullDisk NoDescriptors RollingRestart
    Transfer ReplaceServer ReplaceDisk MoveServer MoveAll Damage Scrub SelfHealing Divergence
    FullLog Poison Restore Import Recover Salvage OverwriteData RecoverBesideQuorum StartRemoved
    StartCopy StartSuperseded ReuseId SalvageBesideQuorum ReinitFounders
}

pub type Features = BTreeSet<Feature>;

impl Feature {
    pub fn kind(self) -> Kind {
        self.current().kind()
    }

    pub fn effect(self) -> &'static str {
        self.current().effect()
    }

    pub fn applies_to(self, target: Target) -> bool {
        self.current().applies_to(target)
    }

    fn of(current: feature::Feature) -> Option<Feature> {
        Feature::ALL.iter().copied().find(|it| it.current() == current)
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Plan {
    pub seed: u64,
    pub target: Target,
    pub features: Features,
}

impl Plan {
    pub fn new(seed: u64, target: Target, features: &Features) -> Plan {
        let features = features.iter().copied().filter(|it| it.applies_to(target)).collect();
        Plan { seed, target, features }
    }

    pub fn split(&self) -> [Plan; 2] {
        self.current().split().map(|plan::Plan { seed, target, features }| Plan {
            seed,
            target,
            features: features.into_iter().filter_map(Feature::of).collect(),
        })
    }

    fn current(&self) -> plan::Plan {
        let features = self.features.iter().map(|it| it.current()).collect();
        plan::Plan { seed: self.seed, target: self.target, features }
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Report {
    #[serde(flatten)]
    pub plan: Plan,
    pub rounds: usize,
    pub writes: u64,
    pub effects: BTreeMap<Feature, u64>,
    pub seconds: u64,
    pub stop: Option<Stop>,
    pub last_round: Features,
}

pub fn run(
    plan: Plan,
    programs: &Arc<Programs>,
    directory: &Path,
    is_cancelled: &dyn Fn() -> bool,
) -> Report {
    let crate::run::Report { rounds, writes, effects, seconds, stop, last_round, .. } =
        crate::run::run(plan.current(), programs, directory, is_cancelled);
    let effects = effects.into_iter().filter_map(|(it, count)| Some((Feature::of(it)?, count)));
    let last_round = last_round.into_iter().filter_map(Feature::of).collect();
    Report { plan, rounds, writes, effects: effects.collect(), seconds, stop, last_round }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_plan_is_split_into_its_own_features() {
        let whole = Plan::new(1, Target::Raftd, &Feature::ALL.iter().copied().collect());
        let [first, second] = whole.split();
        assert_eq!(&first.features | &second.features, whole.features);
    }
}
