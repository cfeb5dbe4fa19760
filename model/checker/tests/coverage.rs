//! The default configurations exercise every rule and every kind of action.

use raft_checker::evidence::baseline::Baseline;
use raft_checker::evidence::{coverage, rule_map};
use raft_testing::repository;

fn baseline() -> Baseline {
    Baseline::read(&repository("specs/baseline.toml")).expect("it is one")
}

#[test]
fn every_rule_makes_a_difference_and_every_action_happens() {
    assert_eq!(coverage::gaps(&baseline()), [] as [&str; 0]);
}

#[test]
fn the_rule_map_is_current() {
    let document = std::fs::read_to_string(repository("specs/rules.md")).expect("it is there");
    assert!(
        document == rule_map::document(&baseline()),
        "write it again: cargo run -- coverage --write specs/rules.md"
    );
}
