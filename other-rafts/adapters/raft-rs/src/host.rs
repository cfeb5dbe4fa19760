//! A server in its host. For each `Ready` the host sends the messages that need not wait for the disk, stores, sends
//! the others, and applies.

use std::{collections::BTreeMap, error::Error};

use itertools::Itertools;
use protobuf::Message as _;
use raft::{StateRole, prelude::*};
use raft_driver::{Follower, HostInput, HostOutput, Input, Output, Position, Role, Server, View};

use crate::jobs::{Jobs, WRITE};
use crate::{Disk, RaftRs, clients::Clients, clock::Clock, words};

/// A server with its disk and its state machine.
pub struct Host {
    /// The server. Its storage has the writes that are under way too.
    pub node: RawNode<Disk>,
    /// The state machine: a line for each command.
    pub commands: Vec<u8>,
    config: Config,
    pub(crate) flags: RaftRs,
    /// The disk before each write of the last input.
    pub(crate) earlier: Vec<Disk>,
    pub(crate) jobs: Jobs,
    pub(crate) clients: Clients,
    pub(crate) clock: Clock,
}

impl Server for Host {
    fn input(&mut self, input: &Input, out: &mut Output) {
        if !self.jobs.is_stopped || matches!(input, Input::Restart { .. }) {
            // An error means that the input is not possible now.
            let _ = self.step(input);
        }
        self.earlier.clear();
        self.settle(out);
        self.jobs.fails = false;
    }

    fn host_input(&mut self, input: &HostInput, out: &mut Output) {
        self.earlier.clear();
        match input {
            _ if self.jobs.is_stopped => {}
            HostInput::Hold { kind } => self.jobs.held.push(kind.clone()),
            HostInput::Finish { job } => self.finish(job, out),
            HostInput::Release => self.jobs.held.clear(),
            HostInput::Wait { ms } => self.wait(*ms, out),
            _ => {}
        }
        self.settle(out);
        self.jobs.fails = matches!(input, HostInput::Error { operation } if operation == WRITE);
    }

    fn host_output(&mut self) -> HostOutput {
        let mut host = self.clients.take_outcomes();
        if !self.flags.outcomes {
            host = HostOutput::default();
        }
        if self.flags.errors && !self.earlier.is_empty() {
            host.fallible.push(WRITE.into());
        }
        if !self.jobs.is_stopped {
            host.jobs = self.jobs.names();
            host.timer = self.timer().filter(|_| self.flags.clock);
        }
        host
    }

    fn view(&self) -> View {
        let (raft, disk) = (&self.node.raft, self.node.store());
        let SnapshotMetadata { index, term, .. } = *disk.snapshot.get_metadata();
        let mut view = View {
            term: raft.term,
            voted_for: Some(raft.vote).filter(|id| *id != 0),
            role: if self.jobs.is_stopped { Role::Stopped } else { words::role(raft.state) },
            leader: Some(raft.leader_id).filter(|id| *id != 0),
            snapshot: Position { index, term },
            log: words::log(disk.snapshot.get_metadata().get_conf_state(), &disk.log),
            commit: raft.raft_log.committed,
            applied: raft.raft_log.applied,
            commands: String::from_utf8_lossy(&self.commands).lines().map(Into::into).collect(),
            disk: Some(self.durable().text()),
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
                let active = p.recent_active && (raft.check_quorum || self.flags.snapshots);
                windows.insert(id, (p.state, p.paused, p.pending_snapshot, open, active));
            }
            view.more("windows", &windows);
            if self.flags.max_bytes.is_some() {
                view.more("uncommitted", &raft.uncommitted_size());
            }
            view.more("transfer", &raft.lead_transferee);
            for (id, read) in &raft.read_only.pending_read_index {
                view.more(&format!("read {id:?}"), &(read.index, read.acks.iter().sorted()));
            }
        }
        view
    }
}

impl Host {
    pub(crate) fn start(config: Config, flags: RaftRs, disk: Disk) -> Host {
        let commands = disk.snapshot.data.to_vec();
        let node = RawNode::new(&config, disk, &slog::Logger::root(slog::Discard, slog::o!()));
        let node = node.expect("the server starts");
        let (earlier, jobs, clients, clock) = Default::default();
        Host { node, commands, config, flags, earlier, jobs, clients, clock }
    }

    /// Handles Readies until there is none.
    pub(crate) fn settle(&mut self, out: &mut Output) {
        if self.flags.jobs {
            return self.settle_with_jobs(out);
        }
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            words::send(ready.take_messages(), out);
            if ready.must_sync() || ready.hs().is_some() {
                self.earlier.push(self.node.store().clone());
                self.node.mut_store().write(&ready);
                out.write();
            }
            if !ready.snapshot().is_empty() {
                self.restore(ready.snapshot());
            }
            words::send(ready.take_persisted_messages(), out);
            self.apply(ready.committed_entries());
            self.clients.confirm_reads(ready.take_read_states());
            let mut light = self.node.advance(ready);
            self.node.mut_store().state.commit = self.node.raft.raft_log.committed;
            words::send(light.take_messages(), out);
            self.apply(light.committed_entries());
            self.node.advance_apply();
            self.clients.answer_reads(self.node.raft.raft_log.applied, out);
        }
    }

    /// Returns what a crash would leave.
    fn durable(&self) -> &Disk {
        self.jobs.disk_before_writes().unwrap_or(self.node.store())
    }

    /// A host has to report a lost snapshot. This one gives up at the next heartbeat.
    pub(crate) fn give_up_snapshots(&mut self) {
        for id in self.node.raft.prs().iter().map(|(id, _)| *id).sorted() {
            self.node.report_snapshot(id, SnapshotStatus::Failure);
        }
    }

    fn step(&mut self, input: &Input) -> Result<(), Box<dyn Error>> {
        let node = &mut self.node;
        let is_follower = self.flags.forwarding && node.raft.state != StateRole::Leader;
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
                self.give_up_snapshots();
                self.node.ping();
            }
            // Without sessions, a forwarded proposal that the network repeats would be applied twice.
            Input::Propose { command } if is_follower => self.clients.refuse(command),
            Input::ChangeMembers { .. } if is_follower => {}
            Input::Propose { command } => match node.propose(vec![], format!("{command}\n").into())
            {
                Ok(()) => {
                    self.clients.accept(command, node.raft.raft_log.last_index(), node.raft.term);
                }
                Err(_) => self.clients.refuse(command),
            },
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
            Input::Snapshot if self.flags.snapshots && self.jobs.allow_a_snapshot() => {
                let members = node.raft.prs().conf().to_conf_state();
                let applied = node.raft.raft_log.applied;
                node.mut_store().compact(applied, members, &self.commands)?;
            }
            Input::Restart { writes } => {
                let torn = writes.and_then(|done| self.earlier.get(usize::try_from(done).ok()?));
                let disk = torn.unwrap_or(self.durable()).clone();
                *self = Host::start(self.config.clone(), self.flags.clone(), disk);
            }
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn restore(&mut self, snapshot: &Snapshot) {
        self.commands = snapshot.data.to_vec();
        self.clients.skip_to(snapshot.get_metadata().index);
    }

    pub(crate) fn apply(&mut self, entries: &[Entry]) {
        for entry in entries {
            self.clients.note_applied(entry);
            if entry.entry_type == EntryType::EntryNormal {
                self.commands.extend(&entry.data);
            } else {
                let change = ConfChangeV2::parse_from_bytes(&entry.data).expect("a host wrote it");
                self.node.apply_conf_change(&change).expect("the change is possible");
            }
        }
    }
}
