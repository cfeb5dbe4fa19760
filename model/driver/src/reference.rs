//! This project's raft-core as a driver. It is explored like any other Raft, and has to give the results that the
//! checker's own cluster gives.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_checker::cluster::history::Fact;
use raft_checker::cluster::server;
use raft_checker::notation::describe_message;
use raft_checker::protocol::{Protocol, SharedProtocol};
use raft_core::{Bytes, NodeId, Payload, ReadId};
use raft_trace::{Action, ApplyMode, DiskMode, Envelope, Settings};

use crate::driver::About;
use crate::in_process::{Raft, Server};
use crate::input::Input;
use crate::output::Output;
use crate::view::{Entry, Follower, Position, Role, View};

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
    server: server::Server,
}

impl RaftCore {
    /// Returns a protocol as a driver. Of the settings, the limits and the additions for stable leaders count.
    pub fn new(settings: &Settings, protocol: impl Protocol + Send + Sync + 'static) -> RaftCore {
        let settings =
            Settings { spares: 0, disk: DiskMode::Atomic, apply: ApplyMode::AtOnce, ..*settings };
        RaftCore { settings, protocol: Arc::new(protocol) }
    }
}

impl Raft for RaftCore {
    type Server = RaftCoreServer;

    fn start(&self, id: u64, servers: &[u64]) -> RaftCoreServer {
        let mut raft = self.clone();
        raft.settings.servers = servers.len() as u64;
        RaftCoreServer {
            server: server::Server::boot(&raft.settings, &*raft.protocol, NodeId(id)),
            raft,
        }
    }

    fn about(&self) -> About {
        About { name: "raft-core".to_owned(), limits: vec!["an atomic disk".to_owned()] }
    }
}

impl Server for RaftCoreServer {
    fn input(&mut self, input: &Input, out: &mut Output) {
        let server = self.server.id;
        let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
        let action = match input {
            Input::Receive { from, message, .. } => {
                let message = serde_json::from_str(message).expect("a server has sent it");
                Action::Deliver(Envelope { from: NodeId(*from), to: server, message })
            }
            Input::ElectionTimeout => Action::ElectionTimeout { server },
            Input::Heartbeat => Action::Heartbeat { server },
            Input::Propose { command } => {
                Action::Propose { server, command: Bytes::from(command.as_str()) }
            }
            Input::Restart { .. } => {
                let applied_kept = self.server.disk.log.base().index;
                self.run(&Action::Crash { server, writes_kept: 0, applied_kept }, out);
                Action::Restart { server }
            }
            Input::Fail { .. } => return,
            Input::Read { id } => Action::Read { server, id: ReadId(*id) },
            Input::Transfer { to } => Action::TransferLeadership { server, to: NodeId(*to) },
            Input::EndTransfer => Action::EndTransfer { server },
            Input::ChangeMembers { voters, learners } => {
                Action::ChangeMembers { server, voters: ids(voters), learners: ids(learners) }
            }
            Input::Snapshot => Action::StartSnapshot { server },
            Input::CheckQuorum => Action::CheckQuorum { server },
            Input::LeaderSilent => Action::LeaderSilent { server },
        };
        self.run(&action, out);
    }

    fn view(&self) -> View {
        let process = self.server.process.as_ref().expect("raft-core does not halt");
        let node = &process.node;
        let mut view = View {
            term: node.current_term.0,
            voted_for: node.voted_for.map(|id| id.0),
            snapshot: Position { index: node.log.base().index.0, term: node.log.base().term.0 },
            log: node.log.entries().iter().map(entry).collect(),
            commit: node.commit_index.0,
            applied: node.last_applied.0,
            commands: self.server.state_machine.iter().filter_map(|it| entry(it).command).collect(),
            disk: Some(format!("{:?}", self.server.disk)),
            ..View::default()
        };
        match &node.role {
            raft_core::Role::Follower { leader, in_contact } => {
                view.leader = leader.map(|id| id.0);
                view.more("contact", in_contact);
            }
            raft_core::Role::PreCandidate { pre_votes } => {
                view.role = Role::PreCandidate;
                view.more("votes", pre_votes);
            }
            raft_core::Role::Candidate { votes } => {
                view.role = Role::Candidate;
                view.more("votes", votes);
            }
            raft_core::Role::Leader(leadership) => {
                view.role = Role::Leader;
                for (id, known) in &leadership.followers {
                    view.followers.insert(
                        id.0,
                        Follower {
                            match_index: known.match_index.0,
                            next_index: known.next_index.0,
                        },
                    );
                }
                view.more("leadership", leadership);
            }
        }
        // Under the paper's rules these follow from the rest. In a mutant they need not.
        view.more(
            "derived",
            &(&node.membership, &node.disk, node.apply_requested, &process.memory, &process.outbox),
        );
        view.more("applied entries", &self.server.state_machine.len());
        view
    }
}

impl RaftCoreServer {
    fn run(&mut self, action: &Action, out: &mut Output) {
        let reaction =
            self.server.run(&self.raft.settings, &*self.raft.protocol, action).unwrap_or_default();
        for Envelope { to, message, .. } in reaction.sent {
            let json = serde_json::to_string(&message).expect("a message is plain data");
            out.send(to.0, json).term(message.term().0).text(describe_message(&message));
        }
        for fact in reaction.facts {
            match fact {
                Fact::ReadServed(id, index) => out.answer_read(id.0, index.0),
                Fact::ReadEnded(id) => out.refuse_read(id.0),
                _ => {}
            }
        }
    }
}

fn entry(entry: &raft_core::Entry) -> Entry {
    let ids = |ids: &BTreeSet<NodeId>| ids.iter().map(|id| id.0).collect();
    let term = entry.term.0;
    match &entry.payload {
        Payload::Noop => Entry::blank(term),
        Payload::Command(command) => {
            Entry::command(term, String::from_utf8_lossy(command.as_slice()))
        }
        Payload::Membership(members) => Entry {
            voters: Some(ids(&members.voters)),
            old_voters: ids(&members.old_voters),
            learners: ids(&members.learners),
            ..Entry::blank(term)
        },
    }
}
