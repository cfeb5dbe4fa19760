//! Readies that are stored and applied in the background, with `advance_append_async` and `on_persist_ready`.

use std::collections::VecDeque;

use raft::prelude::*;
use raft_driver::Output;

use crate::{Disk, Host, words};

pub(crate) const WRITE: &str = "write";
pub(crate) const APPLY: &str = "apply";

/// A Ready that is not stored yet.
struct Write {
    number: u64,
    /// The disk before it; none if it has nothing to store, and only waits for its turn.
    before: Option<Disk>,
    snapshot: Snapshot,
    /// The messages that may leave when it is stored.
    messages: Vec<Message>,
}

/// Work for the state machine.
enum Task {
    Apply(Vec<Entry>),
    Restore(Snapshot),
}

impl Task {
    fn last_index(&self) -> u64 {
        match self {
            Task::Apply(entries) => entries.last().map_or(0, |entry| entry.index),
            Task::Restore(snapshot) => snapshot.get_metadata().index,
        }
    }
}

#[derive(Default)]
pub(crate) struct Jobs {
    writes: VecDeque<Write>,
    tasks: VecDeque<Task>,
    /// The kinds of the jobs that wait.
    pub(crate) held: Vec<String>,
    /// Whether the next write of this input fails.
    pub(crate) fails: bool,
    /// Whether a write has failed.
    pub(crate) is_stopped: bool,
}

impl Jobs {
    /// Returns the names of the next write and of the next task.
    pub(crate) fn names(&self) -> Vec<String> {
        let write = self.writes.front().map(|write| format!("{WRITE} ready {}", write.number));
        let task = self.tasks.front().map(|task| format!("{APPLY} up to {}", task.last_index()));
        write.into_iter().chain(task).collect()
    }

    /// Returns the disk without the writes that are under way, if there are any.
    pub(crate) fn disk_before_writes(&self) -> Option<&Disk> {
        self.writes.iter().find_map(|write| write.before.as_ref())
    }

    /// Returns whether the log may be compacted: that overtakes no write, and the state is not older than the log.
    pub(crate) fn allow_a_snapshot(&self) -> bool {
        self.writes.is_empty() && !self.tasks.iter().any(|task| matches!(task, Task::Restore(_)))
    }

    fn holds(&self, kind: &str) -> bool {
        self.held.iter().any(|held| held == kind)
    }
}

impl Host {
    /// Handles Readies, and the jobs that are not held, until there is none.
    pub(crate) fn settle_with_jobs(&mut self, out: &mut Output) {
        while !self.jobs.is_stopped {
            let jobs = &self.jobs;
            if self.node.has_ready() {
                self.begin_ready(out);
            } else if jobs
                .writes
                .front()
                .is_some_and(|it| it.before.is_none() || !jobs.holds(WRITE))
            {
                self.finish_write(out);
            } else if !jobs.tasks.is_empty() && !jobs.holds(APPLY) {
                self.finish_task();
            } else {
                return self.clients.answer_reads(self.node.raft.raft_log.applied, out);
            }
        }
    }

    pub(crate) fn finish(&mut self, job: &str, out: &mut Output) {
        if !self.jobs.names().iter().any(|name| name == job) {
            return;
        }
        if job.starts_with(WRITE) { self.finish_write(out) } else { self.finish_task() }
    }

    fn begin_ready(&mut self, out: &mut Output) {
        let mut ready = self.node.ready();
        words::send(ready.take_messages(), out);
        let before = (ready.must_sync() || ready.hs().is_some()).then(|| self.node.store().clone());
        // The crate reads the entries back at once, so the storage serves as the cache too.
        self.node.mut_store().write(&ready);
        if !ready.snapshot().is_empty() {
            // The crate has the members of the snapshot already, and must not get older changes any more.
            self.jobs.tasks.clear();
        }
        if !ready.committed_entries().is_empty() {
            self.jobs.tasks.push_back(Task::Apply(ready.take_committed_entries()));
        }
        self.clients.confirm_reads(ready.take_read_states());
        let (snapshot, messages) = (ready.snapshot().clone(), ready.take_persisted_messages());
        self.jobs.writes.push_back(Write { number: ready.number(), before, snapshot, messages });
        self.node.advance_append_async(ready);
    }

    fn finish_write(&mut self, out: &mut Output) {
        if let Some(before) = self.jobs.writes.front().and_then(|write| write.before.as_ref()) {
            self.earlier.push(before.clone());
            if self.jobs.fails {
                self.jobs.is_stopped = true;
                return;
            }
            out.write();
        }
        let Some(write) = self.jobs.writes.pop_front() else { return };
        words::send(write.messages, out);
        self.node.on_persist_ready(write.number);
        if !write.snapshot.is_empty() {
            self.jobs.tasks.push_back(Task::Restore(write.snapshot));
        }
    }

    fn finish_task(&mut self) {
        let Some(task) = self.jobs.tasks.pop_front() else { return };
        match &task {
            Task::Apply(entries) => self.apply(entries),
            Task::Restore(snapshot) => self.restore(snapshot),
        }
        self.node.advance_apply_to(task.last_index());
    }
}
