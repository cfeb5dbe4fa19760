//! The state machine of one server against a fresh copy.
//!
//! The fresh copy applies each entry by itself, and nothing else happens to it. The server gets all that a node may do
//! to its state machine. Such a run costs a hundredth of one in a cluster, and its steps name the mistake.

use std::sync::Arc;
use std::time::Duration;

use raft_core::{Bytes, Entry, Index, Membership, NodeId, Payload, Term};
use raft_node::SnapshotView;
use raft_testbed::failure::Failure;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::instance::{
    Instance, answer_text, canonical_bytes, command_bytes, reply_text, snapshot_bytes,
};
use super::mismatch::{Cause, Mismatch, catching, wrong_result};
use super::step::{Checkable, Event, Step, StepOf};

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
    reply: String,
}

/// A snapshot that the server has begun or stored.
struct Snapshot {
    index: Index,
    view: Option<Box<dyn SnapshotView>>,
    bytes: Vec<u8>,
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

/// A run that is under way.
struct Trial<'s, S: Checkable> {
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
}

/// Takes the steps of all runs, and returns what each shows. The runs share their pause.
pub(super) fn try_all<S: Checkable>(runs: &[&[StepOf<S>]]) -> Vec<Result<(), Mismatch>> {
    let begin = |steps| catching(|| Trial::<S>::new(steps)?.go_on(StepOf::<S>::is_pause));
    let trials: Vec<_> = runs.iter().copied().map(begin).collect();
    if trials.iter().flatten().any(|trial| trial.taken < trial.steps.len()) {
        std::thread::sleep(PAUSE);
    }
    trials.into_iter().map(|trial| catching(|| trial?.go_on(|_| false)?.end())).collect()
}

