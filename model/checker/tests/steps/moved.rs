//! Bugs that only large numbers show are found in moved steps.

use itertools::Itertools as _;
use raft_core::{Input, LogPosition, Message, NUMBER_LIMIT, Paper, Rule, Rules, step};
use raft_steps::{Failure, Fault, Offsets, Outcome, Scale, Size, Watch, enumerate};
use raft_view::protocol::Protocol;

use super::{Answer, Changed, cases, slice};

/// A vote compares the lowest eight bits of the last indexes.
const VOTES_IN_EIGHT_BITS: Changed = Changed(|node, input, effects| {
    let cut = |last: LogPosition| (last.term, last.index.0 % (1 << 8));
    let is_up_to_date = match &input {
        Input::Receive { message: Message::RequestVote(it), .. } => {
            cut(it.last_log) >= cut(node.log.last())
        }
        _ => false,
    };
    step(&Answer(Rule::CandidateUpToDate, is_up_to_date), node, input, effects);
});

/// Raft-core with the number of a rule cut to so many bits.
struct Cut(Rule, u32);

impl Rules for Cut {
    fn holds(&self, _: Rule, answer: bool) -> bool {
        answer
    }

    fn value(&self, rule: Rule, value: u64) -> u64 {
        if rule == self.0 { value % (1 << self.1) } else { value }
    }
}

fn outcome(protocol: &(dyn Protocol + Sync), name: &str, threads: usize) -> Outcome {
    enumerate(&slice(name, Scale::new(3, 4, 4)), protocol, threads, &Watch::default())
}

fn assert_is_found_only_when_moved(protocol: &(dyn Protocol + Sync), name: &str) {
    let failure = outcome(protocol, name, 1).failure.expect(name);
    let Fault::Moved(offsets) = failure.fault else { panic!("{failure:#?}") };
    assert!(failure.case.judge(protocol).is_ok());
    assert!(failure.case.difference(protocol, offsets).is_some());
    assert_eq!(failure.case.difference(&Paper, offsets), None);
}

#[test]
fn a_vote_that_compares_indexes_in_eight_bits_is_found() {
    assert_is_found_only_when_moved(&VOTES_IN_EIGHT_BITS, "votes");
}

#[test]
fn terms_that_are_compared_in_32_bits_are_found() {
    let protocol = Changed(|node, input, effects| {
        let is_higher = matches!(&input, Input::Receive { message, .. }
            if message.term().0 % (1 << 32) > node.current_term.0 % (1 << 32));
        step(&Answer(Rule::AdoptHigherTerm, is_higher), node, input, effects);
    });
    assert_is_found_only_when_moved(&protocol, "votes");
}

#[test]
fn a_round_of_16_bits_and_a_match_index_of_53_bits_are_found() {
    assert_is_found_only_when_moved(&Cut(Rule::ReadNeedsLaterRound, 16), "read-majorities");
    assert_is_found_only_when_moved(&Cut(Rule::MatchFromRequest, 53), "commits");
}

#[test]
fn the_moved_steps_do_not_depend_on_the_threads() {
    let result = |threads| {
        let Outcome { moved, failure, .. } = outcome(&VOTES_IN_EIGHT_BITS, "votes", threads);
        let Failure { case, fault, .. } = failure.unwrap();
        (moved, case, fault)
    };
    assert!([1, 2, 5].map(result).iter().all_equal());
}

#[test]
fn every_random_step_of_raft_core_gives_the_moved_result_at_an_edge_and_at_any_offset() {
    let (size, mut random) = (Size::everything(5, 5, 4, 3), fastrand::Rng::with_seed(1));
    for case in cases(size, 9).take(raft_testing::by_tier([3_000, 3_000, 50_000])) {
        let at_an_edge = Offsets::draw(&size, &mut || random.u64(..));
        let mut any = || random.u64(1..NUMBER_LIMIT / 2) >> random.u32(..60) | 2;
        for offsets in [at_an_edge, Offsets::new(any(), any(), any(), any())] {
            assert_eq!(case.difference(&Paper, offsets), None, "{offsets:?} {case:#?}");
        }
    }
}
