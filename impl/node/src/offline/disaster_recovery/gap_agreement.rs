//! The agreement of the initial members of a restored cluster on the index at which its log begins.
//!
//! All that they have in common is the backup and their configuration, and another cluster may have begun with the
//! same. So they need a random number, and the same one. They get it from Raft: before their first start they form a
//! cluster of another name, each of them proposes a number, and the first one in its log counts. An initial member that
//! comes when that cluster has ended finds the index in the handshakes of the others.

use std::io::{self, Read, Write};
use std::sync::{Arc, OnceLock};

use raft_core::{Bytes, Entry, Index, Payload};
use raft_node_core::messages::digest::Digest;
use raft_node_core::messages::wire::{Hello, Purpose};
use raft_node_core::storage::digest::digest;
use raft_node_core::storage::directory::Directory;
use raft_node_core::storage::index_gap::{self, Renumber};
use raft_node_core::storage::log_store::Sizes;
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::storage::{
    ACKNOWLEDGED_FILE, GAP_AGREEMENT, LOG_FILES, SNAPSHOT_DIRECTORY, UNFINISHED_FILE,
};
use raft_node_core::{
    Identity, NodeError, SnapshotName, SnapshotView, StateMachine, StateMachineError, startup,
};

use super::restore::{self, Stored};
use crate::interface::handle::NodeHandle;
use crate::interface::options::Options;
use crate::net::{Connector, Naming, handshake_unidentified};
use crate::runtime::running_node::{self, RunningNode};

/// The file in [`GAP_AGREEMENT`] that names the agreed snapshot and this server's disk, while the log is made anew.
const AGREED: &str = "agreed";

impl RunningNode {
    /// Completes [`create_data_from`](RunningNode::create_data_from): waits until a majority of the
    /// initial members has made this call, and moves the log to a random place on which they agree. Returns at once for
    /// any other data. Must be called before the start, and not on an asynchronous runtime.
    ///
    /// # Errors
    ///
    /// As for [`start`](RunningNode::start).
    pub fn agree_on_gap(options: &Options, renumber: Renumber) -> Result<(), NodeError> {
        let directory = running_node::existing_directory(options)?;
        let io = |error| NodeError::File { path: options.data.clone(), error };
        if !directory.contains(GAP_AGREEMENT).map_err(io)? {
            return Ok(());
        }
        let agreement = directory.directory(GAP_AGREEMENT).map_err(io)?;
        let agreed = read_agreed(&*agreement).map_err(io)?;
        if let Some((name, disk)) = agreed
            && directory.contains(UNFINISHED_FILE).map_err(io)?
        {
            return replace_log(
                &directory,
                &Identity { disk, ..running_node::identity(options) },
                name,
            );
        }
        let (log, state) = startup::open_log(
            &directory,
            &running_node::identity(options),
            rand::random(),
            Sizes::default(),
        )?;
        let identity = log.identity().clone();
        // An earlier release may have run this data as it was.
        let is_unused = |name: &SnapshotName| {
            agreed.is_none_or(|(agreed, _)| agreed != *name)
                && state.log.last() == name.last_included
                && state.current_term == name.last_included.term
        };
        let Some(backup) = identity.backup.filter(is_unused) else {
            return end_agreement(&*directory).map_err(io);
        };
        let inside = directory.directory(SNAPSHOT_DIRECTORY).map_err(io)?;
        let snapshots = SnapshotStore::new(inside, u64::MAX);
        let state_at = |index| {
            renumber(Box::new(Stored { snapshots: snapshots.clone(), name: backup }), index)
        };
        let index =
            Founder { options, identity: &identity, backup, state_at: &state_at }.agree()?;
        let name = snapshots.store(&*state_at(index), backup.last_included.term)?;

        record_agreed(&*directory, &*agreement, name, identity.disk).map_err(io)?;
        drop(log);
        replace_log(&directory, &identity, name)
    }
}

