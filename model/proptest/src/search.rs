//! Generates random runs, and shrinks the first that fails.

use std::ops::Range;

use proptest::prelude::*;
use proptest::test_runner::{Config, TestError, TestRunner};
use raft_checker::runs::choice::{Choice, settings};
use raft_checker::runs::lenient::{LenientRun, Test};
use raft_core::Index;
use raft_trace::{Action, Settings};

/// The number of choices in a schedule. About half of them mean an action in their state.
const CHOICES: Range<usize> = 100..1200;

/// The settings of a cluster, and the choices for it.
pub type Schedule = (Settings, Vec<Choice>);

/// Generates schedules. `sizes` gives the number of servers, and how many of them are spares.
pub fn schedules(sizes: impl Strategy<Value = (u64, u64)>) -> impl Strategy<Value = Schedule> {
    let settings = (sizes, any::<u16>())
        .prop_map(|((servers, spares), random)| settings(servers, spares, random));
    (settings, prop::collection::vec(any::<(u16, u16, u16)>().prop_map_into(), CHOICES))
}

/// Looks for a run that fails a test, and shrinks it.
///
/// It is shrunk as explicit actions, which keep their meaning when others before them are left out. Choices do not,
/// so proptest's own shrinking is off.
pub fn counterexample<'a>(
    mut config: Config,
    schedules: &impl Strategy<Value = Schedule>,
    test: Test<'a>,
) -> Option<LenientRun<'a>> {
    // A trace outlives a change of the generator, and a persisted seed does not.
    config.failure_persistence = None;
    config.max_shrink_iters = 0;
    let run = |(settings, choices): Schedule| test.run_choices(&settings, &choices);
    let passes = |schedule| match run(schedule).violation {
        None => Ok(()),
        Some(_) => Err(TestCaseError::fail("violated")),
    };
    match TestRunner::new(config).run(schedules, passes) {
        Ok(()) => None,
        Err(TestError::Fail(_, schedule)) => {
            let run = run(schedule);
            assert!(
                run.violation.is_some(),
                "the property is not deterministic: a run failed only once"
            );
            Some(with_plain_crashes(run.shrunk(), test))
        }
        Err(TestError::Abort(reason)) => panic!("the search was aborted: {reason}"),
    }
}

/// Shrinks a run further if its crashes need not keep anything. A crash that keeps a write, an applied entry or a
/// snapshot is not possible without the steps that made it, so none of those can be left out alone.
fn with_plain_crashes<'a>(mut run: LenientRun<'a>, test: Test<'a>) -> LenientRun<'a> {
    for simplify in [keeping_no_write, keeping_no_state] {
        let mut actions = run.actions.clone();
        simplify(&mut actions);
        let plain = test.run_actions(&run.settings, &actions);
        if actions != run.actions && plain.violation == run.violation {
            run = plain.shrunk();
        }
    }
    run
}

fn keeping_no_write(actions: &mut Vec<Action>) {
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
