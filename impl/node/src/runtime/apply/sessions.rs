//! Sessions: a state machine around that of a program, which passes each command on once (thesis, section 6.3).
//!
//! The inner state machine gets a repetition as a blank entry, and knows nothing of sessions. The [`Table`] is in
//! memory and in each snapshot. A state on a disk may be ahead of the snapshot at a start. Then the table follows from
//! the log, but the answers do not. So they are written into a file before each sync. A crash can lose the answers to
//! commands that the state made durable by itself, and never the knowledge that they were applied.
//!
//! A snapshot is the table, the answers, and the bytes of the inner state. The first two are [`checksummed`].

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::io::{self, Read, Write};
use std::sync::Arc;

use raft_core::{Bytes, Entry, Index, Log, Payload};
use serde::de::DeserializeOwned;

use crate::decisions::session_table::{Admission, Table};
use crate::messages::envelope::{
    asks_for_index, open_entry, tag, with_index, without_answer, wrap_answer,
};
use crate::storage::directory::{Directory, read_file, replace_file};
use crate::storage::snapshot_store::SnapshotStore;
use crate::storage::{checksummed, shortage};
use crate::types::{
    EntryRef, Order, Preparation, QueueMap, Reopen, SnapshotName, SnapshotView, StateMachine,
    StateMachineError,
};

/// The number of [names](crate::Name) that a cluster remembers, so that it does not apply their commands again. A client
/// with numbers counts once. There is as much room again for the commands without a name that are under way.
pub const REMEMBERED: usize = 100_000;

/// The bytes of answers that a server remembers at most.
const ANSWER_BYTES: usize = 64 << 20;

/// The file of answers in the data directory.
const ANSWERS_FILE: &str = "answers";

/// The answers to commands in the table, by the index of each.
#[derive(Clone, Debug, Default, Hash)]
struct Answers {
    by_index: QueueMap<Bytes>,
    bytes: usize,
    /// The bytes beyond which the oldest are forgotten.
    limit: usize,
}

impl Answers {
    fn insert(&mut self, index: Index, answer: Bytes) {
        self.bytes += answer.as_slice().len();
        self.by_index.insert(index.0, answer);
        self.trim();
    }

    fn trim(&mut self) {
        while self.bytes > self.limit
            && let Some((oldest, _)) = self.by_index.first()
        {
            self.remove(Index(oldest));
        }
    }

    fn remove(&mut self, index: Index) {
        self.bytes -= self.by_index.remove(index.0).map_or(0, |answer| answer.as_slice().len());
    }

    /// Returns those of the known answers that a table needs.
    fn of(table: &Table, mut known: BTreeMap<Index, Bytes>, limit: usize) -> Answers {
        let mut answers = Answers { limit, ..Answers::default() };
        let needed: BTreeMap<_, _> =
            table.indexes().filter_map(|index| known.remove_entry(&index)).collect();
        for (index, answer) in needed {
            answers.insert(index, answer);
        }
        answers
    }
}

/// A state machine that passes each command on once.
#[derive(Clone)]
pub struct Sessions<M: ?Sized> {
    inner: Box<M>,
    table: Table,
    answers: Answers,
    remembered: usize,
    directory: Arc<dyn Directory>,
}

impl<M: Hash> Hash for Sessions<M> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.inner, &self.table, &self.answers, self.remembered).hash(hasher);
    }
}

impl<M: StateMachine + ?Sized> Sessions<M> {
    /// Returns the sessions as they were at the last index that `inner` reflects. If that is before the snapshot of the
    /// log, they come with the restore.
    ///
    /// # Errors
    ///
    /// A file cannot be read, or the log has a command without an envelope.
    pub fn open(
        inner: Box<M>,
        remembered: usize,
        directory: Arc<dyn Directory>,
        snapshots: &SnapshotStore,
        log: &Log,
    ) -> Result<Self, StateMachineError> {
        let (base, applied) = (log.base().index, inner.applied());
        let (mut table, mut known) = (Table::default(), BTreeMap::new());
        if base > Index::ZERO && applied >= base {
            let mut data = snapshots.read(SnapshotName::of(log.snapshot())?)?;
            (table, known) = (read_part(&mut data)?, read_part(&mut data)?);
        }
        for (index, entry) in (base.0 + 1..=applied.0).map(Index).zip(log.entries()) {
            if let Some((envelope, _)) = open_entry(index, entry)?
                && table.admit(index, envelope, remembered, &mut Vec::new()) != Admission::New
            {
                inner.note_retry(index);
            }
        }
        let file = read_file(&*directory, ANSWERS_FILE, 2 * ANSWER_BYTES as u64)?;
        // Without this file, answers are lost and nothing is wrong.
        known.extend(read_part::<BTreeMap<Index, Bytes>>(&mut &*file).unwrap_or_default());
        let answers = Answers::of(&table, known, ANSWER_BYTES);
        Ok(Sessions { inner, table, answers, remembered, directory })
    }

    pub(crate) fn limit_answers(mut self, bytes: usize) -> Self {
        self.answers.limit = bytes.min(ANSWER_BYTES);
        self.answers.trim();
        self
    }

    /// Returns the state machine of the program.
    pub fn inner(&self) -> &M {
        &self.inner
    }

    fn restore_sessions(&mut self, data: &mut dyn Read) -> io::Result<()> {
        self.table = read_part(data)?;
        self.answers = Answers::of(&self.table, read_part(data)?, self.answers.limit);
        Ok(())
    }

