//! This project's raft-core as a driver. It is explored like any other Raft, and has to give the results that the
//! checker's own cluster gives.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use raft_core::{
    Bytes, Config, DiskProgress, Effect, Index, Node, NodeId, Payload, PersistentState, ReadId,
};
use raft_trace::Settings;
use raft_view::notation::describe_message;
use raft_view::protocol::{Memory, Protocol, SharedProtocol};
use raft_view::snapshot_data::{decode, encode};

use crate::interface::driver::About;
use crate::interface::in_process::{Raft, Server};
use crate::interface::input::Input;
use crate::interface::output::Output;
use crate::interface::view::{Entry, Follower, Position, Role, View};

/// Raft-core, or a mutant of it, with an atomic disk and a state machine that applies at once.
#[derive(Clone)]
pub struct RaftCore {
    settings: Settings,
    protocol: SharedProtocol,
}

/// A server of [`RaftCore`].
#[derive(Clone)]
pub struct RaftCoreServer {
    raft: RaftCore,
    node: Node,
    memory: Memory,
    disk: PersistentState,
    /// The entries that the state machine has applied.
    state_machine: Vec<raft_core::Entry>,
}

impl RaftCore {
    /// Returns a protocol as a driver. Of the settings, the limits and the additions for stable leaders count.
    pub fn new(settings: &Settings, protocol: impl Protocol + Send + Sync + 'static) -> RaftCore {
        RaftCore { settings: settings.clone(), protocol: Arc::new(protocol) }
    }

    /// Starts a server from its disk, with the state machine of its snapshot.
    fn restart(&self, config: Config, disk: PersistentState) -> RaftCoreServer {
        let state_machine = decode(&disk.log.snapshot().handle);
        let node = self.protocol.restart(config, disk.clone(), Index(state_machine.len() as u64));
        let node = node.unwrap_or_else(|reason| panic!("raft-core does not start: {reason:?}"));
        RaftCoreServer { raft: self.clone(), node, memory: Memory::new(), disk, state_machine }
    }
}

impl Raft for RaftCore {
    type Server = RaftCoreServer;

    fn start(&self, id: u64, servers: &[u64]) -> RaftCoreServer {
        let Settings { limits, stability, .. } = self.settings;
        self.restart(
            Config::new(NodeId(id), ids(servers), limits, stability),
            PersistentState::default(),
        )
    }

    fn about(&self) -> About {
        About { name: "raft-core".to_owned(), limits: vec!["an atomic disk".to_owned()] }
    }
}

// The large methods are inline, so that they are compiled only for those who run this Raft.
impl Server for RaftCoreServer {
    #[inline]
    fn input(&mut self, input: &Input, out: &mut Output) {
        use raft_core::Input as Core;
        let input = match input {
            Input::Receive { from, message, .. } => {
                let message = serde_json::from_str(message).expect("a server has sent it");
                Core::Receive { from: NodeId(*from), message }
            }
            Input::ElectionTimeout => Core::ElectionTimeout,
            Input::Heartbeat => Core::Heartbeat,
            Input::Propose { command } => {
                Core::Propose { commands: vec![Bytes::from(command.as_str())] }
            }
            Input::Restart { .. } => {
                if let raft_core::Role::Leader(leadership) = &self.node.role {
                    leadership.reads.iter().for_each(|read| out.refuse_read(read.id.0));
                }
                *self = self.raft.restart(self.node.config.clone(), self.disk.clone());
                return;
            }
            Input::Read { id } => Core::Read { id: ReadId(*id) },
            Input::Transfer { to } => Core::TransferLeadership { to: NodeId(*to) },
            Input::EndTransfer => Core::EndTransfer,
            Input::ChangeMembers { voters, learners } => Core::ChangeMembers {
                voters: ids(voters),
                learners: ids(learners),
                context: Bytes::empty(),
            },
            Input::Snapshot if self.applied() > self.node.log.base().index => {
                Core::SnapshotTaken { index: self.applied(), handle: encode(&self.state_machine) }
            }
            Input::Snapshot | Input::Fail { .. } | Input::Disconnect { .. } | Input::Host(_) => {
                return;
            }
            Input::CheckQuorum => Core::CheckQuorum,
            Input::LeaderSilent => Core::LeaderSilent,
        };
        self.run(input, out);
    }

