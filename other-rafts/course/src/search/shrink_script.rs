//! Shrinks a failing run: removes kinds of steps, servers and ranges of steps, and delivers messages earlier.

use std::time::Duration;

use itertools::Itertools as _;
use raft_support::shrink::sweep;

use crate::run::harness::{Detail, Harness};
use crate::run::script::{Script, ScriptStep, StepKind};
use crate::shared::damage::Damage;
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;

/// The number of seeds with which a failure to recover must reproduce. Split votes can last five seconds in a correct
/// solution, but not with this many seeds in a row.
const SEEDS_OF_A_RECOVERY: u64 = 10;

/// The report's warning about a run whose shrinking did not finish.
pub(crate) const NOT_MINIMAL: &str = "Shrinking stopped early, so this run may not be minimal: some of its steps may \
    have nothing to do with the failure.";

/// The result of shrinking.
pub(crate) struct Shrunk {
    pub(crate) script: Script,
    /// Whether shrinking stopped before it tried to remove every step. That is common for a busy loop, where each
    /// replay takes seconds.
    pub(crate) is_cut_short: bool,
}

/// Returns whether a script reproduces the failure. A failure to recover must reproduce with several seeds.
pub(crate) fn repeats(
    harness: &mut Harness,
    script: &Script,
    damage: Damage,
    deadline: Deadline<'_>,
) -> Result<bool, Error> {
    let times = if damage == Damage::NoRecovery { SEEDS_OF_A_RECOVERY } else { 1 };
    does(harness, script, damage, times, deadline)
}

