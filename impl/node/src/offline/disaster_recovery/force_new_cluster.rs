//! Recovery after the permanent loss of a majority (in etcd, `--force-new-cluster`).
//!
//! Such a cluster can decide nothing any more, not even to replace its members. So an operator makes one of
//! the servers that are left the only member, while it is stopped. It keeps its whole log. What was
//! acknowledged and is not in that log is lost; what is in the log and was never acknowledged counts as
//! committed from then on.
//!
//! On the disk, this looks as if the server had been elected in a new term and had appended a configuration
//! in which it votes alone. All other members count as removed, so they are refused if they come back.
//! With a [gap](index_gap), a snapshot of all that takes the place of the log. Either way one transaction of the
//! log decides: a recovery that is interrupted before it has changed nothing, and can be repeated.

use std::sync::Arc;

use raft_core::{
    Config, Entry, Index, Log, LogPosition, LogWrite, Membership, Payload, PersistentState,
    Snapshot, VoteRecord, Write,
};
use raft_node_core::apply::applier::Applier;
use raft_node_core::decisions::lifecycle::offline::recovered_membership;
use raft_node_core::startup::{self, open_log};
use raft_node_core::storage::directory::Directory;
use raft_node_core::storage::index_gap::{self, Renumber};
use raft_node_core::storage::log_store::{LogStore, Sizes};
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::storage::{LOG_FILES, SNAPSHOT_DIRECTORY};
use raft_node_core::{Identity, NodeError, SnapshotName, SnapshotView, StateMachine};

/// What a recovery does.
#[non_exhaustive]
pub enum RecoveryMode {
    /// Nothing is changed: the result says what a recovery would do.
    Preview,
    /// The log goes on with the next index.
    NextIndex,
    /// The log goes on behind a gap. The state machine is an empty one, in which the state is computed.
    BehindGap(Box<dyn StateMachine>, Renumber),
    /// The next start leaves the gap, with the server's own state machine. The function gets the last index, and returns
    /// the first one behind the gap. The entries replace as many at the end of the log.
    GapAtStart(fn(Index) -> Index, Vec<Entry>),
}

/// What a recovery keeps and removes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The last entry of the server's log. Of several servers, the one with the highest position has the
    /// most: first by term, then by index.
    pub last: LogPosition,
    /// The configuration in which the server votes alone.
    pub membership: Membership,
}

/// Reads what a recovery would do, and does what `mode` says. `seed` is a fresh random number.
///
/// # Errors
///
/// There is no data, or it is in use, belongs to another server, or is damaged.
pub fn recover(
    directory: &Arc<dyn Directory>,
    identity: &Identity,
    config: &Config,
    seed: u64,
    mode: RecoveryMode,
) -> Result<Recovery, NodeError> {
    startup::check_identity(directory, identity)?;
    let (store, state) = open_log(directory, identity, seed, Sizes::default())?;
    let (recovery, write) = prepare(directory, &state, None, config, seed, mode)?;
    decide(&**directory, store, write).map(|()| recovery)
}

/// Commits the deciding transaction.
pub(super) fn decide(
    directory: &dyn Directory,
    mut store: LogStore,
    write: Option<Write>,
) -> Result<(), NodeError> {
    if let Some(write) = write {
        store.set_strict(true);
        let path = directory.path(LOG_FILES[0]);
        store.commit(vec![write]).map_err(|error| NodeError::OpenLog { path, error })?;
    }
    Ok(())
}