    #[inline]
    fn view(&self) -> View {
        let node = &self.node;
        let mut view = View {
            commands: self.state_machine.iter().filter_map(|it| entry(it, text).command).collect(),
            disk: Some(format!("{:?}", self.disk)),
            ..view_of_node(node, text)
        };
        match &node.role {
            raft_core::Role::Follower { in_contact, .. } => view.more("contact", in_contact),
            raft_core::Role::PreCandidate { pre_votes: votes }
            | raft_core::Role::Candidate { votes } => view.more("votes", votes),
            raft_core::Role::Leader(leadership) => view.more("leadership", leadership),
        }
        // Under the paper's rules these follow from the rest. In a mutant they need not.
        view.more("derived", &(&node.membership, &node.disk, node.apply_requested, &self.memory));
        view.more("applied entries", &self.state_machine.len());
        view
    }
}

impl RaftCoreServer {
    fn applied(&self) -> Index {
        Index(self.state_machine.len() as u64)
    }

    /// Handles an input, and then the reports of the disk and of the state machine, until nothing is left to do.
    #[inline]
    fn run(&mut self, input: raft_core::Input, out: &mut Output) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let mut effects = Vec::new();
            self.raft.protocol.step(&mut self.node, &mut self.memory, input, &mut effects);
            for effect in effects {
                self.execute(effect, &mut inputs, out);
            }
        }
        // All writes are durable. Their marks begin anew, so that equal servers have equal views.
        self.node.disk = DiskProgress::default();
    }

    #[inline]
    fn execute(
        &mut self,
        effect: Effect,
        inputs: &mut VecDeque<raft_core::Input>,
        out: &mut Output,
    ) {
        match effect {
            Effect::Persist { mark, write } => {
                self.disk.write(&write);
                inputs.push_back(raft_core::Input::Durable { mark });
            }
            Effect::Send { to, message, .. } => {
                let json = serde_json::to_string(&message).expect("a message is plain data");
                out.send(to.0, json).term(message.term().0).text(describe_message(&message));
            }
            Effect::Apply { first, entries } => {
                for (index, entry) in (first.0..).map(Index).zip(entries) {
                    if index == self.applied().next() {
                        self.state_machine.push(entry);
                    }
                    inputs.push_back(raft_core::Input::Applied { index });
                }
            }
            Effect::Restore { snapshot, .. } => {
                self.state_machine = decode(&snapshot.handle);
                inputs.push_back(raft_core::Input::Applied { index: snapshot.last_included_index });
            }
            Effect::ReadReady { id, .. } => out.answer_read(id.0, self.applied().0),
            Effect::ReadRefused { id, .. } => out.refuse_read(id.0),
            Effect::Halt(reason) => panic!("raft-core halts: {reason:?}"),
            _ => {}
        }
    }
}

fn ids(servers: &[u64]) -> BTreeSet<NodeId> {
    servers.iter().copied().map(NodeId).collect()
}

fn numbers(ids: &BTreeSet<NodeId>) -> Vec<u64> {
    ids.iter().map(|id| id.0).collect()
}

fn text(command: &Bytes) -> String {
    String::from_utf8_lossy(command.as_slice()).into_owned()
}

/// Returns what the paper has names for in a node of raft-core, without its state machine. `command` reads a command.
pub fn view_of_node(node: &Node, command: fn(&Bytes) -> String) -> View {
    let base = node.log.base();
    let mut view = View {
        term: node.current_term.0,
        voted_for: node.voted_for.map(|id| id.0),
        snapshot: Position { index: base.index.0, term: base.term.0 },
        log: node.log.entries().iter().map(|it| entry(it, command)).collect(),
        commit: node.commit_index.0,
        applied: node.last_applied.0,
        ..View::default()
    };
    if let Some(members) = node.log.membership_at(base.index) {
        view.set_snapshot_voters(&numbers(&members.voters), &numbers(&members.old_voters));
    }
    match &node.role {
        raft_core::Role::Follower { leader, .. } => view.leader = leader.map(|id| id.0),
        raft_core::Role::PreCandidate { .. } => view.role = Role::PreCandidate,
        raft_core::Role::Candidate { .. } => view.role = Role::Candidate,
        raft_core::Role::Leader(leadership) => {
            view.role = Role::Leader;
            for (id, known) in &leadership.followers {
                let (match_index, next_index) = (known.match_index.0, known.next_index.0);
                view.followers.insert(id.0, Follower { match_index, next_index });
            }
        }
    }
    view
}

fn entry(entry: &raft_core::Entry, command: fn(&Bytes) -> String) -> Entry {
    let term = entry.term.0;
    match &entry.payload {
        Payload::Noop => Entry::blank(term),
        Payload::Command(bytes) => Entry::command(term, command(bytes)),
        Payload::Membership(members) => Entry {
            voters: Some(numbers(&members.voters)),
            old_voters: numbers(&members.old_voters),
            learners: numbers(&members.learners),
            ..Entry::blank(term)
        },
    }
}
