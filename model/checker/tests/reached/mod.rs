//! A reached state is a test. Whatever a real run reaches refutes the invariant that forbids it, satisfies the query that asks
//! for it, and lies in a cell. That needs no exact search as an oracle, so it also tests the sizes that only cells can cover.
//!
//! | file | content |
//! | --- | --- |
//! | `cases` | random configurations, with and without a mutant |
//! | `runs`, `reordering` | the states and steps of their random runs |
//! | `facts`, `notations` | what the query language can say about a state, and the ways to write it |
//! | `searches`, `cells` | the answer of one search alone; whether a state lies in one of its cells |

mod cases;
pub(crate) mod cells;
mod facts;
mod notations;
mod reordering;
mod runs;
mod searches;

use std::collections::BTreeSet;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_checker::config::Strategy;
use raft_checker::evidence::mutants;
use raft_checker::query::{Kind, Query};
use raft_testing::{by_tier, repository, seed};

use crate::invariants::strategies;
use crate::samples::FEATURES;
use cases::Case;
use facts::Part;
use notations::Notation;
use runs::{Reached, State};

/// The most `reachable` queries that one search takes.
const MAX_QUERIES: usize = 37;

/// The searches that have given an answer. One that is stopped, or that raises an alarm about something else, gives none.
#[derive(Default)]
struct Answers(Vec<Strategy>);

impl Answers {
    fn of(&self, strategy: Strategy) -> usize {
        self.0.iter().filter(|it| **it == strategy).count()
    }

    /// Asks a search about some states in one notation. Queries of several notations would hide each other's faults,
    /// because a search keeps whatever any of its queries reads.
    fn ask(&mut self, case: &Case, strategy: Strategy, written: &[(String, &State)]) {
        // After a search of real states, a further search builds the run for each query.
        let count = if strategy == Strategy::Layered { MAX_QUERIES } else { 3 };
        // A search ends at its first false invariant, so it gets only one.
        for (kind, count) in [(Kind::Reachable, count), (Kind::Invariant, 1)] {
            let queries = written.iter().take(count).map(|(text, _)| case.query(kind, text));
            let Some(missed) = searches::missed(case, strategy, &queries.collect_vec()) else {
                continue;
            };
            if let Some((text, state)) = missed.first().map(|it| &written[*it]) {
                panic!("{strategy:?} misses, as {kind:?}: {text}\n{case}\n{state}");
            }
            self.0.push(strategy);
        }
    }

    fn test(&mut self, case: &Case, reached: &Reached, notations: &[Notation], rng: &mut Rng) {
        for strategy in case.strategies() {
            if let Some(outside) = cells::outside(case, strategy, reached) {
                if let Some(state) = outside.first() {
                    panic!("no cell of {strategy:?} has this state\n{case}\n{state}");
                }
                self.0.push(strategy);
            }
        }
        for notation in notations {
            let written = write(case, reached, notation, rng);
            case.strategies().for_each(|it| self.ask(case, it, &written));
        }
    }
}

/// Writes some of the states as predicates, each of which is true at the end of its run.
fn write<'r>(
    case: &Case,
    reached: &'r Reached,
    notation: &Notation,
    rng: &mut Rng,
) -> Vec<(String, &'r State)> {
    let is_true = |(text, state): &(String, &State)| {
        let query: Query = case.query(Kind::Reachable, text);
        let is_true = query.values_after(&state.trace(case), &*case.protocol()).is_some();
        // A mutant can damage a snapshot, so that the entries are no longer at their indexes.
        assert!(is_true || case.mutant.is_some(), "{text} is false\n{case}\n{state}");
        is_true
    };
    let states = reached.sample(MAX_QUERIES, rng);
    let written = states.into_iter().map(|it| (notation.write(it, rng), it));
    written.unique_by(|it| it.0.clone()).filter(is_true).collect()
}

