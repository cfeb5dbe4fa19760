//! Guided runs.

use raft_proptest::{Action, Property, label, prop_assert};

use crate::failure;

/// A combination lock: the servers have to crash in this order, and a wrong one spoils the run. One of 3^12 runs opens it.
#[test]
fn labels_guide_the_runs_to_a_failure_that_no_run_from_the_start_reaches() {
    const ORDER: [u64; 12] = [1, 3, 2, 2, 1, 3, 3, 1, 2, 1, 1, 3];
    let property = Property::with_history(Some(0), |right, _, action, _| {
        if let Action::Crash { server, .. } = action {
            *right = right.filter(|it| ORDER[*it] == server.0).map(|it| it + 1);
        }
        label(&format!("{right:?}"));
        prop_assert!(*right != Some(ORDER.len()), "it is open");
        Ok(())
    });
    let config = "bounds = { terms = 1, commands = 0 }";
    assert!(failure(|| property.regressions(None).check_runs_in(config)).contains("it is open"));
}
