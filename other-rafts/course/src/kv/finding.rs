//! Turns a failing run into a reported violation: shrinks the run, explains it, and confirms it with a Go test.

use std::time::Duration;

use itertools::Itertools as _;
use raft_cli::text::printable_line;
use raft_support::shrink::delta_debug;

use super::diagnosis::Evidence;
use super::history::Call;
use super::runner::{Detail, Property, Run, Runner, exit_of};
use super::script::{Action, NO_SNAPSHOTS, Script};
use super::service::{IN_TESTS, RENAMED};
use super::time_line;
use crate::build::build_folder::BuildFolder;
use crate::explain::test_file::Frame;
use crate::search::shrink_script::NOT_MINIMAL;
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::exit_cause::cause_of_exit;
use crate::shared::part::{Block, GoTest, Violation};
use crate::shared::verdict::Verdict;

/// The minimum time for shrinking, which otherwise gets a tenth of the time limit.
const TIME_TO_SHRINK: Duration = Duration::from_secs(4);
const TIME_TO_RECORD: Duration = Duration::from_secs(5);

/// The time limit for a generated test. A test that falls back to real time takes as long as the simulated run.
const LONGEST_TEST: Duration = Duration::from_secs(30);

/// How many times a test must fail to confirm a run. A slow test is not repeated after [`TIME_TO_REPEAT`].
const FAILURES: usize = 3;
const TIME_TO_REPEAT: Duration = Duration::from_secs(2);

/// The maximum number of replays to record a failure. A replay can differ because Go's `select` is random.
const ATTEMPTS: u64 = 30;

/// The number of seeds with which a shorter run is tried.
const SEEDS: u64 = 4;

const CONFIRMED: &str = "Confirmed: as a Go test, this run fails on your unchanged code too. --write-log FILE writes \
    its requests, replies and commands.";

const NOT_CONFIRMED: &str = "Not confirmed: as a Go test, this run did not fail in the same way each time. It may \
    depend on goroutine scheduling, or be too long for a test that falls back to real time.";

/// The result of examining a run that failed once.
pub(super) enum Finding {
    /// A violation to report, with the verdict `VIOLATED` or `SUSPECTED`.
    Shown(Verdict, Violation),
    /// The reason why the failure proves nothing about the solution.
    Doubt(String),
}

/// Examines the failing runs of a built service.
pub(super) struct Examiner<'e> {
    pub(super) folder: &'e BuildFolder<'e>,
    /// The shell command that starts the harness.
    pub(super) command: &'e str,
    /// Used only for its interrupt: the time for explaining a run is not part of the time limit.
    pub(super) deadline: Deadline<'e>,
    /// The time limit for searching the service.
    pub(super) time_limit: Duration,
}

