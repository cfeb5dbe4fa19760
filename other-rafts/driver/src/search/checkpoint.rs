//! The table of a search beside its checkpoints, which know states and messages only by their numbers.
//!
//! A table only grows, so the newest one fits all earlier checkpoints of the same search.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::PathBuf;

use raft_explore::any_network::{CheckpointError, Checkpoints, Scale, Start};
use serde::{Deserialize, Serialize};

use crate::bounds::Bounds;
use crate::learning::symmetry::Renamings;
use crate::learning::transitions::{Message, Row, State, Table};
use crate::search::message_relevance::Guesses;

/// The folder of the checkpoints.
pub(crate) struct Folder {
    checkpoints: Checkpoints,
    /// Equal for searches of the same driver with the same bounds and options.
    identity: u64,
    /// Locked as long as the search runs.
    _lock: File,
}

/// The file after its checksum.
#[derive(Serialize, Deserialize)]
struct Saved<S, M, R> {
    identity: u64,
    symmetry: bool,
    guesses: Guesses,
    states: Vec<S>,
    messages: Vec<M>,
    rows: Vec<R>,
}

impl Folder {
    pub(crate) fn open(
        checkpoints: &Checkpoints,
        identity: u64,
    ) -> Result<Folder, CheckpointError> {
        let folder = checkpoints.folder.clone();
        match (checkpoints.start, folder.join(TABLE).exists()) {
            (Start::Beginning, true) => return Err(CheckpointError::Exists { folder }),
            (Start::Checkpoint, false) => {
                return Err(CheckpointError::Missing { folder, process: 0, processes: 1 });
            }
            _ => {}
        }
        let lock =
            fs::create_dir_all(&folder).and_then(|()| File::create(folder.join("driver.lock")));
        let lock = lock.map_err(|source| CheckpointError::Io { path: folder.clone(), source })?;
        lock.try_lock().map_err(|_| CheckpointError::InUse { folder })?;
        Ok(Folder { checkpoints: checkpoints.clone(), identity, _lock: lock })
    }

    pub(crate) fn file(&self) -> PathBuf {
        self.checkpoints.folder.join(TABLE)
    }

    /// Returns where the search itself is saved.
    pub(crate) fn scale(&self) -> Scale {
        let folder = self.checkpoints.folder.join(SEARCH);
        let checkpoints = Checkpoints { folder, start: Start::Either, ..self.checkpoints.clone() };
        Scale { identity: self.identity, processes: None, checkpoints: Some(checkpoints) }
    }

    /// Removes the saved search, because it was made with another table or with other guesses.
    pub(crate) fn forget_search(&self) -> Result<(), CheckpointError> {
        let path = self.checkpoints.folder.join(SEARCH);
        match fs::remove_dir_all(&path) {
            Err(source) if source.kind() != ErrorKind::NotFound => {
                Err(CheckpointError::Io { path, source })
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn save(&self, table: &Table, guesses: &Guesses) -> io::Result<()> {
        let json = serde_json::to_vec(&Saved {
            identity: self.identity,
            symmetry: table.renamings.is_used(),
            guesses: guesses.clone(),
            states: table.states().collect(),
            messages: table.messages().collect(),
            rows: table.rows().collect(),
        })?;
        if self.checkpoints.limit.is_some_and(|limit| json.len() as u64 > limit) {
            return Err(ErrorKind::StorageFull.into());
        }
        let new = self.file().with_extension("new");
        let mut file = File::create(&new)?;
        file.write_all(&crc32fast::hash(&json).to_le_bytes())?;
        file.write_all(&json)?;
        file.sync_all()?;
        fs::rename(new, self.file())?;
        File::open(&self.checkpoints.folder)?.sync_all()
    }

    /// Returns what was saved, if anything was.
    pub(crate) fn load(
        &self,
        bounds: &Bounds,
    ) -> Result<Option<(Table, Guesses)>, CheckpointError> {
        let file = self.file();
        let bytes = match fs::read(&file) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(CheckpointError::Io { path: file, source }),
        };
        let is_whole =
            |(sum, json): &(&[u8; 4], &[u8])| crc32fast::hash(json).to_le_bytes() == **sum;
        let Some((_, json)) = bytes.split_first_chunk().filter(is_whole) else {
            let reason = "checksum mismatch".to_owned();
            return Err(CheckpointError::Damaged { file, reason });
        };
        let saved = serde_json::from_slice::<Saved<State, Message, Row>>(json).ok();
        let saved = saved.filter(|saved| saved.identity == self.identity);
        let Saved { symmetry, guesses, states, messages, rows, .. } =
            saved.ok_or(CheckpointError::Foreign { file })?;
        let table = Table::restore(Renamings::new(bounds, symmetry), states, messages, rows);
        Ok(Some((table, guesses)))
    }
}

const TABLE: &str = "driver.table";
const SEARCH: &str = "driver.search";
