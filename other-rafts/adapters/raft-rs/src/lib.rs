//! The crate `raft` (raft-rs) as a driver: a host in memory. For each `Ready` it sends the messages that need not
//! wait for the disk, stores, sends the others, and applies.

mod disk;
mod words;

use std::{collections::BTreeMap, error::Error, num::NonZeroU16};

use itertools::Itertools;
use protobuf::Message as _;
use raft::prelude::*;

use raft_driver::{About, Follower, Input, Output, Position, Role, Server, View};

pub use disk::Disk;

/// Runs servers of the `raft` crate for `raftcheck check --driver`.
#[derive(Clone, Debug, Default, clap::Parser)]
pub struct RaftRs {
    /// A server asks whether it would get votes before it enters a new term.
    #[arg(long)]
    pub pre_vote: bool,
    /// A leader steps down if it hears no majority.
    #[arg(long)]
    pub check_quorum: bool,
    /// The priorities of the servers in elections, such as 1,2,3.
    #[arg(long, value_delimiter = ',')]
    pub priorities: Vec<i64>,
    /// How many appends may be under way to a follower; 1 by default.
    #[arg(long)]
    pub window: Option<NonZeroU16>,
    /// The term in which servers start.
    #[arg(long, default_value_t)]
    pub first_term: u8,
    /// Servers take the snapshots that the bounds allow.
    #[arg(long)]
    pub snapshots: bool,
}

/// A server with its disk and its state machine.
pub struct Host {
    /// The server.
    pub node: RawNode<Disk>,
    /// The state machine: a line for each command.
    pub commands: Vec<u8>,
    config: Config,
    snapshots: bool,
    /// The disk before each write of the last input.
    earlier: Vec<Disk>,
}

impl raft_driver::Raft for RaftRs {
    type Server = Host;

    fn start(&self, id: u64, servers: &[u64]) -> Host {
        let mut config =
            Config { max_size_per_msg: u64::MAX, heartbeat_tick: 1, ..Config::new(id) };
        (config.pre_vote, config.check_quorum) = (self.pre_vote, self.check_quorum);
        config.max_inflight_msgs = self.window.map_or(1, NonZeroU16::get).into();
        config.priority = (1..).zip(&self.priorities).find(|p| p.0 == id).map_or(0, |p| *p.1);
        let mut disk = Disk::default();
        disk.state.term = self.first_term.into();
        disk.snapshot.mut_metadata().mut_conf_state().voters = servers.to_vec();
        Host::start(config, self.snapshots, disk)
    }

    fn about(&self) -> About {
        let window = format!("a window of {}", self.window.map_or(1, NonZeroU16::get));
        let mut limits = vec![window, "a Ready is one atomic write, and is applied at once".into()];
        limits.extend((!self.snapshots).then(|| "no snapshots".into()));
        About { name: "raft-rs 0.7.0".into(), limits }
    }
}

