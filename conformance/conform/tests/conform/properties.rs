//! The runs of property tests on the production node.

use raft_checker::config::BoundedConfig;
use raft_checker::search::bounded_cluster::script;
use raft_conform::{ReplayError, production_node};
use raft_core::NodeId;
use raft_proptest::Property;
use raft_testing::repository;
use raft_trace::{Action, ClusterTrace};

#[test]
fn the_tutorial_shows_the_test_that_runs() {
    let page = std::fs::read_to_string(repository("docs/regression-tests.md")).unwrap();
    assert!(page.contains(include_str!("tutorial.rs")));
}

/// Once the tutorial changes, make the release's file a module of these tests instead.
#[test]
fn the_test_in_the_manual_of_the_last_release_is_still_that_of_the_tutorial() {
    let released = std::fs::read_to_string(repository("release/manual/property_test.rs")).unwrap();
    assert_eq!(released.split_once("\n\n").unwrap().1, include_str!("tutorial.rs"));
}

#[test]
fn the_tutorial_shows_the_property_about_acknowledged_commands_in_at_most_25_lines() {
    let page = std::fs::read_to_string(repository("docs/regression-tests.md")).unwrap();
    let (property, tests) = include_str!("acknowledged.rs").split_once("\nconst ").unwrap();
    assert!(page.contains(property) && page.contains(tests));
    assert!(property.lines().count() <= 25);
}

#[test]
fn a_run_that_the_model_cannot_perform_is_no_pass() {
    let runs = Property::of_states(|_| Ok(())).regressions(None).search("servers = 1");
    runs.replay_on(|run| {
        let actions = vec![Action::Restart { server: NodeId(1) }];
        match production_node(&ClusterTrace { actions, ..run.clone() }) {
            Err(ReplayError::BadTrace(_)) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
}

/// Returns the run of a script.
fn scripted(settings: &str, lines: &[&str]) -> ClusterTrace {
    let file = format!(
        "{settings}\nscript = {lines:?}\nnetwork = 'any'\nbounds.heartbeats = 99\nbounds.duplicates = 99"
    );
    let config = BoundedConfig::parse("test.toml".as_ref(), &file).unwrap();
    config.check_script().unwrap();
    raft_checker::check::trace(&config, script(&config), "")
}

#[test]
fn the_timer_of_another_role_is_no_difference() {
    let mut run = scripted("servers = 2", &[]);
    run.actions.push(Action::Heartbeat { server: NodeId(1) });
    production_node(&run).unwrap();
}

#[test]
fn many_copies_of_a_late_rejection_are_no_difference() {
    let elect = |term: &'static [&str; 2]| ["n1 election timeout", term[0], term[1]];
    let lines = [
        &elect(&["n2 <- n1 vote? t1", "n1 <- n2 vote t1"])[..],
        &["n1 CRASH", "n1 restart"],
        &elect(&["n2 <- n1 vote? t2", "n1 <- n2 vote t2"]),
        &["n2 <- n1 append t2"],
        &["repeated n2->n1 no"; 40],
        &["n1 <- n2 no"],
        &["n2 <- n1 append t2", "n1 <- n2 ack"].repeat(2),
        &["n1 <- n2 no"; 40],
    ];
    production_node(&scripted("servers = 2\nbounds.crashes = 1", &lines.concat())).unwrap();
}

#[test]
fn the_election_timer_of_a_learner_does_not_end_its_contact() {
    let settings = "servers = 2\nspares = 1\nstability.pre_vote = true\nbounds.members = [{ voters = [1], learners = [2] }]";
    let lines = [
        &["n1 election timeout", "n1 <- operator", "n2 <- n1 append"][..],
        &["n1 heartbeat", "n2 <- n1 append", "n2 election timeout"].repeat(40),
    ];
    production_node(&scripted(settings, &lines.concat())).unwrap();
}

#[test]
fn the_correct_node_conforms_with_many_pending_reads() {
    let config =
        "servers = 2\nbounds = { terms = 1, commands = 0, crashes = 0, reads = 6, in_flight = 1 }";
    Property::of_states(|_| Ok(())).regressions(None).search(config).replay_on(production_node);
}
