//! History variables, and mutants that make a property fail.

use std::collections::{BTreeMap, BTreeSet};

use raft_proptest::{Action, Property, label, prop_assert, prop_assert_eq};

use crate::{TINY, anything, failure};

fn one_leader_per_term() -> Property {
    let property = Property::with_history(BTreeMap::new(), |leaders, _, _, after| {
        for server in after.servers.iter().filter(|it| it.is_leader()) {
            let first = *leaders.entry(server.current_term()).or_insert(server.id);
            prop_assert_eq!(first, server.id, "a second leader");
        }
        Ok(())
    });
    property.regressions(None)
}

const ELECTION: &str = "bounds = { terms = 1, commands = 0, heartbeats = 0 }";

#[test]
#[ignore = "merge: hundreds of random runs"]
fn each_run_has_its_own_history() {
    one_leader_per_term().check_runs(3);
    one_leader_per_term().search(ELECTION);
}

/// Both orders of the two timeouts lead to the same cluster, so a search that ignored the history would see only one.
#[test]
fn a_search_keeps_equal_clusters_with_different_histories_apart() {
    let property = Property::with_history(Vec::new(), |order, _, action, after| {
        if let Action::ElectionTimeout { server } = action {
            order.push(server.0);
        }
        prop_assert_eq!(
            order.len(),
            after.nodes().filter(|it| it.voted_for == Some(it.id())).count()
        );
        if matches!(action, Action::Drop(_)) && after.network.is_empty() {
            label(&format!("{order:?}"));
        }
        Ok(())
    });
    let runs = property.regressions(None).search(TINY);
    assert!(runs.count("[1, 2]") > 0);
    assert_eq!(runs.count("[1, 2]"), runs.count("[2, 1]"));
}

#[test]
fn the_history_of_a_script_is_kept() {
    let property = Property::with_history(BTreeSet::new(), |candidates, _, action, _| {
        if let Action::ElectionTimeout { server } = action {
            candidates.insert(*server);
        }
        prop_assert!(candidates.len() < 2);
        Ok(())
    });
    let (property, config) =
        (property.regressions(None), format!("script = ['n1 election timeout']\n{TINY}"));
    for message in
        [failure(|| property.search(&config)), failure(|| property.check_runs_in(&config))]
    {
        assert!(message.contains("Your property fails after step 2:"), "{message}");
    }
}

#[test]
fn a_history_that_never_settles_makes_a_search_incomplete() {
    let property = Property::with_history(0u64, |steps, _, _, _| {
        *steps += 1;
        Ok(())
    });
    let config = "servers = 1\nbounds = { terms = 1, commands = 0, crashes = 'any' }";
    let message = failure(|| property.regressions(None).search(config));
    assert!(message.starts_with("INCOMPLETE: the history variable"), "{message}");
}

#[test]
fn with_a_mutant_the_closure_fails_and_no_run_is_stored() {
    let directory = tempfile::tempdir().unwrap();
    let property =
        one_leader_per_term().mutant("EL-02").regressions(Some(directory.path().to_owned()));
    for message in [
        failure(|| property.search(ELECTION)),
        failure(|| property.check_runs_in("bounds.terms = 3")),
        failure(|| property.check_runs(3)),
    ] {
        for part in ["X Your property fails", "a second leader", "the mutant EL-02"] {
            assert!(message.contains(part), "no {part:?} in {message}");
        }
    }
    assert_eq!(std::fs::read_dir(&directory).unwrap().count(), 0);
}

#[test]
#[ignore = "merge: hundreds of random runs"]
fn the_built_in_properties_do_not_catch_a_mutant_for_the_closure() {
    let blind = anything().mutant("EL-08");
    blind.check_runs(3);
    blind.search(TINY);
}

#[test]
fn the_runs_of_a_mutant_are_not_replayed() {
    let runs = anything().mutant("EL-08").search(TINY);
    assert!(failure(|| runs.replay_on(|_| Ok::<_, String>(()))).contains("Only the model can run"));
}

#[test]
fn an_unknown_mutant_gets_a_suggestion() {
    assert!(failure(|| anything().mutant("EL-4")).contains("EL-04"));
}
