//! Executes the runs of a check, from small to large, and counts them.

use std::sync::Mutex;
use std::time::Duration;

use raft_cli::quantity::count;

use super::finding::{Examiner, Finding};
use super::history::{Kind, can};
use super::plans::{Features, MANY_CALLS, first_run, long_run};
use super::runner::{Detail, Property, Run, Runner};
use super::script::{MAX_RAFT_STATE, Script};
use super::service::has_tapped_start;
use crate::run::process::side_by_side;
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::options::Options;
use crate::shared::part::Violation;
use crate::shared::verdict::Verdict;

const TIME_FOR_FIRST_RUN: Duration = Duration::from_secs(20);

/// The search stops after this many failing runs that could not be confirmed as violations.
const MAX_SETBACKS: usize = 3;

const LIMITS: &str =
    "These runs use 3 servers. Each covers one interleaving of goroutines and Raft messages.";

#[derive(Clone, Copy, PartialEq)]
enum Task {
    /// All runs with one disrupted call and this number of incidents.
    Family(u32),
    MissingKey,
    LongRun,
    LongAbsence,
    /// Random runs, with seeds from the first number up to the second.
    Random(usize, usize),
}

/// The tasks of a check in order, each with its maximum share of the remaining time, in percent.
const TASKS: [(Task, u32); 10] = [
    (Task::Family(0), 100),
    (Task::MissingKey, 100),
    (Task::LongRun, 100),
    (Task::Family(1), 100),
    (Task::LongAbsence, 100),
    (Task::Random(0, 1000), 30),
    (Task::Family(2), 80),
    (Task::Random(1000, 4000), 50),
    (Task::Family(3), 90),
    (Task::Random(4000, 20_000), 100),
];

/// `HOLDS` requires that this many tasks, from the start of [`TASKS`], are complete.
const NEEDED: usize = 5;

/// The progress of a task.
#[derive(Clone, Copy, Default)]
struct Tally {
    begun: usize,
    ended: usize,
    /// The number of runs in which a step did not have its intended effect.
    missed: usize,
    has_snapshots: bool,
}

/// The result of a check.
pub(super) struct Outcome {
    pub(super) verdict: Verdict,
    pub(super) lines: Vec<String>,
    pub(super) violation: Option<Violation>,
}

impl Outcome {
    pub(super) fn of(verdict: Verdict, line: &str) -> Outcome {
        Outcome { verdict, lines: vec![line.to_owned()], violation: None }
    }

    pub(super) fn cannot_check(cause: &str) -> Outcome {
        Outcome::of(Verdict::Incomplete, &cannot_check(cause))
    }
}

fn cannot_check(cause: &str) -> String {
    format!("No verdict: raftcheck cannot check the service completely:\n{cause}")
}

struct Search<'s> {
    examiner: &'s Examiner<'s>,
    options: &'s Options<'s>,
    features: Features,
    tallies: [Tally; TASKS.len()],
    setbacks: usize,
    doubt: Option<String>,
    found: Option<(Verdict, Violation)>,
}

type Failed = (Script, (Property, String));

/// Checks a service until a generated Go test confirms a violation.
pub(super) fn search(examiner: &Examiner<'_>, options: &Options<'_>) -> Result<Outcome, Error> {
    let deadline = examiner.deadline.renewed(examiner.time_limit);
    let first = Runner::new(examiner.command, Detail::Commands)
        .take(&first_run(), deadline.renewed(TIME_FOR_FIRST_RUN))?;
    let Some(first) = first else {
        return Ok(Outcome::cannot_check("A run without faults did not finish."));
    };
    if let Some(outcome) = unwritten(&first, has_tapped_start(&examiner.folder.sources.files)) {
        return Ok(outcome);
    }
    let features = Features {
        versions: can(&first.events, "versions"),
        restarts: can(&first.events, "restart"),
        snapshots: false,
    };
    let mut search = Search {
        examiner,
        options,
        features,
        tallies: Default::default(),
        setbacks: 0,
        doubt: None,
        found: None,
    };
    if let Some(failure) = first.failure {
        search.examine((first_run(), failure))?;
        search.setbacks = MAX_SETBACKS; // every other run starts with such calls, and would fail too
    }
    let mut per_run = Duration::ZERO;
    for (number, (task, percent)) in TASKS.into_iter().enumerate() {
        let share = deadline.renewed(deadline.left() / 100 * percent);
        let (size, before) = (u32::try_from(search.size(task)).unwrap_or(u32::MAX), share.left());
        // Skip an optional family that will not finish in time: random runs are more useful than a part of it.
        if number >= NEEDED && matches!(task, Task::Family(_)) && per_run * size > before {
            continue;
        }
        while !search.is_over()
            && let Some(failed) = search.work(number, share)?
        {
            search.examine(failed)?;
        }
        search.features.snapshots |= search.tallies[number].has_snapshots;
        if matches!(task, Task::Family(_)) {
            per_run = before.saturating_sub(share.left()) / size;
        }
    }
    Ok(search.outcome(deadline.is_interrupted()))
}

