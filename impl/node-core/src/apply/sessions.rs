//! Sessions: a state machine around that of a program, which passes each command on once (thesis, section 6.3).
//!
//! The inner state machine gets a repetition as a no-op entry, and knows nothing of sessions. The `Table` is in
//! memory and in each snapshot. A state on a disk may be ahead of the snapshot at a start. Then the table follows from
//! the log, but the answers do not. So they are written into a file before each sync. A crash can lose the answers to
//! commands that the state made durable by itself, and never the knowledge that they were applied.
//!
//! Beside the answer to a command with an idempotency key is a hash of that command, which tells a retry from another command
//! with the same key. It changes only an answer, so servers need not agree on it.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::io::{self, Read};
use std::sync::Arc;

use raft_core::{Bytes, Entry, Index, Log, Payload};
use xxhash_rust::xxh3::xxh3_64;

use super::session_snapshot::{self, Restored, View, open_inner};
use crate::decisions::session_table::Table;
use crate::messages::envelope::{
    Client, Envelope, Verdict, asks_for_index, not_admitted, open_entry, reused, tag, with_index,
    without_answer, wrap_answer,
};
use crate::storage::directory::{Directory, read_file, replace_file};
use crate::storage::snapshot_store::SnapshotStore;
use crate::storage::{checksummed, shortage};
use crate::types::{
    EntryRef, Preparation, QueueMap, Reopen, SnapshotName, SnapshotView, StateMachine,
    StateMachineError,
};

/// The number of string [keys](crate::Name), and of clients with sequence numbers, that a cluster remembers beyond their
/// [lifetime](crate::Bounds::key_lifetime). There is as much capacity for the commands without a key that are in
/// flight.
pub const REMEMBERED: usize = 100_000;

/// The bytes of answers that a server remembers at most.
const ANSWER_BYTES: usize = 64 << 20;

/// The file of answers in the data directory.
const ANSWERS_FILE: &str = "answers";

/// The answers to commands in the table, by the index of each.
#[derive(Clone, Debug, Default, Hash)]
struct Answers {
    by_index: QueueMap<Bytes>,
    /// The hashes of the commands with keys. They stay when a large answer is forgotten.
    hashes: QueueMap<u64>,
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
            self.forget(Index(oldest));
        }
    }

    fn forget(&mut self, index: Index) {
        self.bytes -= self.by_index.remove(index.0).map_or(0, |answer| answer.as_slice().len());
    }

    /// Returns the known answers and hashes that the restored table needs.
    fn of(Restored { table, answers: known, hashes }: &mut Restored, limit: usize) -> Answers {
        let mut answers = Answers { limit, ..Answers::default() };
        let mut needed: Vec<_> = table.indexes().collect();
        needed.sort_unstable();
        for index in needed {
            if let Some(answer) = known.remove(&index) {
                answers.insert(index, answer);
            }
            if let Some(hash) = hashes.get(&index) {
                answers.hashes.insert(index.0, *hash);
            }
        }
        answers
    }
}

/// What the table has decided about a command.
struct Admitted {
    verdict: Verdict,
    /// The hash of the command, if it has a key.
    hash: Option<u64>,
    wants_index: bool,
}

fn hash_if_keyed(envelope: &Envelope, command: &[u8]) -> Option<u64> {
    matches!(envelope.client, Client::Named(_)).then(|| xxh3_64(command))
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
        let mut restored = Restored::default();
        if base > Index::ZERO && applied >= base {
            let name = SnapshotName::of(log.snapshot())?;
            restored = session_snapshot::read(&mut snapshots.read(name)?)?;
        }
        for (index, entry) in (base.0 + 1..=applied.0).map(Index).zip(log.entries()) {
            let Some((envelope, command)) = open_entry(index, entry)? else { continue };
            restored.hashes.extend(hash_if_keyed(&envelope, command).map(|it| (index, it)));
            if restored.table.admit(index, envelope, remembered, &mut Vec::new()) != Verdict::New {
                inner.note_retry(index);
            }
        }
        let file = read_file(&*directory, ANSWERS_FILE, 2 * ANSWER_BYTES as u64)?;
        // Without this file, answers are lost and nothing is wrong.
        let saved: BTreeMap<Index, Bytes> = checksummed::read(&mut &*file, "").unwrap_or_default();
        restored.answers.extend(saved);
        let answers = Answers::of(&mut restored, ANSWER_BYTES);
        Ok(Sessions { inner, table: restored.table, answers, remembered, directory })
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
        let mut restored = session_snapshot::read(data)?;
        self.answers = Answers::of(&mut restored, self.answers.limit);
        self.table = restored.table;
        Ok(())
    }

    /// Returns the answer to a command. The answers that its admission has `released` go first, so that they push out
    /// no other, and what is remembered does not depend on how the log is cut into batches.
    fn answer(&mut self, index: Index, it: &Admitted, released: &[Index], inner: Bytes) -> Bytes {
        for index in released {
            self.answers.forget(*index);
            self.answers.hashes.remove(index.0);
        }
        let (applied_at, answer) = match it.verdict {
            Verdict::New => {
                let answer = wrap_answer(inner);
                // A session that outgrows the table ends with its own command.
                if !released.contains(&index) {
                    self.answers.insert(index, answer.clone());
                    it.hash.inspect(|hash| self.answers.hashes.insert(index.0, *hash));
                }
                (index, answer)
            }
            Verdict::Repeated(first) => {
                let known = self.answers.by_index.get(first.0).cloned();
                let answer = known.unwrap_or_else(|| without_answer(tag::LOST));
                let first_hash = self.answers.hashes.get(first.0).copied();
                if first_hash.is_some() && first_hash != it.hash {
                    return reused(first, &answer);
                }
                (first, answer)
            }
            Verdict::Overtaken => return without_answer(tag::OVERTAKEN),
            Verdict::Forgotten => return without_answer(tag::FORGOTTEN),
            Verdict::Full => return not_admitted(None),
            Verdict::Late(refused) => return not_admitted(Some(refused)),
        };
        if it.wants_index { with_index(applied_at, &answer) } else { answer }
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
            let Some((envelope, command)) = open_entry(index, entry)? else {
                admissions.push(None);
                passed.push(EntryRef { entry, command: None, is_strict: false });
                continue;
            };
            let (hash, is_strict) = (hash_if_keyed(&envelope, command), envelope.is_strict);
            let verdict = self.table.admit(index, envelope, self.remembered, &mut released);
            let admitted = Admitted { verdict, hash, wants_index: wants_index(entry) };
            admissions.push(Some((admitted, released_before..released.len())));
            let command = (verdict == Verdict::New).then_some(command);
            passed.push(EntryRef { entry, command, is_strict });
        }
        let mut answers = self.inner.apply_borrowed(first, &passed)?;
        // A wrong number of answers stays wrong, for the applier to report.
        for ((index, admission), answer) in indexes().zip(admissions).zip(&mut answers) {
            if let Some((admitted, own)) = admission {
                *answer = self.answer(index, &admitted, &released[own], answer.clone());
            }
        }
        Ok(answers)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let mut view = View::new(&self.table, self.inner.snapshot()?)?;
        (view.answers, view.hashes) = (self.answers.by_index.clone(), self.answers.hashes.clone());
        Ok(Box::new(view))
    }

    fn prepare_snapshot(&self) -> Option<Preparation> {
        self.inner.prepare_snapshot()
    }

    fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        Ok(Box::new(View::new(&self.table, self.inner.view_for_digest()?)?))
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