impl Server for Host {
    fn input(&mut self, input: &Input, out: &mut Output) {
        // An error means that the input is not possible now.
        let _ = self.step(input);
        self.earlier.clear();
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            words::send(ready.take_messages(), out);
            if ready.must_sync() || ready.hs().is_some() {
                self.earlier.push(self.node.store().clone());
                self.node.mut_store().write(&ready);
                out.write();
            }
            if !ready.snapshot().is_empty() {
                self.commands = ready.snapshot().data.to_vec();
            }
            words::send(ready.take_persisted_messages(), out);
            self.apply(ready.committed_entries());
            for read in ready.take_read_states() {
                let id = read.request_ctx.try_into().map_or(0, u64::from_be_bytes);
                out.answer_read(id, read.index);
            }
            let mut light = self.node.advance(ready);
            self.node.mut_store().state.commit = self.node.raft.raft_log.committed;
            words::send(light.take_messages(), out);
            self.apply(light.committed_entries());
            self.node.advance_apply();
        }
    }

    fn view(&self) -> View {
        let (raft, disk) = (&self.node.raft, self.node.store());
        let SnapshotMetadata { index, term, .. } = *disk.snapshot.get_metadata();
        let mut view = View {
            term: raft.term,
            voted_for: Some(raft.vote).filter(|id| *id != 0),
            role: words::role(raft.state),
            leader: Some(raft.leader_id).filter(|id| *id != 0),
            snapshot: Position { index, term },
            log: words::log(disk.snapshot.get_metadata().get_conf_state(), &disk.log),
            commit: raft.raft_log.committed,
            applied: raft.raft_log.applied,
            commands: String::from_utf8_lossy(&self.commands).lines().map(Into::into).collect(),
            disk: Some(disk.text()),
            ..View::default()
        };
        view.more("votes", &BTreeMap::from_iter(raft.prs().votes()));
        if raft.check_quorum && view.leader.is_some() {
            view.more("lease", &(raft.election_elapsed < raft.election_timeout()));
        }
        if view.role == Role::Leader {
            let mut windows = BTreeMap::new();
            for (&id, p) in raft.prs().iter().filter(|(id, _)| **id != raft.id) {
                let known = Follower { match_index: p.matched, next_index: p.next_idx };
                view.followers.insert(id, known);
                // A window does not show its indexes, only how many are left after each answer.
                let mut open = p.ins.clone();
                let open = (0..p.next_idx).map(|i| (open.free_to(i), open.count()).1).collect_vec();
                let active = p.recent_active && (raft.check_quorum || self.snapshots);
                windows.insert(id, (p.state, p.paused, p.pending_snapshot, open, active));
            }
            view.more("windows", &windows);
            view.more("transfer", &raft.lead_transferee);
            for (id, read) in &raft.read_only.pending_read_index {
                view.more(&format!("read {id:?}"), &(read.index, read.acks.iter().sorted()));
            }
        }
        view
    }
}

impl Host {
    fn start(config: Config, snapshots: bool, disk: Disk) -> Host {
        let commands = disk.snapshot.data.to_vec();
        let node = RawNode::new(&config, disk, &slog::Logger::root(slog::Discard, slog::o!()));
        let node = node.expect("the server starts");
        Host { node, commands, config, snapshots, earlier: vec![] }
    }

    fn step(&mut self, input: &Input) -> Result<(), Box<dyn Error>> {
        let node = &mut self.node;
        match input {
            Input::Receive { message, .. } => {
                node.step(Message::parse_from_bytes(&hex::decode(message)?)?)?;
            }
            // The crate has one timer for these three.
            Input::ElectionTimeout | Input::CheckQuorum | Input::EndTransfer => {
                node.raft.election_elapsed = self.config.max_election_tick();
                node.tick();
            }
            Input::LeaderSilent => node.raft.election_elapsed = self.config.election_tick,
            Input::Heartbeat => {
                // A host has to report a lost snapshot. This one gives up at the next heartbeat.
                for id in node.raft.prs().iter().map(|(id, _)| *id).sorted() {
                    node.report_snapshot(id, SnapshotStatus::Failure);
                }
                node.ping();
            }
            Input::Propose { command } => node.propose(vec![], format!("{command}\n").into())?,
            Input::Read { id } => node.read_index(id.to_be_bytes().into()),
            Input::Transfer { to } => node.transfer_leader(*to),
            Input::ChangeMembers { voters, learners } if !node.raft.has_pending_conf() => {
                let mut next = ConfState::from((voters.clone(), learners.clone()));
                let now = node.raft.prs().conf().to_conf_state();
                let change = words::change(&now, &next).ok_or("no change")?;
                if change.enter_joint().is_some() {
                    next.voters_outgoing = now.voters.into_iter().sorted().collect();
                }
                node.propose_conf_change(next.write_to_bytes()?, change)?;
            }
            Input::Snapshot if self.snapshots => {
                let members = node.raft.prs().conf().to_conf_state();
                node.mut_store().compact(members, &self.commands)?;
            }
            Input::Restart { writes } => {
                let torn = writes.and_then(|done| self.earlier.get(usize::try_from(done).ok()?));
                let disk = torn.unwrap_or(node.store()).clone();
                *self = Host::start(self.config.clone(), self.snapshots, disk);
            }
            _ => {}
        }
        Ok(())
    }

    fn apply(&mut self, entries: &[Entry]) {
        for entry in entries {
            if entry.entry_type == EntryType::EntryNormal {
                self.commands.extend(&entry.data);
            } else {
                let change = ConfChangeV2::parse_from_bytes(&entry.data).expect("a host wrote it");
                self.node.apply_conf_change(&change).expect("the change is possible");
            }
        }
    }
}
