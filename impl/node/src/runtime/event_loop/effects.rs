//! The part of the event loop that executes the effects of the replica, and reports their results to it.

use std::sync::Arc;
use std::time::Duration;

use raft_core::{Mark, NodeId, Write};
use raft_node_core::decisions::replica::effect::{MemberChangeId, ReplicaEffect};
use raft_node_core::decisions::task::Task;
use raft_node_core::messages::peer_message::PeerMessage;
use raft_node_core::messages::wire::Purpose;
use raft_node_core::{NodeError, Preparation};

use super::{EventLoop, Workers};
use crate::runtime::workers::{self, MachineJob, WorkerEvent};
use crate::threads::background_drop::BackgroundDrop;
use crate::threads::system;

/// A write or a task runs as an inline job only if the previous one took at most this long.
const QUICK: Duration = Duration::from_millis(2);

impl EventLoop {
    pub(super) fn handle_event(&mut self, event: WorkerEvent) -> Result<(), NodeError> {
        match event {
            WorkerEvent::Durable(durable) => {
                self.idle.disk = true;
                self.replica.durable(self.now(), &durable);
            }
            WorkerEvent::Applied(done) => {
                self.idle.machine = true;
                self.replica.applied(self.now(), done);
            }
            WorkerEvent::ViewNeeds(work) => self.prepare_view(work),
            WorkerEvent::ViewPrepared => {
                self.workers.machine.submit(MachineJob::View { is_prepared: true });
            }
            WorkerEvent::View(view, pause) => {
                self.replica.view_taken_in(self.now(), pause);
                if let Some(effect) = self.replica.view(Box::new(BackgroundDrop::new(view))) {
                    self.execute(effect);
                }
            }
            WorkerEvent::ViewFor(round, view) => self.digest(round, view),
            WorkerEvent::SnapshotStored(name, verification) => {
                self.replica.snapshot_verified_in(self.now(), verification);
                self.replica.snapshot_stored(name);
                let (store, old) =
                    (self.workers.snapshots.clone(), self.replica.superseded_snapshots());
                workers::remove_snapshots(&self.workers.supervisor, move || {
                    store.remove_range(&old)
                });
            }
            WorkerEvent::Scrubbed(damaged) => self.replica.end_scrub(self.now(), damaged),
            WorkerEvent::SnapshotFailed(error) => self.snapshot_failed(error),
            WorkerEvent::SnapshotLacksSpace => {
                self.router.snapshot_failed("not enough disk space for the snapshot");
                self.replica.snapshot_lacks_space(self.now());
            }
            WorkerEvent::AddressChecked(change, found) => {
                self.replica.address_checked(self.now(), change, found);
            }
            WorkerEvent::Failed(error) => return Err(error),
        }
        Ok(())
    }

    fn prepare_view(&self, work: Preparation) {
        let events = self.workers.events.clone();
        let thread = self.workers.supervisor.thread("raft-snapshot", move || {
            work();
            system::report(&events, WorkerEvent::ViewPrepared);
        });
        if thread.is_err() {
            self.workers.machine.submit(MachineJob::View { is_prepared: true });
        }
    }

    fn snapshot_failed(&mut self, error: String) {
        tracing::error!(error, "failed to write a snapshot; retrying");
        self.router.snapshot_failed(&error);
        self.replica.snapshot_failed(self.now(), error);
    }

    pub(super) fn send(&mut self, to: NodeId, messages: Vec<PeerMessage>) {
        let Some(peer) = self.peers.connect(&self.replica, to) else { return };
        for message in messages {
            peer.link.send(message);
        }
    }

    /// Tries a handshake with a member at another address, in the background. The connection is for a snapshot, because
    /// one for messages would take the place of the one that is in use.
    fn check_address(&self, change: MemberChangeId, server: NodeId, address: &str) {
        let dialler = self.peers.dial.dialler(server, address, Purpose::Snapshot);
        let events = self.workers.events.clone();
        self.workers.supervisor.task("raft-address-check", async move {
            // The send fails only if the node has stopped.
            let _ = events
                .send(WorkerEvent::AddressChecked(change, dialler.try_handshake().await))
                .await;
        });
    }

