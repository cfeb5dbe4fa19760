//! A machine of a simulated cluster: a disk, a clock, and at times a process.

use std::collections::HashSet;
use std::num::NonZeroU64;
use std::time::Duration;

use raft_core::{Bytes, Entry, Index, NodeId, Payload, PersistentState, Term, TermAt, Write};
use raft_node_core::decisions::node_stepper::ProposalId;
use raft_node_core::decisions::replica::Observer;
use rand::RngExt;
use rand::rngs::SmallRng;

use super::event::Event;
use super::monitoring::Monitoring;
use crate::application::{Application, Frontend, Proposed, Start};
use crate::disk::Disk;
use crate::failure::Failure;
use crate::server::{ClientAnswer, Running, Setup, open_log};

/// The part of the unsynced data that survives a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Survives {
    /// Everything: only the process is killed.
    All,
    /// Nothing: the machine loses its power.
    Nothing,
    /// A random part, sector by sector: the machine loses its power.
    Anything,
}

/// The speeds of one server. Its times are added to those in the [options](super::Options).
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
pub struct Speeds {
    /// The time of an fsync.
    pub fsync: Duration,
    /// The time that the state machine takes for each entry.
    pub apply: Duration,
    /// The bytes per second of each of its links, if the network has a [bandwidth](super::Network::bandwidth).
    pub link: Option<NonZeroU64>,
}

/// The troubles of a machine that outlast its process.
#[derive(Clone, Copy, Default)]
pub(super) struct Troubles {
    pub(super) free_space: Option<u64>,
    pub(super) disk_bandwidth: Option<NonZeroU64>,
    pub(super) machine_stalls: bool,
    pub(super) speeds: Speeds,
}

/// The state of a machine that each start of its process resets.
#[derive(Default)]
pub(super) struct Volatile {
    /// The events for the process that wait until it is not paused any more.
    pub(super) held: Vec<Event>,
    /// Whether the disk hangs: it neither writes nor fails.
    pub(super) disk_hangs: bool,
    /// The writes that wait until the disk does not hang any more.
    pub(super) hanging: Vec<Event>,
    /// Commands of clients that are not answered.
    pub(super) proposed: Proposed,
    /// Commands that the server reported as applied.
    pub(super) done: HashSet<ProposalId>,
    /// The time of its next wake-up.
    pub(super) wakes_at: Option<Duration>,
    /// The number of writes that are being made durable.
    pub(super) committing: usize,
    /// Whether a snapshot is being written.
    pub(super) storing: bool,
    /// The bytes that are left of the snapshots that it writes and restores, if its disk has a bandwidth.
    pub(super) unwritten: Option<u64>,
    pub(super) unrestored: Option<u64>,
    /// The entries that the state machine applied last, with its answers.
    pub(super) last_applied: Vec<(Entry, Bytes)>,
}

/// A process, what its clients talk to, and the time on its clock.
type Serving<'h, A> =
    (&'h mut Running<<A as Application>::Machine>, &'h mut <A as Application>::Frontend, Duration);

/// A machine of the cluster.
pub struct Host<A: Application> {
    /// The set-up of its server.
    pub setup: Setup,
    /// Its disk.
    pub disk: Disk,
    /// The process, if it is up.
    pub running: Option<Running<A::Machine>>,
    /// What the clients of that process talk to.
    pub(super) frontend: Option<A::Frontend>,
    /// The number of times that it was started.
    pub incarnation: u64,
    /// Whether the process is paused.
    pub paused: bool,
    /// The reason why the process stopped by itself.
    pub stopped: Option<String>,
    pub(super) volatile: Volatile,
    pub(super) troubles: Troubles,
    /// The task that waits until the state machine does not stall any more.
    pub(super) stalled: Option<Event>,
    pub(super) monitoring: Monitoring,
    /// The expected state of the state machine.
    pub reference: A::Reference,
    /// The state of the disk that was reported durable.
    pub(super) durable: PersistentState,
    /// The state of the disk when the process ended.
    pub left: PersistentState,
    /// The position of its last crash in the record.
    pub(super) crashed_at: Option<usize>,
    /// The election timeouts that it has drawn: their number, the shortest and the longest.
    timeouts: Option<(u64, Duration, Duration)>,
    /// The time at which its election timer runs out, as of the last look.
    election: Duration,
    /// The speed of its clock, in millionths.
    rate: u32,
}

impl<A: Application> Host<A> {
    pub(super) fn new(
        setup: Setup,
        reference: A::Reference,
        drift: u32,
        random: &mut SmallRng,
    ) -> Host<A> {
        let drift = drift * 1000;
        Host {
            setup,
            disk: Disk::default(),
            running: None,
            frontend: None,
            incarnation: 0,
            paused: false,
            stopped: None,
            volatile: Volatile::default(),
            troubles: Troubles::default(),
            stalled: None,
            monitoring: Monitoring::default(),
            reference,
            durable: PersistentState::default(),
            left: PersistentState::default(),
            crashed_at: None,
            timeouts: None,
            election: Duration::ZERO,
            rate: 1_000_000 + random.random_range(0..=2 * drift) - drift,
        }
    }