#[test]
fn no_search_misses_a_state_of_a_small_cluster() {
    let mut answers = Answers::default();
    let rng = &mut Rng::with_seed(seed());
    let mut notations = Notation::all(rng).into_iter().cycle();
    for feature in FEATURES.into_iter().step_by(by_tier([3, 1])) {
        let case = Case::small(feature, rng);
        let notations = notations.by_ref().take(by_tier([1, 1, 4])).collect_vec();
        answers.test(&case, &Reached::of(&case, 30, rng), &notations, rng);
    }
    assert_eq!(strategies().filter(|it| answers.of(*it) == 0).collect_vec(), []);
}

#[test]
#[ignore = "merge: several searches of each large cluster"]
fn no_search_misses_a_state_of_a_large_cluster() {
    let mut answers = Answers::default();
    let rng = &mut Rng::with_seed(seed());
    let mut notations = Notation::all(rng).into_iter().cycle();
    for case in Case::large(rng) {
        let others = notations.by_ref().take(by_tier([0, 0, 1]));
        // Each command multiplies the states.
        let factor = 1 + usize::from(case.config.bounds.proposals);
        let notations = others.chain(vec![Notation::of_whole_states(); factor]).collect_vec();
        answers.test(&case, &Reached::of(&case, 200 * factor, rng), &notations, rng);
    }
    assert!(answers.of(Strategy::Layered) >= 10);
}

#[test]
#[ignore = "merge: several searches of each cluster"]
fn no_search_misses_a_pending_write_a_disk_or_a_next_index() {
    let mut answers = Answers::default();
    let rng = &mut Rng::with_seed(seed());
    for _ in 0..by_tier([3, 3, 40]) {
        let case = Case::queued(rng);
        let parts =
            [&[Part::Disk][..], &[Part::Progress], &[Part::Disk, Part::Role, Part::Entries]];
        let notations = parts.map(|it| Notation::of_parts(it, rng));
        answers.test(&case, &Reached::of(&case, 200, rng), &notations, rng);
    }
    assert!(answers.of(Strategy::Layered) >= 10);
}

#[test]
#[ignore = "merge: searches of mutants beyond their violations"]
fn no_search_misses_a_state_of_a_mutant() {
    let mut answers = Answers::default();
    let rng = &mut Rng::with_seed(seed());
    let mut notations = Notation::all(rng).into_iter().cycle();
    let mut tested = 0;
    for mutant in mutants::all() {
        let mut case = Case::of_mutant(mutant, rng);
        // Otherwise the mutant is hardly more than raft-core again.
        if !Reached::of(&case, 10, rng).broken.is_empty() {
            let reached = Reached::of(&case, 200, rng);
            case.leave_out(reached.broken, rng);
            if tested % by_tier([8, 8, 3]) == 0 {
                case.asks = |_| true;
            }
            tested += 1;
            let notations = notations.by_ref().take(1).collect_vec();
            answers.test(&case, &reached, &notations, rng);
        }
    }
    let counts = [Strategy::Layered, Strategy::Exact].map(|it| answers.of(it));
    assert!(counts[0] >= 10 && counts[1] > 0, "too few searches have ended: {counts:?}");
}

#[test]
fn the_notations_have_every_word_of_the_grammar() {
    let page = std::fs::read_to_string(repository("docs/query-language.md")).unwrap();
    let grammar = page.split("## Grammar").nth(1).unwrap().split("```").nth(1).unwrap();
    let mut missing: BTreeSet<&str> = grammar.split('"').skip(1).step_by(2).collect();
    let rng = &mut Rng::with_seed(0);
    for case in Case::with_every_feature() {
        let reached = Reached::of(&case, 300, rng);
        for notation in Notation::all(rng) {
            for state in reached.sample(200, rng) {
                let text = notation.write(state, rng);
                let words = text.split([' ', '(', ')', ':', ',']).collect_vec();
                missing.retain(|it| !(words.contains(it) || it.len() == 1 && text.contains(it)));
            }
        }
    }
    assert_eq!(missing, [].into());
}
