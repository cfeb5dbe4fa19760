//! Random predicates get the verdict of a stateright search without reductions.
//!
//! The reference has its own evaluator, so this also tests the parser and the meaning of the language.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};

use itertools::Itertools as _;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use raft_checker::bounded_cluster::BoundedCluster;
use raft_checker::check::{Task, Verdict};
use raft_checker::cluster::server::Server;
use raft_checker::config::{BoundedConfig, Network};
use raft_checker::query::Kind;
use raft_checker::stateright_model::{StaterightModel, StaterightState};
use raft_core::{Index, Paper};
use raft_explore::unreduced;
use raft_view::{Role, View, Viewed as _};
use stateright::{Checker as _, Model as _};

use super::{ENGINES, check, config, with_query};

type Relation<T> = (&'static str, fn(&View<'_>, &View<'_>) -> T);

/// Texts about the servers `A` and `B`, with their meanings.
const NUMBERS: [Relation<u64>; 9] = [
    ("0", |_, _| 0),
    ("1", |_, _| 1),
    ("A term", |a, _| a.term.0),
    ("A commit", |a, _| a.commit.0),
    ("A applied", |a, _| a.applied.0),
    ("A last", |a, _| a.log.last().index.0),
    ("A snapshot + 1", |a, _| a.log.base.index.0 + 1),
    ("A match B", |a, b| a.progress(b.id).map_or(0, |it| it.match_index.0)),
    ("A next B - 1", |a, b| a.progress(b.id).map_or(0, |it| it.next_index.0 - 1)),
];
const CLAIMS: [Relation<bool>; 9] = [
    ("A leads", |a, _| a.role == Role::Leader),
    ("A campaigns in B term", |a, b| a.role == Role::Candidate && a.term == b.term),
    ("A is follower", |a, _| a.role == Role::Follower),
    ("A is down", |a, _| a.is_down()),
    ("A voted for B", |a, b| a.voted_for == Some(b.id)),
    ("A voted for nobody", |a, _| a.voted_for.is_none()),
    ("A != B", |a, b| a.id != b.id),
    ("A committed 1", |a, _| a.commit >= Index(1)),
    ("exists index i: A at i and not B at i", |a, b| a.log.last().index > b.log.last().index),
];

/// The servers in scope, innermost variable first. A predicate chooses two of them, modulo their number.
type Pair = [usize; 2];

#[derive(Clone, Debug)]
enum Predicate {
    Claim(Relation<bool>, Pair),
    Comparison([(Relation<u64>, Pair); 2], &'static str),
    Not(Box<Predicate>),
    Joined(Box<[Predicate; 2]>, &'static str),
    Quantified(Box<Predicate>, &'static str),
}

impl Predicate {
    fn text(&self, scope: &[&str]) -> String {
        let fill = |text: &str, [a, b]: Pair| {
            text.replace('A', scope[a % scope.len()]).replace('B', scope[b % scope.len()])
        };
        match self {
            Predicate::Claim((text, _), pair) => fill(text, *pair),
            Predicate::Comparison(sides, sign) => {
                sides.map(|((text, _), pair)| fill(text, pair)).join(sign)
            }
            Predicate::Not(it) => format!("not ({})", it.text(scope)),
            Predicate::Joined(parts, word) => {
                parts.iter().map(|it| format!("({})", it.text(scope))).join(word)
            }
            Predicate::Quantified(it, word) => {
                let name = "s".repeat(scope.len());
                format!("{word} server {name}: {}", it.text(&[&[&*name], scope].concat()))
            }
        }
    }

    fn holds(&self, all: &[View<'_>], scope: &[usize]) -> bool {
        let server = |choice: usize| &all[scope[choice % scope.len()]];
        match self {
            Predicate::Claim((_, meaning), [a, b]) => meaning(server(*a), server(*b)),
            Predicate::Comparison(sides, sign) => {
                let [a, b] = sides.map(|((_, meaning), [a, b])| meaning(server(a), server(b)));
                let signs = [
                    (a < b, ["<", "<=", "!="]),
                    (a == b, ["=", "<=", ">="]),
                    (a > b, [">", ">=", "!="]),
                ];
                signs.iter().any(|(applies, signs)| *applies && signs.contains(sign))
            }
            Predicate::Not(it) => !it.holds(all, scope),
            Predicate::Joined(parts, word) => match (parts[0].holds(all, scope), *word) {
                (false, "and") => false,
                (true, "or") | (false, "implies") => true,
                _ => parts[1].holds(all, scope),
            },
            Predicate::Quantified(it, word) => {
                let count = (0..all.len())
                    .filter(|server| it.holds(all, &[&[*server], scope].concat()))
                    .count();
                count >= if *word == "forall" { all.len() } else { 1 }
            }
        }
    }
}

fn predicates() -> impl Strategy<Value = Predicate> {
    let pair = || [0..3_usize, 0..3];
    let number = || (select(&NUMBERS[..]), pair());
    let atom = prop_oneof![
        (select(&CLAIMS[..]), pair()).prop_map(|(it, pair)| Predicate::Claim(it, pair)),
        ([number(), number()], select(&["=", "!=", "<", "<=", ">", ">="][..]))
            .prop_map(|(it, sign)| Predicate::Comparison(it, sign)),
    ];
    atom.prop_recursive(3, 12, 2, |inner| {
        let words = |words: &'static [&'static str]| select(words);
        let joined = ([inner.clone(), inner.clone()], words(&["and", "or", "implies"]));
        let quantified = (inner.clone(), words(&["forall", "exists"]));
        prop_oneof![
            1 => inner.prop_map(|it| Predicate::Not(it.into())),
            3 => joined.prop_map(|(it, word)| Predicate::Joined(it.into(), word)),
            2 => quantified.prop_map(|(it, word)| Predicate::Quantified(it.into(), word)),
        ]
    })
}

fn reachable(config: &BoundedConfig, network: Network) -> Vec<Vec<View<'static>>> {
    let all: HashSet<Vec<Server>> = if network == Network::Any {
        let visited = unreduced::search(
            BoundedCluster::new(config.clone(), network, Paper).with_restarts_apart(),
        );
        visited
            .tuples
            .into_iter()
            .map(|(servers, ..)| servers.into_iter().map(Server::from).collect())
            .collect()
    } else {
        let all = Arc::<Mutex<HashSet<_>>>::default();
        let seen = all.clone();
        let visit = move |path: stateright::Path<StaterightState, _>| {
            seen.lock().unwrap().insert(path.last_state().cluster.servers.clone());
        };
        StaterightModel::new(config.clone()).checker().visitor(visit).spawn_bfs().join();
        all.lock().unwrap().clone()
    };
    all.iter().map(|servers| servers.iter().map(|it| it.view().into_owned()).collect()).collect()
}

fn compare(servers: usize, bounds: &str) {
    let file = format!("servers = {servers}\nbounds = {{ heartbeats = 0, {bounds} }}");
    let states = [Network::Any, Network::Bounded].map(|it| reachable(&config(&file).config, it));
    let (cases, rng_seed) = (raft_testing::at_night(40, 250), RngSeed::Fixed(raft_testing::seed()));
    let mut runner =
        TestRunner::new(Config { cases, rng_seed, failure_persistence: None, ..Config::default() });
    let (ids, outcomes) = ((0..servers).collect_vec(), Mutex::new(HashSet::new()));
    let start = raft_checker::cluster::Cluster::boot(&config(&file).config.settings, &Paper);
    let start = start.servers.iter().map(Server::view).collect_vec();
    let agrees = |(predicate, bounded): (Predicate, usize)| {
        // One that is false in the initial state would test no reduction.
        let predicate = if predicate.holds(&start, &ids) {
            predicate
        } else {
            Predicate::Not(predicate.into())
        };
        let text = predicate.text(&["n1", "n2", "n3"][..servers]);
        for (engine, states) in [ENGINES[0], ENGINES[bounded]].into_iter().zip(&states) {
            let is_violated = !states.iter().all(|it| predicate.holds(it, &ids));
            let checked = check(&Task::new(&with_query(&file, Kind::Invariant, &text)), engine);
            let found =
                [checked.report.verdict == Verdict::Violated, checked.queries[0].run.is_some()];
            prop_assert_eq!(found, [is_violated; 2], "{} in {:?}", text, engine);
            outcomes.lock().unwrap().insert(is_violated);
        }
        Ok(())
    };
    runner.run(&(predicates(), 1..ENGINES.len()), agrees).unwrap();
    assert_eq!(outcomes.lock().unwrap().len(), 2, "both verdicts occur");
}

#[test]
fn verdicts_agree_in_two_terms() {
    compare(2, "terms = 2, commands = 0");
}

#[test]
fn verdicts_agree_with_any_number_of_crashes() {
    compare(2, "terms = 1, commands = 0, crashes = 'any'");
}

#[test]
fn verdicts_agree_with_a_command_and_a_snapshot() {
    compare(2, "terms = 1, snapshots = 1");
}

#[test]
#[ignore = "sweep: a search without reductions"]
fn verdicts_agree_with_three_servers() {
    compare(3, "terms = 1, commands = 0");
}