/// Writes [`AGREED`], and then marks the data as unfinished until its log is replaced.
pub(super) fn record_agreed(
    directory: &dyn Directory,
    agreement: &dyn Directory,
    name: SnapshotName,
    disk: u64,
) -> io::Result<()> {
    let file = agreement.create(AGREED)?;
    file.write(0, format!("{name} {disk}\n").as_bytes())?;
    file.sync_data().and_then(|()| agreement.sync())?;
    directory.create(UNFINISHED_FILE).and_then(|_| directory.sync())
}

/// Reads [`AGREED`], if it was written to its end. The log is not touched before that.
fn read_agreed(agreement: &dyn Directory) -> io::Result<Option<(SnapshotName, u64)>> {
    if !agreement.contains(AGREED)? {
        return Ok(None);
    }
    let text = std::fs::read_to_string(agreement.path(AGREED))?;
    let words = text.strip_suffix('\n').and_then(|line| line.split_once(' '));
    Ok(words.and_then(|(name, disk)| name.parse().ok().zip(disk.parse().ok())))
}

/// Makes the files of the log anew, because the identity in them names the snapshot. Can be repeated.
fn replace_log(
    directory: &Arc<dyn Directory>,
    identity: &Identity,
    name: SnapshotName,
) -> Result<(), NodeError> {
    let io = |error| NodeError::File { path: directory.path(""), error };
    for file in [LOG_FILES[0], LOG_FILES[1], ACKNOWLEDGED_FILE] {
        if directory.contains(file).map_err(io)? {
            directory.remove(file).map_err(io)?;
        }
    }
    restore::begin_log(directory, identity, name, rand::random())?;
    end_agreement(&**directory).map_err(io)
}

/// Removes [`GAP_AGREEMENT`] in one step. With a part of it, the initial members would agree once more.
pub(super) fn end_agreement(directory: &dyn Directory) -> io::Result<()> {
    let ended = format!("{GAP_AGREEMENT}-ended");
    directory.rename(GAP_AGREEMENT, &ended)?;
    directory.sync()?;
    std::fs::remove_dir_all(directory.path(&ended))
}

struct Founder<'f> {
    options: &'f Options,
    identity: &'f Identity,
    backup: SnapshotName,
    /// Returns the state in the backup, at another index.
    state_at: &'f dyn Fn(Index) -> Box<dyn SnapshotView>,
}

impl Founder<'_> {
    fn agree(&self) -> Result<Index, NodeError> {
        tracing::info!(
            "waiting for a majority of the initial members to start from this backup, or for one \
             that is already serving"
        );
        let common =
            crc32fast::hash(format!("{} {}", self.options.cluster, self.backup).as_bytes());
        let options = Options {
            cluster: format!("{GAP_AGREEMENT}-{common:08x}"),
            data: self.options.data.join(GAP_AGREEMENT),
            trace_log: None,
            ..self.options.clone()
        };
        match RunningNode::create_data(&options) {
            Ok(()) | Err(NodeError::DataExists { .. }) => {}
            Err(error) => return Err(error),
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(NodeError::file("runtime"))?;
        let first = FirstNumber::default();
        let node = RunningNode::start(options, Box::new(first.clone()))?;
        let index = runtime.block_on(async {
            tokio::select! {
                index = self.chosen(&node.handle, &first) => Some(index),
                index = self.learnt(&node.handle) => Some(index),
                () = node.handle.ended() => None,
            }
        });
        runtime.block_on(node.handle.shutdown());
        node.join()?;
        Ok(index.expect("a node that ends by itself has an error"))
    }

    /// Proposes numbers until one is committed.
    async fn chosen(&self, node: &NodeHandle, first: &FirstNumber) -> Index {
        let heartbeat = self.options.timing.heartbeat;
        loop {
            if let Some(number) = first.number.get() {
                // The others learn from a heartbeat that it is committed.
                tokio::time::sleep(2 * heartbeat).await;
                return index_gap::first_index(
                    self.backup.last_included.index,
                    u64::from_le_bytes(*number),
                );
            }
            if node.propose(Bytes::from(rand::random::<[u8; 8]>().to_vec())).await.is_err() {
                tokio::time::sleep(heartbeat).await;
            }
        }
    }

    /// Waits for an initial member that runs with this backup at another index, and accepts this server. One of an
    /// earlier restore does not: it has met this id with another disk.
    async fn learnt(&self, node: &NodeHandle) -> Index {
        let Options { founders, address, security, timing, .. } = self.options;
        let mut compared = None;
        loop {
            tokio::time::sleep(timing.heartbeat).await;
            let refused = std::mem::take(&mut node.monitor.lock().refused_backups);
            for (from, name) in refused {
                let is_ours = match compared {
                    Some((former, is_ours)) if former == name => is_ours,
                    _ => self.is_renumbered(name),
                };
                compared = Some((name, is_ours));
                let Some(theirs) = founders.get(&from).filter(|_| is_ours) else {
                    tracing::warn!(
                        %from, %name,
                        "ignoring a peer that was restored from a different backup; restore all \
                         initial members from the same backup"
                    );
                    continue;
                };
                let identity = Identity { backup: Some(name), ..self.identity.clone() };
                let hello = Hello::new(&identity, address, from, Purpose::Snapshot);
                let connector = Connector::Tcp(security.clone(), Naming::Id);
                match handshake_unidentified(theirs, &hello, &connector).await {
                    Ok(_) => return name.last_included.index,
                    Err(why) => {
                        tracing::warn!(
                            %from, %why,
                            "cannot join the restored peer: the handshake failed; retrying when \
                             that peer next connects"
                        );
                    }
                }
            }
        }
    }

    fn is_renumbered(&self, name: SnapshotName) -> bool {
        let SnapshotName { last_included, length, checksum } = name;
        let digest = || digest(&*(self.state_at)(last_included.index));
        let own = self.backup.last_included;
        last_included.term == own.term
            && last_included.index >= own.index
            && digest() == Digest::Known { length, checksum }
    }
}

