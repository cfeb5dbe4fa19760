//! No part of a configuration is ignored.

use raft_checker::config::BoundedConfig;
use raft_checker::runs::replay::{Replay, ReplayError};
use raft_proptest::{Action, Property, label, prop_assert};

use crate::{TINY, anything, failure};

fn with(keys: &str) -> String {
    format!("{keys}\n{TINY}")
}

#[test]
fn a_false_invariant_fails_both_engines() {
    let config = with("invariants = ['forall server s: s commit = 0']");
    for message in
        [failure(|| anything().search(&config)), failure(|| anything().check_runs_in(&config))]
    {
        for part in ["X An invariant is violated after step", "s commit = 0", " | "] {
            assert!(message.contains(part), "no {part:?} in {message}");
        }
    }
}

#[test]
fn true_queries_pass_both_engines() {
    let config =
        with("invariants = ['forall server s: s commit <= s last']\nreachable = ['n2 leads']");
    anything().search(&config);
    anything().check_runs_in(&config);
}

#[test]
#[ignore = "merge: hundreds of random runs"]
fn a_query_that_is_never_reached_fails_both_engines() {
    let config = with("reachable = ['n1 term = 2']");
    for message in
        [failure(|| anything().search(&config)), failure(|| anything().check_runs_in(&config))]
    {
        assert!(message.starts_with("VACUOUS") && message.contains("n1 term = 2"), "{message}");
    }
}

#[test]
fn random_runs_keep_to_a_bound_on_pending_writes() {
    let config = |most: u8| {
        let keys = "disk = 'queued'\ninvariants = ['forall server s: s writes < 2']";
        format!("{keys}\nbounds = {{ terms = 2, pending_writes = {most} }}")
    };
    anything().check_runs_in(&config(1));
    assert!(failure(|| anything().check_runs_in(&config(2))).contains("s writes < 2"));
}

#[test]
fn a_required_property_that_is_never_exercised_fails_a_search() {
    let message = failure(|| anything().search(&with("properties = ['leader-completeness']")));
    assert!(message.starts_with("VACUOUS") && message.contains("leader-completeness"), "{message}");
}

#[test]
fn a_search_checks_liveness_and_random_runs_refuse_it() {
    let config = with("liveness = ['eventually n1 leads']");
    let message = failure(|| anything().search(&config));
    assert!(message.contains("X A liveness property is violated"), "{message}");
    assert!(failure(|| anything().check_runs_in(&config)).contains("use Property::search"));
    anything().search(&with("liveness = ['eventually exists server s: s leads']"));
}

/// Two followers learn of commits in different terms. That takes two heartbeats, and the bounded network has one.
#[test]
fn without_a_named_network_queries_are_checked_over_any_network() {
    let config = "script = ['n1 election timeout', 'n2 <- n1', 'lost n1->n3', 'n1 <- n2']\n\
        reachable = ['n3 term = 1 and n3 commit = 1 and n2 leads and n1 commit = 2']\n\
        bounds = { commands = 0, crashes = 0 }";
    anything().search(config);
    let message = failure(|| anything().search(&format!("network = 'bounded'\n{config}")));
    assert!(message.starts_with("VACUOUS"), "{message}");
}

#[test]
fn a_closure_that_reads_the_network_is_refused_if_any_network_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let (text, file) = (with("network = 'any'"), directory.path().join("a=b.toml"));
    std::fs::write(&file, &text).unwrap();
    let property = Property::of_states(|cluster| {
        prop_assert!(cluster.network.len() < 100);
        Ok(())
    });
    let property = property.regressions(None);
    for config in [&text, file.to_str().unwrap(), "election-2"] {
        let message = failure(|| property.search(config));
        assert!(message.contains("reads the messages in flight"), "{message}");
    }
    property.search(&with("network = 'bounded'"));
}

#[test]
fn a_search_with_any_number_of_crashes_has_more_than_one() {
    let property = Property::with_history(0, |crashes, _, action, _| {
        *crashes += u8::from(matches!(action, Action::Crash { .. }));
        prop_assert!(*crashes < 3);
        Ok(())
    });
    let config = "servers = 1\nbounds = { terms = 1, commands = 0, crashes = 'any' }";
    assert!(failure(|| property.regressions(None).search(config)).contains("after step 5:"));
}

#[test]
#[ignore = "merge: hundreds of random runs"]
fn random_runs_begin_with_the_script_and_reach_each_bound_but_exceed_none() {
    let text = "servers = 3\nspares = 1\ndisk = 'queued'\nscript = ['n2 election timeout']\n\
        bounds = { terms = 3, commands = 2, crashes = 1, duplicates = 1, in_flight = 3, \
        members = [{ voters = [1, 2], learners = [3] }] }";
    let settings = BoundedConfig::parse("test.toml".as_ref(), text).unwrap().settings;
    let maxima = std::cell::Cell::new([0; 6]);
    anything().check_runs_in(text).replay_on(|run| {
        assert_eq!((&run.settings, run.actions[0].server().unwrap().0), (&settings, 2));
        let Replay { steps, .. } = Replay::run(&run.settings, &run.actions)?;
        let count = |is: fn(&Action) -> bool| run.actions.iter().filter(|it| is(it)).count();
        let terms = steps.iter().flat_map(|it| &it.after.servers).map(|it| it.current_term().0);
        let used = [
            usize::try_from(terms.max().unwrap()).unwrap(),
            count(|it| matches!(it, Action::Propose { .. })),
            count(|it| matches!(it, Action::Crash { .. })),
            count(|it| matches!(it, Action::Duplicate(_))),
            steps.iter().map(|it| it.after.network.values().sum()).max().unwrap(),
            count(|it| matches!(it, Action::ChangeMembers { .. })),
        ];
        maxima.set(std::array::from_fn(|it| maxima.get()[it].max(used[it])));
        Ok::<_, ReplayError>(())
    });
    assert_eq!(maxima.get(), [3, 2, 1, 1, 3, 1]);
}

#[test]
fn random_runs_over_any_network_have_no_bound_on_messages() {
    let property = Property::of_states(|cluster| {
        if cluster.network.values().sum::<usize>() > 4 {
            label("crowded");
        }
        Ok(())
    });
    assert!(
        property.regressions(None).check_runs_in(&with("network = 'any'")).count("crowded") > 0
    );
}