/// Returns an outcome if the fault-free run `first` shows that the service is not implemented, or may not be.
fn unwritten(first: &Run, is_start_tapped: bool) -> Option<Outcome> {
    let (property, text) = first.failure.as_ref()?;
    let not_yet = |line| Some(Outcome::of(Verdict::NotYet, line));
    // The skeleton's `Start` claims to be the leader, but returns the index -1.
    let is_accepted = first.events.iter().any(|it| it.kind == Kind::Started && it.number > 0);
    match property {
        Property::NoPanic => {
            let message = text.lines().next()?.to_lowercase();
            not_yet("The solution panics in unimplemented code.")
                .filter(|_| message.contains("implement") || message.contains("todo"))
        }
        Property::Harness => None,
        _ if !first.has(Kind::Call) => None,
        _ if !first.has(Kind::Leads) => not_yet("The underlying Raft elects no leader."),
        _ if is_accepted || first.has(Kind::Applied) => None,
        _ if is_start_tapped => not_yet("No clerk call adds a command to the log."),
        _ => Some(Outcome::cannot_check(
            "No command is applied, and Start cannot be traced because its signature differs from the course's.",
        )),
    }
}

impl Search<'_> {
    fn size(&self, task: Task) -> usize {
        match task {
            Task::Family(incidents) => self.features.family_size(incidents),
            Task::MissingKey | Task::LongRun => 1,
            Task::LongAbsence => usize::from(self.features.snapshots),
            Task::Random(from, to) => to - from,
        }
    }

    fn is_over(&self) -> bool {
        self.setbacks >= MAX_SETBACKS || matches!(self.found, Some((Verdict::Violated, _)))
    }

    /// Continues a task until it is complete, a run fails, or the deadline passes.
    fn work(&mut self, number: usize, deadline: Deadline<'_>) -> Result<Option<Failed>, Error> {
        let (task, features, command) = (TASKS[number].0, self.features, self.examiner.command);
        (self.options.progress)(&format!("key/value: {}", title(task)));
        let (size, shared) = (self.size(task), Mutex::new((self.tallies[number], None)));
        let lock = || shared.lock().expect("nothing panics while it is held");
        let next = || {
            let (tally, failed) = &mut *lock();
            let place = Some(tally.begun).filter(|it| *it < size && failed.is_none())?;
            tally.begun += 1;
            Some(match task {
                Task::Family(incidents) => features.of_family(incidents, place),
                Task::MissingKey => features.missing_key(),
                Task::LongRun => long_run(),
                Task::LongAbsence => features.long_absence(),
                Task::Random(from, _) => features.random_run(from + place),
            })
        };
        let worker = || {
            let mut runner = Runner::new(command, Detail::Calls);
            while let Some(script) = next()
                && let Some(run) = runner.take(&script, deadline)?
            {
                let (tally, failed) = &mut *lock();
                tally.missed += usize::from(run.has(Kind::Missed));
                tally.has_snapshots |= can(&run.events, "snapshot");
                match run.failure {
                    Some(failure) => _ = failed.get_or_insert((script, failure)),
                    None => tally.ended += 1,
                }
            }
            Ok(())
        };
        side_by_side(self.options.threads, worker)?;
        let failed;
        (self.tallies[number], failed) =
            shared.into_inner().expect("nothing panics while it is held");
        Ok(failed)
    }

    fn examine(&mut self, (script, failure): Failed) -> Result<(), Error> {
        (self.options.progress)("key/value: shrinking and confirming the counterexample");
        self.setbacks += 1;
        match self.examiner.examine(script, failure)? {
            Finding::Shown(Verdict::Violated, violation) => {
                self.found = Some((Verdict::Violated, violation));
            }
            Finding::Shown(verdict, violation) => {
                _ = self.found.get_or_insert((verdict, violation));
            }
            Finding::Doubt(_) if self.examiner.deadline.is_interrupted() => {}
            Finding::Doubt(text) => _ = self.doubt.get_or_insert(text),
        }
        Ok(())
    }

    /// Returns whether all runs of a task have ended. For a family, the steps must also have had their intended effect
    /// in at least half of the runs.
    fn is_complete(&self, number: usize) -> bool {
        let Tally { ended, missed, .. } = self.tallies[number];
        let task = TASKS[number].0;
        ended == self.size(task) && (missed * 2 <= ended || !matches!(task, Task::Family(_)))
    }

    fn outcome(mut self, is_interrupted: bool) -> Outcome {
        if let Some((verdict, violation)) = self.found.take() {
            return Outcome { verdict, lines: Vec::new(), violation: Some(violation) };
        }
        let holds =
            (0..NEEDED).all(|it| self.is_complete(it)) && self.doubt.is_none() && !is_interrupted;
        let mut lines = self.bounds();
        if holds {
            lines.push(LIMITS.to_owned());
        } else if self.doubt.is_none() && !is_interrupted {
            let is_late = (0..NEEDED).any(|it| self.tallies[it].ended < self.size(TASKS[it].0));
            lines.push(if is_late {
                "HOLDS requires all runs with up to 1 incident. Raise --time-limit to let them finish.".to_owned()
            } else {
                cannot_check("In most runs, a call, an election or a snapshot did not complete within 5 s.")
            });
        }
        lines.extend(self.doubt.as_deref().map(cannot_check));
        Outcome {
            verdict: if holds { Verdict::Holds } else { Verdict::Incomplete },
            lines,
            violation: None,
        }
    }

    /// Returns a line of the report for each kind of run that was executed.
    fn bounds(&self) -> Vec<String> {
        let (mut lines, mut random) = (Vec::new(), 0);
        let [ops, fates, kinds] = self.features.choices();
        for (number, (task, _)) in
            TASKS.into_iter().enumerate().filter(|it| self.tallies[it.0].ended > 0)
        {
            let (Tally { ended, missed, .. }, size) = (self.tallies[number], self.size(task));
            let extent = match self.is_complete(number) {
                true => "all",
                false if ended == size => "inconclusive after",
                false => "unfinished after",
            };
            match task {
                Task::Family(incidents) => {
                    let choices = match incidents {
                        0 => format!(" ({ops} operations, {fates} fault cases)"),
                        _ => format!(" ({kinds} kinds)"),
                    };
                    let missed = if missed > 0 {
                        format!("; in {missed} a step had no effect")
                    } else {
                        String::new()
                    };
                    lines.push(format!(
                        "{}{choices}: {extent} {}{missed}",
                        title(task),
                        runs(ended, "run")
                    ));
                }
                Task::MissingKey => lines.push(format!("{}: {}", title(task), runs(ended, "run"))),
                Task::LongRun | Task::LongAbsence => {}
                Task::Random(..) => random += ended,
            }
        }
        if lines.is_empty() {
            return lines;
        }
        lines.push(runs(random, "random run"));
        let has_ended = |task| (0..NEEDED).any(|it| TASKS[it].0 == task && self.is_complete(it));
        let has_long_runs = has_ended(Task::LongRun) && has_ended(Task::LongAbsence);
        if has_long_runs && self.features.snapshots {
            let limit = format!("8 times maxraftstate ({MAX_RAFT_STATE})");
            lines.push(format!("after {MANY_CALLS} calls, the Raft state is within {limit}"));
        } else if has_long_runs {
            lines.push(format!(
                "Snapshots are not yet implemented: no server has one after {MANY_CALLS} calls."
            ));
        }
        if !self.features.restarts {
            lines.push("Restarts are not yet implemented: Raft persists nothing.".to_owned());
        }
        lines
    }
}

