//! Differential tests of the liveness check. The answers for random properties are compared with those of an oracle: a
//! naive search for fair cycles that follows the definition of fairness. It shares only the steps of a server and the
//! bounds with the checker, and has its own network, timers, predicates and graph algorithms.
//!
//! Every check here also tests that the answers `probability-1` and `violated` come with a lasso that is fair and never
//! reaches the goal: see `Case::answer`.

mod cases;
mod continuations;
mod faults;
mod lassos;
mod oracle;
mod properties;
mod steps;

use raft_checker::check::Options;
use raft_checker::config::Strategy;
use raft_checker::fair_runs::Answer;

use cases::{Case, Judged, balanced, usual};
use oracle::ANSWERS;

/// How often each expected answer must occur in a test.
const MIN_OCCURRENCES: usize = 5;
/// The checker may leave one in this many properties undecided.
const PROPERTIES_PER_UNDECIDED: usize = 20;

/// The answer `probability-1` needs a fair loop of elections, which correct servers rarely have.
const COMMON_ANSWERS: [Answer; 2] = [Answer::EveryFairRun, Answer::Violated];

fn two_terms() -> Case {
    Case::new("servers = 2", "terms = 2, commands = 0, crashes = 1")
}

fn one_term() -> Case {
    Case::new("servers = 2", "terms = 1, commands = 0, crashes = 1")
}

fn one_command() -> Case {
    Case::new("servers = 2", "terms = 1, commands = 1, crashes = 1")
}

fn three_servers() -> Case {
    Case::new("servers = 3", "terms = 1, commands = 0")
}

fn changing(keys: &str, crashes: u8, members: &str) -> Case {
    Case::new(
        keys,
        &format!("terms = 1, commands = 0, crashes = {crashes}, members = [{{ {members} }}]"),
    )
}

/// Compares the checker with the oracle. Each case comes with its quota of properties for each answer.
fn compare(first_seed: u64, cases: &[(Case, usize)], expected: &[Answer]) {
    let (mut judged, mut exact, mut answers) = (0, 0, Vec::new());
    for (seed, (case, quota)) in (first_seed..).zip(cases) {
        let all = case.judged_properties(seed, *quota);
        judged += all.len();
        exact += all.iter().filter(|it| it.possible.len() == 1).count();
        for Judged { text, possible } in balanced(all, *quota) {
            let answer = case.answer(&text, usual());
            assert!(
                answer == Answer::Undecided || possible.contains(&answer),
                "the checker answers {answer:?}, and the oracle {possible:?}, for\n{text}\n{case}"
            );
            answers.push(answer);
        }
    }
    assert!(3 * exact >= 2 * judged, "the oracle is exact for only {exact} of {judged} properties");
    let count = |answer: Answer| answers.iter().filter(|it| **it == answer).count();
    let (undecided, all) = (count(Answer::Undecided), answers.len());
    assert!(undecided * PROPERTIES_PER_UNDECIDED <= all, "{undecided} of {all} are undecided");
    for &answer in expected {
        assert!(
            count(answer) >= MIN_OCCURRENCES,
            "{answer:?} occurs {} times in {all}",
            count(answer)
        );
    }
}

#[test]
fn the_oracle_agrees_on_two_servers() {
    let queued = "servers = 2\ndisk = 'queued'\napply = 'separate'";
    let cases = [
        (two_terms(), 12),
        (one_command().in_rounds(), 8),
        (one_term().stable(), 8),
        (Case::new(queued, "terms = 1, commands = 0, crashes = 1"), 12),
    ];
    compare(100, &cases, &COMMON_ANSWERS);
}

#[test]
fn the_oracle_agrees_on_three_servers() {
    let cases = [
        (three_servers(), 8),
        (three_servers().all_up().in_rounds(), 5),
        (three_servers().stable().in_rounds(), 3),
    ];
    compare(200, &cases, &COMMON_ANSWERS);
}

#[test]
fn the_oracle_agrees_with_learners() {
    let added = || changing("servers = 2\nspares = 1", 1, "voters = [1], learners = [2]");
    let third = changing("servers = 3\nspares = 1", 0, "voters = [1, 2], learners = [3]");
    let cases = [
        (added(), 8),
        (added().stable().all_up(), 8),
        (changing("servers = 2", 0, "voters = [1], learners = [2]"), 8),
        (third, 4),
    ];
    compare(300, &cases, &COMMON_ANSWERS);
}

#[test]
fn the_oracle_agrees_when_a_server_is_removed() {
    let cases = [
        (changing("servers = 2", 1, "voters = [2]"), 8),
        (changing("servers = 2", 0, "voters = [2]").all_up().in_rounds(), 5),
        (changing("servers = 2", 0, "voters = [2]").stable(), 8),
    ];
    compare(400, &cases, &COMMON_ANSWERS);
}

#[test]
fn the_oracle_agrees_on_mutants() {
    let cases = [
        (one_term().mutant("LV-01"), 16),
        (one_command().mutant("LV-11"), 8),
        (three_servers().mutant("EL-17").in_rounds(), 4),
        (one_term().stable().mutant("P-05"), 6),
    ];
    compare(500, &cases, &ANSWERS);
}

#[test]
fn no_answer_depends_on_symmetry_threads_or_the_names_of_servers() {
    let variations = [
        Options { symmetry: false, ..usual() },
        Options { threads: 2, ..usual() },
        Options { threads: 2, strategy: Some(Strategy::Bfs), ..usual() },
    ];
    // These configurations treat n1 and n2 alike.
    let cases = [(one_term().mutant("LV-01"), 3), (three_servers(), 2)];
    let cases =
        cases.into_iter().flat_map(|(it, quota)| [(it.clone().in_rounds(), quota), (it, quota)]);
    let mut renamed = 0;
    for (seed, (case, quota)) in (600..).zip(cases) {
        for Judged { text, .. } in balanced(case.judged_properties(seed, quota), quota) {
            let expected = case.answer(&text, usual());
            for (number, options) in variations.iter().cloned().enumerate() {
                assert_eq!(
                    case.answer(&text, options),
                    expected,
                    "{text}\n{case}\nvariation {number}"
                );
            }
            let swapped = text.replace("n1", "#").replace("n2", "n1").replace('#', "n2");
            if swapped != text {
                assert_eq!(case.answer(&swapped, usual()), expected, "{text}\n{swapped}\n{case}");
                renamed += 1;
            }
        }
    }
    assert!(renamed >= MIN_OCCURRENCES, "only {renamed} properties name n1 or n2");
}
