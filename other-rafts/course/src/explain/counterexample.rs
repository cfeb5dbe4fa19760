//! A run that violates a property, with its table, its explanation, and its Go test.

#[cfg(test)]
mod tests;

use itertools::Itertools as _;
use raft_cli::text::{printable, printable_line};
use raft_view::table::{Row, table_of_rows};
use serde::Serialize;

use crate::build::build_folder::BuildFolder;
use crate::explain::cause::{Cause, causes};
use crate::explain::look_at::look_at;
use crate::explain::run_table;
use crate::explain::stall::stall;
use crate::explain::test_file::TestFile;
use crate::run::harness::{Detail, Harness, TIME_TO_RECORD};
use crate::run::record::RunRecord;
use crate::run::script::{Script, StepKind};
use crate::search::shrink_script::{NOT_MINIMAL, Shrunk};
use crate::shared::damage::{Damage, Failure, name};
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::exit_cause::{SOLUTION, cause_of_exit, places};
use crate::shared::stage::Stage;
use crate::shared::wrap::wrap;

/// The maximum number of replays to reproduce a failure. A replay can differ because Go's `select` is random.
const ATTEMPTS: usize = 20;

const MISSING_MESSAGES: &str = "A message that does not arrive is lost or delayed.";

const ENTRIES: &str = "The entry 101@2 is command 101 of term 2.";

const SLOW_SERVICE: &str = "The service reads applyCh slowly in this run. The course's tester reads it immediately, \
    so its tests rarely or never produce this run. Raft must tolerate a slow service.";

const RESTARTED_SERVICE: &str = "After a crash, the service has only its snapshot, so Raft must apply the later \
    commands again. The course's tests for this stage do not require that, but the later labs do.";

const CONFIRMED: &str = "Confirmed: as a Go test, this run fails on your unchanged code too. That rules out only \
    raftcheck's instrumentation as the cause. The test uses the same service, network and virtual time as the check, \
    so it does not validate those independently.";

const NOT_CONFIRMED: &str = "Not confirmed: as a Go test, this run did not fail in the same way. It may depend on \
    goroutine scheduling.";

const EXACT_SLEEP: &str = "busy-loops in the test. In virtual time, a sleep ends exactly at its deadline, not after \
    it. Treat reaching the deadline as a timeout too: !now.Before(deadline).";

const HELD_LOCK: &str = "is held during a sleep or a send. Virtual time stops while another goroutine waits for a Go \
    mutex.";

/// A run that violates a property.
#[derive(Debug, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Counterexample {
    pub(crate) stage: Stage,
    #[serde(flatten)]
    failure: Failure,
    servers: usize,
    /// The number of steps. The recovery after the network heals counts as one step.
    steps: usize,
    run: Vec<Row>,
    /// Whether the table omits the end of the run.
    cut: bool,
    /// Whether shrinking stopped early.
    #[serde(skip)]
    may_be_shorter: bool,
    deviation: Option<Cause>,
    /// The final state of a cluster that does not recover.
    stall: Option<String>,
    /// The source locations to look at, each with its statement if that is known.
    look_at: Vec<String>,
    /// The first step that delivers a request later than labrpc ever would.
    late_request: Option<usize>,
    /// Whether a service stops reading `applyCh` in the run.
    slow_service: bool,
    /// Whether the generated test failed in the same way on the unchanged solution.
    pub(crate) confirmed: bool,
    /// The reason why the generated test could not replay the run.
    test_obstacle: Option<String>,
    /// Whether the test could not replay the run because a held lock stopped virtual time.
    #[serde(skip)]
    holds_a_lock: bool,
    #[serde(skip)]
    played: RunRecord,
    /// The shell command that runs the test.
    #[serde(skip)]
    test_command: String,
    /// The run as a Go test.
    #[serde(skip)]
    pub test: String,
    /// The run as a log, in the format of the course's lecture on debugging.
    #[serde(skip)]
    pub log: String,
}

