//! Makes a run that fails short and simple. A state may fail only at times, so what a run has shown once is kept.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use proptest::test_runner::Config;
use raft_support::shrink::shrink;

use super::diagnosis::Diagnosis;
use super::draw::Drawn;
use super::mismatch::Mismatch;
use super::step::{Checkable, Event, Run, RunOf, SHORT, Step, StepOf};
use super::subject::Subject;
use super::{alone, cluster};

/// How often a short run is tried before it counts as one that passes. Two hash maps agree half of the time.
const ATTEMPTS: usize = 8;

/// The number of simpler values that are tried for one step.
const SIMPLIFICATIONS: usize = 48;

/// The number of pauses that shrinking may take.
const PAUSES: usize = 8;

/// The time after which a long run or a race stays as it is. The former takes work by the square of its length, and
/// the latter may seldom show.
const SHRINK_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) fn try_run<S: Checkable>(
    subject: &Subject<S>,
    cluster: Option<u64>,
    steps: &[StepOf<S>],
) -> Result<(), Mismatch> {
    match cluster {
        Some(seed) => cluster::try_run(subject, seed, steps, &mut cluster::Coverage::default()),
        None => alone::try_all(subject, &[steps]).remove(0),
    }
}

pub(super) struct Shrinking<'s, S: Checkable> {
    subject: &'s Subject<S>,
    cluster: Option<u64>,
    drawn: Vec<Drawn<S::Command, S::Query>>,
    /// The places of the steps that are left.
    kept: Vec<usize>,
    mismatch: Mismatch,
    began: Instant,
    /// The limits of `PROPTEST_MAX_SHRINK_ITERS` and `PROPTEST_MAX_SHRINK_TIME`.
    tries_left: u32,
    time_limit: Option<Duration>,
}

