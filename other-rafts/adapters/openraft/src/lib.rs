//! Whole nodes of openraft as a driver. Each node has a tokio runtime with one thread and a paused clock: there
//! a sleep ends only when no other task can run.

mod io;

use std::sync::{Arc, LazyLock};
use std::{collections::BTreeSet, error::Error, time::Duration};

use openraft::{Config, Entry, EntryPayload, LogId, Membership, ServerState, raft::VoteResponse};
use raft_driver::{About, Call, Follower, Input, Output, Raft, Role, Server, View};
use tokio::{runtime, time::sleep};

use io::{Appended, Disk, Io, Request, Types, entry, json, position};

/// No timer runs out by itself. The heartbeat interval is the timeout of an append, so it has to outlast leases.
/// `Config::validate` refuses an interval above the election timeouts, and `Raft::new` does not call it.
static CONFIG: LazyLock<Arc<Config>> = LazyLock::new(|| {
    let mut config =
        Config { enable_tick: false, heartbeat_interval: 1 << 35, ..Config::default() };
    (config.election_timeout_min, config.election_timeout_max) = (1 << 20, 1 << 21);
    Arc::new(config)
});

/// Runs nodes of openraft for `raftcheck check --driver`.
#[derive(Clone, Copy, Debug, Default, clap::Parser)]
pub struct Openraft {
    /// A mistake of the host: it stores the term of a vote without the candidate.
    #[arg(long)]
    pub forget_vote: bool,
}

/// A node with its runtime.
pub struct Host {
    node: Node,
    runtime: runtime::Runtime,
    options: Openraft,
}

struct Node {
    raft: openraft::Raft<Types>,
    io: Io,
    /// The voters of a candidate. Openraft does not show them.
    votes: BTreeSet<u64>,
    /// The last leader's term, and the highest index accepted from it. Openraft does not show them.
    accepted: (u64, u64),
}

impl Raft for Openraft {
    type Server = Host;

    fn start(&self, id: u64, servers: &[u64]) -> Host {
        // `Raft::initialize` writes the same entry, but also starts an election.
        let members = Membership::new(vec![servers.iter().copied().collect()], ());
        let first = Entry { log_id: LogId::default(), payload: EntryPayload::Membership(members) };
        start(*self, id, Disk { log: vec![first], ..Disk::default() })
    }

    fn about(&self) -> About {
        let limits = [
            "no snapshots, reads or changes of members",
            "leases have always run out",
            "the tasks of a node run in one order",
        ];
        About { name: "openraft 0.9.26".into(), limits: limits.map(Into::into).into() }
    }
}

fn start(options: Openraft, id: u64, disk: Disk) -> Host {
    let runtime = runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let (runtime, io) = (runtime.expect("the runtime starts"), Io::default());
    io.world().disk = disk;
    let raft = openraft::Raft::new(id, CONFIG.clone(), io.clone(), io.clone(), io.clone());
    let raft = runtime.block_on(raft).expect("the node starts");
    let node = Node { raft, io, votes: BTreeSet::new(), accepted: (0, 0) };
    runtime.block_on(node.rest());
    Host { node, runtime, options }
}

impl Server for Host {
    fn input(&mut self, input: &Input, out: &mut Output) {
        let earlier = std::mem::take(&mut self.node.io.world().earlier);
        if let Input::Restart { writes } = input {
            let torn = writes.and_then(|done| earlier.get(usize::try_from(done).ok()?));
            let mut disk = torn.unwrap_or(&self.node.io.world().disk).clone();
            if self.options.forget_vote && !disk.vote.committed {
                (disk.vote.leader_id.voted_for, disk.cast.leader_id.voted_for) = (None, None);
            }
            let id = self.node.raft.metrics().borrow().id;
            *self = start(self.options, id, disk);
        }
        // An error means that the input is not possible, or that the node has stopped, which `rest` notices.
        let _ = self.runtime.block_on(self.node.step(input));
        self.runtime.block_on(self.node.rest());
        *out = std::mem::take(&mut self.node.io.world().out);
    }