    pub(super) fn scrub_if_due(&mut self, now: Duration) {
        let Some(names) = self.replica.begin_scrub(now) else { return };
        let Workers { snapshots, supervisor, events, .. } = &self.workers;
        if let Err(error) = workers::scrub(names, snapshots.clone(), supervisor, events.clone()) {
            self.router.snapshot_failed(&error.to_string());
            self.replica.end_scrub(now, Vec::new());
        }
    }

    pub(super) fn execute(&mut self, effect: ReplicaEffect) {
        match effect {
            ReplicaEffect::Send { to, message } => {
                let messages = self.batching.pass(self.now(), to, message);
                self.send(to, messages);
            }
            ReplicaEffect::SendSnapshot { to, offer } => {
                if let Some(peer) = self.peers.connect(&self.replica, to) {
                    let Workers { snapshots, supervisor, .. } = &self.workers;
                    peer.snapshot.start(&peer.dialler, offer, snapshots, supervisor);
                }
            }
            ReplicaEffect::Commit { mark, writes } => self.commit(mark, writes),
            ReplicaEffect::Apply { task, alone } => self.apply(task, alone),
            ReplicaEffect::TakeView => {
                self.workers.machine.submit(MachineJob::View { is_prepared: false });
            }
            ReplicaEffect::SyncState => self.workers.machine.submit(MachineJob::Sync),
            ReplicaEffect::StoreSnapshot { view, term } => {
                let Workers { snapshots, supervisor, events, .. } = &self.workers;
                let (snapshots, events) = (snapshots.clone(), events.clone());
                if let Err(error) =
                    workers::store_snapshot(view, term, snapshots, supervisor, events)
                {
                    self.snapshot_failed(format!("cannot start a thread: {error}"));
                }
            }
            ReplicaEffect::RemoveSnapshots { keep } => {
                let store = self.workers.snapshots.clone();
                workers::remove_snapshots(&self.workers.supervisor, move || store.keep_only(keep));
            }
            ReplicaEffect::AnswerProposal(id, result) => self.waiting.answer_proposal(id, result),
            ReplicaEffect::AnswerRead(id, result) => self.waiting.answer_read(id, result),
            ReplicaEffect::AnswerTransfer(id, result) => self.waiting.answer_transfer(id, result),
            ReplicaEffect::CheckAddress { change, server, address } => {
                self.check_address(change, server, &address);
            }
            ReplicaEffect::AnswerMemberChange(id, result) => {
                self.waiting.answer_member_change(id, result);
            }
        }
    }

    /// Makes writes durable. A leader with several clients has other work meanwhile, and so has any server whose
    /// disk is slow.
    fn commit(&mut self, mark: Mark, writes: Vec<Write>) {
        self.idle.disk = false;
        let alone = self.replica.commands() <= 1 && self.replica.reads() == 0;
        if alone && self.may_run_inline(self.replica.write_time()) {
            let job = self.workers.disk.inline_job(mark, writes, self.workers.events.clone());
            self.run_inline("raft-disk", job);
        } else {
            self.workers.disk.submit(mark, writes);
        }
    }

    fn apply(&mut self, task: Task, alone: bool) {
        self.idle.machine = false;
        let single = matches!(&task, Task::Apply { entries, .. } if entries.len() == 1);
        if single && alone && self.may_run_inline(self.replica.apply_time()) {
            let job = self.workers.machine.inline_job(task, self.workers.events.clone());
            self.run_inline("raft-apply", job);
        } else {
            self.workers.machine.submit(MachineJob::Run(task));
        }
    }

    fn may_run_inline(&self, expected: Duration) -> bool {
        expected <= QUICK && Arc::strong_count(&self.inline_jobs) == 1
    }

    fn run_inline(&mut self, name: &'static str, work: impl FnOnce() + Send + 'static) {
        let unfinished = self.inline_jobs.clone();
        self.inline_job = Some(Box::new(self.workers.supervisor.guarded(name, move || {
            work();
            drop(unfinished);
        })));
    }
}
