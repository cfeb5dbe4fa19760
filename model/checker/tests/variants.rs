//! Variants of raft-core that tests make for themselves.

use raft_core::{
    Config, Effect, HaltReason, Index, Input, Message, Node, Paper, PersistentState, Role, Rule,
    Rules, step,
};
use raft_view::protocol::{Memory, Protocol};

/// Raft-core with another step function.
pub(crate) struct Changed(pub(crate) fn(&mut Node, Input, &mut Vec<Effect>));

impl Protocol for Changed {
    fn step(&self, node: &mut Node, _: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        self.0(node, input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Node::restart(&Paper, config, disk, applied)
    }
}

/// Raft-core with a given answer to one rule.
pub(crate) struct Answer(pub(crate) Rule, pub(crate) bool);

impl Rules for Answer {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        if rule == self.0 { self.1 } else { answer }
    }

    fn value(&self, _: Rule, value: u64) -> u64 {
        value
    }
}

pub(crate) fn step_down_after_timeout_now(node: &mut Node, effects: &mut Vec<Effect>) {
    let asks =
        effects.iter().any(|it| matches!(it, Effect::Send { message: Message::TimeoutNow(_), .. }));
    if let (true, Role::Leader(leadership)) = (asks, &node.role) {
        let reason = raft_core::ReadRefusal::NotLeader { leader: None };
        effects.extend(
            leadership.reads.iter().map(|read| Effect::ReadRefused { id: read.id, reason }),
        );
        effects.push(Effect::ResetElectionTimer);
        node.role = Role::Follower { leader: None, in_contact: false };
    }
}

/// `CockroachDB`'s leader does this.
pub(crate) fn steps_down_at_timeout_now(node: &mut Node, input: Input, effects: &mut Vec<Effect>) {
    step(&Paper, node, input, effects);
    step_down_after_timeout_now(node, effects);
}
