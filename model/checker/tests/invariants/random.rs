//! Random predicates get the verdict of a stateright search without reductions.
//!
//! The reference has its own evaluator, so this also tests the parser and the meaning of the language.

use std::collections::{HashMap, HashSet};
use std::sync::Mutex;

use itertools::Itertools as _;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use raft_checker::check::{QueryReport, Verdict};
use raft_checker::cluster::Cluster;
use raft_checker::cluster::server::Server;
use raft_checker::config::Network;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::replay::Replay;
use raft_core::{Entry, Index, Paper, Payload};
use raft_view::notation::describe_server;
use raft_view::snapshot_data::decode;
use raft_view::{Role, View, Viewed as _};

use super::{ENGINES, check, config, unreduced, with_query};

/// A server as the reference sees it.
struct Seen {
    it: View<'static>,
    disk: View<'static>,
    /// From index 1 on.
    log: Vec<Entry>,
    /// The places of the servers in each set of which a quorum needs a majority.
    voters: Vec<Vec<usize>>,
}

impl Seen {
    fn of(server: &Server, servers: usize) -> Seen {
        let log = server.process.as_ref().map_or(&server.disk.log, |it| &it.node.log);
        let log = [&decode(&log.snapshot().handle), log.entries()].concat();
        let voters = match log.iter().rev().find_map(Entry::membership) {
            None => vec![(0..servers).collect()],
            Some(it) => [&it.voters, &it.old_voters]
                .into_iter()
                .filter(|ids| !ids.is_empty())
                .map(|ids| ids.iter().map(|id| usize::try_from(id.0).unwrap() - 1).collect())
                .collect(),
        };
        let disk = View::of_disk(server.id, &server.disk).into_owned();
        Seen { it: server.view().into_owned(), disk, log, voters }
    }

    fn last(&self) -> Option<&Payload> {
        self.log.last().map(|it| &it.payload)
    }
}

type Relation<T> = (&'static str, fn(&Seen, &Seen) -> T);

/// Texts about the servers `A` and `B`, with their meanings.
const NUMBERS: [Relation<u64>; 13] = [
    ("0", |_, _| 0),
    ("1", |_, _| 1),
    ("A term", |a, _| a.it.term.0),
    ("A commit", |a, _| a.it.commit.0),
    ("A applied", |a, _| a.it.applied.0),
    ("A last", |a, _| a.it.log.last().index.0),
    ("A snapshot + 1", |a, _| a.it.log.base.index.0 + 1),
    ("A match B", |a, b| a.it.progress(b.it.id).map_or(0, |it| it.match_index.0)),
    ("A next B - 1", |a, b| a.it.progress(b.it.id).map_or(0, |it| it.next_index.0 - 1)),
    ("A disk term", |a, _| a.disk.term.0),
    ("A disk last", |a, _| a.disk.log.last().index.0),
    ("A disk snapshot", |a, _| a.disk.log.base.index.0),
    ("A writes", |a, _| a.it.waiting_writes as u64),
];
const CLAIMS: [Relation<bool>; 18] = [
    ("A leads", |a, _| a.it.role == Role::Leader),
    ("A campaigns in B term", |a, b| a.it.role == Role::Candidate && a.it.term == b.it.term),
    ("A is follower", |a, _| matches!(a.it.role, Role::Follower | Role::Learner)),
    ("A is down", |a, _| a.it.is_down()),
    ("A is not storing", |a, _| !a.it.stores_snapshot),
    ("A voted for B", |a, b| a.it.voted_for == Some(b.it.id)),
    ("A voted for nobody", |a, _| a.it.voted_for.is_none()),
    ("A disk voted for B", |a, b| a.disk.voted_for == Some(b.it.id)),
    ("A != B", |a, b| a.it.id != b.it.id),
    ("A committed 1", |a, _| a.it.commit >= Index(1)),
    ("exists index i: A at i and B at i = nothing", |a, b| a.log.len() > b.log.len()),
    ("exists index i: A disk at i and not B at i", |a, b| {
        a.disk.log.last().index.0 > b.log.len() as u64
    }),
    ("exists term t: A term = t and B disk term < t", |a, b| b.disk.term < a.it.term),
    ("forall term t: not A campaigns in t", |a, _| a.it.role != Role::Candidate),
    ("A at A last is no-op", |a, _| a.last() == Some(&Payload::Noop)),
    ("A at A last is command", |a, _| matches!(a.last(), Some(Payload::Command(_)))),
    ("A at A last is membership", |a, _| matches!(a.last(), Some(Payload::Membership(_)))),
    ("A at 2 is joint", |a, _| {
        a.log.get(1).and_then(Entry::membership).is_some_and(|it| it.is_joint())
    }),
];

/// One of the servers in scope, innermost variable first and modulo their number, and whether it is `old`.
type Pick = (usize, bool);

/// The servers before a step, and after it.
type Step<'a> = [&'a [Seen]; 2];

