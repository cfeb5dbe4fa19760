//! Connects a Raft in Rust to `raftcheck hunt` and `raftcheck check --driver`.
//!
//! A driver is a program that calls [`serve`] with a function that starts a [`Server`]. The server's [`Host`] is its
//! network and its disk. This module needs the crates `serde`, `serde_json`, and `rustix` with the feature `stdio`.

// A driver uses only a part of this module.
#![allow(dead_code, unreachable_pub)]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::io::{self, BufRead as _, Write as _};
use std::os::fd::AsFd as _;
use std::panic::{AssertUnwindSafe, PanicHookInfo};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A running server.
pub trait Server {
    /// Takes an input, and returns when the server has nothing left to do. Ignores one that is not possible.
    fn step(&mut self, input: Input);

    /// Shows the server, and changes nothing.
    fn view(&self) -> View;

    /// Does the work of a [job](Host::job) that ends now.
    fn end_job(&mut self, name: &str) {
        panic!("the job `{name}` needs Server::end_job");
    }

    /// Moves the [clock](Offers::clock) on, at most up to the next timer, and fires that timer if it is due.
    fn wait(&mut self, _ms: u64) {}

    /// Returns the time until the next timer in ms, at least 1, if one is set.
    fn timer(&self) -> Option<u64> {
        None
    }
}

/// An input of a server.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "input", rename_all = "snake_case")]
pub enum Input {
    /// A message arrives. If it `answers` an open [call](View::calls), that is the call's request.
    Receive { from: u64, message: String, answers: Option<String> },
    /// An open call gets an error. With an empty message, the connection to that server has broken.
    Fail { to: u64, message: String },
    /// The election timer of a server that does not lead runs out.
    ElectionTimeout,
    /// The heartbeat timer of a leader runs out.
    Heartbeat,
    /// A client proposes a command to a leader.
    Propose { command: String },
    /// The server replaces the entries that it has applied by a snapshot.
    Snapshot,
    /// A client begins a linearizable read, which ends with [`Host::answer_read`] or [`Host::refuse_read`].
    Read { id: u64 },
    /// A leader should hand over.
    Transfer { to: u64 },
    /// The time for a transfer is over.
    EndTransfer,
    /// A leader should change to these members.
    ChangeMembers {
        voters: Vec<u64>,
        #[serde(default)]
        learners: Vec<u64>,
    },
    /// A leader checks that a majority has answered since the last check.
    CheckQuorum,
    /// The shortest election timeout has passed without a leader, so a vote is allowed again.
    LeaderSilent,
    /// The server crashes, and starts again. [`Server::step`] never gets this input.
    Restart { writes: Option<usize> },
}

/// Everything that decides what a server does later. Servers and indexes count from 1.
#[derive(Clone, Debug, Default, Serialize)]
pub struct View {
    pub term: u64,
    pub voted_for: Option<u64>,
    pub role: Role,
    /// The leader that it follows.
    pub leader: Option<u64>,
    pub snapshot: Snapshot,
    /// The entries after the snapshot.
    pub log: Vec<Entry>,
    pub commit: u64,
    pub applied: u64,
    /// The state machine: each command that it has applied or restored.
    pub commands: Vec<String>,
    /// What a leader knows of the others.
    pub followers: BTreeMap<u64, Follower>,
    /// Its requests that wait for an answer.
    pub calls: Vec<Call>,
    /// What it has stored. Without this, the host shows its disk.
    pub disk: Option<String>,
    /// Everything else, by name. Only a check needs it.
    pub more: BTreeMap<String, String>,
}

impl View {
    /// Adds a field to `more`, as `Debug` writes it. Sort what comes from a hash map.
    #[must_use]
    pub fn with(mut self, name: &str, content: &impl Debug) -> View {
        self.more.insert(name.to_owned(), format!("{content:?}"));
        self
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    #[default]
    Follower,
    PreCandidate,
    Candidate,
    Leader,
    Learner,
    /// It does nothing until a restart.
    Stopped,
}

/// The last entry that a snapshot replaces, and the members that it stores, if the driver shows them.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Snapshot {
    pub index: u64,
    pub term: u64,
    #[serde(flatten)]
    pub members: Option<Members>,
}

