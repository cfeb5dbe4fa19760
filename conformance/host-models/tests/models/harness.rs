//! The verdicts of the harness, on a counter.

use std::sync::Arc;

use raft_host_models::harness::{Control, Exemption, Explorable, Report, Search};
use raft_view::verdict::Verdict;
use stateright::{Model, Property};

/// Counts up to 10 in steps of 1 and 3.
struct Counter {
    limit: u8,
    witness: u8,
}

impl Model for Counter {
    type State = u8;
    type Action = u8;

    fn init_states(&self) -> Vec<u8> {
        vec![0]
    }

    fn actions(&self, _: &u8, actions: &mut Vec<u8>) {
        actions.extend([1, 3]);
    }

    fn next_state(&self, count: &u8, step: u8) -> Option<u8> {
        Some(count + step).filter(|it| *it <= 10)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("below", |it: &Counter, count| *count < it.limit),
            Property::sometimes("reached", |it: &Counter, count| *count == it.witness),
        ]
    }
}

impl Explorable for Counter {
    fn explain(&self, _: &str, _: &u8) -> (Vec<u8>, Vec<String>) {
        Default::default()
    }

    fn exemptions(&self) -> Vec<Exemption<Self>> {
        vec![Exemption {
            properties: &["below"],
            reason: "odd",
            applies: |_, count| count % 2 == 1,
        }]
    }
}

fn explore(limit: u8, witness: u8, stop: bool) -> Report {
    let control = Arc::new(Control { stop: stop.into(), ..Control::default() });
    Search::new("counter", String::new(), Counter { limit, witness }).run(control)
}

#[test]
fn a_model_holds_only_after_all_of_its_states() {
    let report = explore(11, 0, false);
    assert_eq!((report.verdict, report.distinct_states), (Verdict::Holds, 11));
}

#[test]
fn a_counterexample_is_a_shortest_one() {
    let report = explore(6, 11, false);
    assert_eq!(report.verdict, Verdict::Violated);
    assert_eq!(report.counterexample.unwrap().steps, ["3", "3"]);
}

#[test]
fn a_witness_that_is_never_reached_makes_a_model_vacuous() {
    let report = explore(11, 11, false);
    assert_eq!((report.verdict, report.witnesses_missed), (Verdict::Vacuous, vec!["reached"]));
}

#[test]
fn a_search_that_is_stopped_is_incomplete() {
    assert_eq!(explore(11, 0, true).verdict, Verdict::Incomplete);
}

#[test]
fn each_exempt_state_is_counted_once() {
    assert_eq!(explore(11, 0, false).exempt[0].states, 5);
}

#[test]
fn the_odds_of_a_collision_are_the_birthday_bound() {
    let pairs = explore(11, 0, false).collision_odds * 2_f64.powi(64);
    assert!((55.0..=61.0).contains(&pairs), "11 states are 55 pairs, not {pairs}");
}