impl<'s, S: Checkable> Trial<'s, S> {
    /// Lets the fresh copy take all steps.
    fn new(steps: &'s [StepOf<S>]) -> Result<Trial<'s, S>, Failure> {
        let (mut log, mut answers, mut expected) = (Vec::new(), Vec::new(), Vec::new());
        let mut copy = Instance::<S>::fresh()?;
        for step in steps.iter().map(Some).chain([None]) {
            let (command, payload) = match step {
                Some(Step::Command(_, command)) => {
                    (Some(command), Payload::Command(command_bytes::<S>(command)?))
                }
                Some(Step::Alone(Event::Blank { changes_members: false })) => (None, Payload::Noop),
                Some(Step::Alone(Event::Blank { changes_members: true })) => {
                    (None, Payload::Membership(Arc::new(Membership::of_voters([NodeId(1)].into()))))
                }
                _ => {
                    expected.push(observe(&copy, step, log.len())?);
                    continue;
                }
            };
            log.push(Entry { term: Term(1), payload });
            let answer = copy.apply(&log[log.len() - 1..])?.remove(0);
            command.map(|_| answer_text::<S>(&answer)).transpose()?;
            answers.push(command.map(|command| (command, answer)));
            expected.push(Expected::default());
        }
        drop(copy);
        let suspicion = Mismatch { cause: Cause::NotDeterministic, lines: Vec::new() };
        let server = Instance::fresh()?;
        Ok(Trial { steps, log, answers, expected, taken: 0, snapshot: None, server, suspicion })
    }

    /// Lets the server take the steps before the first at which it has to halt.
    fn go_on(mut self, halts: impl Fn(&StepOf<S>) -> bool) -> Result<Self, Mismatch> {
        while let Some(step) = self.steps.get(self.taken) {
            if halts(step) {
                self.catch_up()?;
                break;
            }
            self.take(step)?;
            self.taken += 1;
        }
        Ok(self)
    }

    fn end(mut self) -> Result<(), Mismatch> {
        self.catch_up()?;
        Ok(self.snapshot.as_mut().map_or(Ok(()), Snapshot::finish)?)
    }

    fn take(&mut self, step: &StepOf<S>) -> Result<(), Mismatch> {
        match step {
            Step::Query(_, query) => {
                self.catch_up()?;
                let reply = reply_text::<S>(&self.server.reader, query)?;
                let wrong = wrong_result(query, &self.expected[self.taken].reply, &reply);
                wrong.map_or(Ok(()), |line| Err(self.mismatch(line)))
            }
            Step::Alone(Event::Apply) => self.catch_up(),
            Step::Alone(Event::Sync) => {
                self.catch_up()?;
                Ok(self.server.machine.sync()?)
            }
            Step::Alone(Event::Snapshot) => {
                self.catch_up()?;
                let (view, description) = (self.server.view()?, self.server.describe());
                let (index, view) = (view.index(), Some(view));
                self.snapshot = Some(Snapshot { index, view, bytes: Vec::new(), description });
                Ok(())
            }
            Step::Alone(Event::Install) => self.install(),
            Step::Alone(Event::Crash { loses_power, chance }) => self.crash(*loses_power, *chance),
            Step::Command(..)
            | Step::Alone(Event::Blank { .. } | Event::Pause)
            | Step::Cluster(_) => Ok(()),
        }
    }

    fn applied(&self) -> usize {
        usize::try_from(self.server.machine.applied().0).unwrap_or(usize::MAX)
    }

    fn mismatch(&self, line: String) -> Mismatch {
        let mut mismatch = self.suspicion.clone();
        mismatch.lines.push(line);
        if !self.suspicion.lines.is_empty() && mismatch.cause == Cause::Snapshot {
            return mismatch;
        }
        let expected = self.expected[self.taken].description.as_deref();
        mismatch.with("At the end", expected, self.server.describe().as_deref())
    }

    /// Has the server apply what it lacks, and compares its answers and its state with those of the fresh copy.
    fn catch_up(&mut self) -> Result<(), Mismatch> {
        let lacking = self.applied()..self.expected[self.taken].entries;
        if !lacking.is_empty() {
            let answers = self.server.apply(&self.log[lacking.clone()])?;
            for (known, answer) in self.answers[lacking].iter().zip(&answers) {
                if let Some((command, expected)) = known.as_ref().filter(|it| it.1 != *answer)
                    && let Some(line) = wrong_result(
                        command,
                        &answer_text::<S>(expected)?,
                        &answer_text::<S>(answer)?,
                    )
                {
                    return Err(self.mismatch(line));
                }
            }
        }
        if canonical_bytes(&*self.server.view()?)? != self.expected[self.taken].state {
            return Err(
                self.mismatch("The state of the server is not that of a fresh copy.".into())
            );
        }
        Ok(())
    }

    fn install(&mut self) -> Result<(), Mismatch> {
        let Expected { entries, snapshot, description, .. } = &self.expected[self.taken];
        // A leader sends a snapshot only to a server that lacks some of it.
        if self.applied() == *entries {
            return Ok(());
        }
        let (bytes, description) = (snapshot.clone(), description.clone());
        self.snapshot =
            Some(Snapshot { index: Index(*entries as u64), view: None, bytes, description });
        self.restore()?;
        self.catch_up()
    }

    fn restore(&mut self) -> Result<(), Mismatch> {
        let Some(Snapshot { index, bytes, description, .. }) = &self.snapshot else {
            return Ok(());
        };
        let restored = self.server.restore(*index, bytes);
        restored.map_err(|failure| Mismatch { cause: Cause::Snapshot, ..failure.into() })?;
        let (suspicion, found) =
            (Mismatch { cause: Cause::Snapshot, lines: Vec::new() }, self.server.describe());
        self.suspicion =
            suspicion.with("After the restore", description.as_deref(), found.as_deref());
        Ok(())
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
        self.server = Instance::open(left, folder).map_err(|failure| {
            Mismatch::new(Cause::Disk, format!("It does not start again: {failure}."))
        })?;
        let (applied, index) = (self.applied(), self.server.machine.applied());
        let line =
            format!("It had applied {had} entries. After the start, `applied` says {applied}.");
        self.suspicion = Mismatch::new(Cause::Disk, line);
        if applied > had {
            return Err(self.suspicion.clone());
        }
        if self.snapshot.as_ref().is_some_and(|snapshot| index < snapshot.index) {
            self.restore()?;
        }
        self.catch_up()
    }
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
    match step {
        Some(Step::Query(_, query)) => expected.reply = reply_text::<S>(&copy.reader, query)?,
        Some(Step::Alone(Event::Install)) => expected.snapshot = snapshot_bytes(&*view)?,
        _ => {}
    }
    Ok(expected)
}
