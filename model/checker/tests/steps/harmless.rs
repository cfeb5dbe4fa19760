//! Rafts that differ from raft-core in harmless ways keep the obligations, and give the moved results.

use raft_core::{
    AppendOutcome, Effect, Index, Input, LogPosition, Message, Paper, Role, Rule, Rules, step,
};
use raft_steps::{Scale, Watch, enumerate, sample, slices};
use raft_testing::by_tier;
use raft_view::protocol::Protocol;

use super::{Answer, Changed};

fn assert_keeps_the_obligations(protocol: &(dyn Protocol + Sync)) {
    let (watch, scale) = (
        Watch::default(),
        by_tier([Scale::new(2, 1, 1), Scale::new(2, 1, 1), Scale::new(3, 1, 2)]),
    );
    let random =
        sample(&Scale::DEFAULT.of_sample(), (by_tier([500, 500, 5_000]), 0), protocol, 1, &watch);
    let all = slices(scale).into_iter().take(9).map(|it| enumerate(&it.size, protocol, 1, &watch));
    for outcome in all.chain([random]) {
        assert!(outcome.moved > 0 && outcome.failure.is_none(), "{outcome:#?}");
    }
}

#[test]
fn another_hint_is_harmless() {
    assert_keeps_the_obligations(&Changed(|node, input, effects| {
        step(&Paper, node, input, effects);
        for effect in effects {
            if let Effect::Send { message: Message::AppendEntriesReply(reply), .. } = effect
                && let AppendOutcome::Conflict { hint, .. } = &mut reply.outcome
            {
                *hint = LogPosition::default();
            }
        }
    }));
}

#[test]
fn larger_batches_are_harmless() {
    assert_keeps_the_obligations(&Changed(|node, input, effects| {
        let limits = node.config.limits;
        (node.config.limits.batch, node.config.limits.window) = (1000, 1000);
        step(&Paper, node, input, effects);
        node.config.limits = limits;
    }));
}

#[test]
fn a_heartbeat_after_every_step_is_harmless() {
    assert_keeps_the_obligations(&Changed(|node, input, effects| {
        step(&Paper, node, input, effects);
        step(&Paper, node, Input::Heartbeat, effects);
    }));
}

#[test]
fn a_way_of_its_own_for_an_empty_log_is_harmless() {
    assert_keeps_the_obligations(&Changed(|node, input, effects| {
        let has_entries = node.log.last_index() > Index(0);
        step(&Answer(Rule::NoopAtTermStart, has_entries), node, input, effects);
    }));
}

#[test]
fn rounds_that_begin_at_one_are_harmless() {
    assert_keeps_the_obligations(&Changed(|node, input, effects| {
        let led = node.is_leader();
        step(&Paper, node, input, effects);
        if !led && let Role::Leader(leadership) = &mut node.role {
            leadership.read_round.0 = 1;
        }
    }));
}

/// Raft-core with another answer to one rule.
struct Otherwise(Rule);

impl Rules for Otherwise {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        answer && rule != self.0
    }

    fn value(&self, rule: Rule, value: u64) -> u64 {
        value + u64::from(rule == self.0)
    }
}

#[test]
fn no_noop_entry_is_harmless() {
    assert_keeps_the_obligations(&Otherwise(Rule::NoopAtTermStart));
}

#[test]
fn a_leader_that_commits_later_is_harmless() {
    assert_keeps_the_obligations(&Otherwise(Rule::CommitQuorum));
}
