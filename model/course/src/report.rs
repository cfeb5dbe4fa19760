//! The result of a check, for people and for programs.

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use raft_checker::exit_code::Exit;
use raft_cli::quantity::count;
use raft_driver::Obstacle;
use serde::Serialize;

use crate::finding::Finding;
use crate::search::Plan;
use crate::stage::{Profile, Stage};
use crate::text::wrap;

const LIMITS: &str = "HOLDS: no run within the bounds of a line that says \"all\" breaks a property, and no random run \
    did. Crashes and snapshots have no bound. \"No late replies\": only the newest call of each kind to a peer gets a \
    reply, and only in its term. Everywhere, a server's goroutines run in one order, and come to rest before its next \
    input or crash.";

/// The result of a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// A search has come to its end, and nothing is broken.
    Holds,
    /// A run breaks a property.
    Violated,
    /// A run breaks a property in the explorer, but not as a test of the unchanged solution.
    Suspected,
    /// No search has come to its end, or there is a doubt.
    Incomplete,
    /// The check has ended at a violation in another stage.
    Stopped,
    /// The stage is not written.
    NotYet,
    /// The stage was not asked for.
    Skipped,
}

impl Verdict {
    /// Returns the verdict as a report has it.
    pub fn word(self) -> &'static str {
        match self {
            Verdict::Holds => "HOLDS",
            Verdict::Violated => "VIOLATED",
            Verdict::Suspected => "SUSPECTED",
            Verdict::Incomplete => "INCOMPLETE",
            Verdict::Stopped => "stopped",
            Verdict::NotYet => "not yet",
            Verdict::Skipped => "skipped",
        }
    }
}

/// The result of a check.
#[derive(Debug, Serialize)]
pub struct Report {
    package: String,
    /// All stages, in the order of the lab.
    pub stages: [StageReport; 4],
    /// The run that breaks a property.
    pub finding: Option<Finding>,
    pub(crate) races: Option<Races>,
    pub(crate) notes: Vec<String>,
    interrupted: bool,
    seconds: f64,
}

/// How far a stage was checked.
#[derive(Debug, Serialize)]
pub struct StageReport {
    stage: Stage,
    /// The result.
    pub verdict: Verdict,
    pub(crate) searches: Vec<Searched>,
    pub(crate) random_runs: u64,
    /// What was seen, and could not be shown by a run.
    doubt: Option<String>,
}

/// How far a search came.
#[derive(Debug, Serialize)]
pub(crate) struct Searched {
    #[serde(flatten)]
    plan: Plan,
    complete: bool,
    states: u64,
    seconds: f64,
    /// The reason why more time would not help.
    obstacle: Option<String>,
}

/// The result of the race detector.
#[derive(Debug, Serialize)]
pub(crate) struct Races {
    pub(crate) runs: u64,
    pub(crate) found: Option<String>,
}

impl Searched {
    pub(crate) fn of(plan: Plan, report: &raft_driver::Report) -> Searched {
        let obstacle = match &report.obstacle {
            Some(Obstacle::Grows(growth)) => {
                Some(format!("{} gets new values without end", growth.field))
            }
            Some(Obstacle::Forgotten(it)) => {
                let input = kind_of_input(&it.input);
                Some(format!(
                    "at {input}, the time or a local variable decides more than the fields of Raft show"
                ))
            }
            Some(Obstacle::Driver(error)) if error.problem.contains("deterministic") => {
                Some("a server does different things after the same inputs".to_owned())
            }
            Some(Obstacle::Driver(error)) => error.problem.lines().next().map(str::to_owned),
            None if report.summary.verdict == raft_driver::Verdict::Vacuous => Some(
                "no leader is elected, or no command is applied, within these bounds".to_owned(),
            ),
            None => None,
        };
        let (states, seconds) = (report.summary.distinct_states, report.summary.seconds);
        Searched { plan, complete: report.holds(), states, seconds, obstacle }
    }
}

/// Returns the lab's words for an input that a search has described.
fn kind_of_input(description: &str) -> &str {
    let head = description.split(" {").next().unwrap_or_default();
    match head.rsplit(' ').next().unwrap_or_default() {
        _ if head.contains("client:") => "Start",
        _ if head.contains("fails:") => "a call that fails",
        "timeout" => "an election timeout",
        "heartbeat" => "a heartbeat",
        message => message,
    }
}

impl Report {
    pub(crate) fn new(package: &Path, profile: &Profile, wanted: &[Stage]) -> Report {
        let stages = Stage::ALL.map(|stage| {
            let verdict = match (wanted.contains(&stage), profile.has(stage)) {
                (false, _) => Verdict::Skipped,
                (_, false) => Verdict::NotYet,
                _ => Verdict::Incomplete,
            };
            StageReport { stage, verdict, searches: Vec::new(), random_runs: 0, doubt: None }
        });
        let remarks = [
            (
                !profile.shows_log,
                "The log and commitIndex were not recognised among the fields of Raft. So what is applied \
              was compared, but not the logs.",
            ),
            (
                !profile.features.pauses,
                "A server does not answer while it waits to send on applyCh, probably because it holds \
              its lock. That is a deadlock as soon as the service calls Raft between two messages. No run had a slow service.",
            ),
        ];
        let notes = remarks
            .iter()
            .filter(|it| it.0 && profile.features.commands)
            .map(|it| it.1.to_owned())
            .collect();
        let package = package.display().to_string();
        Report {
            package,
            stages,
            finding: None,
            races: None,
            notes,
            interrupted: false,
            seconds: 0.0,
        }
    }

    pub(crate) fn stage(&mut self, stage: Stage) -> &mut StageReport {
        &mut self.stages[stage as usize]
    }