/// An entry of a log: a command, a change of the members, or with neither a leader's blank entry.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Entry {
    pub term: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    #[serde(flatten)]
    pub members: Option<Members>,
    /// Whether servers use these members only once they apply the entry, as in etcd.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub when_applied: bool,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Members {
    pub voters: Vec<u64>,
    /// Only in a joint configuration.
    pub old_voters: Vec<u64>,
    pub learners: Vec<u64>,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub struct Follower {
    #[serde(rename = "match")]
    pub matched: u64,
    pub next: u64,
}

#[derive(Clone, Debug, Serialize)]
pub struct Call {
    pub to: u64,
    pub message: String,
}

/// A message that leaves a server.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Sent {
    pub to: u64,
    /// What the receiver gets. Equal messages must be equal strings.
    pub message: String,
    /// The present term of the sender. It makes a search faster.
    pub term: Option<u64>,
    /// The message for people, such as "vote? t1 log start".
    pub text: String,
    /// The request, if the receiver waits for this message in a call.
    pub answers: Option<String>,
}

/// The network, the disk and the clients of a server, from one start to the next crash. All its tasks may use a clone.
#[derive(Clone, Debug)]
pub struct Host {
    /// The server.
    pub id: u64,
    /// The founders of the cluster.
    pub servers: Vec<u64>,
    state: Arc<Mutex<State>>,
}

/// Values as JSON, by name.
type Disk = BTreeMap<String, Arc<str>>;

#[derive(Debug, Default)]
struct State {
    disk: Disk,
    /// The disk before each write of the present input.
    earlier: Vec<Disk>,
    done: Done,
    /// The oldest first.
    jobs: Vec<Job>,
    /// Kinds of jobs.
    held: Vec<String>,
    /// The operation that fails in the present input.
    failing: Option<String>,
}

#[derive(Debug)]
struct Job {
    name: String,
    kind: String,
    any_order: bool,
}

impl State {
    /// Returns the jobs that may end next, with their places.
    fn next_jobs(&self) -> impl Iterator<Item = (usize, &Job)> {
        let mut kinds = BTreeSet::new();
        self.jobs
            .iter()
            .enumerate()
            .filter(move |(_, job)| job.any_order || kinds.insert(&job.kind))
    }
}

/// What the present input has done.
#[derive(Debug, Default, Serialize)]
struct Done {
    sent: Vec<SentAfter>,
    writes: usize,
    reads: Vec<serde_json::Value>,
    refused_reads: Vec<u64>,
    broken: Option<serde_json::Value>,
    #[serde(skip_serializing_if = "is_default")]
    host: OfHost,
}

#[derive(Debug, Default, PartialEq, Serialize)]
struct OfHost {
    jobs: Vec<String>,
    fallible: Vec<String>,
    done: Vec<String>,
    refused: Vec<String>,
    unknown: Vec<String>,
    timer: Option<u64>,
}

#[derive(Debug, Serialize)]
struct SentAfter {
    #[serde(flatten)]
    sent: Sent,
    after_writes: usize,
}

impl Host {
    /// Sends a message.
    pub fn send(&self, sent: Sent) {
        let done = &mut self.state().done;
        done.sent.push(SentAfter { sent, after_writes: done.writes });
    }

    /// Writes a value, atomically. A crash can come between any two writes. One that changes nothing does not count.
    ///
    /// # Panics
    ///
    /// If the value cannot be written as JSON.
    pub fn store(&self, key: &str, value: &impl Serialize) {
        let (value, state) = (serde_json::to_string(value).expect(key).into(), &mut *self.state());
        if state.disk.get(key) != Some(&value) {
            state.earlier.push(state.disk.clone());
            state.disk.insert(key.to_owned(), value);
            state.done.writes += 1;
        }
    }

