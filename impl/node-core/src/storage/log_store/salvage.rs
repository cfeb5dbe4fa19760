//! What is left of a damaged log: the file that is at fault, and the transactions before the damage.

use std::io;

use raft_core::{LogWrite, PersistentState};

use super::acknowledged::{self, AcknowledgedFile};
use super::file::File;
use super::record::{Body, SECTOR};
use super::window::Window;
use super::{Files, LogStore, LogStoreError, Sizes};
use crate::storage::directory::{Directory, RandomAccessFile, is_damage};
use crate::storage::{ACKNOWLEDGED_FILE, LOG_FILES};
use crate::types::Identity;

/// The records of one file up to its first damaged one. Later records are never used: the log would have a hole.
#[derive(Debug, Default)]
pub struct Prefix {
    /// The state that could be read.
    pub state: PersistentState,
    /// The number of the last transaction in the state.
    pub number: u64,
    /// The highest transaction number in any intact record of the file.
    pub highest_number: u64,
    /// The highest log index in those records.
    pub highest_index: raft_core::Index,
}

impl Prefix {
    /// Reads a file. Its first record has no part of the state, so that may be damaged.
    pub fn read(file: &dyn RandomAccessFile) -> io::Result<Prefix> {
        let mut prefix = Prefix::default();
        match prefix.extend(file) {
            Err(error) if !is_damage(&error) => Err(error),
            _ => Ok(prefix),
        }
    }

    fn extend(&mut self, file: &dyn RandomAccessFile) -> io::Result<()> {
        let (mut window, length) = (Window::new(file)?, file.len()?);
        let (mut at, mut salt, mut is_unbroken) = (0, None, true);
        while (at as u64) < length {
            let record = window.record(at)?.filter(|it| salt.is_none_or(|salt| salt == it.salt));
            let Some((record, body)) = record.and_then(|it| it.body().map(|body| (it, body)))
            else {
                is_unbroken &= at == 0;
                window.forget_before(at);
                at += SECTOR;
                continue;
            };
            is_unbroken &= salt.replace(record.salt).is_none()
                || (self.number..=self.number + 1).contains(&record.number);
            self.highest_number = self.highest_number.max(record.number);
            self.number = if is_unbroken { record.number } else { self.number };
            for write in if let Body::Writes(writes) = &body { &writes[..] } else { &[] } {
                if let Some(LogWrite::Append { first, entries }) = &write.log {
                    self.highest_index = self.highest_index.max(first.prev().plus(entries.len()));
                }
                if is_unbroken {
                    self.state.write(write);
                }
            }
            let size = record.size;
            window.forget_before(at);
            at += size;
        }
        Ok(())
    }
}

/// Returns the number of the last transaction that is known to have been acknowledged.
pub fn last_acknowledged(files: &Files) -> Option<u64> {
    acknowledged::read(&*files.witness).ok().flatten()
}

/// Returns the name of the file because of which a log was refused as damaged or unreadable.
pub(crate) fn culprit(directory: &dyn Directory) -> &'static str {
    let read = |name| -> Result<_, LogStoreError> {
        let file = File::new(directory.open(name)?, (0, 0))?;
        file.first_number()?;
        let prefix = Prefix::read(&*file.backend)?;
        // With equal numbers, the later file was in use only if it has taken over.
        let is_complete = file.read()?.is_some_and(|it| it.complete);
        Ok((prefix.highest_number, is_complete, file.first_number()?))
    };
    let number = directory.open(ACKNOWLEDGED_FILE).and_then(|it| acknowledged::read(&*it));
    match LOG_FILES.map(read) {
        [Err(_), _] | [Ok((.., None)), Ok((.., None))] => LOG_FILES[0],
        [_, Err(_)] => LOG_FILES[1],
        _ if !matches!(number, Ok(Some(_))) => ACKNOWLEDGED_FILE,
        [Ok(first), Ok(second)] => LOG_FILES[usize::from(second > first)],
    }
}

impl LogStore {
    /// Replaces a damaged log by this state, as a transaction above `number`. The file `kept` stays as it is until the
    /// other has taken over. So after a crash, either this can be repeated, or it is done.
    pub fn overwrite(
        files: Files,
        kept: usize,
        (identity, state, number): (Identity, PersistentState, u64),
        seed: u64,
    ) -> Result<(), LogStoreError> {
        let (sizes, [first, second]) = (Sizes::default(), files.logs);
        let logs = [File::new(first, sizes.growth)?, File::new(second, sizes.growth)?];
        let empty =
            LogStore::new(logs, AcknowledgedFile::new(files.witness), identity, seed, sizes);
        let mut store = LogStore { active: kept, state, number, ..empty };
        // Whatever is left of the old log must never start as a whole one.
        store.acknowledged_file.reset(number + 1)?;
        store.clear_spare()?;
        store.move_to_spare()?.map_or(Ok(()), Err)?;
        Ok(store.clear_spare()?)
    }
}
