//! A recovery from a damaged log, for a cluster in which no server can start.
//!
//! It keeps the transactions before the first damaged record, or an intact snapshot if that has more. The server has then
//! forgotten votes and entries, so it must never run as the member that it was. Therefore one transaction replaces the log
//! and makes the server the only member of a new cluster.

use std::cmp::Reverse;
use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use raft_core::{
    Index, LogPosition, LogWrite, Membership, PersistentState, Snapshot, TermAt, Write,
};
use raft_node_core::messages::index_gap::separates;
use raft_node_core::startup::{self, Startup};
use raft_node_core::storage::directory::{Directory, is_damage};
use raft_node_core::storage::log_store::salvage::{Prefix, last_acknowledged};
use raft_node_core::storage::log_store::{Files, LogStore, LogStoreError, is_first_layout};
use raft_node_core::storage::small_files::SmallFiles;
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::storage::{
    ACKNOWLEDGED_FILE, LOG_FILES, SNAPSHOT_DIRECTORY, UNFINISHED_FILE, set_aside,
};
use raft_node_core::{Identity, NodeError, SnapshotName};

use super::force_new_cluster::{self, RecoveryMode};
use crate::runtime::record_file;

/// The number of bytes that are copied at a time.
const CHUNK: usize = 64 << 10;

/// What a salvage keeps of a damaged log, and what it drops.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Salvage {
    /// The last entry that is kept. Of several servers, salvage the one with the highest.
    pub last: LogPosition,
    /// The number of later entries that are known from intact records behind the damage. Damaged records may have held more.
    pub dropped_entries: u64,
    /// The number of log transactions that are known to follow the last one that can be used. Each holds votes or entries.
    pub dropped_transactions: u64,
}

impl fmt::Display for Salvage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Salvage { last: LogPosition { term, index }, dropped_entries, dropped_transactions } =
            self;
        write!(
            f,
            "keeps the log up to term {term}, index {index}, and drops whatever followed: at least \
             {dropped_transactions} transactions, with at least {dropped_entries} entries"
        )
    }
}

/// The usable part of a damaged log, whose files are locked.
pub(crate) struct Remains {
    pub(crate) identity: Identity,
    pub(crate) state: PersistentState,
    pub(crate) report: Salvage,
    files: Files,
    /// The file that the state comes from, and the highest transaction number anywhere.
    source: usize,
    number: u64,
}

impl Remains {
    /// Changes nothing, except that missing files are created empty.
    pub(crate) fn read(
        directory: &Arc<dyn Directory>,
        startup: &Startup,
    ) -> Result<Remains, NodeError> {
        let path = || directory.path("");
        let failed = |error: io::Error| NodeError::OpenLog { path: path(), error: error.into() };
        if directory.contains(UNFINISHED_FILE).map_err(failed)? {
            return Err(NodeError::UnfinishedData { path: path() });
        }
        let files = startup::open_files(&**directory).map_err(failed)?;
        if files.logs.iter().any(|it| is_first_layout(&**it)) {
            return Err(failed(io::Error::new(
                ErrorKind::Unsupported,
                "cannot salvage a log in format version 2",
            )));
        }
        let [first, second] = files.logs.each_ref().map(|it| Prefix::read(&**it).map_err(failed));
        let prefixes = [first?, second?];
        let end = prefixes
            .iter()
            .map(|it| it.highest_index.max(it.state.log.last_index()))
            .max()
            .unwrap_or_default();
        let snapshot = latest_intact_snapshot(directory, end)?;
        let states = prefixes
            .iter()
            .enumerate()
            .filter_map(|(source, it)| Some((source, rebased(it, snapshot, startup)?)));
        let best =
            states.max_by_key(|(source, state)| (state.log.last(), prefixes[*source].number));
        let Some((source, state)) = best.filter(|(_, state)| state.log.last_index() > Index::ZERO)
        else {
            let what =
                "nothing can be salvaged, because neither a snapshot nor the first entry is intact";
            return Err(NodeError::OpenLog {
                path: path(),
                error: LogStoreError::Damaged(what.to_owned()),
            });
        };
        let number = prefixes
            .iter()
            .map(|it| it.highest_number)
            .chain(last_acknowledged(&files))
            .max()
            .unwrap_or(0);
        let report = Salvage {
            last: state.log.last(),
            dropped_entries: end.0.saturating_sub(state.log.last_index().0),
            dropped_transactions: number - prefixes[source].number,
        };
        let identity =
            startup::stored_identity(&**directory)?.unwrap_or_else(|| startup.identity.clone());
        Ok(Remains { identity, state, report, files, source, number })
    }

