//! The plain model, as users of stateright see it.

use raft_checker::check::{Options, check};
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::stateright_model::{StaterightModel, Unsupported};
use raft_view::properties::{Property, Witness};
use stateright::{Checker as _, Expectation, Model as _};

fn model(file: &str) -> StaterightModel {
    StaterightModel::new(crate::invariants::config(file))
}

#[test]
fn a_broken_property_fails_its_own_condition_and_the_released_one() {
    let model = model(
        "recover = true\nrecover-on-any-graph = true\nstability = { pre_vote = true, check_quorum = true }",
    );
    for property in Property::ALL {
        let mut state = model.init_states().remove(0);
        state.broken.insert(property);
        let failed = model.properties().into_iter().filter(|it| !(it.condition)(&model, &state));
        assert_eq!(
            failed.map(|it| it.name).collect::<Vec<_>>(),
            ["every property holds", property.name()]
        );
    }
}

#[test]
fn a_property_that_is_not_checked_has_no_condition() {
    assert!(model("servers = 2").properties().iter().all(|it| it.name != "can-recover"));
}

#[test]
fn the_witness_of_a_required_property_has_an_example_only_if_the_bounds_allow_it() {
    for (terms, is_reached) in [(1, false), (2, true)] {
        let file = format!(
            "servers = 2\nproperties = ['leader-completeness']\nbounds = {{ terms = {terms}, commands = 0 }}"
        );
        let checker = model(&file).checker().spawn_bfs().join();
        let witness = checker.model().property(Witness::LeaderAfterCommit.name());
        assert_eq!(witness.expectation, Expectation::Sometimes);
        assert_eq!(checker.discovery(witness.name).is_some(), is_reached);
    }
}

#[test]
fn it_finds_the_witnesses_of_our_own_search() {
    let file = "servers = 2\nrecover = true\nbounds = { terms = 1, reads = 1, crashes = 1, in_flight = 2 }";
    let config = BoundedConfig::parse("test.toml".as_ref(), file).unwrap();
    let options = Options { symmetry: false, ..Options::default() };
    let ours = check(&config, &options, &Control::default()).unwrap().summary.witnesses;
    let checker = model(file).with_witnesses(Witness::ALL).checker().spawn_dfs().join();
    let found = Witness::ALL.into_iter().filter(|it| checker.discovery(it.name()).is_some());
    assert_eq!(found.collect::<Vec<_>>(), ours);
}

const TINY: &str = "servers = 2\nbounds = { terms = 1, commands = 0, reads = 1, in_flight = 2 }";

fn with_queries(file: &str) -> Result<StaterightModel, Unsupported> {
    StaterightModel::with_queries(crate::invariants::config(file))
}

#[test]
fn a_query_has_a_discovery_exactly_if_the_checker_finds_its_goal() {
    for (key, query, is_found) in [
        ("invariants", "forall server s: s commit = 0", true),
        ("invariants", "forall server s: s commit <= s last", false),
        ("invariants", "not read served", true),
        ("invariants", "not stale read served", false),
        ("invariants", "forall server s: s term = old s term", true),
        ("invariants", "forall server s: s term >= old s term", false),
        ("reachable", "n2 leads", true),
        ("reachable", "n2 term = 2", false),
    ] {
        let model = with_queries(&format!("{key} = [{query:?}]\n{TINY}")).unwrap();
        let checker = model.checker().spawn_bfs().join();
        let mut found = checker.discoveries().into_keys().collect::<Vec<_>>();
        found.sort_unstable();
        let (name, mut expected) = (format!("query 1: {query}"), Vec::new());
        expected.extend((is_found && key == "invariants").then_some("every property holds"));
        expected.extend(is_found.then_some(name.as_str()));
        assert_eq!(found, expected);
    }
}

#[test]
fn a_served_read_is_remembered_in_later_states() {
    let file = "servers = 1\nnetwork = 'bounded'\nreachable = ['later: read served and n1 is down']\n\
        bounds = { terms = 1, commands = 0, reads = 1, crashes = 1 }";
    let checker = with_queries(file).unwrap().checker().spawn_bfs().join();
    assert!(checker.discovery("query 1: later").is_some());
}

#[test]
fn an_invariant_that_only_the_script_violates_fails() {
    let file = "servers = 1\nnetwork = 'bounded'\nscript = ['n1 election timeout']\ninvariants = ['n1 leads']";
    let checker = with_queries(file).unwrap().checker().spawn_bfs().join();
    assert!(checker.discovery("query 1: n1 leads").is_some());
}

#[test]
fn a_configuration_that_it_cannot_check_is_refused() {
    for (file, reason) in [
        ("servers = 2", Unsupported::AnyNetwork),
        ("network = 'bounded'\nliveness = ['eventually n1 leads']", Unsupported::Liveness),
        ("network = 'bounded'\nrecover = true\nfairness.every-run = true", Unsupported::Liveness),
    ] {
        assert_eq!(with_queries(file).err(), Some(reason), "{file}");
    }
}

#[test]
fn with_only_figure_3_named_every_other_property_is_still_checked() {
    let model = model("servers = 2").naming_only_figure_3();
    assert_eq!(model.properties().len(), 1 + 5);
    for property in Property::ALL {
        let mut state = model.init_states().remove(0);
        state.broken.insert(property);
        assert!(!(model.property("every property holds").condition)(&model, &state));
    }
}