    pub(crate) fn is_checked(&self, stage: Stage) -> bool {
        self.stages[stage as usize].verdict == Verdict::Incomplete
    }

    /// Returns whether a stage is checked, and none of its searches has come to its end.
    pub(crate) fn is_open(&self, stage: Stage) -> bool {
        self.is_checked(stage) && !self.stages[stage as usize].searches.iter().any(|it| it.complete)
    }

    /// Returns whether an ended search of the same stage has had all runs of this one.
    pub(crate) fn has_covered(&self, plan: Plan) -> bool {
        self.stages[plan.stage() as usize]
            .searches
            .iter()
            .any(|it| it.complete && it.plan.covers(plan))
    }

    /// Keeps a stage from holding.
    pub(crate) fn doubt(&mut self, stage: Stage, text: &str) {
        self.stage(stage).doubt.get_or_insert_with(|| text.to_owned());
    }

    /// Gives each stage its verdict.
    pub(crate) fn conclude(mut self, took: Duration, interrupted: bool) -> Report {
        let worst = self.finding.as_ref().map_or(Verdict::Holds, verdict_of);
        let violated = self.finding.as_ref().map(|it| it.stage);
        for it in &mut self.stages {
            let holds =
                it.searches.iter().any(|it| it.complete) && it.doubt.is_none() && !interrupted;
            it.verdict = match (it.verdict, violated) {
                (_, Some(stage)) if stage == it.stage => worst,
                // A solution that fails early cannot show whether the rest is written.
                (Verdict::Incomplete | Verdict::NotYet, Some(stage)) if stage < it.stage => {
                    Verdict::Stopped
                }
                (Verdict::Incomplete, _) if holds => Verdict::Holds,
                (Verdict::Incomplete, Some(_)) => Verdict::Stopped,
                (verdict, _) => verdict,
            };
        }
        if violated.is_some() {
            self.notes.clear();
        }
        Report { interrupted, seconds: took.as_secs_f64(), ..self }
    }

    fn has(&self, verdict: Verdict) -> bool {
        self.stages.iter().any(|it| it.verdict == verdict)
    }

    /// Returns the name of the property that is broken.
    pub fn broken(&self) -> Option<String> {
        let race =
            self.races.as_ref().and_then(|it| it.found.as_ref()).map(|_| "no-data-race".to_owned());
        self.finding.as_ref().map(Finding::property).or(race)
    }

    /// Returns the exit code of a program with this result.
    pub fn exit(&self) -> Exit {
        if self.has(Verdict::Violated) || self.races.as_ref().is_some_and(|it| it.found.is_some()) {
            Exit::Violated
        } else if self.has(Verdict::Incomplete)
            || self.has(Verdict::Suspected)
            || self.races.as_ref().is_some_and(|it| it.runs == 0)
        {
            Exit::Incomplete
        } else {
            Exit::Fine
        }
    }

    /// Returns the report for people.
    pub fn show(&self, width: usize) -> String {
        let mut out = format!("{} ({:.1} s)\n\n", self.package, self.seconds);
        self.stages.iter().for_each(|stage| stage.write(&mut out, width));
        if let Some(Races { runs, found }) = &self.races {
            let _ = match found {
                Some(text) => {
                    writeln!(out, "{:16}VIOLATED\n{}", "data races", wrap(text, "    ", width))
                }
                None => writeln!(out, "{:16}none in {} random runs", "data races", count(*runs)),
            };
        }
        let endings = [
            (self.has(Verdict::Holds) && self.finding.is_none(), LIMITS),
            (self.interrupted, "The check was interrupted."),
            (
                self.has(Verdict::Incomplete) && !self.interrupted,
                "INCOMPLETE: no run was found that breaks a property, but the \
             searches do not rule one out. A longer --time-limit lets them go further, and takes more random runs.",
            ),
        ];
        for text in self
            .notes
            .iter()
            .map(String::as_str)
            .chain(endings.iter().filter(|it| it.0).map(|it| it.1))
        {
            let _ = writeln!(out, "\n{}", wrap(text, "", width));
        }
        out + &self.finding.as_ref().map(|it| it.show(width)).unwrap_or_default()
    }
}

fn verdict_of(finding: &Finding) -> Verdict {
    if finding.confirmed { Verdict::Violated } else { Verdict::Suspected }
}

impl StageReport {
    fn write(&self, out: &mut String, width: usize) {
        let runs = count(self.random_runs);
        let rest = match self.verdict {
            Verdict::NotYet => format!(": {}", self.stage.missing()),
            Verdict::Stopped if self.random_runs > 0 => format!(" after {runs} random runs"),
            _ => String::new(),
        };
        let _ = writeln!(out, "{:16}{}{rest}", self.stage, self.verdict.word());
        if !matches!(self.verdict, Verdict::Holds | Verdict::Incomplete) {
            return;
        }
        let searches =
            self.searches.iter().map(|Searched { plan, complete, states, seconds, obstacle }| {
                let extent = match (complete, obstacle) {
                    (true, _) => "all",
                    (_, Some(_)) => "given up after",
                    _ => "not ended after",
                };
                format!("{plan}: {extent} {} states, {seconds:.1} s", count(*states))
            });
        let obstacle = self
            .searches
            .iter()
            .find_map(|it| it.obstacle.as_ref())
            .map(|it| format!("A search that was given up proves nothing: {it}."));
        for line in searches
            .chain([format!("{runs} random runs")])
            .chain(obstacle)
            .chain(self.doubt.clone())
        {
            let _ = writeln!(out, "{}", wrap(&line, "    ", width));
        }
    }
}
