//! Stable storage. The crate's `MemStorage` keeps no data in snapshots, and cannot be copied.

use protobuf::Message as _;
use raft::{GetEntriesContext as Context, Result, StorageError::Compacted, prelude::*};

/// What survives a crash.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// The term, the vote and the commit index.
    pub state: HardState,
    pub(crate) snapshot: Snapshot,
    pub(crate) log: Vec<Entry>,
}

impl Disk {
    pub(crate) fn write(&mut self, ready: &Ready) {
        if !ready.snapshot().is_empty() {
            (self.snapshot, self.log) = (ready.snapshot().clone(), Vec::new());
        }
        self.log.retain(|old| ready.entries().first().is_none_or(|new| old.index < new.index));
        self.log.extend_from_slice(ready.entries());
        self.state = ready.hs().unwrap_or(&self.state).clone();
    }

    pub(crate) fn compact(
        &mut self,
        index: u64,
        mut members: ConfState,
        data: &[u8],
    ) -> Result<()> {
        let term = self.term(index)?;
        members.voters.sort_unstable();
        let last = self.snapshot.mut_metadata();
        (last.index, last.term, last.conf_state) = (index, term, Some(members).into());
        self.snapshot.data = data.to_vec().into();
        self.log.retain(|entry| entry.index > index);
        Ok(())
    }

    pub(crate) fn text(&self) -> String {
        let parts = [self.state.write_to_bytes(), self.snapshot.write_to_bytes()];
        let parts = parts.into_iter().chain(self.log.iter().map(Entry::write_to_bytes));
        parts.flatten().map(|bytes| hex::encode(bytes) + " ").collect()
    }
}

impl Storage for Disk {
    fn initial_state(&self) -> Result<RaftState> {
        let members = self.snapshot.get_metadata().get_conf_state();
        Ok(RaftState::new(self.state.clone(), members.clone()))
    }

    fn entries(
        &self,
        a: u64,
        z: u64,
        bytes: impl Into<Option<u64>>,
        _: Context,
    ) -> Result<Vec<Entry>> {
        let mut entries =
            self.log.iter().filter(|it| (a..z).contains(&it.index)).cloned().collect();
        raft::util::limit_size(&mut entries, bytes.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        let last = self.snapshot.get_metadata();
        let term = self.log.iter().find(|entry| entry.index == index).map(|entry| entry.term);
        Ok(term.or((index == last.index).then_some(last.term)).ok_or(Compacted)?)
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.snapshot.get_metadata().index + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.snapshot.get_metadata().index + self.log.len() as u64)
    }

    fn snapshot(&self, _: u64, _: u64) -> Result<Snapshot> {
        Ok(self.snapshot.clone())
    }
}
