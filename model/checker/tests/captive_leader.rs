//! `no-captive-leader` checks its own sentence, and no more.

use std::sync::Arc;

use raft_checker::check::{Options, Verdict, check};
use raft_checker::control::Control;
use raft_core::{Effect, Input, Message, Node, Paper, Role, step};
use raft_view::properties::Property;
use raft_view::verdict::Summary;

use crate::checks::built_in;
use crate::variants::Changed;

fn checked(changed: fn(&mut Node, Input, &mut Vec<Effect>)) -> Summary {
    let options = Options { mutant: Some(Arc::new(Changed(changed)) as _), ..Options::default() };
    check(&built_in("production-learner-2"), &options, &Control::default()).unwrap().summary
}

#[test]
fn a_new_voter_may_count_until_the_next_check() {
    let summary = checked(|node, input, effects| {
        let before = Arc::clone(&node.membership);
        step(&Paper, node, input, effects);
        if let Role::Leader(leadership) = &mut node.role {
            let id = node.config.id;
            let new =
                node.membership.voters.iter().filter(|it| !before.is_voter(**it) && **it != id);
            leadership.answered.extend(new);
        }
    });
    assert_eq!(summary.verdict, Verdict::Holds);
}

#[test]
fn a_request_for_a_pre_vote_does_not_count_as_an_answer() {
    let summary = checked(|node, input, effects| {
        if let (Input::Receive { from, message: Message::PreVote(_) }, Role::Leader(leadership)) =
            (&input, &mut node.role)
        {
            leadership.answered.insert(*from);
        }
        step(&Paper, node, input, effects);
    });
    let mut violated = summary.property.iter().chain(&summary.also_broken);
    assert!(violated.any(|it| *it == Property::NoCaptiveLeader));
}
