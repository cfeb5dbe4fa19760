//! The clients of one cluster, from its creation until a disaster or the end of the run.
//!
//! Most calls append to lists, which the [ledger](crate::ledger) checks. The others put, swap and delete registers. All
//! are part of one history, which has to be linearizable.

use std::fs::{self, File};
use std::io::BufWriter;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use raft_linearizability::{Answer, KvModel, Limit, Operation, Recorder, check};
use raft_node_core::threads::lock::Locked as _;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::client::{Access, Client};
use crate::feature::{Feature, Features};
use crate::journal::Journal;
use crate::ledger::{Append, Ledger, Outcome, SEPARATOR};
use crate::protocol::{Backup, Error, Feed, Host, IdempotencyKey, Reply, Request, Response};
use crate::violation::{Checked, Property, Stop, require};

const WRITERS: usize = 6;
/// Clients move on to new keys after this many answers, which keeps values and the checker's searches small.
const WRITES_PER_KEY: u64 = 60;
/// The pause after a failed request. Pauses limit the load, and no check depends on them.
const RETRY_MS: u64 = 100;
/// A client that starts late, or takes a break, misses up to this many writes.
const LONGEST_ABSENCE: u64 = 400;

/// What the operator and the clients share for a whole run.
pub(crate) struct Shared {
    pub(crate) features: Features,
    pub(crate) directory: PathBuf,
    pub(crate) access: Access,
    pub(crate) journal: Journal,
    pub(crate) ledger: Mutex<Ledger>,
    /// The servers that clients know.
    pub(crate) hosts: Mutex<Vec<Host>>,
    /// The number of writes that were answered.
    pub(crate) writes: AtomicU64,
    pub(crate) operator_awaits_consistency_check: AtomicBool,
}

impl Shared {
    /// Requests a backup through `ask`, and checks that it covers what was acknowledged before.
    pub(crate) fn back_up(
        &self,
        directory: &str,
        ask: impl FnOnce(&Request) -> Response,
    ) -> Checked<Option<Backup>> {
        let (due, directory) =
            (self.ledger.locked().acknowledged(), self.directory.join(directory));
        fs::create_dir_all(&directory)?;
        let backup = match ask(&Request::Backup { directory }) {
            Ok(Reply::Backup(backup)) => backup,
            Err(Error::NotDurable(details)) => {
                return Err(Property::CompleteBackups.violated(details));
            }
            Err(Error::Incomplete(reason)) => return Err(Stop::Incomplete(reason)),
            _ => return Ok(None),
        };
        let index = backup.index;
        require!(
            CompleteBackups,
            index >= due,
            "a backup ends at index {index}, but {due} was acknowledged before it began"
        );
        Ok(Some(backup))
    }
}

/// Checks the response to an acknowledged append that was sent again. Returns whether it has an answer.
pub(crate) fn check_repetition(append: &Append, response: &Response) -> Checked<bool> {
    let Ok(Reply::Answer(answer)) = response else { return Ok(false) };
    let Append { token, outcome: first, .. } = append;
    require!(
        AppliedOnce,
        outcome(response) == *first,
        "{token:?} was {first:?}, but its retry got `{answer}`"
    );
    Ok(true)
}

pub(crate) fn outcome(response: &Response) -> Outcome {
    match *response {
        Ok(Reply::Answer(Answer::Written { version, length })) => {
            Outcome::Acknowledged { version, length }
        }
        Err(Error::NotDone(_) | Error::LogFull | Error::NoSpace | Error::NotUpgraded) => {
            Outcome::NotDone
        }
        _ => Outcome::Unknown,
    }
}

/// Returns the value that a read has found. A missing key is empty.
pub(crate) fn text(answer: &Answer) -> String {
    let Answer::Found { value, .. } = answer else { return String::new() };
    String::from_utf8_lossy(value).into_owned()
}

