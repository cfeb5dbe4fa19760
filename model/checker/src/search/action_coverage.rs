//! A vacuity check for the bounds: counts which kinds of action took effect in a search. A bound only permits an
//! action. If the servers refuse that action in every state, the search covers less than it seems to, and says nothing
//! about the action.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_core::{Bytes, Effect, Input, MembershipRefusal, Message, NodeId};
use raft_trace::Action;
use raft_view::history::Fact;
use raft_view::notation::{action_kind, describe_members};
use raft_view::properties::Witness;
use raft_view::protocol::Protocol;
use raft_view::verdict::Network;
use serde::Serialize;

use crate::cluster::budget::Members;
use crate::cluster::server::{Reaction, Server};
use crate::config::BoundedConfig;

/// How often a kind of action took effect. The names of the fields are those of the JSON report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ActionCount {
    /// The kind of action.
    pub action: &'static str,
    /// The number of local transitions of this kind: pairs of a server's state and an action, up to symmetry.
    pub tried: u64,
    /// The number of these transitions that change the server or send a message.
    pub took_effect: u64,
}

/// The kinds that [`kind`] returns for Raft itself.
const KINDS: [&str; 24] = [
    "election timeout",
    "heartbeat",
    "leader silent",
    "check quorum",
    "proposal",
    "read",
    "transfer",
    "end transfer",
    "change of members",
    "sync",
    "apply",
    "start snapshot",
    "finish snapshot",
    "crash",
    "restart",
    "receive RequestVote",
    "receive RequestVoteReply",
    "receive PreVote",
    "receive PreVoteReply",
    "receive AppendEntries",
    "receive AppendEntriesReply",
    "receive InstallSnapshot",
    "receive InstallSnapshotReply",
    "receive TimeoutNow",
];

/// Further kinds of action, which are counted only if they occur.
const OF_VARIANT: [&str; 2] = ["input of the variant", "receive of the variant"];

fn kind(action: &Action) -> &'static str {
    let Action::Deliver(envelope) = action else { return action_kind(action) };
    match envelope.message {
        Message::RequestVote(_) => "receive RequestVote",
        Message::RequestVoteReply(_) => "receive RequestVoteReply",
        Message::PreVote(_) => "receive PreVote",
        Message::PreVoteReply(_) => "receive PreVoteReply",
        Message::AppendEntries(_) => "receive AppendEntries",
        Message::AppendEntriesReply(_) => "receive AppendEntriesReply",
        Message::InstallSnapshot(_) => "receive InstallSnapshot",
        Message::InstallSnapshotReply(_) => "receive InstallSnapshotReply",
        Message::TimeoutNow(_) => "receive TimeoutNow",
        Message::Variant { .. } => OF_VARIANT[1],
    }
}

/// The single-server transitions of a complete search.
pub struct ActionCoverage<'a> {
    /// The configuration.
    pub config: &'a BoundedConfig,
    /// The network that was explored.
    pub network: Network,
    /// The protocol that the servers ran.
    pub protocol: &'a dyn Protocol,
    /// The local transitions: each is a server's state and an action that was tried in it.
    pub transitions: &'a [(&'a Server, Action)],
}