impl Counterexample {
    /// Replays a run to record it, and runs the generated test. Returns `None` if the failure does not reproduce.
    pub(crate) fn of(
        folder: &BuildFolder<'_>,
        harness: &Harness,
        Shrunk { script, is_cut_short }: &Shrunk,
        damage: Damage,
        deadline: Deadline<'_>,
    ) -> Result<Option<Counterexample>, Error> {
        let deadline = deadline.renewed(TIME_TO_RECORD);
        let plays =
            (0..ATTEMPTS).map(|_| harness.fresh().play(script, None, Detail::Records, deadline));
        let told =
            plays.flatten_ok().filter_ok(|it| it.damage() == Some(damage)).next().transpose()?;
        let Some(mut found) = told.and_then(|it| Counterexample::of_record(it, script.servers))
        else {
            return Ok(None);
        };
        found.may_be_shorter = *is_cut_short;
        let BuildFolder { sources, solution, .. } = folder;
        let (package, command) = (solution.name(), printable_line(&sources.layout.test_command()));
        let file = TestFile {
            command: &command,
            package: &sources.package,
            make: &sources.make(""),
            profile: &harness.profile,
            script: &script.with(found.played.folded()),
            actions: found.run.iter().map(|row| row.action.as_str()).collect(),
            failure: &found.failure.text,
        };
        let own = file.text(&format!("course/{package}"));
        found.test = sources.with_glue(&file.text(&format!("{}{package}", sources.layout.prefix)));
        found.test_command = command;
        match folder.test(&own, deadline) {
            Ok(Some(errors)) => found.compare(&errors),
            Ok(None) | Err(Error::Interrupted) => {}
            Err(Error::Build(errors)) => found.test_obstacle = Some(errors),
            Err(error) => return Err(error),
        }
        Ok(Some(found))
    }

    /// Explains a recorded run, without generating its test. Returns `None` if the run did not fail.
    fn of_record(mut played: RunRecord, servers: usize) -> Option<Counterexample> {
        let failure = played.failure.clone()?;
        played.hide_idle_failures();
        let script = Script::empty(servers, 0).with(played.folded());
        let deviation = causes(&played, failure.damage).into_iter().next();
        let marked = deviation.as_ref().map_or(0, |it| it.step);
        let mut run = run_table::rows(&played, script.servers, marked);
        for row in &mut run {
            row.action = printable_line(&row.action);
            row.servers.iter_mut().for_each(|cell| *cell = printable(cell).replace('\t', " "));
            let marks = [(marked, '>'), (played.steps.len(), 'X')];
            row.mark = marks.iter().find(|it| it.0 == row.number).map(|it| it.1);
        }
        Some(Counterexample {
            stage: script.stage(),
            servers: script.servers,
            steps: script.steps.len(),
            cut: run.len() < played.steps.len(),
            late_request: script.late_request().map(|step| step.n),
            slow_service: script.steps.iter().any(|step| step.what == StepKind::Pause),
            stall: (failure.damage == Damage::NoRecovery).then(|| stall(&played)),
            look_at: look_at(&played, failure.damage, deviation.as_ref()),
            log: run_table::log(&played, &run),
            failure,
            run,
            deviation,
            played,
            may_be_shorter: false,
            confirmed: false,
            test_obstacle: None,
            holds_a_lock: false,
            test_command: String::new(),
            test: String::new(),
        })
    }

    /// Compares the output of a failed test with the expected failure. Records whether it confirms the run, and
    /// otherwise why the test could not replay it, if that is known.
    fn compare(&mut self, errors: &str) {
        let damage = self.failure.damage;
        // Only `replay.go` reports a regular test failure. Without one, the process has crashed or exited.
        if !errors.contains("--- FAIL") {
            match cause_of_exit(errors) {
                Failure { damage: Damage::HarnessFailed, text } => self.test_obstacle = Some(text),
                _ => self.confirmed = damage == Damage::Panic,
            }
            return;
        }
        let breaks = |damage| errors.contains(&format!("breaks {}:", name(damage)));
        self.confirmed = breaks(if damage == Damage::BusyLoop { Damage::Deadlock } else { damage });
        if !self.confirmed && breaks(Damage::Deadlock) {
            let runs = places(errors, SOLUTION);
            let held = self.played.recorded().map(|it| &it.1.contended).find(|it| !it.is_empty());
            self.holds_a_lock = runs.is_empty() && held.is_some();
            self.test_obstacle = if runs.is_empty() {
                held.map(|place| format!("The lock acquired in {place} {HELD_LOCK}"))
            } else {
                Some(format!("{runs} {EXACT_SLEEP}"))
            };
        }
    }

    /// Returns the shell command that runs the test from the solution's package directory.
    pub fn test_command(&self) -> &str {
        &self.test_command
    }

