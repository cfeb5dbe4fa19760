//! One production server that a hunt steps: its disk, its clock, and its process.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{Membership, Message, NodeId};
use raft_driver::{HostInput, HostOutput, Input, Output, Role, Server, View};
use raft_node_core::apply::sessions::REMEMBERED;
use raft_node_core::decisions::replica::effect::IdleWorkers;
use raft_node_core::decisions::replica::timers::Timer;
use raft_node_core::decisions::replica::{APPLY_DELAY, HOUSEKEEPING};
use raft_node_core::messages::peer_message::PeerMessage;
use raft_node_core::messages::wire::Frame;
use raft_node_core::startup::start_with_sessions;
use raft_node_core::storage::snapshot_store::SnapshotError;
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::{Address, Call, CallError, MemberChange, StateMachine as _};
use raft_testbed::application::{ExchangeId, Frontend as _, Proposed};
use raft_testbed::disk::{Disk, Moment};
use raft_testbed::failure::Failure;
use raft_testbed::routed::{Ended, Routed};
use raft_testbed::server::{Running, Setup, frames, startup};

use crate::commands::{self, Commands};
use crate::jobs::{Job, Operations, RECEIVING, Trouble};
use crate::{messages, view};

/// A production server on a simulated disk.
pub(crate) struct NodeServer {
    setup: Setup,
    disk: Disk,
    /// The disk before each write of the last input.
    moments: Vec<Moment>,
    now: Duration,
    /// The number of starts before that of the present process.
    restarts: u64,
    running: Running<Commands>,
    router: Routed,
    /// The inputs by which clients have called. The id of a call is its place here.
    calls: Vec<Input>,
    is_stopped: bool,
    held: BTreeSet<Job>,
    /// The operation that is to fail.
    error: Option<String>,
    /// Whether an operation has failed in the present input.
    has_failed: bool,
    host: HostOutput,
}

impl NodeServer {
    pub(crate) fn new(setup: Setup) -> NodeServer {
        NodeServer::start(setup, Disk::default(), 0)
    }

    fn start(setup: Setup, disk: Disk, restarts: u64) -> NodeServer {
        // The seed names the session of the router too, so no two starts may share it.
        let (seed, now) = (restarts << 8 | setup.id.0, Duration::ZERO);
        let directory = disk.root().directory("node").expect("the disk works");
        let machine = Commands::default();
        let inner = Box::new(machine.clone());
        let started = start_with_sessions(&directory, &startup(&setup, seed), inner, REMEMBERED);
        let started = started.unwrap_or_else(|error| panic!("the node does not start: {error}"));
        NodeServer {
            running: Running::new(&setup, started, machine, now, seed, None),
            router: Routed::new(&setup, seed),
            setup,
            disk,
            moments: Vec::new(),
            now,
            restarts,
            calls: Vec::new(),
            is_stopped: false,
            held: BTreeSet::new(),
            error: None,
            has_failed: false,
            host: HostOutput::default(),
        }
    }

    /// A server that runs loses its power. One that has stopped finds what it could not sync, as it would on Linux.
    fn restart(&mut self, writes: Option<u64>) {
        let cut = writes.and_then(|count| self.moments.get(usize::try_from(count).ok()?));
        let disk = match cut {
            Some(moment) => moment.after_power_loss(|| false),
            None if self.is_stopped => self.disk.moment().after_kill(),
            None => self.disk.moment().after_power_loss(|| false),
        };
        *self = NodeServer::start(self.setup.clone(), disk, self.restarts + 1);
    }

    /// Handles one input of any kind, until the server is at rest. It may stop only if an operation has failed.
    fn step(
        &mut self,
        out: &mut Output,
        begin: impl FnOnce(&mut NodeServer, &mut Output) -> Result<(), Failure>,
    ) {
        self.moments.clear();
        if !self.is_stopped
            && let Err(failure) = begin(self, out).and_then(|()| self.settle(out))
        {
            assert!(self.has_failed, "the node stops, and nothing has failed: {failure}");
            self.is_stopped = true;
        }
        (self.error, self.has_failed) = (None, false);
    }