    /// Returns what is stored under a key.
    ///
    /// # Panics
    ///
    /// If it is of another type.
    pub fn load<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        self.state().disk.get(key).map(|value| serde_json::from_str(value).expect(key))
    }

    /// Answers a read from a state that reflects the log up to an index.
    pub fn answer_read(&self, id: u64, index: u64) {
        self.state().done.reads.push(serde_json::json!({ "id": id, "index": index }));
    }

    /// Refuses a read.
    pub fn refuse_read(&self, id: u64) {
        self.state().done.refused_reads.push(id);
    }

    /// Reports that a check of your own is broken. A hunt lists it under its name. The first of an input counts.
    pub fn broken(&self, check: &str, text: &str) {
        let broken = serde_json::json!({ "check": check, "text": text });
        self.state().done.broken.get_or_insert(broken);
    }

    /// Returns whether the server is no founder: it began outside the cluster, and waits to be added.
    pub fn is_joiner(&self) -> bool {
        !self.servers.contains(&self.id)
    }

    /// Begins work in the background, such as "write 3..4". The first word is its [kind](Offers::jobs).
    ///
    /// [`Server::end_job`] gets the name after the present step, or later if a hunt holds the kind. Jobs of one kind
    /// end in order, and a crash drops them.
    pub fn job(&self, name: &str) {
        self.begin_job(name, false);
    }

    /// Begins a [job](Host::job) that may end before or after any other of its kind.
    pub fn job_in_any_order(&self, name: &str) {
        self.begin_job(name, true);
    }

    /// Notes an operation that can fail, such as "write" or "load snapshot", and returns whether it fails now.
    pub fn fails(&self, operation: &str) -> bool {
        let mut state = self.state();
        if !state.done.host.fallible.iter().any(|it| it == operation) {
            state.done.host.fallible.push(operation.to_owned());
        }
        state.failing.take_if(|it| it == operation).is_some()
    }

    /// Tells the client of a proposal that its command has taken effect.
    pub fn done(&self, command: &str) {
        self.state().done.host.done.push(command.to_owned());
    }

    /// Tells it that the proposal has no effect, and never will.
    pub fn refused(&self, command: &str) {
        self.state().done.host.refused.push(command.to_owned());
    }

    /// Tells it that nothing is certain.
    pub fn unknown(&self, command: &str) {
        self.state().done.host.unknown.push(command.to_owned());
    }

    fn begin_job(&self, name: &str, any_order: bool) {
        let kind = name.split(' ').next().unwrap_or(name).to_owned();
        self.state().jobs.push(Job { name: name.to_owned(), kind, any_order });
    }

    /// Removes the oldest of the chosen jobs that may end next, and returns its name.
    fn take_job(&self, choose: impl Fn(&State, &Job) -> bool) -> Option<String> {
        let mut state = self.state();
        let (place, _) = state.next_jobs().find(|(_, job)| choose(&state, job))?;
        Some(state.jobs.remove(place).name)
    }

    fn new(id: u64, servers: Vec<u64>, disk: Disk) -> Host {
        Host { id, servers, state: Arc::new(Mutex::new(State { disk, ..State::default() })) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    fn begin_input(&self, failing: Option<String>) {
        let mut state = self.state();
        (state.earlier, state.done) = Default::default();
        state.failing = failing;
    }

    fn after_crash(&self, writes: Option<usize>) -> Host {
        let state = self.state();
        let disk = writes.and_then(|kept| state.earlier.get(kept)).unwrap_or(&state.disk);
        Host::new(self.id, self.servers.clone(), disk.clone())
    }
}

/// What a driver says about itself.
#[derive(Clone, Debug, Default, Serialize)]
pub struct About {
    /// The Raft, with its version and options.
    pub name: String,
    /// What the driver leaves out. Every result repeats it.
    pub limits: Vec<String>,
    /// Whether the Raft needs connections like those of TCP.
    pub ordered: bool,
}

/// What a hunt may do to the host of a server. `docs/driver-host.md` describes each part.
/// The methods of [`Host`] also work if their part is not offered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Offers {
    /// The kinds of [jobs](Host::job) that may end late, such as `write` and `apply`.
    pub jobs: Vec<String>,
    /// Whether operations [can fail](Host::fails).
    pub errors: bool,
    /// Whether a server can start [outside the cluster](Host::is_joiner).
    pub joining: bool,
    /// Whether [`Host::done`], [`Host::refused`] and [`Host::unknown`] are checked.
    pub outcomes: bool,
    /// Whether a command that is proposed again counts once.
    pub retries: bool,
    /// Whether learners campaign on purpose, so that one may lead.
    pub learners_campaign: bool,
    /// Whether servers that do not lead take the requests of clients and operators too.
    pub any_server: bool,
    /// Lets time pass, by [`Server::wait`] and [`Server::timer`].
    pub clock: Option<Timing>,
    /// Whether one request may get two answers now and then.
    pub threads: bool,
}

