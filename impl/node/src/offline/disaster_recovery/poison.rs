//! A recovery without a command that the state machine cannot apply.
//!
//! Servers never skip an entry of a shared log, because they could disagree. Instead, the transaction that makes one server
//! the only member also replaces the command by a no-op. Its next start compacts that log, so all later members get the
//! result as a snapshot.

use raft_core::{Bytes, Entry, Index, Log, Payload};
use raft_node_core::decisions::lifecycle::offline::Refusal;
use raft_node_core::messages::envelope::Envelope;
use raft_node_core::storage::failure_note::FailureNote;

use super::force_new_cluster::{self, Recovery, RecoveryMode};
use crate::interface::options::Options;
use crate::offline::discovery::{LifecycleError, operations};
use crate::runtime::running_node::{checked_startup, existing_directory};

/// Returns the command at an index of a stopped server's log, without its envelope.
///
/// # Errors
///
/// The log cannot be opened, or has no command there.
pub fn command_at(options: &Options, index: Index) -> Result<Bytes, LifecycleError> {
    let directory = existing_directory(options)?;
    let (_lock, state) = checked_startup(&directory, options)?.open_log(&directory)?;
    let (_, command) =
        state.log.entry(index).and_then(open).ok_or(no_command(&state.log, index))?;
    Ok(command.into())
}

/// Does what [`RunningNode::recover`](crate::RunningNode::recover) does, without the command at `index`.
///
/// # Errors
///
/// As for a recovery, or the state machine has not failed at that entry. The call can be repeated.
pub fn recover_without(
    options: &Options,
    index: Index,
    first_index: fn(Index) -> Index,
) -> Result<Recovery, LifecycleError> {
    let directory = existing_directory(options)?;
    let startup = checked_startup(&directory, options)?;
    let (store, state) = startup.open_log(&directory)?;
    let entries = without_command(&state.log, index).ok_or(no_command(&state.log, index))?;
    // Any other command may have been acknowledged, and may be part of a state on the disk.
    match FailureNote::open(&directory).suspects.filter(|it| it.start() == it.end()) {
        Some(failed) if *failed.start() == index => {}
        Some(failed) => return Err(Refusal::FailedElsewhere(index, *failed.start()).into()),
        None => return Err(Refusal::NotFailed(index).into()),
    }
    operations::Stopped::with_log(options, store.identity(), &state.log)?.recover(|| {
        let mode = RecoveryMode::GapAtStart(first_index, entries);
        let (recovery, write) = force_new_cluster::prepare(
            &directory,
            &state,
            None,
            &startup.config,
            startup.seed,
            mode,
        )?;
        force_new_cluster::decide(&*directory, store, write)?;
        tracing::warn!(%index, "recovery dropped a command from the log, as requested");
        Ok(recovery)
    })
}

/// Returns the entries from `index` on, with no-ops in the place of that command and its retries.
fn without_command(log: &Log, index: Index) -> Option<Vec<Entry>> {
    let key = |entry: &Entry| open(entry).map(|(it, _)| (it.client, it.serial));
    let poison = key(log.entry(index)?);
    let mut entries = log.entries_from(index, log.entries().len()).to_vec();
    // A repeated call finds a no-op there.
    for entry in entries.iter_mut().filter(|it| poison.is_some() && key(it) == poison) {
        entry.payload = Payload::Noop;
    }
    Some(entries)
}

fn open(entry: &Entry) -> Option<(Envelope, &[u8])> {
    let Payload::Command(bytes) = &entry.payload else { return None };
    Envelope::open(bytes.as_slice())
}

fn no_command(log: &Log, index: Index) -> Refusal {
    Refusal::NoCommand { index, base: log.base().index, last: log.last_index() }
}
