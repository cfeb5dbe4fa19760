//! Random runs, drawn by proptest.

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use proptest::prelude::*;
use proptest::test_runner::{Config, TestError, TestRunner};
use raft_checker::runs::generator::settings;
use raft_checker::runs::lenient::{LenientRun, Test};
use raft_checker::runs::scope::Scope;
use raft_trace::Settings;

use crate::shrink::Budget;

/// The number of phases in a schedule.
const PHASES: Range<usize> = 10..80;

/// All that decides a random run.
#[derive(Clone, Debug)]
pub struct Schedule {
    frame: Frame,
    /// The seed of its kinds of action.
    swarm: u64,
    /// The seed of each phase.
    phases: Vec<u64>,
}

#[derive(Clone, Debug)]
enum Frame {
    Unbounded(Settings),
    Within(Arc<Scope>),
}

impl Schedule {
    /// Makes the run.
    pub fn run<'a>(&self, test: Test<'a>) -> LenientRun<'a> {
        self.run_phases(test, &self.phases)
    }

    fn run_phases<'a>(&self, test: Test<'a>, phases: &[u64]) -> LenientRun<'a> {
        match &self.frame {
            Frame::Unbounded(settings) => test.run_phases(settings, self.swarm, phases),
            Frame::Within(scope) => test.run_phases_within(scope, self.swarm, phases),
        }
    }

    /// Leaves out the phases without which a test still fails. A phase adapts to its state, so this gets much further
    /// than leaving out actions, whose messages have to stay the same.
    fn shrunk(self, test: Test<'_>) -> Schedule {
        let mut budget = Budget::of_proptest();
        let fails =
            |phases: &[u64]| budget.spend() && self.run_phases(test, phases).violation.is_some();
        Schedule { phases: raft_support::shrink::shrink(self.phases.clone(), fails), ..self }
    }
}

/// Generates schedules. `sizes` gives the number of servers, and how many of them are spares.
pub fn schedules(sizes: impl Strategy<Value = (u64, u64)>) -> impl Strategy<Value = Schedule> {
    let parts = (sizes, any::<(u16, u64)>(), prop::collection::vec(any::<u64>(), PHASES));
    parts.prop_map(|((servers, spares), (random, swarm), phases)| Schedule {
        frame: Frame::Unbounded(settings(servers, spares, random)),
        swarm,
        phases,
    })
}

/// Generates schedules whose runs are within a scope.
pub(crate) fn schedules_within(scope: Arc<Scope>) -> impl Strategy<Value = Schedule> {
    let frame = Frame::Within(scope);
    let parts = (any::<u64>(), prop::collection::vec(any::<u64>(), PHASES));
    parts.prop_map(move |(swarm, phases)| Schedule { frame: frame.clone(), swarm, phases })
}

/// Returns the schedules that have passed a test, or the first run that fails it, without its needless phases.
///
/// # Panics
///
/// If a run exceeds the timeout of the configuration.
pub fn run<'a>(
    config: Config,
    schedules: &impl Strategy<Value = Schedule>,
    test: Test<'a>,
) -> Result<Vec<Schedule>, Box<LenientRun<'a>>> {
    run_observed(config, schedules, test, &|_| {})
}

/// Like [`run`], but shows each run that passes to `observe`.
pub(crate) fn run_observed<'a>(
    mut config: Config,
    schedules: &impl Strategy<Value = Schedule>,
    test: Test<'a>,
    observe: &dyn Fn(&LenientRun<'_>),
) -> Result<Vec<Schedule>, Box<LenientRun<'a>>> {
    // A run is stored as its actions, which outlive a change of the generator. A smaller seed is no simpler, so
    // proptest's shrinking is off too.
    (config.failure_persistence, config.max_shrink_iters) = (None, 0);
    // With either, proptest would start the test program again, which needs the name of a test.
    config.fork = false;
    let timeout = Duration::from_millis(std::mem::take(&mut config.timeout).into());
    let (passed, failed) = (RefCell::new(Vec::new()), RefCell::new(None));
    let try_one = |schedule: Schedule| {
        let began = Instant::now();
        let run = schedule.run(test);
        if run.violation.is_some() {
            failed.replace(Some(schedule));
            return Err(TestCaseError::fail("a property is violated"));
        }
        if !timeout.is_zero() && began.elapsed() > timeout {
            return Err(TestCaseError::fail("a run took longer than PROPTEST_TIMEOUT allows"));
        }
        observe(&run);
        passed.borrow_mut().push(schedule);
        Ok(())
    };
    match (TestRunner::new(config).run(schedules, try_one), failed.take()) {
        (Ok(()), _) => Ok(passed.take()),
        (Err(_), Some(schedule)) => Err(Box::new(schedule.shrunk(test).run(test))),
        (Err(TestError::Fail(reason, _) | TestError::Abort(reason)), None) => panic!("{reason}"),
    }
}