    /// Takes the name of the disk from the lifecycle record, if the log has lost it. An initial member with a new name would
    /// look like a server of another cluster, and so would not fence the members that it replaces.
    pub(crate) fn recall_disk_name(
        &mut self,
        directory: &Arc<dyn Directory>,
    ) -> Result<(), NodeError> {
        if startup::stored_identity(&**directory)?.is_none()
            && let Some(record) = record_file::read(&SmallFiles::new(directory.clone()))?
            && let Some(disk) =
                record.cluster.founder_disks.unwrap_or_default().get(&self.identity.node)
        {
            self.identity.disk = *disk;
        }
        Ok(())
    }

    /// Keeps a copy of the damaged files, and replaces them by a log in which this server is the only member.
    pub(crate) fn recover(
        mut self,
        directory: &Arc<dyn Directory>,
        startup: &Startup,
        remembered: Option<&Membership>,
        mode: RecoveryMode,
    ) -> Result<Salvage, NodeError> {
        let home = directory.path("");
        let copies = set_aside::unused_name(&home, "before-salvage-", self.number)
            .map_err(NodeError::file(&home))?;
        keep_files(&**directory, &copies).map_err(NodeError::file(directory.path(&copies)))?;
        let (_, write) = force_new_cluster::prepare(
            directory,
            &self.state,
            remembered,
            &startup.config,
            startup.seed,
            mode,
        )?;
        write.inspect(|write| self.state.write(write));
        LogStore::overwrite(
            self.files,
            self.source,
            (self.identity, self.state, self.number),
            startup.seed,
        )
        .map_err(NodeError::Disk)?;
        tracing::warn!("the salvage {}", self.report);
        Ok(self.report)
    }
}

/// An interrupted recovery can leave a snapshot far beyond the `end` of the log, which does not count.
fn latest_intact_snapshot(
    directory: &Arc<dyn Directory>,
    end: Index,
) -> Result<Option<SnapshotName>, NodeError> {
    let store = SnapshotStore::inside(directory, u64::MAX)
        .map_err(NodeError::file(directory.path(SNAPSHOT_DIRECTORY)))?;
    let mut names = store.names()?;
    names.sort_by_key(|it| {
        (separates(end, it.last_included.index), Reverse(it.last_included.index))
    });
    for name in names {
        match store.verify(name) {
            Err(error) if error.is_damage() => {}
            verified => return Ok(verified.map(|()| Some(name))?),
        }
    }
    Ok(None)
}

/// Returns a prefix that builds on this snapshot, without the entries that do not follow it.
fn rebased(
    prefix: &Prefix,
    snapshot: Option<SnapshotName>,
    startup: &Startup,
) -> Option<PersistentState> {
    let (old, mut state) = (&prefix.state.log, PersistentState::default());
    let Some(name) = snapshot else {
        return (old.base().index == Index::ZERO).then(|| prefix.state.clone());
    };
    let LogPosition { term, index } = name.last_included;
    let membership =
        Some(startup.config.membership_at(old, index.clamp(old.base().index, old.last_index())));
    let snapshot = Snapshot {
        last_included_index: index,
        last_included_term: term,
        handle: name.handle(),
        membership,
    };
    state.write(&Write { vote: None, log: Some(LogWrite::Install(snapshot)) });
    if old.base() == name.last_included || old.term_at(index) == TermAt::Present(term) {
        let entries =
            old.entries()[usize::try_from(index.since(old.base().index)).ok()?..].to_vec();
        state.write(&Write {
            vote: None,
            log: Some(LogWrite::Append { first: index.next(), entries }),
        });
    }
    state.current_term = prefix.state.current_term.max(term);
    Some(state)
}

/// Keeps the log and the snapshots in a subdirectory. The salvage overwrites the former, and the next start deletes the latter.
pub(super) fn keep_files(directory: &dyn Directory, name: &str) -> io::Result<()> {
    let (copies, snapshots) =
        (directory.directory(name)?, directory.directory(SNAPSHOT_DIRECTORY)?);
    for name in LOG_FILES.into_iter().chain([ACKNOWLEDGED_FILE]) {
        copy(directory, &*copies, name)?;
    }
    for name in snapshots.list()?.iter().filter(|it| it.parse::<SnapshotName>().is_ok()) {
        // A snapshot never changes, so a link is as good as a copy.
        std::fs::hard_link(snapshots.path(name), copies.path(name))
            .or_else(|_| copy(&*snapshots, &*copies, name))?;
    }
    copies.sync()
}

/// Copies a file. What cannot be read stays blank.
fn copy(from: &dyn Directory, to: &dyn Directory, name: &str) -> io::Result<()> {
    let (original, copy, mut buffer) = (from.open(name)?, to.create(name)?, vec![0; CHUNK]);
    let length = original.len()?;
    copy.set_len(length)?;
    for offset in (0..length).step_by(CHUNK) {
        let chunk = &mut buffer[..usize::try_from(length - offset).unwrap_or(CHUNK).min(CHUNK)];
        match original.read(offset, chunk) {
            Err(error) if is_damage(&error) => {}
            read => read.and_then(|()| copy.write(offset, chunk))?,
        }
    }
    copy.sync_data()
}