impl<S: Checkable> Shrinking<'_, S> {
    /// Returns the smallest run that was found to fail, and what it has shown.
    pub(super) fn of(
        subject: &Subject<S>,
        cluster: Option<u64>,
        drawn: Vec<Drawn<S::Command, S::Query>>,
        mismatch: Mismatch,
    ) -> (RunOf<S>, Mismatch) {
        let kept = (0..drawn.len()).collect();
        let Config { max_shrink_iters: tries_left, max_shrink_time, .. } = Config::default();
        let time_limit =
            (max_shrink_time > 0).then(|| Duration::from_millis(max_shrink_time.into()));
        let began = Instant::now();
        let mut it =
            Shrinking { subject, cluster, drawn, kept, mismatch, began, tries_left, time_limit };
        if it.is_long() {
            it.leave_out_the_rest();
            it.leave_out_variants();
        }
        it.leave_out_steps();
        if it.mismatch.diagnosis.is_difference() && !it.is_long() && it.may_try() {
            it.leave_out_steps_with_a_pause();
            it.leave_out_steps();
        }
        if !it.has_pause() {
            it.simplify_values();
            it.leave_out_steps();
            it.leave_out_faults();
        }
        it.leave_out_the_rest();
        (Run { cluster, steps: it.steps(&it.kept) }, it.mismatch)
    }

    fn steps(&self, places: &[usize]) -> Vec<StepOf<S>> {
        places.iter().map(|place| self.drawn[*place].step.clone()).collect()
    }

    fn is_long(&self) -> bool {
        self.kept.len() > SHORT
    }

    fn gives_up(&self, length: usize) -> bool {
        (length > SHORT || self.mismatch.diagnosis == Diagnosis::TornRead)
            && self.began.elapsed() > SHRINK_TIMEOUT
    }

    fn may_try(&self) -> bool {
        self.tries_left > 0 && self.time_limit.is_none_or(|it| self.began.elapsed() < it)
    }

    fn has_pause(&self) -> bool {
        self.kept.iter().any(|place| self.drawn[*place].step.is_pause())
    }

    fn fails(&mut self, steps: &[StepOf<S>], attempts: usize) -> bool {
        if !self.may_try() {
            return false;
        }
        self.tries_left -= 1;
        let shown = (0..attempts).find_map(|_| try_run(self.subject, self.cluster, steps).err());
        shown.map(|mismatch| self.mismatch = mismatch).is_some()
    }

    /// Leaves out steps, if the run fails without a pause.
    fn leave_out_steps(&mut self) {
        let mut kept = self.kept.clone();
        kept.retain(|place| !self.drawn[*place].step.is_pause());
        if self.has_pause() && !self.fails(&self.steps(&kept), ATTEMPTS) {
            return;
        }
        self.kept = kept;
        self.shrink(1);
        let passes = |_| try_run(self.subject, self.cluster, &self.steps(&self.kept)).is_ok();
        let is_chance =
            matches!(self.mismatch.diagnosis, Diagnosis::NotDeterministic | Diagnosis::TornRead);
        if !self.is_long() && (is_chance || (0..ATTEMPTS).any(passes)) {
            self.shrink(ATTEMPTS);
        }
    }

    fn shrink(&mut self, attempts: usize) {
        self.kept = shrink(self.kept.clone(), |kept| {
            !self.gives_up(kept.len()) && self.fails(&self.steps(kept), attempts)
        });
    }

    /// Ends the run with the step that fails, which the report must show even if shrinking gave up.
    fn leave_out_the_rest(&mut self) {
        if let Some(step) = self.mismatch.step {
            self.kept.truncate(step + 1);
        }
    }

    /// Leaves out all steps of a kind at once, if the run fails without them.
    fn leave_out_all(&mut self, attempts: usize, is_of_kind: impl Fn(&StepOf<S>) -> bool) {
        let mut kept = self.kept.clone();
        kept.retain(|place| !is_of_kind(&self.drawn[*place].step));
        if kept.len() < self.kept.len() && self.fails(&self.steps(&kept), attempts) {
            self.kept = kept;
        }
    }

    /// The commands that do not matter are spread over a long run, so no range has only those.
    fn leave_out_variants(&mut self) {
        let mut tried = HashSet::new();
        for place in self.kept.clone() {
            let variant = self.drawn[place].step.variant();
            if tried.insert(variant) {
                self.leave_out_all(1, |step| step.variant() == variant);
            }
        }
    }

    /// A fault gives a state that fails by chance one more chance, and must not get the blame for that.
    fn leave_out_faults(&mut self) {
        let attempts = if self.is_long() { ATTEMPTS } else { ATTEMPTS * ATTEMPTS };
        self.leave_out_all(attempts, |step| {
            matches!(step, Step::Alone(Event::Snapshot | Event::Install | Event::Crash { .. }))
        });
    }

    /// Tries many shorter runs during each pause. A short run may end before a clock has moved.
    fn leave_out_steps_with_a_pause(&mut self) {
        let mut best = self.kept.clone();
        if !self.has_pause() {
            best.insert(0, self.drawn.len());
            self.drawn.push(Step::Alone(Event::Pause).into());
        }
        for _ in 0..PAUSES {
            let is_pause = |place: usize| self.drawn[place].step.is_pause();
            let candidates = shorter(&best, is_pause);
            let runs: Vec<_> = candidates.iter().map(|kept| self.steps(kept)).collect();
            let shown =
                alone::try_all(self.subject, &runs.iter().map(Vec::as_slice).collect::<Vec<_>>());
            let failed = candidates
                .into_iter()
                .zip(shown)
                .filter_map(|(it, shown)| Some((it, shown.err()?)));
            let Some((kept, mismatch)) = failed.min_by_key(|(kept, _)| kept.len()) else { return };
            (best, self.mismatch) = (kept, mismatch);
            self.kept.clone_from(&best);
        }
    }

    fn simplify_values(&mut self) {
        for place in self.kept.clone() {
            let Some(simpler) = self.drawn[place].simpler.take() else { continue };
            let mut tree = simpler();
            let mut has_changed = tree.simplify();
            for _ in 0..SIMPLIFICATIONS {
                if !has_changed || self.gives_up(self.kept.len()) {
                    break;
                }
                let former = std::mem::replace(&mut self.drawn[place].step, tree.current());
                has_changed = if self.fails(&self.steps(&self.kept), 1) {
                    tree.simplify()
                } else {
                    self.drawn[place].step = former;
                    tree.complicate()
                };
            }
        }
    }
}

/// Returns shorter runs, all with the pause: each step alone, and the run without each half, quarter and so on.
fn shorter(run: &[usize], is_pause: impl Fn(usize) -> bool) -> Vec<Vec<usize>> {
    let only = |keeps: &dyn Fn(usize) -> bool| {
        let kept = run.iter().enumerate().filter(|(at, place)| keeps(*at) || is_pause(**place));
        kept.map(|(_, place)| *place).collect::<Vec<_>>()
    };
    let mut runs: Vec<_> = (0..run.len()).map(|one| only(&|at| at == one)).collect();
    for size in
        std::iter::successors(Some(run.len().div_ceil(2)), |size| (*size > 1).then_some(size / 2))
    {
        runs.extend((0..run.len().div_ceil(size)).map(|part| only(&|at| at / size != part)));
    }
    runs.retain(|kept| (2..run.len()).contains(&kept.len()));
    runs
}
