//! Divides the steps of one profile (a topology plus a feature set) among the kinds of run. It counts steps rather than
//! time, so that the choice of runs is reproducible from the random seed.

use crate::cluster::FeatureSet;
use crate::generator::walk::Goal;

/// The percentage of steps for liveness checks (recovery attempts). Those within an isolation scenario count half.
const RECOVERY_SHARE: u64 = 30;

/// The percentage of steps for unguided runs, which reach states that no scenario targets.
const PLAIN_SHARE: u64 = 10;

/// The percentage of steps for isolation scenarios. A search for damage (`Goal::Damage`) uses a third of this share.
const ISOLATION_SHARE: u64 = 45;

/// The percentage of all steps for `scenarios::overlap`. A profile with simulated clocks gets twice this share. A profile
/// with neither clocks nor membership changes gets none.
const OVERLAP_SHARE: u64 = 20;

/// The percentage of all steps for `scenarios::late_job`. The first three shares above are percentages of the steps that
/// remain after overlap and late-job scenarios.
const LATE_JOB_SHARE: u64 = 15;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Unguided random steps from the initial cluster.
    Plain,
    /// One server is partitioned away, and later reconnected.
    Isolation,
    /// A few random moves (whole elections or replication rounds) from a seed of the corpus.
    Moves,
    /// Two activities overlap, such as a read and a membership change, and then the leader fails.
    Overlap,
    /// A background job stays pending while the cluster moves on.
    LateJob,
}

pub(super) struct Budget {
    pub(super) steps: u64,
    steps_in_recovery: u64,
    steps_by_kind: [u64; 5],
}

impl Budget {
    /// Returns a budget with `steps` already spent. A profile added late would otherwise get every run until it caught up.
    pub(super) fn starting_at(steps: u64) -> Budget {
        Budget { steps, steps_in_recovery: steps, steps_by_kind: [0; 5] }
    }

    pub(super) fn count(&mut self, kind: Kind, steps: u64, in_recovery: u64) {
        self.steps += steps;
        self.steps_by_kind[kind as usize] += steps;
        self.steps_in_recovery += match kind {
            Kind::Overlap | Kind::LateJob => 0,
            Kind::Isolation => in_recovery / 2,
            Kind::Plain | Kind::Moves => in_recovery,
        };
    }

    fn remaining_steps(&self) -> u64 {
        self.steps
            - self.steps_by_kind[Kind::Overlap as usize]
            - self.steps_by_kind[Kind::LateJob as usize]
    }

    pub(super) fn may_recover(&self) -> bool {
        self.steps_in_recovery <= self.remaining_steps() * RECOVERY_SHARE / 100
    }

    /// Chooses the kind of the next run: the first that is below its share.
    pub(super) fn due(&self, goal: Goal, features: FeatureSet, has_jobs: bool) -> Kind {
        let lacks = |kind, share| {
            let goes_first = matches!(kind, Kind::Overlap | Kind::LateJob);
            let all = if goes_first { self.steps } else { self.remaining_steps() };
            self.steps_by_kind[kind as usize] * 100 < all * share
        };
        let overlaps = if features.is_timed { 2 } else { u64::from(features.members) };
        match goal {
            Goal::Cause if lacks(Kind::Plain, PLAIN_SHARE) => Kind::Plain,
            Goal::Cause if lacks(Kind::Isolation, ISOLATION_SHARE) => Kind::Isolation,
            Goal::Cause if lacks(Kind::Overlap, overlaps * OVERLAP_SHARE) => Kind::Overlap,
            Goal::Cause if has_jobs && lacks(Kind::LateJob, LATE_JOB_SHARE) => Kind::LateJob,
            Goal::Damage if lacks(Kind::Isolation, ISOLATION_SHARE / 3) => Kind::Isolation,
            _ => Kind::Moves,
        }
    }
}