    fn view(&self) -> View {
        let (now, world) = (self.node.raft.metrics().borrow().clone(), self.node.io.world());
        let (term, cast) = (now.current_term, world.disk.cast.leader_id);
        let mut view = View {
            term,
            voted_for: cast.voted_for.filter(|_| cast.term == term),
            role: match now.state {
                ServerState::Leader => Role::Leader,
                ServerState::Candidate => Role::Candidate,
                _ => Role::Follower,
            },
            leader: now.current_leader,
            log: world.disk.log.iter().skip(1).map(entry).collect(),
            commit: position(now.last_applied).index,
            applied: position(now.last_applied).index,
            commands: world.commands.clone(),
            disk: Some(json(&world.disk)),
            ..View::default()
        };
        for (id, matched) in now.replication.into_iter().flatten() {
            let match_index = position(matched).index;
            view.followers.insert(id, Follower { match_index, next_index: match_index + 1 });
        }
        // The end of a call under an earlier vote changes nothing, unless something waits behind it.
        for (call, open) in &world.calls {
            if open.vote == now.vote || open.queued != (None, None) {
                view.more(&format!("queued behind call {}", view.calls.len()), &open.queued);
                view.calls.push(call.clone());
            }
        }
        view.more("votes", &(view.role == Role::Candidate).then_some(&self.node.votes));
        view.more("accepted", &if self.node.accepted.0 == term { self.node.accepted.1 } else { 0 });
        view
    }
}

impl Node {
    async fn step(&mut self, input: &Input) -> Result<(), Box<dyn Error>> {
        let close =
            |to, message: &str| self.io.world().calls.remove(&Call { to, message: message.into() });
        match input {
            Input::Receive { from, message, answers: None } => self.serve(*from, message).await?,
            Input::Receive { from, message, answers: Some(request) } => {
                close(*from, request).ok_or("no such call")?.answer.send(message.clone())?;
                let vote: VoteResponse<u64> = serde_json::from_str(message)?;
                self.votes.extend(vote.vote_granted.then_some(from));
            }
            Input::Fail { to, message } => drop(close(*to, message)),
            Input::ElectionTimeout => {
                self.votes.clear();
                self.raft.trigger().elect().await?;
            }
            Input::Heartbeat => {
                // An open heartbeat times out when the next one is due.
                let empty = |r: &Request| matches!(r, Request::Append(r) if r.entries.is_empty());
                let late: Vec<_> =
                    self.io.world().calls.extract_if(.., |_, c| empty(&c.request)).collect();
                self.raft.trigger().heartbeat().await?;
                self.rest().await;
                drop(late);
            }
            Input::Propose { command } => drop(self.raft.client_write_ff(command.clone()).await?),
            _ => {}
        }
        Ok(())
    }

    async fn serve(&mut self, from: u64, request: &str) -> Result<(), Box<dyn Error>> {
        let (answer, text) = match serde_json::from_str(request)? {
            Request::Vote(rpc) => {
                if self.io.world().disk.vote.committed {
                    sleep(Duration::from_millis(CONFIG.election_timeout_max)).await; // The lease.
                }
                let answer = self.raft.vote(rpc).await?;
                (json(&answer), if answer.vote_granted { "vote" } else { "no vote" }.into())
            }
            Request::Append(rpc) => {
                let last = position(rpc.entries.last().map(|e| e.log_id).or(rpc.prev_log_id)).index;
                let accepted = self.accepted.max((rpc.vote.leader_id.term, last));
                let answer = self.raft.append_entries(rpc).await?;
                let text = match answer {
                    Appended::HigherVote(_) => "stale, now".into(),
                    Appended::Conflict => "no".into(),
                    _ => {
                        self.accepted = accepted;
                        format!("ack {last}")
                    }
                };
                (json(&answer), text)
            }
        };
        let term = self.io.world().disk.vote.leader_id.term;
        self.io
            .world()
            .out
            .send(from, answer)
            .answers(request)
            .term(term)
            .text(format!("{text} t{term}"));
        Ok(())
    }

    /// Waits until no task can run, and notes what the leader has queued for its replication tasks.
    async fn rest(&self) {
        sleep(Duration::from_millis(50)).await;
        if self.io.world().panicked {
            std::panic::resume_unwind(Box::new("a task of openraft panicked"));
        }
        let now = self.raft.metrics().borrow().clone();
        now.running_state.expect("the node runs");
        for call in self.io.world().calls.values_mut().filter(|_| now.state.is_leader()) {
            call.queued = match &call.request {
                Request::Append(rpc) if rpc.vote == now.vote => {
                    let commit = now.last_applied.filter(|id| Some(*id) > rpc.leader_commit);
                    let last = now.last_log_index.filter(|last| {
                        rpc.entries.is_empty() && *last > position(rpc.prev_log_id).index
                    });
                    (commit.map(|id| id.index), call.queued.1.or(last))
                }
                _ => (None, None),
            };
        }
    }
}
