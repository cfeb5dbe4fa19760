//! A server as the checker sees it: its inputs and its view.

use std::mem::take;

use clap::ValueEnum;
use raft_driver::{About, Input, Output, Raft, Server, View};

use crate::log::Servers;
use crate::node::{Disk, Node};
use crate::switches::Switches;

/// A server with its disk and its state machine.
pub struct Host(Node);

impl Raft for Switches {
    type Server = Host;

    fn start(&self, id: u64, servers: &[u64]) -> Host {
        let mut disk = Disk::default();
        disk.snapshot.config.members.voters = set(servers);
        Host(Node::boot(id, *self, disk))
    }

    fn about(&self) -> About {
        let bug = self.bug.and_then(|bug| bug.to_possible_value());
        let bug = bug.as_ref().map_or("no bug", |bug| bug.get_name());
        let limits = vec!["what is committed is applied at once".into()];
        About { name: format!("a Raft with switches ({bug})"), limits }
    }
}

impl Server for Host {
    fn input(&mut self, input: &Input, out: &mut Output) {
        let node = &mut self.0;
        let earlier_disks = take(&mut node.earlier_disks);
        node.out = take(out);
        match input {
            Input::Receive { from, message, .. } => {
                if let Ok(message) = serde_json::from_str(message) {
                    node.receive(*from, message);
                }
            }
            Input::Restart { writes } => {
                let torn = writes.and_then(|done| earlier_disks.get(usize::try_from(done).ok()?));
                *node = Node::boot(node.id, node.switches, torn.unwrap_or(&node.disk).clone());
            }
            Input::ElectionTimeout => node.election_timeout(),
            Input::LeaderSilent => node.leader = None,
            Input::Snapshot => node.take_snapshot(),
            Input::Read { id } => node.read(*id),
            Input::Heartbeat if node.leads() => node.heartbeat(),
            Input::Propose { command } if node.leads() => node.propose(command),
            Input::ChangeMembers { voters, learners } if node.leads() => {
                node.change_members(set(voters), set(learners));
            }
            Input::CheckQuorum if node.leads() => node.check_quorum(),
            Input::Transfer { to } if node.leads() => node.transfer(*to),
            Input::EndTransfer => node.successor = None,
            _ => {}
        }
        *out = take(&mut node.out);
    }

    fn view(&self) -> View {
        let node = &self.0;
        let mut view = View {
            term: node.term,
            voted_for: node.vote,
            role: node.role,
            leader: node.leader,
            snapshot: node.snapshot.last,
            log: node.log.entries.iter().map(Into::into).collect(),
            commit: node.commit,
            applied: node.commit,
            commands: node.commands.clone(),
            disk: Some(serde_json::to_string(&node.disk).expect("a disk has no maps")),
            ..View::default()
        };
        // The snapshot and the base of the log are always as on the disk.
        view.more("members", &node.config);
        view.more("votes", &node.votes);
        view.more("blocks a candidate", &node.blocks_candidate);
        if node.leads() {
            view.followers.clone_from(&node.followers);
            view.more("answered", &node.answered);
            view.more("reads", &node.reads);
            view.more("successor", &node.successor);
        } else if !node.followers.is_empty() {
            view.more("former followers", &node.followers);
        }
        view
    }
}

fn set(servers: &[u64]) -> Servers {
    servers.iter().copied().collect()
}
