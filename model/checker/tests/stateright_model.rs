//! The plain model, as users of stateright see it.

use raft_checker::check::{Options, Strategy, check};
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::stateright_model::StaterightModel;
use raft_view::properties::{Property, Witness};
use stateright::{Checker as _, Expectation, Model as _};

fn model(file: &str) -> StaterightModel {
    StaterightModel::new(BoundedConfig::parse("test.toml".as_ref(), file).unwrap())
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
    let options = Options { strategy: Strategy::Level, threads: 1, symmetry: false, network: None };
    let ours = check(&config, options, &Control::default()).witnesses;
    let checker = model(file).with_witnesses(Witness::ALL).checker().spawn_dfs().join();
    let found = Witness::ALL.into_iter().filter(|it| checker.discovery(it.name()).is_some());
    assert_eq!(found.collect::<Vec<_>>(), ours);
}
