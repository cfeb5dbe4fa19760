//! A sum in files, with a switch for each bug.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use checked_raft::disk::{
    Bytes, Directory, Entry, Index, Payload, SnapshotView, StateMachine, StateMachineError,
};
use checked_raft::{Replicated, decode, encode};

pub(crate) const RIGHT: u8 = 0;
pub(crate) const SYNCS_EACH_BATCH: u8 = 1;
pub(crate) const RIGHT_IN_REAL_FILES: u8 = 2;
pub(crate) const APPLIED_AHEAD: u8 = 3;
pub(crate) const APPLIED_AHEAD_IN_REAL_FILES: u8 = 4;
pub(crate) const APPLIED_BEHIND: u8 = 5;
pub(crate) const TWO_WRITES: u8 = 6;
pub(crate) const RENAMES_UNSYNCED: u8 = 7;
pub(crate) const LIVE_VIEW: u8 = 8;
pub(crate) const RESTORE_ADDS: u8 = 9;
pub(crate) const STALE_IN_BATCH: u8 = 10;
pub(crate) const SKIPS_NOOPS: u8 = 11;
pub(crate) const TORN_APPLY: u8 = 12;
pub(crate) const TORN_RESTORE: u8 = 13;
pub(crate) const SET_UP_ONCE: u8 = 14;

pub(crate) struct Ledger<const BUG: u8> {
    directory: Arc<dyn Directory>,
    applied: u64,
    sum: Arc<AtomicU64>,
    /// The applied index and the sum in the file.
    stored: (u64, u64),
    fee: u64,
}

impl<const BUG: u8> Ledger<BUG> {
    const HAS_REAL_FILES: bool = matches!(BUG, RIGHT_IN_REAL_FILES | APPLIED_AHEAD_IN_REAL_FILES);

    fn load(directory: &dyn Directory) -> io::Result<Vec<u8>> {
        if Self::HAS_REAL_FILES {
            return std::fs::read(directory.path("ledger"));
        }
        let file = directory.open("ledger")?;
        let mut bytes = vec![0; file.len()?.try_into().unwrap()];
        file.read(0, &mut bytes).map(|()| bytes)
    }

    /// Lets queries see a wrong sum for a while.
    fn tear_if(&self, bug: u8) {
        if BUG == bug {
            let sum = self.sum.swap(u64::MAX, SeqCst);
            // Yielding is not enough: on an idle core it returns before the query's thread wakes.
            std::thread::sleep(std::time::Duration::from_millis(1));
            self.sum.store(sum, SeqCst);
        }
    }

    fn store(&mut self, stored: (u64, u64)) -> Result<(), StateMachineError> {
        self.stored = stored;
        let bytes = encode(&stored)?;
        if Self::HAS_REAL_FILES {
            return Ok(std::fs::write(self.directory.path("ledger"), bytes.as_slice())?);
        }
        let file = self.directory.create("new")?;
        file.write(0, bytes.as_slice())?;
        if BUG != RENAMES_UNSYNCED {
            file.sync_data()?;
        }
        self.directory.rename("new", "ledger")?;
        Ok(self.directory.sync()?)
    }
}

impl<const BUG: u8> Replicated for Ledger<BUG> {
    type Command = u64;
    type Answer = u64;
    type Query = ();
    type Reply = u64;
    type Reader = Arc<AtomicU64>;

    fn open(
        directory: Arc<dyn Directory>,
    ) -> Result<(Box<dyn StateMachine>, Arc<AtomicU64>), StateMachineError> {
        let stored: (u64, u64) = match Self::load(&*directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => (0, 0),
            bytes => decode(&bytes?)?,
        };
        let sum = Arc::new(AtomicU64::new(stored.1));
        let fee = u64::from(BUG == SET_UP_ONCE && stored.0 == 0);
        Ok((Box::new(Self { directory, applied: stored.0, sum: sum.clone(), stored, fee }), sum))
    }

    fn read(sum: &Arc<AtomicU64>, (): ()) -> Result<u64, StateMachineError> {
        Ok(sum.load(SeqCst))
    }

    fn describe(sum: &Arc<AtomicU64>) -> Option<String> {
        Some(format!("Ledger {{ sum: {sum:?} }}"))
    }
}

impl<const BUG: u8> StateMachine for Ledger<BUG> {
    fn applied(&self) -> Index {
        Index(self.applied)
    }

    fn apply(&mut self, _: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        let (before, mut answers) = (self.sum.load(SeqCst), Vec::new());
        for entry in entries {
            let amount = match &entry.payload {
                Payload::Command(command) => decode(command.as_slice())?,
                _ => 0,
            };
            self.tear_if(TORN_APPLY);
            let former = self.sum.fetch_add(amount + self.fee, SeqCst);
            answers.push(encode(&(amount + if BUG == STALE_IN_BATCH { before } else { former }))?);
            self.applied += u64::from(amount > 0 || BUG != SKIPS_NOOPS);
        }
        match BUG {
            SYNCS_EACH_BATCH => self.sync()?,
            APPLIED_AHEAD | APPLIED_AHEAD_IN_REAL_FILES => {
                self.store((self.applied, self.stored.1))?;
            }
            APPLIED_BEHIND => self.store((self.stored.0, self.sum.load(SeqCst)))?,
            _ => {}
        }
        Ok(answers)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let copy = Arc::new(AtomicU64::new(self.sum.load(SeqCst)));
        Ok(Box::new(View(self.applied(), if BUG == LIVE_VIEW { self.sum.clone() } else { copy })))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let mut sum = [0; 8];
        data.read_exact(&mut sum)?;
        self.tear_if(TORN_RESTORE);
        let kept = if BUG == RESTORE_ADDS { self.sum.load(SeqCst) } else { 0 };
        self.sum.store(kept + u64::from_le_bytes(sum), SeqCst);
        self.applied = index.0;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        if BUG == TWO_WRITES {
            self.store((self.applied, self.stored.1))?;
        }
        self.store((self.applied, self.sum.load(SeqCst)))
    }
}

struct View(Index, Arc<AtomicU64>);

impl SnapshotView for View {
    fn index(&self) -> Index {
        self.0
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        Ok(out.write_all(&self.1.load(SeqCst).to_le_bytes())?)
    }
}