    /// Returns an explanation if a failure to recover may be an artefact of the harness. The harness calls `GetState`
    /// before it delivers each message, so a server that holds its lock while it waits for replies receives them too
    /// late.
    pub(crate) fn why_no_verdict(&self) -> Option<String> {
        let held = self.test_obstacle.as_ref().filter(|_| self.holds_a_lock)?;
        (self.failure.damage == Damage::NoRecovery).then(|| {
            format!(
                "{held} Replies wait for that lock too, and may come too late. {}",
                self.failure.text
            )
        })
    }

    pub(crate) fn property(&self) -> String {
        name(self.failure.damage)
    }

    pub(crate) fn show(&self, width: usize) -> String {
        let wrap = |text: &str| wrap(text, "", width);
        let verdict = if self.confirmed { "VIOLATED" } else { "SUSPECTED" };
        let mut parts =
            vec![wrap(&format!("{verdict} {}: {}", self.property(), self.failure.text))];
        parts.extend(self.deviation.as_ref().map(|it| wrap(&it.to_string())));
        parts.extend((!self.look_at.is_empty()).then(|| wrap(&self.look_at.join("\n"))));
        parts.extend(self.stall.as_deref().map(wrap));
        parts.extend(demand(self.failure.damage, &self.played).map(wrap));
        parts.extend(self.may_be_shorter.then(|| wrap(NOT_MINIMAL)));
        if !self.run.is_empty() {
            let names = (0..self.servers).map(|server| format!("S{server}")).collect_vec();
            let table = table_of_rows(&names, &self.run, width);
            let messages = self.played.has_messages().then_some(MISSING_MESSAGES);
            parts.push(wrap(&messages.into_iter().chain([ENTRIES]).join(" ")));
            let rest = if self.cut { "\n        and so on" } else { "" };
            parts.push(format!("{}{rest}", table.trim_end()));
        }
        parts.extend(self.late_request.map(|step| wrap(&format!(
            "The request of step {step} arrives late. labrpc delays a request by 27 ms at most, so the course's tests \
             rarely or never produce this run. Raft must tolerate any delay."
        ))));
        parts.extend(self.slow_service.then(|| wrap(SLOW_SERVICE)));
        if (self.failure.damage, self.stage) == (Damage::AppliedOutOfOrder, Stage::Crashes) {
            parts.push(wrap(RESTARTED_SERVICE));
        }
        parts.push(wrap(&match &self.test_obstacle {
            Some(cause) => format!(
                "Not confirmed: a Go test cannot replay this run on your unchanged code:\n{cause}"
            ),
            None => if self.confirmed { CONFIRMED } else { NOT_CONFIRMED }.to_owned(),
        }));
        format!("\n{}\n", parts.join("\n\n"))
    }
}

/// Returns the requirement of the paper or the lab that the failure violates. A panic violates no particular rule, so
/// the rule about unreliable networks is cited only if the run has network faults.
fn demand(damage: Damage, played: &RunRecord) -> Option<&'static str> {
    Some(match damage {
        Damage::TwoLeaders => "Figure 3, Election Safety: a term has at most one leader.",
        Damage::DifferentCommands => {
            "Figure 3, State Machine Safety: once a server has applied an entry, no server ever applies a different \
             entry at that index."
        }
        Damage::AppliedOutOfOrder => {
            "Figure 2, All Servers: while commitIndex is above lastApplied, a server applies the entry after lastApplied. \
             So a service gets each index once and in order; after a snapshot, it gets the index that follows it."
        }
        Damage::WrongResultOfStart => {
            "The lab requires Start to return the index that the command will have if it is ever committed, the \
             current term, and whether the server is the leader."
        }
        Damage::WrongSnapshot => {
            "Figure 13: a snapshot replaces exactly the entries up to lastIncludedIndex."
        }
        Damage::SnapshotGoesBack => {
            "The lab requires that a snapshot on applyCh only advances the service's state, and never moves it \
             backwards. The course's tests for this stage may not detect this."
        }
        Damage::NoRecovery => {
            "The lab requires that a majority that can communicate elects a leader within five seconds, and agrees on \
             a command within ten. This run fails with each of ten seeds for the random timeouts."
        }
        Damage::Deadlock | Damage::Abandoned => {
            "A reply may never come, and the service may call Raft before it reads applyCh again. So a server must not \
             hold a lock while it waits for either."
        }
        Damage::BusyLoop => {
            "The lab forbids busy-waiting: a waiting loop must sleep, or block on a condition variable or a channel."
        }
        Damage::Panic if played.has_network_fault() => {
            "A server must tolerate lost, delayed and reordered messages."
        }
        Damage::Panic | Damage::HarnessFailed => return None,
    })
}
