//! The crate `raft-core` (not ours) as a driver. It shares only its name with this project's raft-core.
//!
//! The crate is a set of handlers for the paper's RPCs, and leaves the rest to its host. This host is careful:
//! it stores before it sends, has one open call for each peer, and hands over an answer at most once, and only
//! in the term and the role that made the call.

use std::collections::BTreeMap;

use itertools::Itertools;
use raft_driver::{
    About, Call, Entry, Follower, Input, Output, Position, Raft, Role, Server, View,
};
use serde::{Deserialize, Serialize};
use serde_json::{from_str, json};
use their_raft::{AppendEntriesArgs, LogEntry, NodeAction, NodeState, RaftNode, RequestVoteArgs};

/// Runs servers of the crate `raft-core` (not ours) for `raftcheck check --driver`.
#[derive(Clone, Copy, Debug, Default, clap::Parser)]
pub struct RaftCore {
    /// The host writes into every successful answer how far the request went.
    #[arg(long)]
    pub exact_acks: bool,
}

/// A server with its state machine. The term, the vote and the log of the node are its disk.
pub struct Host {
    options: RaftCore,
    node: RaftNode,
    votes: usize,
    /// The request that waits for an answer, by peer.
    calls: BTreeMap<u64, String>,
    commands: Vec<String>,
}

#[derive(Serialize, Deserialize)]
enum Request {
    Vote(RequestVoteArgs),
    Append(AppendEntriesArgs),
}

impl Raft for RaftCore {
    type Server = Host;

    fn start(&self, id: u64, servers: &[u64]) -> Host {
        let node = RaftNode::new(id, servers.iter().copied().filter(|peer| *peer != id).collect());
        Host { options: *self, node, votes: 0, calls: BTreeMap::new(), commands: Vec::new() }
    }

    fn about(&self) -> About {
        let limits = ["one open call for each peer", "no snapshots", "crashes only between inputs"];
        About { name: "raft-core 0.1.0 (not ours)".into(), limits: limits.map(Into::into).into() }
    }
}

impl Server for Host {
    fn input(&mut self, input: &Input, out: &mut Output) {
        let led = self.node.state == NodeState::Leader;
        // An error means that no host has written the message.
        let _ = self.step(input, out);
        match self.node.state {
            NodeState::Follower => self.calls.clear(),
            NodeState::Leader if !led || *input == Input::Heartbeat => self.replicate(out),
            _ => {}
        }
        self.node.advance_commit_index();
        let applied = self.node.apply_committed();
        self.commands
            .extend(applied.iter().map(|(_, bytes)| String::from_utf8_lossy(bytes).into()));
    }

    fn view(&self) -> View {
        let node = &self.node;
        let mut view = View {
            term: node.current_term,
            voted_for: node.voted_for,
            log: node.log.iter().map(entry).collect(),
            commit: node.commit_index,
            applied: node.last_applied,
            commands: self.commands.clone(),
            calls: self
                .calls
                .clone()
                .into_iter()
                .map(|(to, message)| Call { to, message })
                .collect(),
            disk: Some(json!([node.current_term, node.voted_for, node.log]).to_string()),
            ..View::default()
        };
        match node.state {
            NodeState::Follower => {}
            NodeState::Candidate => {
                view.role = Role::Candidate;
                view.more("votes", &self.votes);
            }
            NodeState::Leader => {
                view.role = Role::Leader;
                for id in &node.peers {
                    let (match_index, next_index) = (node.match_index[id], node.next_index[id]);
                    view.followers.insert(*id, Follower { match_index, next_index });
                }
            }
        }
        view
    }
}

impl Host {
    fn step(&mut self, input: &Input, out: &mut Output) -> serde_json::Result<()> {
        match input {
            Input::Receive { from, message, answers: None } => self.serve(*from, message, out)?,
            Input::Receive { from, message, answers }
                if answers.as_ref() == self.calls.get(from) =>
            {
                self.calls.remove(from);
                // The actions that these return are appends, which `replicate` sends.
                if self.node.state == NodeState::Leader {
                    self.node.handle_append_entries_reply(*from, from_str(message)?);
                } else {
                    self.node.handle_request_vote_reply(*from, from_str(message)?, &mut self.votes);
                }
            }
            Input::Fail { to, .. } => drop(self.calls.remove(to)),
            Input::ElectionTimeout => {
                self.votes = 1;
                for action in self.node.on_election_timeout() {
                    if let NodeAction::SendRequestVote(to, rpc) = action {
                        let last = Position { index: rpc.last_log_index, term: rpc.last_log_term };
                        let text = format!("vote? t{} log {last}", rpc.term);
                        self.call(to, &Request::Vote(rpc), &text, out);
                    }
                }
            }
            Input::Propose { command } => drop(self.node.start(command.clone().into())),
            Input::Restart { .. } => {
                let fresh = self.options.start(self.node.id, &self.node.peers);
                let RaftNode { current_term, voted_for, log, .. } = self.node.clone();
                *self =
                    Host { node: RaftNode { current_term, voted_for, log, ..fresh.node }, ..fresh };
            }
            _ => {}
        }
        Ok(())
    }

    fn serve(&mut self, from: u64, request: &str, out: &mut Output) -> serde_json::Result<()> {
        let (answer, text) = match from_str(request)? {
            Request::Vote(rpc) => {
                let answer = self.node.handle_request_vote(rpc);
                (json!(answer), if answer.vote_granted { "vote" } else { "no vote" }.into())
            }
            Request::Append(rpc) => {
                let before = rpc.prev_log_index;
                let last = before + rpc.entries.len() as u64;
                let mut answer = self.node.handle_append_entries(rpc);
                if answer.success && self.options.exact_acks {
                    // After a success, a leader takes this field as the next index.
                    answer.conflict_index = Some(last + 1);
                }
                let text =
                    if answer.success { format!("ack {last}") } else { format!("no {before}") };
                (json!(answer), text)
            }
        };
        let term = self.node.current_term;
        out.send(from, answer.to_string())
            .answers(request)
            .term(term)
            .text(format!("{text} t{term}"));
        Ok(())
    }

    fn replicate(&mut self, out: &mut Output) {
        for to in self.node.peers.clone() {
            let rpc = self.node.build_append_entries(to);
            let before = Position { index: rpc.prev_log_index, term: rpc.prev_log_term };
            let entries = rpc.entries.iter().map(entry).join(" ");
            let text = format!("append t{} {before}+[{entries}] c{}", rpc.term, rpc.leader_commit);
            self.call(to, &Request::Append(rpc), &text, out);
        }
    }

    /// Calls a peer, and gives up the call before.
    fn call(&mut self, to: u64, request: &Request, text: &str, out: &mut Output) {
        let message = json!(request).to_string();
        out.send(to, &message).term(self.node.current_term).text(text);
        self.calls.insert(to, message);
    }
}

fn entry(entry: &LogEntry) -> Entry {
    Entry::command(entry.term, String::from_utf8_lossy(&entry.command))
}