/// A state machine that keeps the first number in its log.
#[derive(Clone, Default)]
struct FirstNumber {
    applied: Index,
    number: Arc<OnceLock<[u8; 8]>>,
}

impl FirstNumber {
    fn offer(&self, bytes: &[u8]) {
        if let Ok(number) = bytes.try_into() {
            self.number.get_or_init(|| number);
        }
    }
}

impl StateMachine for FirstNumber {
    fn applied(&self) -> Index {
        self.applied
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        for entry in entries {
            if let Payload::Command(command) = &entry.payload {
                self.offer(command.as_slice());
            }
        }
        self.applied = first.prev().plus(entries.len());
        Ok(vec![Bytes::empty(); entries.len()])
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        Ok(Box::new(FirstNumber {
            applied: self.applied,
            number: Arc::new(OnceLock::clone(&self.number)),
        }))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let mut number = Vec::new();
        data.take(8).read_to_end(&mut number)?;
        self.offer(&number);
        self.applied = index;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(())
    }
}

impl SnapshotView for FirstNumber {
    fn index(&self) -> Index {
        self.applied
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        Ok(self.number.get().map_or(Ok(()), |number| out.write_all(number))?)
    }
}

#[cfg(test)]
mod tests {
    use raft_core::Term;

    use super::*;

    fn proposal(number: u8) -> Entry {
        Entry { term: Term(1), payload: Payload::Command(vec![number; 8].into()) }
    }

    #[test]
    fn a_founder_that_catches_up_by_a_snapshot_agrees_on_the_first_number() {
        let noop = Entry { term: Term(1), payload: Payload::Noop };
        let log = [noop, proposal(7), proposal(8), proposal(9)];
        for covered in 1..log.len() {
            let (mut leader, mut late, mut bytes) =
                (FirstNumber::default(), FirstNumber::default(), Vec::new());
            leader.apply(Index(1), &log[..covered]).unwrap();
            let view = leader.snapshot().unwrap();
            leader.apply(leader.applied().next(), &log[covered..]).unwrap();
            view.write_to(&mut bytes).unwrap();
            late.restore(view.index(), &mut bytes.as_slice()).unwrap();
            late.apply(late.applied().next(), &log[covered..]).unwrap();
            assert_eq!((late.applied(), late.number.get()), (Index(4), Some(&[7; 8])));
        }
    }
}
