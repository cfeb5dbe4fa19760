//! A step as the progress obligations see it, and the facts about a node that several of them use.

use raft_core::{
    AppendOutcome, Effect, Entry, Index, Input, InstallOutcome, Leadership, Membership, Message,
    Node, NodeId, Role, TermAt,
};
use raft_view::protocol::Protocol;
use std::cell::OnceCell;

use crate::judge::{Taken, run};
use crate::lone_server::{LoneServer, Stimulus};

/// Nothing, or the clause that the server breaks.
pub(super) type Kept = Result<(), &'static str>;

/// More reports of the disk and the state machine than a server of any slice needs to become idle.
const MAX_REPORTS: usize = 64;

pub(super) struct Step<'s> {
    protocol: &'s dyn Protocol,
    pub(super) before: &'s Node,
    /// The whole log before the step.
    pub(super) log: &'s [Entry],
    pub(super) input: &'s Input,
    /// The entries that a leader's request stands for.
    pub(super) offered: &'s [Entry],
    pub(super) after: &'s Node,
    pub(super) effects: &'s [Effect],
    /// What [`Step::soon`] looks at, if the step alone is not enough.
    later: OnceCell<Taken>,
}

impl<'s> Step<'s> {
    pub(super) fn new(
        protocol: &'s dyn Protocol,
        LoneServer { node: before, log }: &'s LoneServer,
        (input, offered): (&'s Input, &'s [Entry]),
        (after, effects): &'s Taken,
    ) -> Step<'s> {
        Step { protocol, before, log, input, offered, after, effects, later: OnceCell::new() }
    }

    /// Returns whether the node and its effects fulfil a condition after the step, or else when the disk and the state
    /// machine have caught up and the heartbeat timer has fired.
    pub(super) fn soon(&self, holds: impl Fn(&Node, &[Effect]) -> bool) -> bool {
        holds(self.after, self.effects) || {
            let (node, effects) = self.later.get_or_init(|| self.left_alone());
            holds(node, effects)
        }
    }

    /// Returns whether the server soon sends such a message to another.
    pub(super) fn soon_sends(&self, to: NodeId, is_wanted: impl Fn(&Message) -> bool) -> bool {
        self.soon(|_, effects| sent(effects, to).any(&is_wanted))
    }

    fn left_alone(&self) -> Taken {
        let (mut node, mut effects) = (self.after.clone(), self.effects.to_vec());
        let mut heartbeat = Some(Input::Heartbeat);
        for _ in 0..MAX_REPORTS {
            let Some(input) = next_report(&node).or_else(|| heartbeat.take()) else { break };
            let Some((after, more)) = self.take(&node, input) else { break };
            node = after;
            effects.extend(more);
        }
        (node, effects)
    }

    /// Takes a further step. Returns `None` if it has no result, for example because it panics.
    pub(super) fn take(&self, node: &Node, input: Input) -> Option<Taken> {
        run(self.protocol, node, &Stimulus::Input(input, Vec::new())).ok()
    }

    pub(super) fn received(&self) -> Option<(NodeId, &'s Message)> {
        if let Input::Receive { from, message } = self.input {
            Some((*from, message))
        } else {
            None
        }
    }

    pub(super) fn is_rejected(&self) -> bool {
        matches!(self.effects, [Effect::Rejected(_), ..])
    }

    /// Returns the sender, if the input is AppendEntries or InstallSnapshot of the server's term or a later one.
    pub(super) fn heard_leader(&self) -> Option<NodeId> {
        let (from, message) = self.received()?;
        (is_offer(message) && message.term() >= self.before.current_term).then_some(from)
    }

    /// Returns the sender, if the input answers a request of this leadership.
    pub(super) fn heard_follower(&self) -> Option<NodeId> {
        let (from, message) = self.received()?;
        let follows = match message {
            Message::AppendEntriesReply(it) => it.outcome != AppendOutcome::StaleTerm,
            Message::InstallSnapshotReply(it) => it.outcome != InstallOutcome::StaleTerm,
            _ => false,
        };
        let is_follower =
            || leadership(self.before).is_some_and(|it| it.followers.contains_key(&from));
        (follows && message.term() == self.before.current_term && is_follower()).then_some(from)
    }
}

/// Returns the next report that the disk or the state machine owes the node.
pub(super) fn next_report(node: &Node) -> Option<Input> {
    if node.disk.durable < node.disk.issued {
        return Some(Input::Durable { mark: node.disk.issued });
    }
    let index = node.apply_requested;
    (node.last_applied < index).then_some(Input::Applied { index })
}

/// Returns whether a node waits neither for its disk nor for its state machine.
pub(super) fn is_idle(node: &Node) -> bool {
    node.disk.durable == node.disk.issued && node.last_applied == node.commit_index
}

pub(super) fn sent(effects: &[Effect], receiver: NodeId) -> impl Iterator<Item = &Message> {
    effects.iter().filter_map(move |effect| match effect {
        Effect::Send { to, message, .. } if *to == receiver => Some(message),
        _ => None,
    })
}

pub(super) fn is_offer(message: &Message) -> bool {
    matches!(message, Message::AppendEntries(_) | Message::InstallSnapshot(_))
}

pub(super) fn leadership(node: &Node) -> Option<&Leadership> {
    if let Role::Leader(leadership) = &node.role { Some(leadership) } else { None }
}

pub(super) fn is_in_contact(node: &Node) -> bool {
    matches!(node.role, Role::Follower { in_contact: true, .. })
}

/// Returns whether pre-vote or check quorum lets the servers ignore candidates.
pub(super) fn has_sticky_leader(node: &Node) -> bool {
    node.config.stability.pre_vote || node.config.stability.check_quorum
}

pub(super) fn is_voter(members: &Membership, id: NodeId) -> bool {
    members.voters.contains(&id) || members.old_voters.contains(&id)
}

pub(super) fn durable_index(node: &Node) -> Index {
    node.disk.unsynced.front().map_or(node.log.last_index(), |part| part.first.prev())
}

pub(super) fn is_of_own_term(node: &Node, index: Index) -> bool {
    node.log.term_at(index) == TermAt::Present(node.current_term)
}

pub(super) fn has_uncommitted_members(node: &Node) -> bool {
    let uncommitted = node.log.entries_from(node.commit_index.next(), usize::MAX);
    uncommitted.iter().any(|entry| entry.membership().is_some())
}
