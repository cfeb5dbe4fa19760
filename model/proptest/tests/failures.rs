//! What a user sees if a property is false. `check_runs` draws its own seed, so every assertion holds for all seeds.

use std::panic::{UnwindSafe, catch_unwind};

use raft_proptest::{Cluster, TestCaseResult, check_runs, prop_assert};

/// Returns the message of the failure, and removes the trace that it names.
fn failure(property: impl Fn(&Cluster) -> TestCaseResult + UnwindSafe) -> String {
    let message =
        *catch_unwind(|| check_runs(3, property)).unwrap_err().downcast::<String>().unwrap();
    let (_, rest) = message.split_once("run.html ").expect(&message);
    std::fs::remove_file(rest.lines().next().unwrap().trim_matches('\'')).unwrap();
    message
}

#[test]
fn a_false_property_is_shown_as_a_table() {
    let message = failure(|cluster| {
        prop_assert!(cluster.nodes().filter(|it| it.is_leader()).count() <= 1, "two leaders");
        Ok(())
    });
    let rows = message.lines().filter(|line| line.contains(" | ")).count();
    assert!(rows >= 7, "{message}");
    for part in ["election timeout", "\nX Your property fails after step", "two leaders", "SEED="] {
        assert!(message.contains(part), "no {part:?} in {message}");
    }
}

#[test]
fn a_panic_is_shrunk_like_an_error() {
    let message = failure(|cluster| {
        assert_eq!(cluster.nodes().count(), 3, "a server is down");
        Ok(())
    });
    assert!(message.contains("after step 1:") && message.contains("a server is down"), "{message}");
}

#[test]
fn the_initial_state_is_checked() {
    let message = failure(|cluster| {
        prop_assert!(cluster.nodes().any(|it| it.current_term.0 > 0));
        Ok(())
    });
    assert!(message.contains("in the initial state"), "{message}");
}

#[test]
fn the_tutorial_shows_the_test_that_runs() {
    let page =
        std::fs::read_to_string(raft_testing::repository("docs/regression-tests.md")).unwrap();
    assert!(page.contains(include_str!("tutorial.rs")));
}