/// What a Raft promises about time, and what it assumes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Timing {
    /// The longest time for which a follower without a leader waits before it campaigns, in ms.
    pub election_timeout: u32,
    /// If a lease answers reads: by how many percent one clock may run faster than another.
    pub drift: Option<u16>,
    /// The number of election timeouts within which a majority recovers.
    pub recovery: Option<u16>,
}

#[derive(Deserialize)]
struct Request {
    start: Option<Start>,
    inputs: Vec<AnyInput>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "an input of protocol 1")]
enum AnyInput {
    Server(Input),
    Host(HostInput),
}

#[derive(Deserialize)]
#[serde(tag = "input", rename_all = "snake_case")]
enum HostInput {
    Hold { kind: String },
    Finish { job: String },
    Release,
    Error { operation: String },
    Wait { ms: u64 },
}

#[derive(Deserialize)]
struct Start {
    id: u64,
    servers: Vec<u64>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Answer {
    Panic {
        panic: String,
    },
    Done {
        view: Box<View>,
        #[serde(flatten)]
        done: Box<Done>,
    },
}

/// The first panic since the last answer. A hook also sees those that a runtime catches.
static PANIC: Mutex<Option<String>> = Mutex::new(None);

/// Answers the checker until standard input ends. What servers print goes to standard error.
///
/// `start` starts a server from what its host has stored: first nothing, and again after each crash.
///
/// # Errors
///
/// If the pipe fails, or a line is no request of protocol 1.
pub fn serve<S: Server>(about: &About, start: impl Fn(Host) -> S) -> io::Result<()> {
    serve_offering(about, &Offers::default(), start)
}

/// Is [`serve`] for a driver that offers parts of its host.
///
/// # Errors
///
/// As [`serve`].
pub fn serve_offering<S: Server>(
    about: &About,
    offers: &Offers,
    start: impl Fn(Host) -> S,
) -> io::Result<()> {
    let mut pipe = std::fs::File::from(io::stdout().as_fd().try_clone_to_owned()?);
    rustix::stdio::dup2_stdout(io::stderr())?;
    std::panic::set_hook(Box::new(note_panic));
    let mut greeting = serde_json::to_value(about)?;
    (greeting["protocol"], greeting["exit_is_panic"]) = (1.into(), true.into());
    if !is_default(offers) {
        greeting["host"] = serde_json::to_value(offers)?;
    }
    pipe.write_all(format!("{greeting}\n").as_bytes())?;
    let mut running = None;
    for line in io::stdin().lock().lines() {
        let request: Request = serde_json::from_str(&line?)?;
        let play = AssertUnwindSafe(|| play(request, &mut running, offers, &start));
        let played = std::panic::catch_unwind(play).ok().flatten();
        let panic = lock(&PANIC).take().map(|panic| Answer::Panic { panic });
        let answer =
            panic.or(played).ok_or_else(|| io::Error::other("the request needs a `start`"))?;
        pipe.write_all((serde_json::to_string(&answer)? + "\n").as_bytes())?;
    }
    Ok(())
}

/// Does a request. Returns nothing if it needs a server, and none runs.
fn play<S: Server>(
    request: Request,
    running: &mut Option<Running<S>>,
    offers: &Offers,
    start: impl Fn(Host) -> S,
) -> Option<Answer> {
    if let Some(Start { id, servers }) = request.start {
        // What the former server does at its end is no panic of this one.
        let _ = std::panic::catch_unwind(AssertUnwindSafe(|| drop(running.take())));
        lock(&PANIC).take();
        *running = Some(Running::boot(Host::new(id, servers, Disk::new()), &start));
    }
    let mut present = running.take()?;
    if request.inputs.is_empty() {
        present.host.begin_input(None);
    }
    for input in request.inputs {
        present = present.take(input, &start);
    }
    Some(running.insert(present).answer(offers))
}

/// A server on its host.
struct Running<S> {
    host: Host,
    server: S,
    /// The operation that fails in the next input.
    failing: Option<String>,
}

impl<S: Server> Running<S> {
    fn boot(host: Host, start: impl Fn(Host) -> S) -> Running<S> {
        let mut running = Running { server: start(host.clone()), host, failing: None };
        running.run_jobs();
        running
    }

