//! The only loops over servers. They run in the order of the ids, and no handler can notice that order: a turn changes only
//! its own follower's progress, and sees nothing of the other turns.
//!
//! The check that raft-core cannot tell ids apart trusts this file: see `specs/searches.md`, "Symmetry".

use crate::effect::{Effect, HaltReason};
use crate::log::Log;
use crate::message::Message;
use crate::node::{Config, Leadership, Node, Progress, Role};
use crate::rules::Rules;
use crate::step::Step;
use crate::types::{Index, Mark, NodeId, ReadRound, Term};

/// What a leader needs to send to one follower.
pub(crate) struct ToFollower<'a> {
    pub(crate) id: NodeId,
    pub(crate) progress: &'a mut Progress,
    pub(crate) rules: &'a dyn Rules,
    pub(crate) config: &'a Config,
    pub(crate) log: &'a Log,
    pub(crate) term: Term,
    pub(crate) commit_index: Index,
    pub(crate) read_round: ReadRound,
    effects: &'a mut Vec<Effect>,
}

impl ToFollower<'_> {
    /// Sends a request that need not wait for the disk (thesis, section 10.2.1).
    pub(crate) fn send(&mut self, message: Message) {
        self.effects.push(Effect::Send { to: self.id, message, after: None });
    }

    pub(crate) fn halt(&mut self, reason: HaltReason) {
        self.effects.push(Effect::Halt(reason));
    }
}

impl Step<'_> {
    /// Sends a message to all other voters, once the write `after` is durable.
    pub(crate) fn send_to_voters(&mut self, message: &Message, after: Option<Mark>) {
        let send = |to: &NodeId| Effect::Send { to: *to, message: message.clone(), after };
        self.node.other_voters().iter().map(send).for_each(|it| self.effect(it));
    }

    /// Calls a function for each follower, if this node leads.
    pub(crate) fn broadcast(&mut self, to_each: impl Fn(&mut ToFollower<'_>)) {
        self.for_followers(|_| true, to_each);
    }

    /// Calls a function for each chosen follower, if this node leads.
    pub(crate) fn for_followers(
        &mut self,
        is_chosen: impl Fn(NodeId) -> bool,
        to_each: impl Fn(&mut ToFollower<'_>),
    ) {
        let Step { rules, node, effects, .. } = self;
        let Node { config, log, current_term, commit_index, role, .. } = &mut **node;
        let Role::Leader(Leadership { followers, read_round, .. }) = role else { return };
        followers.iter_mut().filter(|(id, _)| is_chosen(**id)).for_each(|(&id, progress)| {
            to_each(&mut ToFollower {
                id,
                progress,
                rules: *rules,
                config,
                log,
                term: *current_term,
                commit_index: *commit_index,
                read_round: *read_round,
                effects,
            });
        });
    }
}
