//! Wrong claims about refusals are detected, also if the search ends early or never sends the refusal.

use std::collections::HashSet;
use std::sync::Arc;

use crate::restaurant::{Claim, Restaurant, Server};
use raft_explore::any_network::{Options, Outcome, explore};
use raft_explore::control::Control;
use raft_explore::unreduced;

type Tuples = HashSet<(Vec<Server>, (), ())>;

/// Returns the tuples that were reached, and the outcome.
fn reached(claim: Claim) -> (Tuples, Outcome<Restaurant>) {
    let mut reached = HashSet::new();
    let explored =
        explore(&Arc::new(Restaurant { claim }), Options::default(), &Control::default());
    explored.for_each_tuple(|servers, (), ()| {
        reached.insert((servers.into_iter().copied().collect(), (), ()));
    });
    (reached, explored.outcome)
}

#[test]
fn a_refusal_that_says_something_new_is_received() {
    let (tuples, outcome) = reached(Claim::Live);
    assert!(outcome.complete && outcome.removals_hold);
    assert_eq!(tuples, unreduced::search(Restaurant { claim: Claim::Live }).tuples);
    assert_eq!(tuples.len(), 5);
}

#[test]
fn a_refusal_that_the_search_never_sent_is_checked() {
    let (tuples, outcome) = reached(Claim::Dead);
    assert!(outcome.complete && !outcome.removals_hold);
    assert_eq!(tuples.len(), 4, "the customer never joins the list");
}

#[test]
fn a_violation_without_a_run_is_not_believed() {
    let (_, outcome) = reached(Claim::Alike);
    assert_eq!(outcome.findings.broken, 1, "the customer joins a list that does not exist");
    assert!(!outcome.complete && outcome.violation.is_none());
    assert!(!outcome.removals_hold);
}