/// Does all that precedes the deciding transaction, and returns its write. There is none for [`RecoveryMode::Preview`].
/// `remembered` is a configuration that a damaged log may have lost.
pub(super) fn prepare(
    directory: &Arc<dyn Directory>,
    state: &PersistentState,
    remembered: Option<&Membership>,
    config: &Config,
    seed: u64,
    mode: RecoveryMode,
) -> Result<(Recovery, Option<Write>), NodeError> {
    let last = state.log.last();
    let members = config.membership_at(&state.log, last.index);
    let known = [&*members].into_iter().chain(remembered);
    let membership = recovered_membership(config.id, known, seed | 1 << 63);
    let (term, alone) = (state.current_term.next(), Arc::new(membership.clone()));
    let io = |error| NodeError::File { path: directory.path(""), error };
    let append_after = |mut entries: Vec<Entry>| {
        let first = Index(last.index.next().0 - entries.len() as u64);
        entries.push(Entry { term, payload: Payload::Membership(alone.clone()) });
        LogWrite::Append { first, entries }
    };
    let log = match mode {
        RecoveryMode::Preview => return Ok((Recovery { last, membership }, None)),
        RecoveryMode::NextIndex => append_after(Vec::new()),
        RecoveryMode::GapAtStart(first_index, replacements) => {
            index_gap::set_pending(&**directory, first_index(last.index)).map_err(io)?;
            append_after(replacements)
        }
        RecoveryMode::BehindGap(machine, renumber) => {
            let inside = directory.directory(SNAPSHOT_DIRECTORY).map_err(io)?;
            let snapshots = SnapshotStore::new(inside, u64::MAX);
            let mut applier = Applier::new(machine, snapshots.clone());
            let index = index_gap::first_index(last.index, rand::random());
            let view = renumber(state_after(&state.log, &mut applier)?, index);
            LogWrite::Install(Snapshot {
                last_included_index: index,
                last_included_term: term,
                handle: snapshots.store(&*view, term)?.handle(),
                membership: Some(alone),
            })
        }
    };
    index_gap::mark(&**directory).map_err(io)?;
    let vote = VoteRecord::new(term, Some(config.id));
    Ok((Recovery { last, membership }, Some(Write { vote: Some(vote), log: Some(log) })))
}

/// Applies a whole log to an empty state machine.
fn state_after(log: &Log, applier: &mut Applier) -> Result<Box<dyn SnapshotView>, NodeError> {
    if log.base().index.0 > 0 {
        applier.restore(SnapshotName::of(log.snapshot())?)?;
    }
    applier.apply_up_to(log, log.last_index())?;
    Ok(applier.view()?)
}

#[cfg(test)]
mod tests {
    use raft_core::{LeaderStability, Limits, NodeId, Term};
    use raft_node_core::AddressBook;
    use raft_node_core::storage::directory::OsDirectory;

    use super::*;

    /// The others would refuse it, and so would every server that joins it.
    #[test]
    fn a_server_that_was_removed_is_a_member_again_after_its_recovery() {
        let home = tempfile::tempdir().unwrap();
        let directory: Arc<dyn Directory> = OsDirectory::at(home.path()).unwrap();
        let [one, two, three] = [1, 2, 3].map(NodeId);
        let (cluster, founders) = ("test".to_owned(), [one, two, three].into());
        let identity = Identity { cluster, node: one, founders, backup: None, disk: 1 };
        let (mut log, _) = startup::create_log(&directory, &identity, 1).unwrap();
        let book = AddressBook { removed: [one].into(), ..AddressBook::default() };
        let membership = Membership::of_voters([two, three].into());
        let membership = Arc::new(Membership { context: book.encode(), ..membership });
        let vote = Some(VoteRecord::new(Term(1), None));
        let entries = vec![Entry { term: Term(1), payload: Payload::Membership(membership) }];
        let removal = LogWrite::Append { first: Index(1), entries };
        log.commit(vec![Write { vote, log: Some(removal) }]).unwrap();
        drop(log);

        let (limits, stability) = (Limits::default(), LeaderStability::default());
        let config = Config::new(one, identity.founders.clone(), limits, stability);
        let recovered =
            recover(&directory, &identity, &config, 1, RecoveryMode::NextIndex).unwrap();
        assert_eq!(recovered.membership.voters, [one].into());
        assert_eq!(AddressBook::of(&recovered.membership).removed, [two, three].into());
    }
}
