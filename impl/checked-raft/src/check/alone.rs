//! The state machine of one server against a fresh copy.
//!
//! The fresh copy applies each entry by itself, and nothing else happens to it. The server gets all that a node may do
//! to its state machine. Such a run costs a hundredth of one in a cluster, and its steps name the bug.

use std::sync::Arc;
use std::time::Duration;

use raft_core::{Bytes, Entry, Index, Membership, NodeId, Payload, Term};
use raft_node::{MAX_CALL, Order, SnapshotView};
use raft_testbed::failure::Failure;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::debug_text::differences;
use super::diagnosis::Diagnosis;
use super::excerpt::excerpt;
use super::instance::{
    Instance, apply, canonical_bytes, command_bytes, reply, restore, snapshot_bytes,
};
use super::mismatch::{Mismatch, catching};
use super::race::race;
use super::results::{delivered, impossible_reply, wrong_answer, wrong_reply};
use super::shown::Shown;
use super::step::{CatchUp, Checkable, Event, SHORT, Step, StepOf};
use super::subject::{ALONE, FRESH_COPY, Subject};

/// The bytes of answers at which a long run ends, because all are kept. A short run cannot exceed them.
const ANSWER_BYTES: usize = SHORT * MAX_CALL;

/// The real time of [`Event::Pause`]. A clock that counts seconds has moved after it.
const PAUSE: Duration = Duration::from_millis(1050);

/// The fresh copy at one step.
#[derive(Default)]
struct Expected {
    /// The length of the log.
    entries: usize,
    state: Vec<u8>,
    description: Option<String>,
    snapshot: Vec<u8>,
    reply: Shown,
    /// It takes a copy of the state, so it is compared only at the end of a run.
    order: Order,
}

/// A snapshot that the server has begun or stored.
struct Snapshot {
    index: Index,
    view: Option<Box<dyn SnapshotView>>,
    bytes: Vec<u8>,
    state: Vec<u8>,
    description: Option<String>,
}

impl Snapshot {
    fn finish(&mut self) -> Result<(), Failure> {
        if let Some(view) = self.view.take() {
            self.bytes = snapshot_bytes(&*view)?;
        }
        Ok(())
    }
}

/// A run that is in progress.
struct Trial<'s, S: Checkable> {
    subject: &'s Subject<S>,
    steps: &'s [StepOf<S>],
    /// The entries, each with its command and the answer of the fresh copy.
    log: Vec<Entry>,
    answers: Vec<Option<(&'s S::Command, Bytes)>>,
    /// One for each step, and one for the end.
    expected: Vec<Expected>,
    /// The number of steps that the server has taken.
    taken: usize,
    snapshot: Option<Snapshot>,
    server: Instance<S>,
    /// What a difference would be due to, and what was seen since that happened.
    suspicion: Mismatch,
    /// `applied` and the state right after the last crash, unless a snapshot has replaced them.
    reopened: Option<(usize, Vec<u8>)>,
}

/// Takes the steps of all runs, and returns what each shows. The runs share their pause.
pub(super) fn try_all<S: Checkable>(
    subject: &Subject<S>,
    runs: &[&[StepOf<S>]],
) -> Vec<Result<(), Mismatch>> {
    let begin = |steps| catching(|| Trial::new(subject, steps)?.go_on(StepOf::<S>::is_pause));
    let trials: Vec<_> = runs.iter().copied().map(begin).collect();
    if trials.iter().flatten().any(|trial| trial.taken < trial.steps.len()) {
        std::thread::sleep(PAUSE);
    }
    trials.into_iter().map(|trial| catching(|| trial?.go_on(|_| false)?.end())).collect()
}