impl ActionCoverage<'_> {
    /// Counts, for every kind of action, how often it was tried and how often it took effect.
    pub fn counts(&self) -> Vec<ActionCount> {
        let by_kind = self.transitions.iter().into_group_map_by(|(_, action)| kind(action));
        let count = |action| {
            let all = by_kind.get(action).map_or(&[][..], Vec::as_slice);
            let effective = all.iter().filter_map(|(server, action)| self.effect(server, action));
            ActionCount { action, tried: all.len() as u64, took_effect: effective.count() as u64 }
        };
        let added = OF_VARIANT.into_iter().filter(|it| by_kind.contains_key(it));
        KINDS.into_iter().chain(added).map(count).collect()
    }

    /// Returns a warning, with the reason, for each action that the bounds permit but that never takes effect.
    pub fn idle_actions(&self) -> Vec<String> {
        let bounds = &self.config.bounds;
        let script = self.config.script().start(self.protocol).actions;
        let happens = |is_meant: &dyn Fn(&Action) -> bool| {
            let mut meant = self.transitions.iter().filter(|(_, action)| is_meant(action));
            script.iter().any(is_meant)
                || meant.any(|(server, it)| self.effect(server, it).is_some())
        };
        let is_idle = |bound: u8, name| bound > 0 && !happens(&|it| kind(it) == name);
        let no_transfer = if self.leaders().all(|it| it.current_term().0 >= bounds.max_term) {
            "its target needs a later term (see `terms`)"
        } else {
            "no leader has another voter that it can transfer to"
        };
        let kinds = [
            (
                is_idle(bounds.proposals, "proposal"),
                "no command is ever accepted",
                "no leader accepts one",
            ),
            (
                bounds.reads > 0 && !self.serves_read(),
                "no read is ever served",
                "no leader confirms one with a majority",
            ),
            (is_idle(bounds.crashes, "crash"), "no server ever crashes", "none is up"),
            (
                is_idle(bounds.snapshots, "start snapshot"),
                "no snapshot is ever taken",
                "nothing is applied",
            ),
            (
                is_idle(bounds.transfers, "transfer"),
                "no leadership transfer ever begins",
                no_transfer,
            ),
        ];
        let kinds = kinds.iter().filter(|it| it.0).map(|(_, what, why)| format!("{what}: {why}"));
        let changes = bounds.members.iter().filter(|wanted| !happens(&|it| asks_for(it, wanted)));
        kinds.chain(changes.map(|wanted| self.idle_change(wanted))).collect()
    }

    fn effect(&self, server: &Server, action: &Action) -> Option<Reaction> {
        let mut after = server.clone();
        let reaction = after.run(&self.config.settings, self.protocol, action).ok()?;
        let changes = after != *server || !reaction.sent.is_empty() || serves_read(&reaction);
        // Only the new messages have to fit, because the network can first drop all others.
        let fits =
            self.network == Network::Any || reaction.sent.len() <= self.config.bounds.in_flight;
        (changes && fits).then_some(reaction)
    }

    fn serves_read(&self) -> bool {
        let may_serve = |(server, action): &&(&Server, Action)| {
            matches!(action, Action::Read { .. }) || server.pending_reads().next().is_some()
        };
        let mut effects = self
            .transitions
            .iter()
            .filter(may_serve)
            .filter_map(|(server, it)| self.effect(server, it));
        self.config.script().start(self.protocol).witnessed.contains(Witness::ReadServed)
            || effects.any(|it| serves_read(&it))
    }

    fn leaders(&self) -> impl Iterator<Item = &Server> {
        self.transitions.iter().map(|(server, _)| *server).filter(|it| it.is_leader())
    }

    fn idle_change(&self, wanted: &Members) -> String {
        let members = describe_members(&BTreeSet::new(), &wanted.voters, &wanted.learners);
        let reason = match self.leaders().filter_map(|it| self.obstacle(it, wanted)).min() {
            Some(Obstacle::InFlight) => {
                "it sends too many messages at once (see `in_flight`)".to_owned()
            }
            Some(Obstacle::Changes) => {
                "it is possible only after other changes (see `changes`)".to_owned()
            }
            Some(Obstacle::Lagging(ids)) => format!("{} never catches up", ids.iter().join(" or ")),
            Some(Obstacle::NoLearner(_, ids)) => format!(
                "{} must be a learner first (add a membership with `+{}`, and see `changes`)",
                ids.iter().join(" and "),
                ids.iter().map(|id| id.0).join(",")
            ),
            Some(Obstacle::Unchanged) => "these are the members already".to_owned(),
            None => "no leader is ever ready for a change".to_owned(),
        };
        format!("the change to the members {members} never happens: {reason}")
    }

    /// Requests a membership change from a leader, ignoring the bounds, to find out what prevents that change.
    fn obstacle(&self, leader: &Server, wanted: &Members) -> Option<Obstacle> {
        let mut process = leader.process.clone()?;
        let (now, Members { voters, learners }) = (process.node.membership.clone(), wanted.clone());
        if (&now.voters, &now.learners) == (&voters, &learners) {
            return Some(Obstacle::Unchanged);
        }
        let (input, mut effects) =
            (Input::ChangeMembers { voters, learners, context: Bytes::empty() }, Vec::new());
        self.protocol.step(&mut process.node, &mut process.memory, input, &mut effects);
        let sent = effects.iter().filter(|it| matches!(it, Effect::Send { .. })).count();
        let refusal = effects.into_iter().find_map(|effect| match effect {
            Effect::MembershipRefused { reason } => Some(reason),
            _ => None,
        });
        match refusal {
            None if self.network == Network::Bounded && sent > self.config.bounds.in_flight => {
                Some(Obstacle::InFlight)
            }
            None => Some(Obstacle::Changes),
            Some(MembershipRefusal::NotCaughtUp { servers }) => {
                let strangers = servers.difference(&now.learners).copied().collect_vec();
                Some(if strangers.is_empty() {
                    Obstacle::Lagging(servers.into_iter().collect())
                } else {
                    Obstacle::NoLearner(strangers.len(), strangers)
                })
            }
            Some(_) => None,
        }
    }
}

/// The reason why a membership change does not happen in a state. The smallest variant is the closest to success.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Obstacle {
    InFlight,
    Changes,
    Lagging(Vec<NodeId>),
    /// The number of new voters that are not learners yet, and their ids.
    NoLearner(usize, Vec<NodeId>),
    Unchanged,
}

fn asks_for(action: &Action, wanted: &Members) -> bool {
    matches!(action, Action::ChangeMembers { voters, learners, .. }
        if (voters, learners) == (&wanted.voters, &wanted.learners))
}

fn serves_read(reaction: &Reaction) -> bool {
    reaction.facts.iter().any(|it| matches!(it, Fact::ReadServed(..)))
}
