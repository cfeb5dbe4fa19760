//! What a user sees if a property is false. `check_runs` draws its own seed, so every assertion holds for all seeds.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raft_proptest::{
    Action, Cluster, Property, TestCaseResult, check_runs, prop_assert, prop_assume,
};
use raft_trace::ClusterTrace;

use crate::{TINY, anything, failure, one_leader};

fn in_random_runs(holds: fn(&Cluster) -> TestCaseResult) -> String {
    failure(|| Property::of_states(holds).regressions(None).check_runs(3))
}

#[test]
fn a_false_property_is_shown_as_a_table() {
    let message = in_random_runs(one_leader);
    let rows = message.lines().filter(|line| line.contains(" | ")).count();
    assert!(rows >= 7, "{message}");
    for part in ["election timeout", "\nX Your property fails after step", "two leaders", "SEED="] {
        assert!(message.contains(part), "no {part:?} in {message}");
    }
}

#[test]
fn a_panic_is_shrunk_like_an_error() {
    let message = in_random_runs(|cluster| {
        assert_eq!(cluster.nodes().count(), 3, "a server is down");
        Ok(())
    });
    assert!(message.contains("after step 1:") && message.contains("a server is down"), "{message}");
}

#[test]
fn the_initial_state_is_checked() {
    let message = in_random_runs(|cluster| {
        prop_assert!(cluster.nodes().any(|it| it.current_term.0 > 0));
        Ok(())
    });
    assert!(message.contains("in the initial state"), "{message}");
}

#[test]
fn a_step_has_its_action_and_the_states_around_it() {
    let property = Property::of_steps(|before, action, after| {
        prop_assume!(matches!(action, Action::Crash { .. }));
        prop_assert!(after.nodes().count() >= before.nodes().count());
        Ok(())
    });
    let property = property.regressions(None);
    for message in
        [failure(|| property.check_runs(3)), failure(|| property.search("bounds.crashes = 1"))]
    {
        assert!(message.contains("CRASH") && message.contains("after step 1:"), "{message}");
    }
}

#[test]
fn assumptions_that_reject_every_state_fail_every_check() {
    let rejects = |cluster: &Cluster| {
        prop_assume!(cluster.nodes().count() > 3);
        Ok(())
    };
    let property = Property::of_states(rejects);
    for message in [
        failure(|| check_runs(1, rejects)),
        failure(|| property.check_runs(1)),
        failure(|| property.search(TINY)),
    ] {
        assert!(message.starts_with("VACUOUS"), "{message}");
    }
}

#[test]
#[ignore = "merge: hundreds of random runs"]
fn a_property_that_fails_only_once_is_called_so() {
    let calls = AtomicU64::new(0);
    let property = Property::of_states(move |_| {
        prop_assert!(calls.fetch_add(1, Relaxed) != 5);
        Ok(())
    });
    assert!(failure(|| property.regressions(None).check_runs(3)).contains("not deterministic"));
}

#[test]
fn a_run_that_has_failed_in_one_engine_is_tried_first_in_both() {
    let directory = tempfile::tempdir().unwrap();
    let property = Property::of_states(one_leader).regressions(Some(directory.path().to_owned()));
    let search = || property.search("bounds = { commands = 0, crashes = 0 }");
    assert!(!failure(search).starts_with("A stored run"));
    assert!(failure(search).starts_with("A stored run fails."));
    assert_eq!(std::fs::read_dir(&directory).unwrap().count(), 1);
    assert!(failure(|| property.check_runs(3)).starts_with("A stored run fails."));
}

#[test]
fn a_stored_run_beyond_the_bounds_of_a_check_is_no_counterexample_to_it() {
    let directory = tempfile::tempdir().unwrap();
    let property = Property::of_states(one_leader).regressions(Some(directory.path().to_owned()));
    failure(|| property.search("bounds = { terms = 2, commands = 0, crashes = 0 }"));
    property.search("bounds = { terms = 1, commands = 0 }");
    property.check_runs(1);
}

#[test]
fn a_damaged_stored_run_is_an_error() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("run.jsonl"), "<<<<<<< HEAD").unwrap();
    let property = anything().regressions(Some(directory.path().to_owned()));
    assert!(failure(|| property.check_runs(1)).contains("run.jsonl"));
}

#[test]
fn a_node_that_differs_gets_a_shrunk_table_and_its_run_is_replayed_first() {
    let cannot_restart = |run: &ClusterTrace| {
        let restarts = run.actions.iter().any(|it| matches!(it, Action::Restart { .. }));
        if restarts { Err("it does not start") } else { Ok(()) }
    };
    let directory = tempfile::tempdir().unwrap();
    let property = anything().regressions(Some(directory.path().to_owned()));
    let message = failure(|| property.check_runs(1).replay_on(cannot_restart));
    for part in ["n1 restart", "differs from the model after step 2:\n    it does not start"] {
        assert!(message.contains(part), "no {part:?} in {message}");
    }
    let lengths = std::cell::RefCell::new(Vec::new());
    property.check_runs(1).replay_on(|run| {
        lengths.borrow_mut().push(run.actions.len());
        Ok::<_, String>(())
    });
    assert_eq!(lengths.take()[0], 2);
}

#[test]
fn the_tutorial_shows_the_test_that_runs() {
    let page =
        std::fs::read_to_string(raft_testing::repository("docs/regression-tests.md")).unwrap();
    assert!(page.contains(include_str!("tutorial.rs")));
}
