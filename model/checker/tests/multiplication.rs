//! A change that multiplies messages makes the fair runs infinite. The search ends, and shows the step.

use std::sync::Arc;

use raft_checker::check::{Options, check};
use raft_checker::config::Catalog;
use raft_checker::control::Control;
use raft_core::{Effect, Input, Message, Node, Paper, step};
use raft_view::verdict::Verdict;

use crate::variants::Changed;

/// A leader that answers each reply with two heartbeats.
fn answers_twice(node: &mut Node, input: Input, effects: &mut Vec<Effect>) {
    let is_reply = matches!(&input, Input::Receive { message: Message::AppendEntriesReply(_), .. });
    step(&Paper, node, input, effects);
    for _ in 0..2 * usize::from(is_reply) {
        step(&Paper, node, Input::Heartbeat, effects);
    }
}

#[test]
fn the_step_that_multiplies_messages_is_shown() {
    let config = Catalog::embedded().unwrap().find("recover-2-snapshot").unwrap();
    let mutant = Some(Arc::new(Changed(answers_twice)) as _);
    let options = Options { mutant, max_fair_states: 5000, ..Options::default() };
    let report = check(&config, &options, &Control::default()).unwrap();
    assert_eq!(report.summary.verdict, Verdict::Incomplete);
    let step = report.recovery.unwrap().multiplication.unwrap().to_string();
    assert!(step.contains("input   n") && step.matches(": append").count() >= 2, "{step}");
}