#[derive(Clone, Debug)]
enum Predicate {
    Claim(Relation<bool>, [Pick; 2]),
    Comparison([(Relation<u64>, [Pick; 2]); 2], &'static str),
    Not(Box<Predicate>),
    Joined(Box<[Predicate; 2]>, &'static str),
    Quantified(Box<Predicate>, &'static str),
    Quorum(Box<Predicate>, Pick),
}

impl Predicate {
    fn text(&self, scope: &[&str]) -> String {
        let name = |(place, is_old): Pick| {
            format!("{}{}", if is_old { "old " } else { "" }, scope[place % scope.len()])
        };
        let fill = |text: &str, [mut a, mut b]: [Pick; 2]| {
            // An `old` is refused where only the id of a server is read.
            a.1 &= text != "A != B";
            b.1 &= !["!= B", "for B", "match B", "next B"].iter().any(|it| text.contains(it));
            text.replace('A', &name(a)).replace('B', &name(b))
        };
        let variable = "s".repeat(scope.len());
        let body = |it: &Predicate| it.text(&[&[&*variable], scope].concat());
        match self {
            Predicate::Claim((text, _), pair) => fill(text, *pair),
            Predicate::Comparison(sides, sign) => {
                sides.map(|((text, _), pair)| fill(text, pair)).join(sign)
            }
            Predicate::Not(it) => format!("not ({})", it.text(scope)),
            Predicate::Joined(parts, word) => {
                parts.iter().map(|it| format!("({})", it.text(scope))).join(word)
            }
            Predicate::Quantified(it, word) => format!("{word} server {variable}: {}", body(it)),
            Predicate::Quorum(it, of) => {
                format!("quorum {variable} of {}: {}", name(*of), body(it))
            }
        }
    }

    fn holds(&self, step: Step<'_>, scope: &[usize]) -> bool {
        let server =
            |(place, is_old): Pick| &step[usize::from(!is_old)][scope[place % scope.len()]];
        let count = |it: &Predicate, servers: &[usize]| {
            servers.iter().filter(|server| it.holds(step, &[&[**server], scope].concat())).count()
        };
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
            Predicate::Not(it) => !it.holds(step, scope),
            Predicate::Joined(parts, word) => match (parts[0].holds(step, scope), *word) {
                (false, "and") => false,
                (true, "or") | (false, "implies") => true,
                _ => parts[1].holds(step, scope),
            },
            Predicate::Quantified(it, word) => {
                let all = (0..step[0].len()).collect_vec();
                count(it, &all) >= if *word == "forall" { all.len() } else { 1 }
            }
            Predicate::Quorum(it, of) => {
                server(*of).voters.iter().all(|voters| 2 * count(it, voters) > voters.len())
            }
        }
    }
}

/// `old` is the probability of that word before a server.
fn predicates(old: f64) -> impl Strategy<Value = Predicate> {
    let pick = move || (0..3_usize, prop::bool::weighted(old));
    let number = || (select(&NUMBERS[..]), [pick(), pick()]);
    let atom = prop_oneof![
        (select(&CLAIMS[..]), [pick(), pick()]).prop_map(|(it, pair)| Predicate::Claim(it, pair)),
        ([number(), number()], select(&["=", "!=", "<", "<=", ">", ">="][..]))
            .prop_map(|(it, sign)| Predicate::Comparison(it, sign)),
    ];
    atom.prop_recursive(3, 12, 2, move |inner| {
        let words = |words: &'static [&'static str]| select(words);
        let joined = ([inner.clone(), inner.clone()], words(&["and", "or", "implies"]));
        let quantified = (inner.clone(), words(&["forall", "exists"]));
        prop_oneof![
            1 => inner.clone().prop_map(|it| Predicate::Not(it.into())),
            3 => joined.prop_map(|(it, word)| Predicate::Joined(it.into(), word)),
            2 => quantified.prop_map(|(it, word)| Predicate::Quantified(it.into(), word)),
            1 => (inner, pick()).prop_map(|(it, of)| Predicate::Quorum(it.into(), of)),
        ]
    })
}

/// Returns the texts of random predicates that are true in the initial state of a configuration.
pub(crate) fn predicate_texts(file: &str, old: f64, seed: u64) -> impl Iterator<Item = String> {
    let start = Cluster::boot(&config(file).settings, &Paper).servers;
    let start = start.iter().map(|it| Seen::of(it, start.len())).collect_vec();
    let (ids, strategy) = ((0..start.len()).collect_vec(), predicates(old));
    let mut runner =
        TestRunner::new(Config { rng_seed: RngSeed::Fixed(seed), ..Config::default() });
    std::iter::repeat_with(move || {
        let predicate = strategy.new_tree(&mut runner).unwrap().current();
        let text = predicate.text(&["n1", "n2", "n3"][..ids.len()]);
        if predicate.holds([&start, &start], &ids) { text } else { format!("not ({text})") }
    })
}

/// The states of a configuration, and its steps as pairs of their places.
struct Graph(Vec<Vec<Seen>>, Vec<[usize; 2]>);

impl Graph {
    fn of(file: &str, network: Network) -> Graph {
        let (mut places, mut states) = (HashMap::new(), Vec::new());
        let mut place = |servers: Vec<Server>| {
            *places.entry(servers).or_insert_with_key(|servers| {
                states.push(servers.iter().map(|it| Seen::of(it, servers.len())).collect());
                states.len() - 1
            })
        };
        let steps = unreduced::steps(&config(file), network);
        let steps = steps.into_iter().map(|step| step.map(&mut place)).collect();
        Graph(states, steps)
    }

