//! Bugs that need two features at once are found in the slice that has both.

use raft_core::{Effect, Input, Node, NodeId, Paper, Role, Rule, step};
use raft_steps::{Scale, Watch, enumerate};

use super::{Answer, Changed, slice};

fn assert_breaks(name: &str, broken: &str, bug: fn(&mut Node, Input, &mut Vec<Effect>)) {
    let outcome = enumerate(&slice(name, Scale::DEFAULT), &Changed(bug), 2, &Watch::default());
    assert_eq!(outcome.failure.map(|it| it.fault.name()), Some(broken));
}

/// Takes a step in which a rule has the given answer, if the server is `is_buggy`.
fn step_with(
    is_buggy: bool,
    answer: &Answer,
    node: &mut Node,
    input: Input,
    effects: &mut Vec<Effect>,
) {
    if is_buggy { step(answer, node, input, effects) } else { step(&Paper, node, input, effects) }
}

fn writes(node: &Node) -> bool {
    !node.disk.unsynced.is_empty()
}

#[test]
fn a_joint_configuration_that_is_left_before_it_is_written_is_found() {
    assert_breaks("queued-changes", "change-after-commit", |node, input, effects| {
        step_with(writes(node), &Answer(Rule::LeaveCommittedJoint, true), node, input, effects);
    });
}

#[test]
fn an_unwritten_configuration_that_outlives_its_entry_is_found() {
    assert_breaks("queued-members", "well-formed", |node, input, effects| {
        let answer = Answer(Rule::OverwrittenMembershipEnds, false);
        step_with(writes(node), &answer, node, input, effects);
    });
}

#[test]
fn a_waiting_read_that_passes_a_write_is_found() {
    assert_breaks("queued-reads", "read-waits-for-majority", |node, input, effects| {
        let is_buggy = writes(node) && matches!(input, Input::Receive { .. });
        step_with(is_buggy, &Answer(Rule::ReadWaitsForApply, true), node, input, effects);
    });
}

#[test]
fn an_election_after_pre_votes_that_forgets_the_old_voters_is_found() {
    assert_breaks("stable-votes", "majority-elects", |node, input, effects| {
        let is_buggy = node.config.stability.pre_vote;
        step_with(is_buggy, &Answer(Rule::OldMajorityElects, true), node, input, effects);
    });
}

#[test]
fn new_voters_that_pass_for_a_new_context_are_found() {
    assert_breaks("contexts", "change-after-commit", |node, input, effects| {
        let is_buggy = matches!(&input, Input::ChangeMembers { context, .. }
            if *context != node.membership.context);
        step_with(is_buggy, &Answer(Rule::ChangeThroughJoint, false), node, input, effects);
    });
}

#[test]
fn a_message_from_the_server_itself_that_counts_for_another_is_found() {
    assert_breaks("own-messages", "vote-needs-up-to-date-log", |node, mut input, effects| {
        if let Input::Receive { from, .. } = &mut input {
            *from = NodeId(2);
        }
        step(&Paper, node, input, effects);
    });
}

#[test]
fn a_read_that_is_served_at_once_for_its_known_id_is_found() {
    assert_breaks("repeated-reads", "read-waits-for-majority", |node, input, effects| {
        let is_buggy = matches!((&input, &node.role), (Input::Read { id }, Role::Leader(it))
            if it.reads.iter().any(|read| read.id == *id));
        step_with(is_buggy, &Answer(Rule::ReadNeedsQuorum, true), node, input, effects);
    });
}

#[test]
fn a_promotion_that_forgets_the_learners_answer_is_found() {
    let bug = Changed(|node, input, effects| {
        if let (Input::ChangeMembers { voters, .. }, Role::Leader(it)) = (&input, &mut node.role) {
            it.answered
                .retain(|id| !(voters.contains(id) && node.membership.learners.contains(id)));
        }
        step(&Paper, node, input, effects);
    });
    let outcome = enumerate(&slice("stable-learners", Scale::DEFAULT), &bug, 2, &Watch::default());
    assert_eq!(outcome.stall.map(|it| it.fault.name()), Some("leader-stays-with-quorum"));
}
