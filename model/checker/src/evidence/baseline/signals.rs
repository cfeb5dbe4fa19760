//! Records the [signals](raft_view::notation::describe_signal) of a transition: timer resets and replies to clients.
//!
//! A search omits inputs that change no server's state, such as a command sent to a follower or a late vote. Such
//! inputs can still cause a signal, so they are applied separately to each explored server state, as *probes*.

use std::cell::RefCell;
use std::collections::BTreeMap;

use itertools::Itertools as _;
use raft_core::{
    Config, Effect, HaltReason, Index, Input, Message, Node, NodeId, PersistentState, ReadId,
};
use raft_trace::{Action, Envelope, Settings};
use raft_view::notation::{Signal, describe_signal};
use raft_view::protocol::{Memory, Protocol};

use crate::cluster::fingerprint::fingerprint;
use crate::cluster::server::{Reaction, Server};
use crate::config::BoundedConfig;

/// Applies an action to a server. Returns the server's reaction (`None` if the action is impossible or refused) and its
/// signals. The signals are sorted and deduplicated, because order and repetition make no difference to a host.
pub(super) fn run(
    server: &mut Server,
    settings: &Settings,
    protocol: &dyn Protocol,
    action: &Action,
) -> (Option<Reaction>, Vec<Signal>) {
    let recorder = Recorder { protocol, signals: RefCell::default() };
    let reaction = server.run(settings, &recorder, action).ok();
    let mut signals = recorder.signals.take();
    signals.sort_unstable_by(|a, b| a.text.cmp(&b.text));
    signals.dedup_by(|a, b| a.text == b.text);
    (reaction, signals)
}

struct Recorder<'p> {
    protocol: &'p dyn Protocol,
    signals: RefCell<Vec<Signal>>,
}

impl Protocol for Recorder<'_> {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        let first = effects.len();
        self.protocol.step(node, memory, input, effects);
        self.signals.borrow_mut().extend(effects[first..].iter().filter_map(describe_signal));
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        self.protocol.restart(config, disk, applied)
    }
}

/// The servers of an exploration, and the messages that they are probed with.
pub(super) struct Probes<'c> {
    config: &'c BoundedConfig,
    /// The states of running servers, with one representative for states that are equal up to a permutation of ids.
    pub(super) servers: Vec<Server>,
    /// One sample message of each kind that the exploration delivered.
    messages: Vec<Message>,
}

impl<'c> Probes<'c> {
    /// Collects the server states and sample messages from an exploration's transitions. The choice of representatives
    /// does not depend on the order of the transitions.
    pub(super) fn of(
        config: &'c BoundedConfig,
        transitions: &[(&Server, Action)],
        kind: fn(&Message) -> &'static str,
    ) -> Probes<'c> {
        let renamings = config.renamings();
        let (mut servers, mut messages) = (BTreeMap::new(), BTreeMap::new());
        for server in transitions.iter().map(|it| it.0).filter(|it| it.process.is_some()).unique() {
            let lowest = renamings.iter().map(|it| it.id(server.id)).min();
            let renamed = renamings.iter().filter(|it| Some(it.id(server.id)) == lowest);
            let renamed = renamed.map(|it| it.server(server)).map(|it| (fingerprint(&it), it));
            servers.extend(renamed.min_by_key(|it| it.0));
        }
        for (_, action) in transitions {
            if let Action::Deliver(Envelope { message, .. }) = action {
                let least = messages.entry(kind(message)).or_insert(message);
                *least = message.min(least);
            }
        }
        let messages = messages.into_values().cloned().collect();
        Probes { config, servers: servers.into_values().collect(), messages }
    }

    /// Returns the inputs to probe a server with: timer events, client and operator requests, and late messages.
    pub(super) fn actions(&self, of: &Server) -> Vec<Action> {
        let Some(node) = of.node() else { return Vec::new() };
        let (server, ids) = (of.id, (1..=self.config.settings.servers).map(NodeId));
        let mut actions = vec![
            Action::Heartbeat { server },
            Action::LeaderSilent { server },
            Action::CheckQuorum { server },
            Action::EndTransfer { server },
            Action::Propose { server, command: "x".into() },
            Action::Read { server, id: ReadId(0) },
        ];
        actions.extend(ids.clone().map(|to| Action::TransferLeadership { server, to }));
        let (voters, learners) = (node.membership.voters.clone(), node.membership.learners.clone());
        let wanted =
            self.config.bounds.members.iter().map(|it| (it.voters.clone(), it.learners.clone()));
        let change = |(voters, learners)| Action::ChangeMembers { server, voters, learners };
        actions.extend(wanted.chain([(voters, learners)]).map(change));
        let is_late = |message: &&Message| match message {
            Message::RequestVoteReply(_) | Message::PreVoteReply(_) => {
                message.term() <= node.current_term
            }
            _ => message.term() < node.current_term,
        };
        if let Some(from) = ids.into_iter().find(|id| *id != server) {
            let deliver =
                |it: &Message| Action::Deliver(Envelope { from, to: server, message: it.clone() });
            actions.extend(self.messages.iter().filter(is_late).map(deliver));
        }
        actions
    }
}
