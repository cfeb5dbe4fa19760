//! Divides the steps of one profile among the kinds of run. It counts steps, not time, so a seed decides every run.

use crate::cluster::capabilities::{Capabilities, Feature, Theme};
use crate::generator::walk::Goal;

/// The share of the steps that attempts to recover may have, in percent. Those of an absence count half.
const RECOVERY_SHARE: u64 = 30;

/// The share of the steps that plain runs have, in percent. They reach what no move aims at.
const PLAIN_SHARE: u64 = 10;

/// The share of the steps that absences have, in percent. In runs for damage they have a third of it.
const ABSENCE_SHARE: u64 = 45;

/// The share of the steps that overlaps have, in percent, where the members change. Where time passes, they have twice
/// that. The shares above are of the other steps.
const OVERLAP_SHARE: u64 = 20;

/// The share of the steps that late jobs have, in percent, where a driver has jobs. Like overlaps, they take it first.
const LATE_JOB_SHARE: u64 = 15;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Single steps from the first cluster on.
    Plain,
    /// The absence of a server, and what follows from it.
    Absence,
    /// Some moves after a rare shape or a rare step.
    Moves,
    /// A rare pair of features, and a failover.
    Overlap,
    /// A job that waits while the cluster moves on.
    LateJob,
}

pub(super) struct Budget {
    pub(super) steps: u64,
    steps_in_recovery: u64,
    steps_by_kind: [u64; 5],
}

impl Budget {
    /// A profile that is added late starts level with the others, or it would get every run until it caught up.
    pub(super) fn starting_at(steps: u64) -> Budget {
        Budget { steps, steps_in_recovery: steps, steps_by_kind: [0; 5] }
    }

    pub(super) fn count(&mut self, kind: Kind, steps: u64, in_recovery: u64) {
        self.steps += steps;
        self.steps_by_kind[kind as usize] += steps;
        self.steps_in_recovery += match kind {
            Kind::Overlap | Kind::LateJob => 0,
            Kind::Absence => in_recovery / 2,
            Kind::Plain | Kind::Moves => in_recovery,
        };
    }

    /// Returns the steps without those of the kinds that take their share first.
    fn remaining_steps(&self) -> u64 {
        self.steps
            - self.steps_by_kind[Kind::Overlap as usize]
            - self.steps_by_kind[Kind::LateJob as usize]
    }

    pub(super) fn may_recover(&self) -> bool {
        self.steps_in_recovery <= self.remaining_steps() * RECOVERY_SHARE / 100
    }

    /// Returns the kind of run that has had less than its share.
    pub(super) fn due(&self, goal: Goal, theme: Theme, capabilities: &Capabilities) -> Kind {
        let lacks = |kind, share| {
            let goes_first = matches!(kind, Kind::Overlap | Kind::LateJob);
            let all = if goes_first { self.steps } else { self.remaining_steps() };
            self.steps_by_kind[kind as usize] * 100 < all * share
        };
        let overlaps = if theme.is_timed { 2 } else { u64::from(theme.members) };
        let has_jobs = capabilities.has(Feature::Jobs);
        match goal {
            Goal::Cause if lacks(Kind::Plain, PLAIN_SHARE) => Kind::Plain,
            Goal::Cause if lacks(Kind::Absence, ABSENCE_SHARE) => Kind::Absence,
            Goal::Cause if lacks(Kind::Overlap, overlaps * OVERLAP_SHARE) => Kind::Overlap,
            Goal::Cause if has_jobs && lacks(Kind::LateJob, LATE_JOB_SHARE) => Kind::LateJob,
            Goal::Damage if lacks(Kind::Absence, ABSENCE_SHARE / 3) => Kind::Absence,
            _ => Kind::Moves,
        }
    }
}