    fn take(&mut self, input: &Input, out: &mut Output) -> Result<(), Failure> {
        let (replica, now) = (&mut self.running.replica, self.now);
        match input {
            Input::Receive { from, message, .. } => {
                self.receive(NodeId(*from), &hex::decode(message)?, out)?;
            }
            Input::ElectionTimeout if !replica.leads() => self.run_out(Timer::Election, out)?,
            Input::Heartbeat if replica.leads() => self.run_out(Timer::Heartbeat, out)?,
            Input::CheckQuorum => replica.expire(now, Timer::CheckQuorum),
            Input::LeaderSilent => replica.expire(now, Timer::Contact),
            Input::EndTransfer => replica.expire(now, Timer::Transfer),
            Input::Propose { command } => {
                let name = Some(command.as_str().into());
                self.call(input, &Call::Command(name, commands::encode(command)))?;
            }
            Input::Read { .. } => self.call(input, &Call::Read)?,
            Input::Snapshot => replica.take_snapshot(),
            Input::Transfer { to } => _ = replica.transfer(now, Some(NodeId(*to))),
            Input::ChangeMembers { voters, learners } => {
                let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
                let present = Membership::clone(&replica.stepper().node().membership);
                let wanted =
                    Membership { voters: ids(voters), learners: ids(learners), ..present.clone() };
                if replica.leads() {
                    _ = replica.change_members(now, wanted);
                } else if let Some(change) = change_of_one_member(&present, &wanted) {
                    self.call(input, &Call::ChangeMember(change))?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn call(&mut self, input: &Input, call: &Call) -> Result<(), Failure> {
        let id = ExchangeId(self.calls.len() as u64);
        self.calls.push(input.clone());
        self.router.receive(&self.running.replica, self.now, id, call)
    }

    fn receive(&mut self, from: NodeId, bytes: &[u8], out: &mut Output) -> Result<(), Failure> {
        if self.router.arrive(&mut self.running.replica, self.now, from, bytes) {
            return Ok(());
        }
        let [Frame::SnapshotOffer(offer), Frame::SnapshotChunk(chunk)] = &frames(bytes)?[..] else {
            return self.running.receive(self.now, from, bytes);
        };
        let stored = self.write(RECEIVING, out, |running| {
            Ok(messages::store_snapshot(offer, chunk, &running.snapshots)?)
        });
        match stored {
            Ok(()) => {
                let message = PeerMessage::Message(Message::InstallSnapshot(offer.clone()));
                self.running.replica.receive(self.now, from, message);
                Ok(())
            }
            // Only the connection ends.
            Err(_) if self.has_failed => Ok(()),
            failed => failed,
        }
    }

    /// Lets time pass until the timer of heartbeats or elections is all but due, and fires it. So open calls are tried
    /// again and given up in a run without waits too.
    fn run_out(&mut self, timer: Timer, out: &mut Output) -> Result<(), Failure> {
        self.wait_until(self.running.replica.timer().saturating_sub(Duration::from_nanos(1)), out)?;
        if self.running.replica.leads() == (timer == Timer::Heartbeat) {
            self.running.replica.expire(self.now, timer);
        }
        Ok(())
    }

    fn wait_until(&mut self, end: Duration, out: &mut Output) -> Result<(), Failure> {
        while self.now < end {
            let Running { replica, free, .. } = &self.running;
            let next = self.router.deadline(replica).unwrap_or(end).min(replica.deadline(*free));
            assert!(next > self.now, "the node is at rest, and says that something is due");
            self.now = next.min(end);
            self.settle(out)?;
        }
        Ok(())
    }

    /// Skips a fixed delay of the node, so that a job ends within its input. No election comes closer by that.
    fn skip(&mut self, delay: Duration) {
        self.now += delay;
        self.running.replica.stood_still(delay);
    }

    /// Does all that is due, and all jobs that are not held.
    fn settle(&mut self, out: &mut Output) -> Result<(), Failure> {
        loop {
            let has_told = self.turn(out)?;
            let is_due = |job: &Job| job.is_open(&self.running) && !self.held.contains(job);
            if let Some(job) = Job::ALL.into_iter().find(is_due) {
                self.finish(job, out)?;
            } else if self.running.tasks.is_empty() && self.running.replica.stepper().has_task() {
                self.skip(APPLY_DELAY);
            } else if !has_told {
                return Ok(());
            }
        }
    }

    /// Takes one turn of the event loop. Returns whether the router got answers, after which it may have more to do.
    fn turn(&mut self, out: &mut Output) -> Result<bool, Failure> {
        let NodeServer { running, router, now, .. } = self;
        let idle = |running: &Running<Commands>| IdleWorkers {
            disk: running.writes.is_empty(),
            machine: running.tasks.is_empty(),
        };
        router.advance(&mut running.replica, *now, &mut Proposed::new());
        running.replica.advance(*now, false);
        running.free = idle(running);
        running.take_orders(*now)?;
        running.free = idle(running);
        let has_told = !running.told.is_empty();
        for told in running.told.drain(..) {
            router.tell(&mut running.replica, *now, told);
        }
        for sent in running.sent.drain(..).chain(router.take_sent()) {
            messages::send(sent, &running.snapshots, out);
        }
        for (id, Ended(result)) in router.poll(&running.replica) {
            match (&self.calls[usize::try_from(id.0)?], result) {
                (Input::Propose { command }, result) => match result {
                    Ok(_) | Err(CallError::AnswerLost) => self.host.done.push(command.clone()),
                    Err(CallError::Unknown) => self.host.unknown.push(command.clone()),
                    Err(_) => self.host.refused.push(command.clone()),
                },
                (Input::Read { id }, Ok(_)) => out.answer_read(*id, running.reader.applied().0),
                (Input::Read { id }, Err(_)) => out.refuse_read(*id),
                _ => {}
            }
        }
        Ok(has_told)
    }

    fn finish(&mut self, job: Job, out: &mut Output) -> Result<(), Failure> {
        let (operations, now) = (job.operations(), self.now);
        match job {
            Job::Write => self.write(operations, out, |running| running.commit(now, usize::MAX)),
            Job::Apply | Job::Load => {
                self.attempt(operations, |running| running.apply(now, usize::MAX).map(drop))
            }
            Job::Save => {
                match self.write(operations, out, Running::store_snapshot) {
                    // The next housekeeping compacts the log.
                    Ok(()) => self.skip(HOUSEKEEPING),
                    Err(it) if it.downcast_ref().is_some_and(SnapshotError::is_lack_of_space) => {
                        self.running.replica.snapshot_lacks_space(now);
                    }
                    Err(failure) => return Err(failure),
                }
                Ok(())
            }
        }
    }

    /// Attempts work that counts as one write: a crash can come before it, or after it.
    fn write(
        &mut self,
        operations: Operations,
        out: &mut Output,
        work: impl FnOnce(&mut Running<Commands>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        self.moments.push(self.disk.moment());
        out.write();
        self.attempt(operations, work)
    }

    /// Does work in which these operations can fail. The one that the hunt has named does.
    fn attempt(
        &mut self,
        operations: Operations,
        work: impl FnOnce(&mut Running<Commands>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        for (name, trouble) in operations {
            if !self.host.fallible.iter().any(|listed| listed == name) {
                self.host.fallible.push((*name).to_owned());
            }
            if self.error.take_if(|error| error == name).is_some() {
                self.has_failed = true;
                match trouble {
                    Trouble::Disk(fault) => self.disk.fail(Some(*fault)),
                    Trouble::NoSpace => self.running.snapshots.allow(0),
                    Trouble::Machine => self.running.reader.0.locked().fails = true,
                }
            }
        }
        let result = work(&mut self.running);
        self.disk.fail(None);
        self.running.snapshots.allow(u64::MAX);
        result
    }
}

impl Server for NodeServer {
    fn input(&mut self, input: &Input, out: &mut Output) {
        match input {
            Input::Restart { writes } => self.restart(*writes),
            _ => self.step(out, |server, out| server.take(input, out)),
        }
    }

    fn view(&self) -> View {
        let view = view::of(&self.running);
        if self.is_stopped { View { role: Role::Stopped, ..view } } else { view }
    }

    fn host_input(&mut self, input: &HostInput, out: &mut Output) {
        if let HostInput::Error { operation } = input {
            self.error = Some(operation.clone());
            return;
        }
        self.step(out, |server, out| {
            let mut jobs = Job::ALL.into_iter();
            match input {
                HostInput::Hold { kind } => server.held.extend(jobs.find(|it| it.kind() == kind)),
                HostInput::Finish { job } => {
                    let is_named = |it: &Job| it.name(&server.running).as_ref() == Some(job);
                    jobs.find(is_named).map_or(Ok(()), |job| server.finish(job, out))?;
                }
                HostInput::Release => server.held.clear(),
                HostInput::Wait { ms } => {
                    server.wait_until(server.now + Duration::from_millis(*ms), out)?;
                }
                _ => {}
            }
            Ok(())
        });
    }

    fn host_output(&mut self) -> HostOutput {
        let mut host = std::mem::take(&mut self.host);
        if !self.is_stopped {
            host.jobs = Job::ALL.iter().filter_map(|job| job.name(&self.running)).collect();
            // The router and the housekeeping look far more often whether something is due, and mostly find nothing.
            let left = self.running.replica.timer().saturating_sub(self.now);
            host.timer = u64::try_from(left.as_nanos().div_ceil(1_000_000).max(1)).ok();
        }
        host
    }
}

/// Returns the call that leads to the wanted members, if there is one.
fn change_of_one_member(present: &Membership, wanted: &Membership) -> Option<MemberChange> {
    let address = Address { peer: String::new(), client: String::new() };
    let servers = &present.members() | &wanted.members();
    let leaves = present.members().difference(&wanted.members()).next().copied();
    let mut changes = servers.into_iter().flat_map(|server| {
        [
            MemberChange::Add { server, address: address.clone() },
            MemberChange::Promote { server, replaces: leaves },
            MemberChange::Remove { server },
        ]
    });
    changes.find(|change| {
        let next = change.applied_to(present).ok().flatten();
        next.is_some_and(|it| it.voters == wanted.voters && it.learners == wanted.learners)
    })
}
