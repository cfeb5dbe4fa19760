//! Several processes that explore together reach what one reaches.

use std::sync::Arc;

use crate::doorbell::{DOORBELL, Doorbell};
use crate::system::{Action, CONSISTENT, TwoPhaseCommit};
use crate::threads::job;
use raft_explore::any_network::{
    AllToAll, Options, Outcome, PeerError, Scale, SearchError, search, search_at_scale,
};
use raft_explore::control::Control;
use raft_explore::{Relevance, RunStep, System};

const CORRECT: TwoPhaseCommit = TwoPhaseCommit { participants: 4, enough: 4 };

/// Commits without asking the last participant.
const HASTY: TwoPhaseCommit = TwoPhaseCommit { participants: 4, enough: 3 };

type Result<S = TwoPhaseCommit> = std::result::Result<Outcome<S>, SearchError>;

fn run<S: System>(
    system: S,
    options: Options,
    identity: u64,
    group: Arc<dyn AllToAll>,
) -> Result<S> {
    let scale = Scale { identity, processes: Some(group), checkpoints: None };
    search_at_scale(&Arc::new(system), options, &scale, &Control::default())
}

fn together<S: System + Copy>(system: S, options: Options, count: usize) -> Vec<Outcome<S>> {
    job(count, |group| run(system, options, 1, group).expect("no process fails"))
}

#[test]
fn each_process_has_the_outcome_of_one_that_explores_alone() {
    for symmetry in [false, true] {
        for prune in [false, true] {
            let options = Options { symmetry, prune, ..Options::default() };
            let alone = search(&Arc::new(CORRECT), options, &Control::default());
            for count in 2..=3 {
                for outcome in together(CORRECT, options, count) {
                    assert!(outcome.complete && outcome.removals_hold);
                    assert_eq!(outcome.kept, alone.kept);
                    assert_eq!(outcome.findings, alone.findings);
                    assert_eq!(outcome.local_transitions, alone.local_transitions);
                    assert!(outcome.violation.is_none());
                }
            }
        }
    }
}

#[test]
fn the_first_process_has_the_run_of_a_violation_and_all_know_of_it() {
    for outcome in together(HASTY, Options::default(), 3).iter().enumerate() {
        let (process, outcome) = outcome;
        assert_eq!(outcome.findings.broken, CONSISTENT);
        assert!(!outcome.complete);
        assert_eq!(outcome.violation.is_some(), process == 0);
        let Some((steps, broken)) = &outcome.violation else { continue };
        assert_eq!(*broken, CONSISTENT);
        let gives_up = |step: &RunStep<_>| matches!(step, RunStep::Act(_, Action::GiveUp));
        assert_eq!(steps.iter().filter(|step| gives_up(step)).count(), 1);
    }
}

#[test]
fn all_processes_know_that_a_claim_about_messages_is_wrong() {
    let wrong = Doorbell { while_asleep: Relevance::Dead, ..DOORBELL };
    for count in 2..=4 {
        for outcome in together(wrong, Options::default(), count) {
            assert!(outcome.complete && !outcome.removals_hold);
        }
    }
}

/// Starts a process for each identity and options. All must refuse to explore.
fn refuse_each_other(searches: &[(u64, Options)]) {
    for result in job(searches.len(), |group| {
        let (identity, options) = searches[group.place().0];
        run(CORRECT, options, identity, group)
    }) {
        assert!(matches!(result, Err(SearchError::Peer(PeerError::Foreign(_)))));
    }
}

#[test]
fn all_processes_refuse_one_that_explores_something_else() {
    refuse_each_other(&[1, 2, 1].map(|identity| (identity, Options::default())));
}

#[test]
fn processes_with_different_reductions_refuse_each_other() {
    let plain = Options { symmetry: false, ..Options::default() };
    refuse_each_other(&[(1, Options::default()), (1, plain)]);
}

#[test]
fn a_corrupt_block_ends_the_search() {
    let errors = job(2, |group| match group.place().0 {
        0 => run(CORRECT, Options::default(), 1, group).err(),
        _ => group.exchange(vec![vec![0xff; 4]; 2]).map(|_| None).unwrap(),
    });
    assert!(matches!(errors[0], Some(SearchError::Peer(PeerError::Lost { process: 1, .. }))));
}
