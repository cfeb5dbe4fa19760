//! The work of a server's threads, and the ways in which it can fail.

use raft_core::{Index, LogWrite, Write};
use raft_node_core::decisions::node_stepper::Task;
use raft_testbed::disk::Fault;
use raft_testbed::server::Running;

use crate::commands::Commands;

/// A kind of work in the background. A server has at most one job of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Job {
    /// One transaction of the log.
    Write,
    /// Entries for the state machine.
    Apply,
    /// A snapshot from the leader, for the state machine.
    Load,
    /// A snapshot of the state machine, for the disk.
    Save,
}

/// What goes wrong in an operation that fails.
#[derive(Clone, Copy)]
pub(crate) enum Trouble {
    Disk(Fault),
    NoSpace,
    Machine,
}

/// The operations of a piece of work that can fail, by their names.
pub(crate) type Operations = &'static [(&'static str, Trouble)];

/// Those of a snapshot that arrives. Its second operation on the disk is the first with data.
pub(crate) const RECEIVING: Operations = &[("receive snapshot", Trouble::Disk(Fault::Once(1)))];

impl Job {
    pub(crate) const ALL: [Job; 4] = [Job::Write, Job::Apply, Job::Load, Job::Save];

    pub(crate) fn kind(self) -> &'static str {
        match self {
            Job::Write => "write",
            Job::Apply => "apply",
            Job::Load => "load",
            Job::Save => "save",
        }
    }

    pub(crate) fn operations(self) -> Operations {
        match self {
            // As a rule, a transaction is a write and a sync. The log store may repeat the write, and never the sync.
            Job::Write => {
                &[("write", Trouble::Disk(Fault::Once(0))), ("sync", Trouble::Disk(Fault::Once(1)))]
            }
            Job::Apply => &[("apply", Trouble::Machine)],
            Job::Load => &[("load snapshot", Trouble::Machine)],
            Job::Save => &[
                ("save snapshot", Trouble::Disk(Fault::Once(1))),
                ("find space for a snapshot", Trouble::NoSpace),
            ],
        }
    }

    /// Returns whether a server has such a job.
    pub(crate) fn is_open(self, running: &Running<Commands>) -> bool {
        match self {
            Job::Write => !running.writes.is_empty(),
            Job::Apply => matches!(running.tasks.front(), Some(Task::Apply { .. })),
            Job::Load => matches!(running.tasks.front(), Some(Task::Restore(_))),
            Job::Save => running.storing.is_some(),
        }
    }

    /// Returns the name of a server's job of this kind, if it has one. A transaction is named after its last write.
    pub(crate) fn name(self, running: &Running<Commands>) -> Option<String> {
        let subject = match (self, running.tasks.front()) {
            (Job::Write, _) => describe(&running.writes.back()?.1),
            (Job::Apply, Some(Task::Apply { first, entries })) => range(*first, entries.len()),
            (Job::Load, Some(Task::Restore(it))) => format!("snapshot {}", it.last_included_index),
            (Job::Save, _) => format!("snapshot {}", running.storing.as_ref()?.view.index()),
            _ => return None,
        };
        Some(format!("{} {subject}", self.kind()))
    }
}

/// Describes a write: `term t2 log 3..4`.
fn describe(write: &Write) -> String {
    let vote = write.vote.as_ref().map(|it| {
        format!("{} t{}", if it.voted_for.is_some() { "vote" } else { "term" }, it.current_term)
    });
    let log = write.log.as_ref().map(|log| match log {
        LogWrite::Append { first, entries } => format!("log {}", range(*first, entries.len())),
        LogWrite::Compact(it) | LogWrite::Install(it) => {
            format!("snapshot {}", it.last_included_index)
        }
    });
    vote.into_iter().chain(log).collect::<Vec<_>>().join(" ")
}

fn range(first: Index, count: usize) -> String {
    if count == 1 { first.to_string() } else { format!("{first}..{}", first.prev().plus(count)) }
}