impl Examiner<'_> {
    pub(super) fn examine(
        &self,
        script: Script,
        (property, text): (Property, String),
    ) -> Result<Finding, Error> {
        if property == Property::Harness {
            return Ok(Finding::Doubt(text));
        }
        let shrinking = self.deadline.renewed(TIME_TO_SHRINK.max(self.time_limit / 10));
        let (script, needs_snapshots) = self.shrink(script, property, shrinking)?;
        let is_cut_short = shrinking.is_over();
        let Some((script, run, is_tapped)) = self.record(&script, property)? else {
            let name = property.name();
            return Ok(Finding::Doubt(format!(
                "A run violated {name}, but the violation did not reproduce on replay."
            )));
        };
        let text = match run.failure.clone().unwrap_or((property, text)) {
            // Only the recorded run captures the solution's final output, which may reveal a harness failure.
            (Property::Harness, text) => return Ok(Finding::Doubt(text)),
            (Property::Linearizable, _) => impossible(&run.conflict),
            (_, text) => text.replace(RENAMED, ""),
        };
        let (layout, name) = (&self.folder.sources.layout, self.folder.solution.name());
        let command = printable_line(&layout.test_command());
        let file = |import: &str| self.test_file(&script, &text, &command, import);
        let (verdict, confirmation) = self.confirm(&file(&format!("course/{name}")), property)?;
        let evidence = Evidence { run: &run, is_tapped, needs_snapshots };
        let mut explanation =
            vec![Block::Text(format!("{} {}: {text}", verdict.word(), property.name()))];
        explanation.extend(is_cut_short.then(|| Block::Text(NOT_MINIMAL.to_owned())));
        let drawing = time_line::draw(&run);
        explanation.extend((!drawing.is_empty()).then_some(Block::Drawing(drawing)));
        explanation.push(Block::Text(evidence.diagnosis(property).replace(RENAMED, "")));
        explanation.push(Block::Text(confirmation));
        let go_test = GoTest {
            text: self.folder.sources.with_glue(&file(&format!("{}{name}", layout.prefix))),
            beside: format!("{name}/server.go"),
            command,
        };
        let (property, log) = (property.name().to_owned(), Some(time_line::log(&run)));
        Ok(Finding::Shown(verdict, Violation { property, explanation, test: Some(go_test), log }))
    }

    /// Removes everything that the failure does not need. A shorter run is accepted only if it fails twice, to keep the
    /// failure reproducible. Also returns whether the run was tried without snapshots and then passed.
    fn shrink(
        &self,
        mut best: Script,
        property: Property,
        deadline: Deadline<'_>,
    ) -> Result<(Script, bool), Error> {
        let mut runner = Runner::new(self.command, Detail::Calls);
        let mut adopt = |best: &mut Script, shorter: Script| -> Result<bool, Error> {
            for seed in shorter.seed..shorter.seed + SEEDS {
                let script = Script { seed, ..shorter.clone() };
                let mut fails = || {
                    Ok(runner.take(&script, deadline)?.and_then(|it| it.broken()) == Some(property))
                };
                if script != *best && fails()? && fails()? {
                    *best = script;
                    return Ok(true);
                }
            }
            Ok(false)
        };
        if best.servers > 3 {
            let fewer = Script { servers: 3, ..best.clone() };
            adopt(&mut best, fewer)?;
        }
        let mut needs_snapshots = false;
        if best.maxraftstate != NO_SNAPSHOTS {
            let mut without = Script { maxraftstate: NO_SNAPSHOTS, ..best.clone() };
            without.steps.retain(|it| it.action != Action::Snapshot);
            needs_snapshots = !adopt(&mut best, without)? && !deadline.is_over();
        }
        // A long log usually matters only because it causes snapshots, so try explicit snapshot steps instead.
        while let Some(place) =
            best.steps.iter().position(|it| it.action == Action::Grow && it.n > 1)
        {
            let (mut filled, mut fewer) = (best.clone(), best.clone());
            filled.steps.splice(place..=place, [Action::Snapshot.step(); 3]);
            fewer.steps[place].n /= 2;
            if !adopt(&mut best, filled)? && !adopt(&mut best, fewer)? {
                break;
            }
        }
        delta_debug(best.steps.len(), |range| {
            let mut shorter = best.clone();
            shorter.steps.drain(range);
            Ok::<_, Error>(adopt(&mut best, shorter)?.then_some(best.steps.len()))
        })?;
        Ok((best, needs_snapshots))
    }

    /// Replays a run in new processes until it fails again, if possible with `Start` and `applyCh` traced. The returned
    /// flag says whether they were traced.
    fn record(
        &self,
        script: &Script,
        property: Property,
    ) -> Result<Option<(Script, Run, bool)>, Error> {
        for detail in [Detail::Commands, Detail::Requests] {
            let deadline = self.deadline.renewed(TIME_TO_RECORD);
            for attempt in 0..ATTEMPTS {
                let script = Script { seed: script.seed + attempt / SEEDS, ..script.clone() };
                let Some(run) = Runner::new(self.command, detail).take(&script, deadline)? else {
                    break;
                };
                let is_ours =
                    property == Property::NoPanic && run.broken() == Some(Property::Harness);
                if run.broken() == Some(property) || is_ours {
                    return Ok(Some((script, run, detail == Detail::Commands)));
                }
            }
        }
        Ok(None)
    }

    /// Runs a test on the unchanged solution. Returns the verdict, and the paragraph that gives the reason.
    fn confirm(&self, test: &str, property: Property) -> Result<(Verdict, String), Error> {
        let suspected = |text: &str| Ok((Verdict::Suspected, text.to_owned()));
        let obstacle = |cause: &str| {
            suspected(&format!(
                "Not confirmed: a Go test cannot replay this run on your unchanged code:\n{cause}"
            ))
        };
        let program = match self.folder.build_test(test, self.deadline) {
            Err(Error::Build(errors)) => return obstacle(&errors),
            Err(Error::Interrupted) => {
                return suspected("Not confirmed: the check was interrupted.");
            }
            built => built?,
        };
        let repeating = self.deadline.renewed(TIME_TO_REPEAT);
        for _ in (0..FAILURES).take_while(|number| *number == 0 || !repeating.left().is_zero()) {
            let Some(errors) =
                self.folder.run_test(&program, self.deadline.renewed(LONGEST_TEST))?
            else {
                return suspected(NOT_CONFIRMED);
            };
            // Only `replay.go` reports a regular test failure. Without one, the process has crashed or exited.
            let is_same = match exit_of(cause_of_exit(&errors)) {
                _ if errors.contains("the run breaks ") => {
                    errors.contains(&format!("breaks {}:", property.name()))
                }
                (Property::Harness, cause) => return obstacle(&cause),
                (broken, _) => broken == property,
            };
            if !is_same {
                return suspected(NOT_CONFIRMED);
            }
        }
        Ok((Verdict::Violated, CONFIRMED.to_owned()))
    }

    /// Returns the Go test for the service at the path `import`. The test is in a separate package, so its names cannot
    /// clash with the solution's.
    fn test_file(&self, script: &Script, failure: &str, command: &str, import: &str) -> String {
        let (package, script) = (&self.folder.sources.package, script.literal());
        let beside = "the server.go of the key/value service";
        let body = format!(
            "\tReplay(t, Service{{underTest.StartKVServer, underTest.MakeClerk}}, {script})"
        );
        Frame { beside, command, package, import, failure }
            .around(&body, IN_TESTS.into_iter().flatten())
    }
}

/// Describes the result that no linearization of the calls explains.
fn impossible(conflict: &[Call]) -> String {
    let Some((last, others)) = conflict.split_last() else { return String::new() };
    let answer = last.answer().iter().join("");
    let given = if others.is_empty() { "" } else { " together with those marked !" };
    format!("{last} returns {answer}. No order of the calls explains the result marked X{given}.")
}
