//! A test of the test. With a rule of the paper left out, random schedules find a violation and
//! shrink it. The kept trace fails again under the wrong rules, and passes under the paper's.

use proptest::test_runner::{Config, RngSeed};
use raft_checker::runs::corpus::Counterexample;
use raft_checker::runs::lenient::Test;
use raft_checker::runs::trace_file;
use raft_core::{Paper, Rule, Rules};
use raft_proptest::random_runs;
use raft_proptest::shrink::shrink;
use raft_trace::Subject;

use crate::mixed_schedules;

/// The paper's rules, but one of them always gets the same answer.
struct Wrong {
    rule: Rule,
    answer: bool,
}

impl Rules for Wrong {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        if rule == self.rule { self.answer } else { answer }
    }

    fn value(&self, _: Rule, value: u64) -> u64 {
        value
    }
}

/// Checks that random schedules find the wrong rule, with a trace of at most that many steps.
fn is_found_out(wrong: &Wrong, steps: usize) {
    let name = wrong.rule.name();
    let config = Config { cases: 4000, rng_seed: RngSeed::Fixed(1), ..Config::default() };
    let Err(found) = random_runs::run(config, &mixed_schedules(), Test::of(wrong)) else {
        panic!("{name} is not found");
    };
    let found = shrink(*found, &|_| true);
    assert!(found.actions.len() <= steps, "{name}: {} steps", found.actions.len());

    let bytes = trace_file::to_bytes(&found.trace(name.clone()), Subject::default());
    let kept = Counterexample::parse(&String::from_utf8(bytes).unwrap()).unwrap();
    assert_eq!(kept.recurrence(wrong).expect(&name).trace.actions, found.actions);
    assert!(kept.recurrence(&Paper).is_none(), "{name}");
}

#[test]
fn voting_twice_is_found_out() {
    let wrong = Wrong { rule: Rule::OneVotePerTerm, answer: true };
    is_found_out(&wrong, 20);
}

#[test]
fn committing_entries_of_older_terms_is_found_out() {
    let wrong = Wrong { rule: Rule::CommitOwnTermOnly, answer: true };
    is_found_out(&wrong, 80);
}

#[test]
fn answering_before_the_disk_is_found_out() {
    let wrong = Wrong { rule: Rule::ReplyWaitsForItsWrite, answer: false };
    is_found_out(&wrong, 30);
}

#[test]
#[ignore = "nightly: many schedules until one finds it"]
fn voting_for_an_outdated_log_is_found_out() {
    let wrong = Wrong { rule: Rule::CandidateUpToDate, answer: true };
    is_found_out(&wrong, 40);
}

/// A violation of liveness is visible only at the end of a run.
#[test]
fn never_sending_a_snapshot_is_found_out() {
    let wrong = Wrong { rule: Rule::SendSnapshotIfCompacted, answer: false };
    is_found_out(&wrong, 40);
}