    /// Returns the id of its server.
    pub fn id(&self) -> NodeId {
        self.setup.id
    }

    /// Returns whether the entry of this index and term is on its disk, or a snapshot that covers
    /// it.
    pub(super) fn has_durably(&self, index: Index, term: Term) -> bool {
        let (log, durable) = match &self.running {
            Some(running) => {
                let node = running.replica.stepper().node();
                (&node.log, node.durable_index())
            }
            None => (&self.left.log, self.left.log.last_index()),
        };
        index <= log.base().index || index <= durable && log.term_at(index) == TermAt::Present(term)
    }

    /// Returns the time on its clock.
    pub(super) fn clock(&self, now: Duration) -> Duration {
        scale(now, self.rate, 1_000_000)
    }

    /// Returns the process if it is up, and the time on its clock.
    pub(super) fn up(&mut self, now: Duration) -> Option<(&mut Running<A::Machine>, Duration)> {
        let clock = self.clock(now);
        Some((self.running.as_mut()?, clock))
    }

    /// Does what [`up`](Host::up) does, and returns the frontend too.
    pub(super) fn serving(&mut self, now: Duration) -> Option<Serving<'_, A>> {
        let clock = self.clock(now);
        Some((self.running.as_mut()?, self.frontend.as_mut()?, clock))
    }

    /// Does what [`up`](Host::up) does, unless the process is paused.
    pub(super) fn awake(&mut self, now: Duration) -> Option<(&mut Running<A::Machine>, Duration)> {
        if self.paused { None } else { self.up(now) }
    }

    /// Returns the time at which its clock shows `clock`, or a little later.
    pub(super) fn when(&self, clock: Duration) -> Duration {
        scale(clock, 1_000_000, self.rate) + Duration::from_micros(1)
    }

    pub(super) fn start(
        &mut self,
        application: &mut A,
        now: Duration,
        seed: u64,
        observer: Observer,
    ) -> Result<(), Failure> {
        self.disk.fail(None);
        let (setup, disk, now) = (&self.setup, &self.disk, self.clock(now));
        let (running, frontend) = application.start(Start { setup, disk, now, seed, observer })?;
        self.incarnation += 1;
        self.stopped = None;
        self.paused = false;
        self.volatile = Volatile::default();
        self.monitoring.restart(&running, seed);
        (self.running, self.frontend) = (Some(running), Some(frontend));
        Ok(())
    }

    /// Ends the process. Returns the number of pending writes that the disk has kept, or a
    /// description of a wrong state of the disk.
    pub(super) fn crash(
        &mut self,
        left: Survives,
        random: &mut SmallRng,
    ) -> Result<Result<usize, String>, Failure> {
        let Some(mut running) = self.running.take() else { return Ok(Ok(0)) };
        self.frontend = None;
        let queued = running.replica.stepper().queues().writes.to_vec();
        let pending: Vec<Write> =
            running.writes.iter().map(|(_, write)| write.clone()).chain(queued).collect();
        // The process may end in the middle of a transaction.
        let mut moments = vec![self.disk.moment()];
        if self.volatile.committing > 0 {
            self.disk.record();
            let written = running.write(self.volatile.committing);
            moments.extend(self.disk.recorded());
            if written.is_ok() {
                moments.push(self.disk.moment());
            }
        }
        let moment = &moments[random.random_range(0..moments.len())];
        self.disk = match left {
            Survives::All => moment.after_kill(),
            Survives::Nothing => moment.after_power_loss(|| false),
            Survives::Anything => moment.after_power_loss(|| random.random()),
        };
        drop(running);
        self.left = open_log(&self.disk.moment().after_kill(), &self.setup)?.1;
        let before = std::mem::replace(&mut self.durable, self.left.clone());
        Ok(kept(before.clone(), &pending, &self.left).ok_or_else(|| {
            format!(
                "{}: after a crash the disk holds {}; before, it held {}, and {} writes were in flight",
                self.id(),
                summary(&self.left),
                summary(&before),
                pending.len()
            )
        }))
    }

    /// Ends the transaction that is in progress, and reports this.
    pub(super) fn commit(&mut self, now: Duration) -> Result<(), Failure> {
        let count = std::mem::take(&mut self.volatile.committing);
        let Some((running, clock)) = self.up(now) else { return Ok(()) };
        running.free.disk = true;
        let writes: Vec<Write> =
            running.writes.iter().take(count).map(|(_, write)| write.clone()).collect();
        running.commit(clock, count)?;
        for write in &writes {
            self.durable.write(write);
        }
        Ok(())
    }

    /// Passes an answer of the replica to its client. Returns false if it confirms a command that the state machine
    /// has not just applied with this answer.
    pub(super) fn tell(&mut self, now: Duration, told: ClientAnswer) -> bool {
        let mut right = true;
        if let ClientAnswer::Proposal(id, answer) = &told {
            let command =
                self.volatile.proposed.remove(id).map(|(_, command)| Payload::Command(command));
            if let Ok(answer) = answer {
                self.volatile.done.insert(*id);
                let mut applied =
                    self.volatile.last_applied.iter().filter(|(_, given)| given == answer);
                right = match command {
                    Some(command) => applied.any(|(entry, _)| command == entry.payload),
                    None => !A::Frontend::LISTS_COMMANDS,
                };
            }
        }
        if let Some((running, frontend, clock)) = self.serving(now) {
            frontend.tell(&mut running.replica, clock, told);
        }
        right
    }

    /// Describes requests for which clients have waited too long, or which the replica does not
    /// know any more.
    pub(super) fn forgotten_requests(&self, clock: Duration) -> Option<String> {
        let timeout = self.setup.bounds.request_timeout;
        if let Some((id, (since, _))) = self.volatile.proposed.first_key_value()
            && clock > *since + timeout
        {
            let (id, waits) = (id.0, clock.saturating_sub(*since));
            return Some(format!(
                "{}: command {id} has been pending past its timeout, for {waits:?}",
                self.id()
            ));
        }
        let replica = &self.running.as_ref()?.replica;
        let commands = (self.volatile.proposed.len(), replica.commands());
        let reads = (self.frontend.as_ref().map_or(0, Frontend::reads), replica.reads());
        let [commands, reads] =
            [("commands", commands), ("reads", reads)].map(|(what, (waiting, known))| {
                (waiting > known).then(|| {
                    format!("{waiting} {what} are pending, but the server tracks only {known}")
                })
            });
        Some(format!("{}: {}", self.id(), commands.or(reads)?))
    }

    /// Returns whether a client waits for the replica.
    pub fn owes_answers(&self) -> bool {
        !self.volatile.proposed.is_empty()
            || self.frontend.as_ref().is_some_and(|frontend| frontend.reads() > 0)
    }

    /// Compares the state machine with the state after these entries, which it should reflect
    /// exactly.
    pub(super) fn check_state(&mut self, application: &A, entries: &[Entry]) -> Result<(), String> {
        self.reference = application.reference(entries);
        self.compare_state()
    }

    /// Compares the state machine with the reference. The two must be equal.
    pub(super) fn compare_state(&self) -> Result<(), String> {
        let Some(running) = &self.running else { return Ok(()) };
        match A::difference(&self.reference, &running.reader).map_err(|error| error.to_string())? {
            None => Ok(()),
            Some(difference) => Err(format!("{}: {difference}", self.id())),
        }
    }

    /// Records the election timeout if a new one was drawn in a step. `clock` is the time on its
    /// clock.
    pub(super) fn look_at_timer(&mut self, clock: Duration) {
        let Some(running) = self.running.as_ref().filter(|running| !running.replica.leads()) else {
            return;
        };
        let election = running.replica.timer();
        if election == self.election {
            return;
        }
        self.election = election;
        let drawn = election.saturating_sub(clock);
        let (count, shortest, longest) = self.timeouts.unwrap_or((0, drawn, drawn));
        self.timeouts = Some((count + 1, shortest.min(drawn), longest.max(drawn)));
    }

    /// Checks that election timeouts vary enough. The error describes the timeouts.
    pub(super) fn timeouts_vary(&self) -> Result<(), String> {
        /// With this many timeouts, it is almost impossible that all of them are close together by
        /// chance.
        const ENOUGH: u64 = 30;
        let Some((count, shortest, longest)) = self.timeouts else { return Ok(()) };
        let timing = self.setup.timing;
        let range = timing.election_max.saturating_sub(timing.election_min);
        if count >= ENOUGH && longest.saturating_sub(shortest) < range / 4 {
            let id = self.id();
            return Err(format!(
                "{id} does not randomize enough: its {count} election timeouts span only {shortest:?} to {longest:?}"
            ));
        }
        Ok(())
    }
}

/// Returns the number of the writes that are on the disk, or `None` if the disk has another state.
fn kept(mut state: PersistentState, pending: &[Write], found: &PersistentState) -> Option<usize> {
    for (count, write) in pending.iter().enumerate() {
        if state == *found {
            return Some(count);
        }
        state.write(write);
    }
    (state == *found).then_some(pending.len())
}

/// Describes the state of a disk in one line.
fn summary(state: &PersistentState) -> String {
    let PersistentState { current_term, voted_for, log, .. } = state;
    let vote = voted_for.map_or_else(|| "no vote".to_owned(), |vote| format!("a vote for {vote}"));
    let (base, last) = (log.base(), log.last());
    format!(
        "term {current_term} with {vote}, a snapshot up to {}, and entries up to {} of term {}",
        base.index, last.index, last.term
    )
}

fn scale(time: Duration, by: u32, of: u32) -> Duration {
    let nanoseconds = time.as_nanos() * u128::from(by) / u128::from(of);
    Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX))
}
