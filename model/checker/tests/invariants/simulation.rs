//! Random runs beyond exhaustive bounds.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use raft_checker::check::{Options, Report, Verdict, check};
use raft_checker::config::{BoundedConfig, Network, Strategy};
use raft_checker::control::{Control, StopReason};
use raft_checker::evidence::mutants;
use raft_checker::query::Kind::{Invariant, Liveness, Reachable};
use raft_checker::runs::replay::Replay;
use raft_support::watchdog::watched;
use raft_testing::repository;
use raft_trace::Action;
use raft_view::properties::Property;
use raft_view::protocol::SharedProtocol;

use super::{config, with_query};

/// Simulates on one thread, for at least this many steps unless something is violated.
fn simulate(config: &BoundedConfig, network: Network, steps: u64) -> Report {
    simulate_protocol(config, None, network, steps)
}

fn simulate_protocol(
    config: &BoundedConfig,
    mutant: Option<SharedProtocol>,
    network: Network,
    steps: u64,
) -> Report {
    let options = Options {
        mutant,
        seed: raft_testing::seed(),
        ..super::options((network, Strategy::Simulation))
    };
    let control = Control::default();
    let look = || {
        if control.progress.transitions.load(Relaxed) >= steps {
            control.stop(StopReason::TimeLimit);
        }
    };
    let search = || check(config, &options, &control);
    watched(Duration::from_millis(5), look, search).unwrap()
}

fn false_invariant(name: &str) -> BoundedConfig {
    BoundedConfig::read(&repository(format!("specs/invariants/false/{name}.toml"))).unwrap()
}

#[test]
#[ignore = "nightly: up to five million random steps"]
fn a_stale_leader_is_found_and_shrunk_over_both_networks() {
    for network in [Network::Any, Network::Bounded] {
        let checked = simulate(&false_invariant("stale-leader-lacks-entry"), network, 5_000_000);
        let steps = checked.queries[0].run.as_ref().map(|it| it.actions.len());
        assert!(steps.is_some_and(|it| it <= 30), "{network:?}: {steps:?}");
    }
}

#[test]
#[ignore = "merge: a deep violation"]
fn a_violation_that_needs_five_servers_is_found_from_an_empty_cluster() {
    let file = false_invariant("up-to-date-log-lacks-entry");
    assert!(simulate(&file, Network::Any, 20_000_000).queries[0].run.is_some());
}

#[test]
#[ignore = "merge: three deep violations"]
fn violations_that_need_partitions_over_several_terms_are_found() {
    for name in ["five-terms-commit", "joint-leader-left-behind", "three-way-fork"] {
        let file =
            BoundedConfig::read(&repository(format!("specs/invariants/deep/{name}.toml"))).unwrap();
        assert!(simulate(&file, Network::Any, 2_000_000).queries[0].run.is_some(), "{name}");
    }
}

#[test]
fn a_liveness_property_is_checked_too() {
    let asked = with_query("servers = 5\nbounds.terms = 9", Liveness, "eventually n1 leads");
    assert!(simulate(&asked, Network::Any, 1_000_000).queries[0].run.is_some());
}

#[test]
fn a_true_invariant_stays_undecided_with_every_feature() {
    let file = "servers = 4\nspares = 1\ndisk = 'queued'\napply = 'separate'\nstability.pre_vote = true\n\
        bounds = { terms = 6, commands = 4, reads = 2, crashes = 'any', snapshots = 'any', transfers = 2, \
        changes = 3, members = [{ voters = [1, 2, 3], learners = [4] }, { voters = [2, 3, 4] }] }";
    let asked = with_query(file, Invariant, "forall server s: s disk term >= old s disk term");
    let checked = simulate(&asked, Network::Any, 20_000);
    assert_eq!([checked.summary.verdict, checked.queries[0].verdict], [Verdict::Incomplete; 2]);
}

#[test]
fn no_run_leaves_the_bounds() {
    let file = "bounds = { terms = 1, commands = 1, in_flight = 2 }\ninvariants = [\
        'everybody term <= 1', 'everybody last <= 2', 'everybody is up', 'everybody snapshot = 0', \
        'not read served', 'not anybody at 2 != a1']";
    for network in [Network::Any, Network::Bounded] {
        let report = simulate(&config(file), network, 20_000).summary;
        assert_eq!(report.verdict, Verdict::Incomplete, "{network:?}");
    }
}

#[test]
fn a_bounded_network_limits_a_shrunk_run() {
    let asked = with_query("bounds.in_flight = 2", Invariant, "anybody commit < 2");
    let run = simulate(&asked, Network::Bounded, 5_000_000).queries.remove(0).run.unwrap();
    for step in Replay::run(&run.settings, &run.actions).unwrap().steps {
        assert!(step.after.network.values().sum::<usize>() <= 2);
        assert!(!matches!(step.action, Action::Duplicate(_)));
    }
}

#[test]
fn a_reachable_state_gets_its_run_and_the_search_goes_on() {
    let asked = with_query(
        "invariants = ['everybody term <= 2']",
        Reachable,
        "n2 leads and old n2 campaigns",
    );
    let checked = simulate(&asked, Network::Any, 5000);
    assert_eq!(checked.queries[1].run.as_ref().map(|it| it.actions.len()), Some(3));
    assert_eq!(checked.summary.verdict, Verdict::Incomplete);
}

#[test]
fn a_built_in_property_is_checked_too() {
    let asked = config("servers = 5\nbounds.terms = 9");
    let mutant = Arc::new(mutants::all().into_iter().find(|it| it.id == "EL-02").unwrap());
    let report = simulate_protocol(&asked, Some(mutant), Network::Any, 5_000_000).summary;
    assert_eq!((report.property, report.violation.is_some()), (Some(Property::VoteOnce), true));
}