    fn satisfies(&self, predicate: &Predicate, ids: &[usize]) -> bool {
        self.1.iter().all(|step| predicate.holds(step.map(|it| &self.0[it][..]), ids))
    }
}

/// Returns the first text of a counterexample that is not a true predicate about its end.
fn untypable(report: &QueryReport) -> Option<String> {
    let run = report.run.as_ref()?;
    let replay = Replay::run(&run.settings, &run.actions).unwrap();
    let servers = &replay.steps.last().map_or(&replay.start, |it| &it.after).servers;
    let states = servers.iter().map(|it| format!("{} is {}", it.id, describe_server(it)));
    let is_variable = |it: &&String| it.starts_with(['s', 'i', 't']);
    let mut texts = report.values.iter().filter(|it| !is_variable(it)).cloned().chain(states);
    texts.find(|text| {
        let query = Query::parse(Kind::Reachable, text, run.settings.servers);
        query.ok().and_then(|it| it.values_after(run, &Paper)).is_none()
    })
}

fn compare(servers: usize, settings: &str, bounds: &str) {
    let file = format!("servers = {servers}\n{settings}\nbounds = {{ heartbeats = 0, {bounds} }}");
    let graphs = [Network::Any, Network::Bounded].map(|it| Graph::of(&file, it));
    let (cases, rng_seed) =
        (raft_testing::by_tier([30, 30, 250]), RngSeed::Fixed(raft_testing::seed()));
    let mut runner =
        TestRunner::new(Config { cases, rng_seed, failure_persistence: None, ..Config::default() });
    let (ids, outcomes) = ((0..servers).collect_vec(), Mutex::new(HashSet::new()));
    let start = Cluster::boot(&config(&file).settings, &Paper);
    let start = start.servers.iter().map(|it| Seen::of(it, servers)).collect_vec();
    let agrees = |(predicate, bounded): (Predicate, usize)| {
        // One that is false in the initial state would test no reduction.
        let predicate = if predicate.holds([&start, &start], &ids) {
            predicate
        } else {
            Predicate::Not(predicate.into())
        };
        let text = predicate.text(&["n1", "n2", "n3"][..servers]);
        for (engine, graph) in [ENGINES[0], ENGINES[bounded]].into_iter().zip(&graphs) {
            let is_violated = !graph.satisfies(&predicate, &ids);
            let checked = check(&with_query(&file, Kind::Invariant, &text), engine);
            let found =
                [checked.summary.verdict == Verdict::Violated, checked.queries[0].run.is_some()];
            prop_assert_eq!(found, [is_violated; 2], "{} in {:?}", text, engine);
            prop_assert_eq!(untypable(&checked.queries[0]), None, "{}", text);
            outcomes.lock().unwrap().insert(is_violated);
        }
        Ok(())
    };
    runner.run(&(prop_oneof![predicates(0.0), predicates(0.5)], 1..ENGINES.len()), agrees).unwrap();
    assert_eq!(outcomes.lock().unwrap().len(), 2, "both verdicts occur");
}

#[test]
fn verdicts_agree_in_two_terms() {
    compare(2, "", "terms = 2, commands = 0");
}

#[test]
fn verdicts_agree_with_any_number_of_crashes() {
    compare(2, "", "terms = 1, commands = 0, crashes = 'any'");
}

#[test]
#[ignore = "merge: random invariants on every engine"]
fn verdicts_agree_with_a_command_and_a_snapshot() {
    compare(2, "", "terms = 1, snapshots = 1");
}

#[test]
fn verdicts_agree_with_a_queued_disk() {
    compare(2, "disk = 'queued'", "terms = 1, commands = 0, crashes = 1");
}

#[test]
fn verdicts_agree_after_a_script_with_a_membership_change() {
    let script = "script = ['n1 election timeout', 'n2 <- n1 vote?', 'n1 <- n2 vote']";
    compare(2, script, "terms = 1, commands = 0, members = [{ voters = [2] }]");
}

#[test]
fn verdicts_agree_after_a_script_with_a_slow_state_machine() {
    let settings =
        "apply = 'separate'\nscript = ['n2 election timeout', 'n1 <- n2', 'n2 <- n1', 'n1 <- n2']";
    compare(2, settings, "terms = 1, commands = 0, snapshots = 1");
}

#[test]
#[ignore = "nightly: a search without reductions"]
fn verdicts_agree_with_three_servers() {
    compare(3, "", "terms = 1, commands = 0");
}
