//! Labels, their counts, and the demands on them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raft_checker::runs::replay::{Replay, ReplayError};
use raft_proptest::raft_core::Node;
use raft_proptest::{Action, Property, label, prop_assume};

use crate::{TINY, failure};

fn with_leader() -> Property {
    let property = Property::of_states(|cluster| {
        cluster.nodes().filter(|it| it.is_leader()).for_each(|_| label("leader"));
        label("any");
        Ok(())
    });
    property.regressions(None)
}

#[test]
fn a_label_is_counted_once_for_each_state_that_has_it() {
    let expected = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&expected);
    let property = Property::of_states(move |cluster| {
        if cluster.nodes().any(Node::is_leader) {
            counter.fetch_add(1, Relaxed);
            label("leader");
            label("leader");
        }
        Ok(())
    });
    let property = property.regressions(None);
    let found = property.search(TINY).count("leader");
    assert!(found > 0);
    assert_eq!(found, expected.swap(0, Relaxed));

    // Guided runs call the closure too, but do not count.
    let (runs, replayed) = (property.check_runs_in(TINY), AtomicU64::new(0));
    runs.replay_on(|run| {
        let Replay { steps, .. } = Replay::run(&run.settings, &run.actions)?;
        let with_leader = steps.iter().filter(|it| it.after.nodes().any(Node::is_leader));
        replayed.fetch_add(with_leader.count() as u64, Relaxed);
        Ok::<_, ReplayError>(())
    });
    assert!(runs.count("leader") > 0);
    assert_eq!(runs.count("leader"), replayed.into_inner());
}

#[test]
fn each_state_of_a_script_is_counted_once() {
    let scripted = "servers = 1\nscript = ['n1 election timeout']\nbounds = { terms = 1, commands = 0, crashes = 0 }";
    let runs = with_leader().search(scripted);
    assert_eq!((runs.count("any"), runs.count("leader")), (2, 1));
}

#[test]
fn a_label_that_never_occurs_fails_every_engine_even_at_zero_percent() {
    let property = with_leader().cover(0, "leader").cover(0, "misspelt");
    for message in [failure(|| property.search(TINY)), failure(|| property.check_runs(1))] {
        assert!(message.starts_with("VACUOUS: the label \"misspelt\" never occurred"), "{message}");
        assert_eq!(message.matches("VACUOUS").count(), 1, "{message}");
    }
}

#[test]
fn a_demand_counts_runs_and_not_steps() {
    with_leader().cover(100, "any").check_runs(1);
    let property = Property::of_steps(|_, action, _| {
        if matches!(action, Action::Crash { .. }) {
            label("crash");
        }
        Ok(())
    });
    // Half of the runs have no crashes, and the others have several.
    let message = failure(|| property.regressions(None).cover(90, "crash").check_runs(1));
    assert!(message.contains("of 256 runs, but 90% are demanded"), "{message}");
}

#[test]
fn a_search_needs_a_demanded_label_only_once() {
    assert!(with_leader().cover(100, "leader").search(TINY).count("leader") > 0);
}

#[test]
fn the_label_of_a_skipped_state_does_not_count() {
    let property = Property::of_states(|cluster| {
        let has_leader = cluster.nodes().any(Node::is_leader);
        label(if has_leader { "leader" } else { "no leader" });
        prop_assume!(!has_leader);
        Ok(())
    });
    let message = failure(|| property.regressions(None).cover(0, "leader").search(TINY));
    assert!(message.contains("never occurred") && message.contains("accepted by"), "{message}");
}

#[test]
fn a_label_for_each_state_is_refused() {
    let calls = AtomicU64::new(0);
    let property = Property::of_states(move |_| {
        label(&calls.fetch_add(1, Relaxed).to_string());
        Ok(())
    });
    assert!(failure(|| property.regressions(None).check_runs(1)).contains("over 100 different"));
}

#[test]
#[ignore = "merge: hundreds of random runs"]
fn every_failure_of_random_runs_names_the_seed() {
    let skips_all = Property::of_states(|_| {
        prop_assume!(false);
        Ok(())
    });
    let unreachable = format!("reachable = ['n1 term = 2']\n{TINY}");
    for message in [
        failure(|| skips_all.regressions(None).check_runs(1)),
        failure(|| with_leader().cover(0, "misspelt").check_runs(1)),
        failure(|| with_leader().check_runs_in(&unreachable)),
        failure(|| with_leader().check_runs(1).replay_on(|_| Err("it differs"))),
    ] {
        assert!(message.contains("set PROPTEST_RNG_SEED="), "{message}");
    }
}

#[test]
#[should_panic(
    expected = "VACUOUS: prop_assume! rejected every state or step after the first election"
)]
fn an_assumption_that_leaves_only_states_before_the_first_election_fails() {
    let property = Property::of_states(|cluster| {
        prop_assume!(cluster.servers.iter().all(|it| it.current_term().0 == 0));
        Ok(())
    });
    property.regressions(None).check_runs_in(TINY);
}

#[test]
#[should_panic(expected = "VACUOUS: no run has used the bound on transfers.")]
fn a_bound_that_no_run_can_use_fails() {
    Property::of_states(|_| Ok(()))
        .regressions(None)
        .check_runs_in("servers = 2\nbounds = { terms = 1, commands = 1, transfers = 1 }");
}

/// Returns a property whose label occurs in half of the runs: those in which n1 is the first to campaign.
fn half_labelled(percent: u8) -> Property {
    let property = Property::with_history(false, |has_begun, _, action, _| {
        if let Action::ElectionTimeout { server } = action
            && !std::mem::replace(has_begun, true)
        {
            label(if server.0 == 1 { "n1 first" } else { "n2 first" });
        }
        Ok(())
    });
    property.cover(percent, "n1 first").regressions(None)
}

#[test]
#[ignore = "merge: hundreds of random runs"]
fn further_runs_are_drawn_until_a_demand_is_sure_to_be_met() {
    let runs = half_labelled(50).check_runs_in(TINY);
    assert!(runs.count("n1 first") + runs.count("n2 first") > 256);
}

#[test]
#[should_panic(expected = "but 60% are demanded")]
fn a_demand_that_is_sure_to_be_missed_fails() {
    half_labelled(60).check_runs_in(TINY);
}