pub(crate) struct Workload {
    shared: Arc<Shared>,
    record: Arc<Record>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Record {
    /// The number of clusters before this one.
    generation: u64,
    /// The index at which this cluster's clients begin.
    first_index: u64,
    is_over: AtomicBool,
    history: Recorder<Operation, Answer>,
    feeds: Mutex<Vec<Feed>>,
}

type Step = fn(&mut Worker) -> Checked;

impl Workload {
    pub(crate) fn start(
        shared: &Arc<Shared>,
        generation: u64,
        first_index: u64,
        seed: u64,
    ) -> Workload {
        let optional: [(Feature, Step); 5] = [
            (Feature::Reads, Worker::read),
            (Feature::Subscriptions, Worker::subscribe),
            (Feature::Backups, Worker::back_up),
            (Feature::Snapshots, Worker::force_snapshots),
            (Feature::ConsistencyChecks, Worker::compare_states),
        ];
        let optional = optional.into_iter().filter(|it| shared.features.contains(&it.0));
        let steps = [Worker::write as Step; WRITERS].into_iter().chain(optional.map(|it| it.1));
        let record = Arc::new(Record { generation, first_index, ..Record::default() });
        let threads = steps.zip(0..).map(|(step, number)| {
            let mut worker = Worker {
                number,
                shared: shared.clone(),
                record: record.clone(),
                client: Client::new(&shared.access),
                random: SmallRng::seed_from_u64(seed.wrapping_add(number)),
                host: None,
                session: None,
                serial: 0,
                last_index: first_index,
            };
            thread::spawn(move || {
                if number >= WRITERS as u64 && worker.random.random() {
                    worker.stay_away();
                }
                while !worker.record.is_over.load(Relaxed) {
                    if let Err(stop) = step(&mut worker) {
                        return worker.shared.journal.stop(stop);
                    }
                }
            })
        });
        Workload { shared: shared.clone(), threads: threads.collect(), record }
    }

    /// Stops the clients, saves their history, and checks it and the feeds.
    pub(crate) fn finish(self) -> Checked {
        self.record.is_over.store(true, Relaxed);
        self.threads.iter().for_each(|it| it.thread().unpark());
        self.threads.into_iter().for_each(|it| it.join().expect("a client does not panic"));
        let record = Arc::into_inner(self.record).expect("no client is left");
        let history = record.history.into_history();
        let path = self.shared.directory.join(format!("history-{}.jsonl", record.generation));
        history.write(BufWriter::new(File::create(path)?))?;
        self.shared.journal.check()?;
        let report =
            check::<KvModel>(&history, Limit { time: Duration::from_hours(1), ..Limit::default() });
        require!(Linearizable, !report.is_violated(), "{report}");
        self.shared.ledger.locked().check_feeds(&record.feeds.locked())?;
        if report.is_linearizable() { Ok(()) } else { Err(Stop::Incomplete(report.to_string())) }
    }
}

struct Worker {
    number: u64,
    shared: Arc<Shared>,
    record: Arc<Record>,
    client: Client,
    random: SmallRng,
    /// A client stays with a server that answers, as it would with a deposed leader.
    host: Option<Host>,
    session: Option<u64>,
    serial: u64,
    /// A subscriber's position, or the latest version that a writer has seen of a register.
    last_index: u64,
}

impl Worker {
    fn pause(&mut self, average_ms: u64) {
        if !self.record.is_over.load(Relaxed) {
            thread::park_timeout(Duration::from_millis(
                self.random.random_range(0..=2 * average_ms),
            ));
        }
    }

    /// Waits while the other clients write.
    fn stay_away(&mut self) {
        let goal = self.shared.writes.load(Relaxed) + self.random.random_range(0..LONGEST_ABSENCE);
        while self.shared.writes.load(Relaxed) < goal && !self.record.is_over.load(Relaxed) {
            self.pause(RETRY_MS);
        }
    }