    fn take(mut self, input: AnyInput, start: impl Fn(Host) -> S) -> Running<S> {
        // An error begins no input, because a crash may still undo the one before it.
        if !matches!(
            input,
            AnyInput::Server(Input::Restart { .. }) | AnyInput::Host(HostInput::Error { .. })
        ) {
            self.host.begin_input(self.failing.take());
        }
        match input {
            AnyInput::Server(Input::Restart { writes }) => {
                let next = self.host.after_crash(writes);
                next.begin_input(self.failing);
                drop(self.server);
                return Running::boot(next, start);
            }
            AnyInput::Server(input) => self.server.step(input),
            AnyInput::Host(HostInput::Hold { kind }) => self.host.state().held.push(kind),
            AnyInput::Host(HostInput::Finish { job }) => {
                if self.host.take_job(|_, it| it.name == job).is_some() {
                    self.server.end_job(&job);
                }
            }
            AnyInput::Host(HostInput::Release) => self.host.state().held.clear(),
            AnyInput::Host(HostInput::Error { operation }) => {
                self.host.state().done = Done::default();
                self.failing = Some(operation);
            }
            AnyInput::Host(HostInput::Wait { ms }) => self.wait(ms),
        }
        self.run_jobs();
        self
    }

    /// Lets time pass from timer to timer.
    fn wait(&mut self, mut ms: u64) {
        while ms > 0 {
            let part = self.server.timer().map_or(ms, |timer| timer.clamp(1, ms));
            self.server.wait(part);
            self.run_jobs();
            ms -= part;
        }
    }

    fn run_jobs(&mut self) {
        while let Some(name) = self.host.take_job(|state, job| !state.held.contains(&job.kind)) {
            self.server.end_job(&name);
        }
    }

    fn answer(&self, offers: &Offers) -> Answer {
        let mut view = Box::new(self.server.view());
        let timer = offers.clock.and_then(|_| self.server.timer());
        let mut state = self.host.state();
        view.disk.get_or_insert_with(|| format!("{:?}", state.disk));
        let mut done = Box::new(std::mem::take(&mut state.done));
        let shown = &mut done.host;
        shown.timer = timer;
        for (_, job) in state.next_jobs() {
            if !shown.jobs.contains(&job.name) {
                shown.jobs.push(job.name.clone());
            }
        }
        if !offers.errors {
            shown.fallible.clear();
        }
        if !offers.outcomes {
            (shown.done, shown.refused, shown.unknown) = Default::default();
        }
        Answer::Done { view, done }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn note_panic(info: &PanicHookInfo<'_>) {
    let payload = info.payload();
    let text = payload.downcast_ref::<String>().map(String::as_str);
    let text = text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("a panic");
    // Without its folders, the place is the same wherever the Raft was built.
    let place = info.location().map(|it| (it.file().rsplit('/').next().unwrap_or(""), it.line()));
    let (file, line) = place.unwrap_or_default();
    lock(&PANIC).get_or_insert(format!("{text} ({file}:{line})"));
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