fn runs(number: usize, noun: &str) -> String {
    format!("{} {noun}{}", count(number as u64), if number == 1 { "" } else { "s" })
}

fn title(task: Task) -> String {
    match task {
        Task::Family(0) => "one disrupted call".to_owned(),
        Task::Family(1) => "one disrupted call, with 1 incident".to_owned(),
        Task::Family(incidents) => format!("one disrupted call, with {incidents} incidents"),
        Task::MissingKey => "a key that does not exist".to_owned(),
        Task::LongRun | Task::LongAbsence => "a long log".to_owned(),
        Task::Random(..) => "random runs".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::{Kind, Property, Run, Verdict, unwritten};
    use crate::kv::history::Event;

    /// Returns the verdict on a first run with a call and a leader, in which `Start` returns this index.
    fn verdict(failure: (Property, &str), index: i64, is_start_tapped: bool) -> Option<Verdict> {
        let event = |kind| Event { kind, number: index, ..Event::default() };
        let run = Run {
            events: [Kind::Leads, Kind::Call, Kind::Started].map(event).into(),
            calls: Vec::new(),
            failure: Some((failure.0, failure.1.to_owned())),
            conflict: Vec::new(),
        };
        unwritten(&run, is_start_tapped).map(|it| it.verdict)
    }

    #[test]
    fn a_service_is_unwritten_only_if_raft_is_known_to_have_no_command() {
        let failure = (Property::CallsEnd, "");
        assert_eq!(verdict(failure, 1, true), None);
        assert_eq!(verdict(failure, -1, true), Some(Verdict::NotYet));
        assert_eq!(verdict(failure, -1, false), Some(Verdict::Incomplete));
    }

    #[test]
    fn only_the_message_of_a_panic_says_that_a_part_is_not_written() {
        let of = |text| verdict((Property::NoPanic, text), 1, true);
        assert_eq!(of("panic: TODO\n  in Get (server.go:1)"), Some(Verdict::NotYet));
        assert_eq!(of("panic: nil map\n  in waitToDo (server.go:1)"), None);
    }
}
