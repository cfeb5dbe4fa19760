//! Makes a run that fails short and simple.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use proptest::test_runner::Config;
use raft_checker::runs::lenient::{LenientRun, Violation};
use raft_core::{Index, LeaderStability};
use raft_support::shrink::delta_debug;
use raft_trace::{Action, ApplyMode, ClusterTrace, DiskMode, Settings};

/// Decides whether a run may take the place of the one that failed.
pub type Admits<'a> = &'a dyn Fn(&ClusterTrace) -> bool;

/// Returns an admitted run with the same kind of violation, from which no action can be left out, unless proptest's
/// limits on shrinking are reached first. It does without slow disks, slow state machines, pre-vote and check quorum
/// where it can.
pub fn shrink<'a>(run: LenientRun<'a>, admits: Admits<'_>) -> LenientRun<'a> {
    let mut shrinking = Shrinking { run, admits, budget: Budget::of_proptest() };
    shrinking.leave_out_actions();
    for simplify in SIMPLIFICATIONS {
        let LenientRun { settings, actions, .. } = &shrinking.run;
        let mut simpler = (settings.clone(), actions.clone());
        simplify(&mut simpler.0, &mut simpler.1);
        if (&simpler.0, &simpler.1) != (settings, actions)
            && shrinking.try_run(&simpler.0, &simpler.1)
        {
            shrinking.leave_out_actions();
        }
    }
    shrinking.run
}

/// A crash that keeps a write, an applied entry or a snapshot is not possible without the steps that made it, so none of
/// those can be left out alone.
const SIMPLIFICATIONS: [fn(&mut Settings, &mut Vec<Action>); 5] = [
    |it, _| it.disk = DiskMode::Atomic,
    |it, _| it.apply = ApplyMode::AtOnce,
    |it, _| it.stability = LeaderStability::off(),
    |_, actions| keeping_no_write(actions),
    |_, actions| keeping_no_state(actions),
];

struct Shrinking<'a, 'b> {
    run: LenientRun<'a>,
    admits: Admits<'b>,
    budget: Budget,
}

/// What `PROPTEST_MAX_SHRINK_ITERS` and `PROPTEST_MAX_SHRINK_TIME` leave of one stage of shrinking.
pub(crate) struct Budget {
    tries_left: u32,
    deadline: Option<Instant>,
}

impl Budget {
    pub(crate) fn of_proptest() -> Budget {
        let Config { max_shrink_iters, max_shrink_time, .. } = Config::default();
        let time = (max_shrink_time > 0).then(|| Duration::from_millis(max_shrink_time.into()));
        Budget { tries_left: max_shrink_iters, deadline: time.map(|it| Instant::now() + it) }
    }

    /// Returns whether another run may be tried, and counts it.
    pub(crate) fn spend(&mut self) -> bool {
        let is_left = self.tries_left > 0 && self.deadline.is_none_or(|it| Instant::now() < it);
        self.tries_left -= u32::from(is_left);
        is_left
    }
}

impl Shrinking<'_, '_> {
    fn leave_out_actions(&mut self) {
        let settings = self.run.settings.clone();
        let Ok(()) = delta_debug(self.run.actions.len(), |range| {
            let rest = [&self.run.actions[..range.start], &self.run.actions[range.end..]].concat();
            Ok::<_, Infallible>(self.try_run(&settings, &rest).then_some(self.run.actions.len()))
        });
    }

    /// Takes another run, if that fails in the same way.
    fn try_run(&mut self, settings: &Settings, actions: &[Action]) -> bool {
        if !self.budget.spend() {
            return false;
        }
        let other = self.run.test.run_actions(settings, actions);
        let is_alike = match (&self.run.violation, &other.violation) {
            (Some(Violation::Condition(_)), Some(Violation::Condition(_)))
            | (Some(Violation::Invariant { .. }), Some(Violation::Invariant { .. })) => true,
            (own, others) => own == others,
        };
        let is_taken = is_alike && (self.admits)(&other.trace(String::new()));
        if is_taken {
            self.run = other;
        }
        is_taken
    }
}

fn keeping_no_write(actions: &mut [Action]) {
    for action in actions {
        if let Action::Crash { writes_kept, .. } = action {
            *writes_kept = 0;
        }
    }
}

fn keeping_no_state(actions: &mut Vec<Action>) {
    // A snapshot always survives a crash, so none is taken.
    actions.retain(|action| !matches!(action, Action::StartSnapshot { .. }));
    for action in actions {
        if let Action::Crash { writes_kept, applied_kept, .. } = action {
            (*writes_kept, *applied_kept) = (0, Index(0));
        }
    }
}