    fn send(&mut self, request: &Request) -> Response {
        let usual = self.host.take().filter(|_| !self.random.random_ratio(1, 30));
        let hosts = self.shared.hosts.locked().clone();
        self.client.keep_connections(&hosts);
        let any = hosts.choose(&mut self.random).copied();
        let host = usual.or(any).expect("a cluster has servers");
        let response = self.client.ask(host, request);
        match &response {
            Ok(_) => self.host = Some(host),
            Err(Error::WrongAnswer(details)) => {
                self.shared.journal.stop(Property::Linearizable.violated(details.clone()));
            }
            Err(Error::AnswerLost) if self.shared.access.target.is_in_memory() => {
                let details = format!("an in-memory state has lost the answer to {request:?}");
                self.shared.journal.stop(Property::NothingLost.violated(details));
            }
            Err(Error::NotUpgraded) => {
                let details = format!("{request:?} was rejected, although every version knows it");
                self.shared.journal.stop(Property::VersionGate.violated(details));
            }
            Err(_) => self.pause(RETRY_MS),
        }
        response
    }

    fn key(&self, kind: &str) -> String {
        format!(
            "{kind}-{}-{}",
            self.record.generation,
            self.shared.writes.load(Relaxed) / WRITES_PER_KEY
        )
    }

    /// Makes a call of the history. With an idempotency key, it retries an unknown outcome until there is an answer.
    fn call(
        &mut self,
        key: &str,
        operation: Operation,
        idempotency_key: Option<IdempotencyKey>,
    ) -> Response {
        let ticket = self.record.history.invoke(self.number, key.into(), operation.clone());
        let (key, may_stream) =
            (key.to_owned(), self.shared.features.contains(&Feature::StreamedWrites));
        let request = match operation {
            Operation::Append { suffix } if may_stream && self.random.random_ratio(1, 8) => {
                let token = String::from_utf8_lossy(&suffix).into_owned();
                Request::StreamedAppend { key, token, idempotency_key }
            }
            operation => Request::Call { key, operation, idempotency_key },
        };
        let mut response = self.send(&request);
        while matches!(response, Err(Error::Unknown(_)))
            && idempotency_key.is_some()
            && !self.record.is_over.load(Relaxed)
        {
            // A retry that fails says nothing about the first attempt.
            if let known @ (Ok(_) | Err(Error::AnswerLost)) = self.send(&request) {
                response = known;
            }
        }
        match &response {
            Ok(Reply::Answer(answer)) => self.record.history.returned(ticket, answer.clone()),
            failure if outcome(failure) == Outcome::NotDone => self.record.history.not_done(ticket),
            _ => {}
        }
        response
    }

    fn write(&mut self) -> Checked {
        // Bursts make batches of commands, at a low average load.
        let is_burst = self.shared.writes.load(Relaxed) % 40 < 24;
        self.pause(if is_burst { 6 } else { 250 });
        let has_keys = self.shared.features.contains(&Feature::IdempotencyKeys) && self.number > 0;
        if has_keys && self.session.is_none() {
            let Ok(Reply::Session(session)) = self.send(&Request::OpenSession) else {
                return Ok(());
            };
            self.session = Some(session);
        }
        self.serial += 1;
        let idempotency_key =
            self.session.map(|session| IdempotencyKey { session, serial: self.serial });
        let token =
            format!("{}.{}.{}{SEPARATOR}", self.record.generation, self.number, self.serial);
        let response = match self.random.random_range(0..8) {
            0 if has_keys => return self.repeat(),
            1 => self.change_register(&token, idempotency_key),
            _ => self.append(token, idempotency_key)?,
        };
        self.shared.writes.fetch_add(response.is_ok().into(), Relaxed);
        Ok(())
    }

    fn append(
        &mut self,
        token: String,
        idempotency_key: Option<IdempotencyKey>,
    ) -> Checked<Response> {
        let operation = Operation::Append { suffix: token.as_str().into() };
        let mut append =
            Append { key: self.key("list"), token, idempotency_key, outcome: Outcome::Unknown };
        self.shared.ledger.locked().record(&append);
        let response = self.call(&append.key, operation, idempotency_key);
        append.outcome = outcome(&response);
        self.shared.ledger.locked().record(&append);
        let reads_back =
            self.shared.features.contains(&Feature::Reads) && self.random.random_ratio(1, 10);
        if let Some(index) = append.version().filter(|_| reads_back) {
            self.host = None;
            let read = self.send(&Request::ReadAfter { key: append.key.clone(), index });
            self.check_read(&append.key, &read, index)?;
        }
        Ok(response)
    }