fn does(
    harness: &mut Harness,
    script: &Script,
    damage: Damage,
    times: u64,
    deadline: Deadline<'_>,
) -> Result<bool, Error> {
    for time in 0..times {
        let seed = script.seed + time;
        let played =
            harness.play(&Script { seed, ..script.clone() }, None, Detail::Verdict, deadline)?;
        if played.and_then(|it| it.damage()) != Some(damage) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Removes steps as long as the run fails in the same way, until the deadline.
pub(crate) fn shrink(
    harness: &mut Harness,
    script: &Script,
    damage: Damage,
    deadline: Deadline<'_>,
) -> Result<Shrunk, Error> {
    let mut run = Shrinking { harness, best: script.clone(), damage, deadline };
    if damage != Damage::NoRecovery {
        run.unfold_healing()?;
    }
    loop {
        let before = run.best.clone();
        run.leave_out_kinds()?;
        run.leave_out_ranges()?;
        run.simplify_healing()?;
        if run.best == before {
            run.leave_out_pairs()?;
        }
        if run.best == before {
            let is_late = deadline.is_over();
            run.deliver_early()?;
            let deadline = deadline.renewed(Duration::from_secs(5));
            let is_sure =
                damage != Damage::NoRecovery || repeats(run.harness, &run.best, damage, deadline)?;
            let script = if is_sure { &run.best } else { script }.renumbered();
            let is_cut_short = (is_late || !is_sure) && script.steps.len() > 1;
            return Ok(Shrunk { script, is_cut_short });
        }
    }
}

struct Shrinking<'s> {
    harness: &'s mut Harness,
    best: Script,
    damage: Damage,
    deadline: Deadline<'s>,
}

impl Shrinking<'_> {
    /// Replays `steps`, and adopts them as the best run if they fail in the same way. Returns whether it did.
    fn attempt(&mut self, steps: Vec<ScriptStep>) -> Result<bool, Error> {
        if steps == self.best.steps {
            return Ok(false);
        }
        let (script, is_stuck) = (self.best.with(steps), self.damage == Damage::NoRecovery);
        if !does(self.harness, &script, self.damage, 1 + u64::from(is_stuck), self.deadline)? {
            return Ok(false);
        }
        let played = self.harness.play(&script, None, Detail::Steps, self.deadline)?;
        let played = played.filter(|it| it.damage() == Some(self.damage));
        Ok(played.map(|played| self.best = script.with(played.folded())).is_some())
    }

    fn without(&mut self, is_left_out: impl Fn(usize, &ScriptStep) -> bool) -> Result<bool, Error> {
        let kept =
            self.best.steps.iter().enumerate().filter(|(place, step)| !is_left_out(*place, step));
        self.attempt(kept.map(|(_, step)| step.clone()).collect())
    }

    fn unfold_healing(&mut self) -> Result<(), Error> {
        if self.best.steps.last().is_some_and(|it| it.what.heals())
            && let Some(played) =
                self.harness.play(&self.best, None, Detail::Steps, self.deadline)?
        {
            self.attempt(played.unfolded().collect())?;
        }
        Ok(())
    }

    fn simplify_healing(&mut self) -> Result<(), Error> {
        for what in [StepKind::Elect, StepKind::ElectWithout, StepKind::Agree] {
            let mut steps = self.best.steps.clone();
            let Some(last) = steps.last_mut().filter(|it| it.what.heals() && it.what != what)
            else {
                break;
            };
            last.what = what;
            if self.attempt(steps)? {
                break;
            }
        }
        if self.damage == Damage::NoRecovery { Ok(()) } else { self.unfold_healing() }
    }

    fn leave_out_kinds(&mut self) -> Result<(), Error> {
        use StepKind::{Crash, Fail, Pause, Snapshot, SnapshotNext, Start};
        self.without(|_, step| !step.what.heals())?;
        for kind in [Snapshot, SnapshotNext, Crash, Pause, Start, Fail] {
            self.without(|_, step| step.what == kind)?;
        }
        for server in 0..self.best.servers {
            self.without(|_, step| step.server == server && !step.what.heals())?;
        }
        Ok(())
    }

    fn leave_out_ranges(&mut self) -> Result<(), Error> {
        // The last step triggers the failure, so it is never removed.
        let length = |script: &Script| script.steps.len().saturating_sub(1);
        for size in [64, 32, 16, 8, 4, 3, 2, 1] {
            sweep(length(&self.best), size, size.div_ceil(2), |range| {
                let is_shorter = !self.deadline.is_over()
                    && range.len() == size
                    && self.without(|place, _| range.contains(&place))?;
                Ok(is_shorter.then(|| length(&self.best)))
            })?;
        }
        Ok(())
    }

    /// Tries to remove two timeouts, or two calls of `Start`, at once. Two servers stay in the same term only if a
    /// timeout is removed from each.
    fn leave_out_pairs(&mut self) -> Result<(), Error> {
        let is_local = |it: &ScriptStep| matches!(it.what, StepKind::Timeout | StepKind::Start);
        let pairs = self.best.steps.clone().into_iter().filter(is_local).combinations(2);
        for pair in pairs.filter(|it| it[0].what == it[1].what) {
            if self.without(|_, step| pair.contains(step))? {
                break;
            }
        }
        Ok(())
    }

    /// Delivers each message right after it is sent, unless the failure needs the delay.
    fn deliver_early(&mut self) -> Result<(), Error> {
        for place in 0..self.best.steps.len() {
            let spread = |it: ScriptStep| ScriptStep { n: 2 * it.n, sent_at: 2 * it.sent_at, ..it };
            let mut steps = self.best.renumbered().steps.into_iter().map(spread).collect_vec();
            let Some(step) = steps.get(place) else { break };
            let is_cause = |it: &ScriptStep| step.receives_from(it);
            if let Some(cause) =
                steps[..place].iter().rposition(is_cause).filter(|cause| cause + 1 < place)
            {
                steps[place].n = steps[cause].n + 1;
                steps[cause + 1..=place].rotate_right(1);
                self.attempt(steps)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use raft_cli::interrupt::Interrupt;

    use super::{Damage, Deadline, Duration, Harness, Script, ScriptStep, StepKind, shrink};
    use crate::shared::stage::Profile;

    /// Shrinks a run with a harness in which no shorter run fails.
    fn is_cut_short(steps: usize, time: Duration) -> bool {
        let command = r#"while read -r job; do echo '{"end": null}'; done"#;
        let (mut harness, interrupt) =
            (Harness::new(command, &Profile::default()), Interrupt::default());
        let script = Script::empty(3, 0)
            .with((1..=steps).map(|n| ScriptStep::local(n, 0, StepKind::Timeout)));
        let deadline = Deadline::new(time, &interrupt);
        shrink(&mut harness, &script, Damage::BusyLoop, deadline).unwrap().is_cut_short
    }

    #[test]
    fn shrinking_is_cut_short_if_its_time_ends_while_steps_are_untried() {
        assert!(is_cut_short(3, Duration::ZERO));
        assert!(!is_cut_short(1, Duration::ZERO));
    }

    #[test]
    #[cfg(unix)]
    fn shrinking_that_has_tried_every_step_is_not_cut_short() {
        assert!(!is_cut_short(3, Duration::from_mins(5)));
    }
}