impl<'s, S: Checkable> Trial<'s, S> {
    /// Lets the fresh copy take all steps.
    fn new(subject: &'s Subject<S>, steps: &'s [StepOf<S>]) -> Result<Trial<'s, S>, Mismatch> {
        let (mut log, mut answers, mut expected) = (Vec::new(), Vec::new(), Vec::new());
        let (mut copy, mut bytes) = (Instance::fresh(subject, FRESH_COPY)?, 0);
        for (place, step) in steps.iter().enumerate() {
            let (command, payload) = match step {
                _ if bytes > ANSWER_BYTES => break,
                Step::Command(_, command) => match command_bytes::<S>(command)? {
                    // A service refuses it, so the state never sees it.
                    None => (None, Payload::Noop),
                    Some(encoded) => (Some(command), Payload::Command(encoded)),
                },
                Step::Alone(Event::Blank { changes_members: false }) => (None, Payload::Noop),
                Step::Alone(Event::Blank { changes_members: true }) => {
                    (None, Payload::Membership(Arc::new(Membership::of_voters([NodeId(1)].into()))))
                }
                _ => {
                    expected.push(observe(&copy, Some(step), log.len())?);
                    continue;
                }
            };
            let entry = Entry { term: Term(1), payload };
            let answer = catching(|| Ok(copy.apply_one(&entry)))
                .map_err(|panic| panic.due_to(Diagnosis::ApplyPanics).at(place))??;
            command.map(|_| delivered::<S>(&answer)).transpose().map_err(|it| it.at(place))?;
            bytes += answer.as_slice().len();
            log.push(entry);
            answers.push(command.map(|command| (command, answer)));
            expected.push(Expected::default());
        }
        let steps = &steps[..expected.len()];
        expected.push(observe(&copy, None, log.len())?);
        drop(copy);
        let suspicion = suspect(Diagnosis::NotDeterministic);
        let (server, snapshot, reopened) = (Instance::fresh(subject, ALONE)?, None, None);
        Ok(Trial {
            subject,
            steps,
            log,
            answers,
            expected,
            taken: 0,
            snapshot,
            server,
            suspicion,
            reopened,
        })
    }

    /// Lets the server take the steps before the first at which it has to halt.
    fn go_on(mut self, halts: impl Fn(&StepOf<S>) -> bool) -> Result<Self, Mismatch> {
        while let Some(step) = self.steps.get(self.taken) {
            if halts(step) {
                self.catch_up()?;
                break;
            }
            self.take(step).map_err(|it| it.at(self.taken))?;
            self.taken += 1;
        }
        Ok(self)
    }

    fn end(mut self) -> Result<(), Mismatch> {
        self.catch_up()?;
        if self.is_reordered()? {
            let line = "The server has the same values as a fresh copy, but a list or tuple orders them differently.";
            return Err(self.mismatch(line.into()));
        }
        if let Some(Snapshot { view: Some(view), state, .. }) = &self.snapshot
            && canonical_bytes(&**view)? != *state
        {
            let line = "The snapshot view changed after the snapshot began.";
            return Err(Mismatch::new(Diagnosis::ViewChanges, line.to_owned()));
        }
        Ok(self.snapshot.as_mut().map_or(Ok(()), Snapshot::finish)?)
    }

    /// `Debug` has to show a difference too, because serde cannot tell a hash map with repeated keys from a list.
    fn is_reordered(&self) -> Result<bool, Failure> {
        let Expected { order, description, .. } = &self.expected[self.taken];
        let Some(expected) = description else { return Ok(false) };
        Ok(order.contradicts(self.server.view()?.order())
            && self
                .server
                .describe()
                .is_some_and(|found| !differences(expected, &found).is_empty()))
    }

    fn take(&mut self, step: &StepOf<S>) -> Result<(), Mismatch> {
        match step {
            Step::Query(_, query) => self.query(query),
            Step::QueryDuring(way, query) => self.query_during(*way, query),
            Step::Alone(Event::Apply) => self.catch_up(),
            Step::Alone(Event::Sync) => {
                self.catch_up()?;
                Ok(self.server.machine.sync()?)
            }
            Step::Alone(Event::Snapshot) => {
                self.catch_up()?;
                let (view, description) = (self.server.view()?, self.server.describe());
                let (index, view) = (view.index(), Some(view));
                let (bytes, state) = (Vec::new(), self.expected[self.taken].state.clone());
                self.snapshot = Some(Snapshot { index, view, bytes, state, description });
                Ok(())
            }
            Step::Alone(Event::Install) => self.install(None).map(drop),
            Step::Alone(Event::Crash { loses_power, chance }) => self.crash(*loses_power, *chance),
            Step::Command(..)
            | Step::Alone(Event::Blank { .. } | Event::Pause)
            | Step::Cluster(_) => Ok(()),
        }
    }

    fn applied(&self) -> usize {
        usize::try_from(self.server.machine.applied().0).unwrap_or(usize::MAX)
    }

    /// Returns the entries up to this step.
    fn log_so_far(&self) -> &[Entry] {
        &self.log[..self.expected[self.taken].entries]
    }

    fn mismatch(&self, line: String) -> Mismatch {
        let mut mismatch = self.evidence_of_start().unwrap_or_else(|| self.suspicion.clone());
        mismatch.lines.push(line);
        // The differences after a restore are nearer to the cause.
        if !self.suspicion.lines.is_empty() && self.reopened.is_none() {
            return mismatch;
        }
        let expected = self.expected[self.taken].description.as_deref();
        mismatch.with("At the end", expected, self.server.describe().as_deref())
    }

    /// Says what was wrong right after the last start, if anything was.
    fn evidence_of_start(&self) -> Option<Mismatch> {
        let ((applied, state), log) = (self.reopened.as_ref()?, self.log_so_far());
        // Looking at each state of a long run would take too long.
        let (from, to) = (applied.saturating_sub(SHORT), log.len().min(applied + SHORT));
        let states = Instance::replay(self.subject, &log[..to], from, Instance::state).ok()?;
        if states[applied - from] == *state {
            return None;
        }
        let mut evidence = self.suspicion.clone();
        let Some(place) = states.iter().position(|it| it == state) else {
            return Some(evidence.due_to(Diagnosis::StartDiffers));
        };
        evidence
            .lines
            .push(format!("The server's state matches the state after {} entries.", from + place));
        Some(evidence.due_to(Diagnosis::WrongApplied))
    }

    fn query(&mut self, query: &S::Query) -> Result<(), Mismatch> {
        self.catch_up()?;
        let found = reply::<S>(&self.server.reader, query)?;
        let expected = &self.expected[self.taken].reply;
        let wrong = wrong_reply(self.subject, self.log_so_far(), query, expected, &found)?;
        wrong.map_or(Ok(()), |line| Err(self.mismatch(line)))
    }

    fn query_during(&mut self, way: CatchUp, query: &S::Query) -> Result<(), Mismatch> {
        let from = self.applied();
        // A reply that is wrong without the race has another cause.
        let before = reply::<S>(&self.server.reader, query)?;
        let replies = match way {
            CatchUp::Apply => self.apply(Some(query))?,
            CatchUp::Install => self.install(Some(query))?,
        };
        self.query(query)?;
        let changed = replies.iter().filter(|it| it.text != before.text);
        let Some(torn) = impossible_reply(self.subject, self.log_so_far(), from, query, changed)?
        else {
            return Ok(());
        };
        let torn = excerpt(&torn.text);
        let line =
            format!("The query returned {torn}, which matches no state before or after an entry.");
        Err(Mismatch::new(Diagnosis::TornRead, line))
    }

    /// Has the server apply what it lacks, and compares its answers and its state with those of the fresh copy.
    fn catch_up(&mut self) -> Result<(), Mismatch> {
        self.apply(None)?;
        if self.server.state()? != self.expected[self.taken].state {
            return Err(self.mismatch(
                "The server's state differs from a fresh copy that applied the same commands."
                    .into(),
            ));
        }
        Ok(())
    }

    /// Returns the replies to the `racing` query, as do `install` and `restore`.
    fn apply(&mut self, racing: Option<&S::Query>) -> Result<Vec<Shown>, Mismatch> {
        let lacking = self.applied()..self.expected[self.taken].entries;
        if lacking.is_empty() {
            return Ok(Vec::new());
        }
        let entries = &self.log[lacking.clone()];
        let (answers, replies) = race(&mut self.server, racing, |it| apply(it, entries))?;
        for (known, answer) in self.answers[lacking].iter().zip(&answers) {
            if let Some((command, expected)) = known
                && let Some(line) = wrong_answer::<S>(command, expected, answer)?
            {
                return Err(self.mismatch(line));
            }
        }
        Ok(replies)
    }

    fn install(&mut self, racing: Option<&S::Query>) -> Result<Vec<Shown>, Mismatch> {
        let Expected { entries, snapshot, state, description, .. } = &self.expected[self.taken];
        // A leader sends a snapshot only to a server that lacks some of it.
        if self.applied() == *entries {
            return Ok(Vec::new());
        }
        let (bytes, state, description) = (snapshot.clone(), state.clone(), description.clone());
        let index = Index(*entries as u64);
        self.snapshot = Some(Snapshot { index, view: None, bytes, state, description });
        self.restore(racing)
    }

    fn restore(&mut self, racing: Option<&S::Query>) -> Result<Vec<Shown>, Mismatch> {
        let Some(Snapshot { index, bytes, state, description, .. }) = &self.snapshot else {
            return Ok(Vec::new());
        };
        let ((), replies) = race(&mut self.server, racing, |it| restore(it, *index, bytes))
            .map_err(|failure| failure.due_to(Diagnosis::RestoreFails))?;
        let (suspicion, found) = (suspect(Diagnosis::OutsideSnapshot), self.server.describe());
        self.suspicion =
            suspicion.with("After the restore", description.as_deref(), found.as_deref());
        self.reopened = None;
        if self.server.state()? != *state {
            return Err(self.suspicion.clone().due_to(Diagnosis::RestoreDiffers));
        }
        Ok(replies)
    }

    fn crash(&mut self, loses_power: bool, chance: u64) -> Result<(), Mismatch> {
        let mut random = SmallRng::seed_from_u64(chance);
        let disk = self.server.disk.clone();
        disk.record();
        self.catch_up()?;
        self.snapshot.as_mut().map_or(Ok(()), Snapshot::finish)?;
        if random.random_ratio(1, 3) {
            self.server.machine.sync()?;
        }
        let mut moments = disk.recorded();
        let moment = match moments.len() {
            count if count > 0 && random.random() => {
                moments.swap_remove(random.random_range(0..count))
            }
            _ => disk.moment(),
        };
        let kept_of_4 = random.random_range(0..4);
        let left = if loses_power {
            moment.after_power_loss(|| random.random_ratio(kept_of_4, 4))
        } else {
            moment.after_kill()
        };
        let folder = self.server.folder.after_kill().map_err(Failure::from)?;
        let had = self.applied();
        self.server = Instance::open(self.subject, ALONE, left, folder).map_err(|failure| {
            Mismatch::new(
                Diagnosis::StartFails,
                format!("The server failed to restart: {failure}."),
            )
        })?;
        let (applied, index) = (self.applied(), self.server.machine.applied());
        let line = format!(
            "The server had applied {had} entries. After the restart, `applied` returns {applied}."
        );
        if applied > had {
            return Err(Mismatch::new(Diagnosis::WrongApplied, line));
        }
        (self.suspicion, self.reopened) = if self.server.has_files()? {
            (Mismatch::new(Diagnosis::OutsideDisk, line), Some((applied, self.server.state()?)))
        } else {
            // It is one more fresh copy.
            (suspect(Diagnosis::NotDeterministic), None)
        };
        if self.snapshot.as_ref().is_some_and(|snapshot| index < snapshot.index) {
            self.restore(None)?;
        }
        self.catch_up()
    }
}

fn suspect(diagnosis: Diagnosis) -> Mismatch {
    Mismatch { diagnosis, lines: Vec::new(), step: None }
}

/// Looks at the fresh copy, at a step or at the end.
fn observe<S: Checkable>(
    copy: &Instance<S>,
    step: Option<&StepOf<S>>,
    entries: usize,
) -> Result<Expected, Failure> {
    let view = copy.view()?;
    let (state, description) = (canonical_bytes(&*view)?, copy.describe());
    let mut expected = Expected { entries, state, description, ..Expected::default() };
    if let Some(Step::Alone(Event::Install) | Step::QueryDuring(CatchUp::Install, _)) = step {
        expected.snapshot = snapshot_bytes(&*view)?;
    }
    if let Some(Step::Query(_, query) | Step::QueryDuring(_, query)) = step {
        expected.reply = reply::<S>(&copy.reader, query)?;
    }
    if step.is_none() {
        expected.order = view.order();
    }
    Ok(expected)
}