    /// Returns the answer to an entry. The answers that its admission has `released` go first, so that they push out
    /// no other, and what is remembered does not depend on how the log is cut into batches.
    fn answer(
        &mut self,
        index: Index,
        admission: Option<Admission>,
        released: &[Index],
        inner: Bytes,
    ) -> Bytes {
        for index in released {
            self.answers.remove(*index);
        }
        match admission {
            None => inner,
            Some(Admission::New) => {
                let answer = wrap_answer(inner);
                // A session that outgrows the table ends with its own command.
                if !released.contains(&index) {
                    self.answers.insert(index, answer.clone());
                }
                answer
            }
            Some(Admission::Repeated(first)) => {
                let known = self.answers.by_index.get(first.0).cloned();
                known.unwrap_or_else(|| without_answer(tag::LOST))
            }
            Some(Admission::Overtaken) => without_answer(tag::OVERTAKEN),
            Some(Admission::Forgotten) => without_answer(tag::FORGOTTEN),
        }
    }
}

fn wants_index(entry: &Entry) -> bool {
    matches!(&entry.payload, Payload::Command(bytes) if asks_for_index(bytes.as_slice()))
}

impl<M: StateMachine + ?Sized> StateMachine for Sessions<M> {
    fn applied(&self) -> Index {
        self.inner.applied()
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        let indexes = || (first.0..).map(Index);
        let mut passed = Vec::with_capacity(entries.len());
        let (mut admissions, mut released) = (Vec::with_capacity(entries.len()), Vec::new());
        for (index, entry) in indexes().zip(entries) {
            let released_before = released.len();
            let (admission, command) = match open_entry(index, entry)? {
                None => (None, None),
                Some((envelope, command)) => {
                    match self.table.admit(index, envelope, self.remembered, &mut released) {
                        Admission::New => (Some(Admission::New), Some(command)),
                        other => (Some(other), None),
                    }
                }
            };
            admissions.push((admission, released_before..released.len()));
            passed.push(EntryRef { entry, command });
        }
        let answers = self.inner.apply_borrowed(first, &passed)?;
        // A wrong number of answers stays wrong, for the applier to report.
        let admissions = admissions.into_iter().chain(std::iter::repeat((None, 0..0)));
        Ok(indexes()
            .zip(admissions)
            .zip(answers)
            .enumerate()
            .map(|(place, ((index, (admission, own)), inner))| {
                let answer = self.answer(index, admission, &released[own], inner);
                match admission.filter(|_| wants_index(&entries[place])) {
                    Some(Admission::New) => with_index(index, &answer),
                    Some(Admission::Repeated(first)) => with_index(first, &answer),
                    _ => answer,
                }
            })
            .collect())
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let (table, answers) = (checksummed::encode(&self.table)?, self.answers.by_index.clone());
        Ok(Box::new(View { table, answers, inner: self.inner.snapshot()? }))
    }

    fn prepare_snapshot(&self) -> Option<Preparation> {
        self.inner.prepare_snapshot()
    }

    fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let (table, answers) = (checksummed::encode(&self.table)?, QueueMap::default());
        Ok(Box::new(View { table, answers, inner: self.inner.view_for_digest()? }))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        self.restore_sessions(data)?;
        self.inner.restore(index, data)
    }

    fn restore_stored(&mut self, index: Index, open: Reopen<'_>) -> Result<(), StateMachineError> {
        self.restore_sessions(&mut open()?)?;
        self.inner.restore_stored(index, &|| open_inner(open))
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        let answers = checksummed::encode(&self.answers.by_index)?;
        let optional = shortage::never_wait();
        if let Err(error) = replace_file(&*self.directory, ANSWERS_FILE, &answers) {
            tracing::warn!(%error, "cannot save the answers to the latest commands; they may not \
                 survive a restart");
        }
        drop(optional);
        self.inner.sync()
    }
}

/// Returns a view of a state that no client has written to yet.
pub(crate) fn with_empty_sessions(inner: Box<dyn SnapshotView>) -> io::Result<impl SnapshotView> {
    Ok(View { table: checksummed::encode(&Table::default())?, answers: QueueMap::default(), inner })
}

struct View {
    table: Vec<u8>,
    answers: QueueMap<Bytes>,
    inner: Box<dyn SnapshotView>,
}

impl View {
    fn write_sessions(&self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(&self.table)?;
        out.write_all(&checksummed::encode(&self.answers)?)
    }
}

impl SnapshotView for View {
    fn index(&self) -> Index {
        self.inner.index()
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_sessions(out)?;
        self.inner.write_to(out)
    }

    fn write_unverified(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_sessions(out)?;
        self.inner.write_unverified(out)
    }

    fn verify_stored(&self, open: Reopen<'_>) -> Result<(), StateMachineError> {
        self.inner.verify_stored(&|| open_inner(open))
    }

    /// Leaves out the answers, which a server may have lost.
    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        out.write_all(&self.table)?;
        self.inner.write_canonical(out)
    }

    fn order(&self) -> Order {
        self.inner.order()
    }
}

/// Opens a snapshot at the bytes of the inner state.
fn open_inner(open: Reopen<'_>) -> io::Result<Box<dyn Read>> {
    let mut data = open()?;
    let (_table, _answers): ((), ()) = (read_part(&mut data)?, read_part(&mut data)?);
    Ok(data)
}

fn read_part<T: DeserializeOwned>(data: &mut dyn Read) -> io::Result<T> {
    checksummed::read(
        data,
        "the client sessions in the snapshot are corrupt, or were written by another application",
    )
}