    fn change_register(
        &mut self,
        token: &str,
        idempotency_key: Option<IdempotencyKey>,
    ) -> Response {
        let operation = match self.random.random_range(0..5) {
            0 => Operation::Delete,
            1 => Operation::Put { value: token.into() },
            2 => Operation::CompareAndSet { expected: None, value: token.into() },
            _ => Operation::CompareAndSet { expected: Some(self.last_index), value: token.into() },
        };
        let response = self.call(&self.key("register"), operation, idempotency_key);
        if let Ok(Reply::Answer(
            Answer::Written { version, .. } | Answer::Conflict { present: Some(version) },
        )) = response
        {
            self.last_index = version;
        }
        response
    }

    /// Sends an acknowledged command again: a recent one, or one from before many snapshots and restarts.
    fn repeat(&mut self) -> Checked {
        let ledger = self.shared.ledger.locked();
        let (all, age) = (ledger.appends(), 1 << self.random.random_range(1..11));
        let chosen = all[all.len().saturating_sub(age)..].choose(&mut self.random).cloned();
        drop(ledger);
        if let Some(append) =
            chosen.filter(|it| it.idempotency_key.is_some() && it.version().is_some())
            && check_repetition(&append, &self.send(&append.request()))?
        {
            self.shared.journal.count(Feature::IdempotencyKeys);
        }
        Ok(())
    }

    fn read(&mut self) -> Checked {
        self.pause(70);
        if self.random.random_ratio(1, 5) {
            let _ = self.call(&self.key("register"), Operation::Get, None);
            return Ok(());
        }
        let (key, due) = (self.key("list"), self.shared.ledger.locked().acknowledged());
        let response = self.call(&key, Operation::Get, None);
        self.check_read(&key, &response, due)
    }

    fn check_read(&self, key: &str, response: &Response, due: u64) -> Checked {
        let Ok(Reply::Answer(answer)) = response else { return Ok(()) };
        self.shared.journal.count(Feature::Reads);
        self.shared.ledger.locked().check_list(key, &text(answer), due, Property::Linearizable)
    }

    #[expect(clippy::unnecessary_wraps, reason = "it is a `Step`")]
    fn subscribe(&mut self) -> Checked {
        self.pause(100);
        // A server treats the time before its first subscriber differently.
        if self.random.random_ratio(1, 8) {
            self.stay_away();
        }
        self.host = None;
        // A server that has restarted must take earlier commands from its log.
        let rewind =
            if self.random.random_ratio(1, 3) { self.random.random_range(0..100) } else { 0 };
        let after = self.last_index.saturating_sub(rewind).max(self.record.first_index);
        if let Ok(Reply::Feed(feed)) = self.send(&Request::Subscribe { after }) {
            if let Some((index, _)) = feed.events.last() {
                self.last_index = *index;
                self.shared.journal.count(Feature::Subscriptions);
            }
            self.record.feeds.locked().push(feed);
        }
        Ok(())
    }

    fn back_up(&mut self) -> Checked {
        let shared = self.shared.clone();
        if let Some(backup) = shared.back_up("regular-backups", |it| self.send(it))? {
            shared.journal.count(Feature::Backups);
            fs::remove_file(backup.path)?;
            self.host = None;
            self.pause(900);
        }
        Ok(())
    }

    /// A service reaches its small limit without this, but raftd's is at least 1 MiB.
    #[expect(clippy::unnecessary_wraps, reason = "it is a `Step`")]
    fn force_snapshots(&mut self) -> Checked {
        self.pause(250);
        self.host = None;
        let bytes = if self.shared.access.target.is_service() { 4 << 10 } else { 128 << 10 };
        let request = if self.random.random_ratio(1, 4) {
            Request::Snapshot
        } else {
            Request::Padding(bytes)
        };
        let _ = self.send(&request);
        Ok(())
    }

    #[expect(clippy::unnecessary_wraps, reason = "it is a `Step`")]
    fn compare_states(&mut self) -> Checked {
        self.pause(150);
        if !self.shared.operator_awaits_consistency_check.load(Relaxed) {
            let _ = self.send(&Request::CompareStates);
        }
        Ok(())
    }
}
