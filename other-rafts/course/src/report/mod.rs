//! The result of a check, as text and as JSON.
//!
//! | file | content |
//! | --- | --- |
//! | `mod` | [`SolutionReport`]: the verdict of each stage, as text and as JSON |
//! | `results_page` | the HTML page for a whole class |

pub(crate) mod results_page;

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use itertools::Itertools as _;
use raft_cli::quantity::count;
use raft_cli::text::printable_line;
use raft_view::checklist::{Case, Checklist, Skip};
use raft_view::exit_code::Exit;
use serde::Serialize;

use crate::explain::counterexample::Counterexample;
use crate::search::engines::obstacle;
use crate::search::exhaustive::Plan;
use crate::shared::part::{self, GoTest, Part, Violation};
use crate::shared::stage::{Profile, Stage};
use crate::shared::verdict::Verdict;
use crate::shared::wrap::wrap;

const LIMITS: &str = "HOLDS: no property is violated within the bounds of the searches marked \"all\", or in any \
    random run. Only random runs heal the network and check can-recover. Crashes and snapshots are unbounded. \"No \
    late replies\": only the latest RPC of each kind to a peer gets a reply, and only in its term. In all runs, a \
    server's goroutines follow one schedule, and run until they block before its next input or crash.";

const NO_STAGE: &str = "VACUOUS: no stage is implemented yet, so nothing was checked.";

const NOT_THE_STAGE: &str =
    "VACUOUS: a stage that --stage names is not implemented, so it was not checked.";

const GIVEN_UP: &str = "raftcheck cannot check this stage; the cause is below.";

const NOT_TRIED: &str =
    "A run without faults failed before raftcheck could tell whether this stage is implemented.";

/// The result of a check.
#[derive(Debug, Serialize)]
pub struct SolutionReport {
    /// The folder of the solution.
    pub package: String,
    /// All stages, in the order of the lab.
    pub stages: [StageReport; 4],
    /// The run that violates a property of the Raft lab.
    pub finding: Option<Counterexample>,
    /// The key/value lab, or the projects of TinyKV.
    pub(crate) parts: Vec<Part>,
    pub(crate) races: Option<Races>,
    pub(crate) notes: Vec<String>,
    /// The stages that the user has named.
    #[serde(skip)]
    requested: Vec<Stage>,
    interrupted: bool,
    seconds: f64,
}

/// How far a stage was checked.
#[derive(Debug, Serialize)]
pub struct StageReport {
    stage: Stage,
    /// The result.
    pub verdict: Verdict,
    searches: Vec<Searched>,
    pub(crate) random_runs: u64,
    /// A suspected problem that no run confirmed. It prevents the verdict `HOLDS`.
    doubt: Option<String>,
    /// The harness failure that ended the check of this stage.
    cannot_check: Option<String>,
    /// The evidence that the stage is not implemented, or only partly.
    missing: Option<String>,
}

/// The result of one exhaustive search.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Searched {
    #[serde(flatten)]
    plan: Plan,
    complete: bool,
    states: u64,
    seconds: f64,
    /// The reason why the search could not succeed even with more time.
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
        let (states, seconds) = (report.summary.distinct_states, report.summary.seconds);
        Searched { plan, complete: report.holds(), states, seconds, obstacle: obstacle(report) }
    }
}

impl SolutionReport {
    /// Creates the report before any search. `is_whole` says that the probe ran to its end, so `profile` is complete.
    pub(crate) fn new(
        package: &Path,
        profile: &Profile,
        wanted: &[Stage],
        is_whole: bool,
    ) -> SolutionReport {
        let stages = Stage::ALL.map(|stage| {
            let verdict = match (wanted.contains(&stage), profile.has(stage)) {
                (false, _) => Verdict::Skipped,
                (_, false) => Verdict::NotYet,
                _ => Verdict::Incomplete,
            };
            // Persistence can be checked without commands, but the stage is complete only if commands are persisted
            // too.
            let is_missing = !profile.has(stage)
                || (stage == Stage::Crashes && !profile.has(Stage::Replication));
            StageReport {
                stage,
                verdict,
                searches: Vec::new(),
                random_runs: 0,
                doubt: (is_missing && !is_whole).then(|| NOT_TRIED.to_owned()),
                cannot_check: None,
                missing: (is_missing && is_whole).then(|| profile.missing(stage).to_owned()),
            }
        });
        let shifted = format!(
            "Start returns index {} for the first command, as it does if a new leader appends a no-op entry. Raft allows \
             that, but the course's tests expect index 1: MIT's TestBasicAgree fails with any other.",
            profile.first_index
        );
        let remarks = [
            (profile.first_index > 1, shifted.as_str()),
            (
                !profile.shows_log,
                "The log and commitIndex were not recognised among the fields of the Raft struct, so raftcheck \
                 compared applied commands but not logs.",
            ),
            (
                !profile.features.pauses,
                "A server does not respond while it is blocked sending on applyCh, probably because it holds its \
                 lock. That deadlocks as soon as the service calls Raft between two messages. Runs with a slow \
                 service were skipped.",
            ),
        ];
        let notes = remarks
            .iter()
            .filter(|it| it.0 && is_whole && profile.features.commands)
            .map(|it| it.1.to_owned())
            .collect();
        let package = package.display().to_string();
        SolutionReport {
            package,
            stages,
            finding: None,
            parts: Vec::new(),
            races: None,
            notes,
            requested: Vec::new(),
            interrupted: false,
            seconds: 0.0,
        }
    }

    /// Returns the report of a solution whose Raft lab is not checked.
    pub(crate) fn of_parts(package: &Path, parts: Vec<Part>) -> SolutionReport {
        SolutionReport { parts, ..SolutionReport::new(package, &Profile::default(), &[], true) }
    }

    pub(crate) fn stage(&mut self, stage: Stage) -> &mut StageReport {
        &mut self.stages[stage as usize]
    }

    pub(crate) fn is_checked(&self, stage: Stage) -> bool {
        let it = &self.stages[stage as usize];
        it.verdict == Verdict::Incomplete && it.cannot_check.is_none()
    }

    /// Returns whether a stage is being checked, and still lacks the complete search that `HOLDS` requires.
    pub(crate) fn is_open(&self, stage: Stage) -> bool {
        self.is_checked(stage) && !self.stages[stage as usize].is_searched()
    }

    /// Returns whether a search is worth running: no complete search covers it, and it has fewer terms than every
    /// search that did not finish.
    pub(crate) fn wants(&self, plan: Plan) -> bool {
        let adds = |it: &Searched| {
            if it.complete { !it.plan.covers(plan) } else { it.plan.terms > plan.terms }
        };
        self.stages[plan.stage() as usize].searches.iter().all(adds)
    }

    /// Records a search. A complete search with crashes includes all runs without a crash, so it can also count for the
    /// replication stage.
    pub(crate) fn add(&mut self, searched: Searched) {
        let Searched { plan, complete, .. } = searched;
        if complete && plan.crashes && plan.commands > 0 && self.is_open(Stage::Replication) {
            self.stage(Stage::Replication).searches.push(searched.clone());
        }
        self.stage(plan.stage()).searches.push(searched);
    }

    /// Records a doubt, which prevents the verdict `HOLDS` for the stage.
    pub(crate) fn doubt(&mut self, stage: Stage, text: &str) {
        self.stage(stage).doubt.get_or_insert_with(|| text.to_owned());
    }

    /// Marks a stage as impossible to check, together with the later stages, which depend on it. This says nothing
    /// about the solution's correctness.
    pub(crate) fn give_up(&mut self, first: Stage, cause: &str) {
        for it in
            self.stages[first as usize..].iter_mut().filter(|it| it.verdict != Verdict::Skipped)
        {
            it.verdict = Verdict::Incomplete;
            it.cannot_check.get_or_insert_with(|| cause.to_owned());
        }
    }

    /// Returns whether a failure of the harness has kept a stage from being checked.
    pub(crate) fn is_given_up(&self) -> bool {
        self.causes().next().is_some()
    }

    fn causes(&self) -> impl Iterator<Item = &String> {
        let open = self.stages.iter().filter(|it| it.verdict == Verdict::Incomplete);
        open.filter_map(|it| it.cannot_check.as_ref()).dedup()
    }

    /// Gives each stage its verdict.
    pub(crate) fn conclude(mut self, took: Duration, interrupted: bool) -> SolutionReport {
        let worst = self.finding.as_ref().map_or(Verdict::Holds, verdict_of);
        let violated = self.finding.as_ref().map(|it| it.stage);
        let is_stopped = violated.is_some() || self.violations().next().is_some();
        for it in &mut self.stages {
            let is_sure = it.doubt.is_none() && it.cannot_check.is_none();
            let holds = it.is_searched() && is_sure && !interrupted;
            it.verdict = match (it.verdict, violated) {
                (_, Some(stage)) if stage == it.stage => worst,
                // After a failure in an earlier stage, it is unknown whether this stage is implemented.
                (Verdict::Incomplete | Verdict::NotYet, Some(stage)) if stage < it.stage => {
                    Verdict::Stopped
                }
                (Verdict::NotYet, None) if !is_sure => Verdict::Incomplete,
                (Verdict::Incomplete, _) if holds && it.missing.is_some() => Verdict::NotYet,
                (Verdict::Incomplete, _) if holds => Verdict::Holds,
                (Verdict::Incomplete, _) if is_stopped => Verdict::Stopped,
                (verdict, _) => verdict,
            };
        }
        if is_stopped {
            self.notes.clear();
        }
        SolutionReport { interrupted, seconds: took.as_secs_f64(), ..self }
    }

    /// Notes the stages that the user has named. Unlike the others, they fail the check if they are not implemented.
    #[must_use]
    pub fn requesting(self, stages: &[Stage]) -> SolutionReport {
        SolutionReport { requested: stages.to_vec(), ..self }
    }

    /// Returns a case for each stage and part, and one for the race detector.
    pub fn checklist(&self) -> Checklist {
        let stages = self.stages.iter().map(|it| {
            let reason = it.missing.as_deref().unwrap_or(it.verdict.word());
            case(&it.stage.to_string(), it.verdict, self.requested.contains(&it.stage), reason)
        });
        let parts =
            self.parts.iter().map(|it| case("another lab", it.verdict, false, it.verdict.word()));
        let races = self.races.iter().map(|it| {
            Case::of_work("data races", it.found.as_ref().map(|_| Exit::Violated), it.runs > 0)
        });
        stages.chain(parts).chain(races).collect()
    }

    pub(crate) fn violations(&self) -> impl Iterator<Item = &Violation> {
        self.parts.iter().filter_map(|part| part.violation.as_ref())
    }

    /// Returns the failing run as a Go test.
    pub fn test(&self) -> Option<GoTest> {
        let own = self.finding.as_ref().map(|it| GoTest {
            text: it.test.clone(),
            beside: "raft.go".to_owned(),
            command: it.test_command().to_owned(),
        });
        own.or_else(|| self.violations().find_map(|it| it.test.clone()))
    }

    /// Returns the failing run as a log, in the format of the course's lecture on debugging.
    pub fn log(&self) -> Option<&str> {
        let own = self.finding.as_ref().map(|it| it.log.as_str());
        own.or_else(|| self.violations().find_map(|it| it.log.as_deref()))
    }

    /// Returns the name of the violated property.
    pub fn broken(&self) -> Option<String> {
        let race =
            self.races.as_ref().and_then(|it| it.found.as_ref()).map(|_| "no-data-race".to_owned());
        let of_part = self.violations().next().map(|it| it.property.clone());
        self.finding.as_ref().map(Counterexample::property).or(of_part).or(race)
    }

    /// Returns the exit code of a program with this result.
    pub fn exit(&self) -> Exit {
        self.checklist().exit()
    }

    /// Formats the report as text, wrapped to `width` columns.
    pub fn show(&self, width: usize) -> String {
        let mut out = format!("{} ({:.1} s)\n\n", printable_line(&self.package), self.seconds);
        if self.stages.iter().any(|it| it.verdict != Verdict::Skipped) {
            self.stages.iter().for_each(|stage| stage.write(&mut out, width));
        }
        self.parts.iter().for_each(|part| part.write(&mut out, width));
        if let Some(Races { runs, found }) = &self.races {
            let _ = match found {
                Some(text) => {
                    writeln!(out, "{:16}VIOLATED\n{}", "data races", wrap(text, "    ", width))
                }
                None => writeln!(out, "{:16}none in {} random runs", "data races", count(*runs)),
            };
        }
        for cause in self.causes() {
            let text = format!("No verdict: raftcheck cannot check the solution:\n{cause}");
            let _ = writeln!(out, "\n{}", wrap(&text, "", width));
        }
        let endings = [
            (
                self.stages.iter().any(|it| it.verdict == Verdict::Holds)
                    && self.broken().is_none(),
                LIMITS,
            ),
            (
                self.exit() == Exit::Vacuous,
                if self.requested.is_empty() { NO_STAGE } else { NOT_THE_STAGE },
            ),
            (self.interrupted, "The check was interrupted."),
            (
                Stage::ALL.into_iter().any(|it| self.is_checked(it)) && !self.interrupted,
                "INCOMPLETE: no violation was found, but the searches do not rule one out. Raise --time-limit to \
                 search further and make more random runs.",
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
        out.extend(self.finding.as_ref().map(|it| it.show(width)));
        out + &self.violations().map(|it| part::show(&it.explanation, width)).join("")
    }
}

fn case(name: &str, verdict: Verdict, is_requested: bool, reason: &str) -> Case {
    let skip = match verdict {
        Verdict::Holds => return Case::of_work(name, None, true),
        Verdict::Violated => return Case::of_work(name, Some(Exit::Violated), true),
        Verdict::Suspected => Skip::Failed,
        Verdict::Incomplete | Verdict::Stopped => Skip::Unfinished,
        Verdict::NotYet | Verdict::Skipped if is_requested => Skip::NothingToCheck,
        Verdict::NotYet | Verdict::Skipped => Skip::NotRequested,
    };
    Case::skipped(name, skip, reason)
}

fn verdict_of(finding: &Counterexample) -> Verdict {
    if finding.confirmed { Verdict::Violated } else { Verdict::Suspected }
}

impl StageReport {
    /// Returns whether an exhaustive search has finished. A search without commands says nothing about logs, so it
    /// counts only for elections and for a partly implemented stage.
    fn is_searched(&self) -> bool {
        let needs_no_command = self.stage == Stage::Elections || self.missing.is_some();
        self.searches.iter().any(|it| it.complete && (it.plan.commands > 0 || needs_no_command))
    }

    fn write(&self, out: &mut String, width: usize) {
        let runs = count(self.random_runs);
        let rest = match self.verdict {
            Verdict::NotYet => format!(": {}", self.missing.as_deref().unwrap_or("not tried")),
            Verdict::Stopped if self.random_runs > 0 => format!(" after {runs} random runs"),
            _ => String::new(),
        };
        let _ = writeln!(out, "{:16}{}{rest}", self.stage, self.verdict.word());
        if !matches!(self.verdict, Verdict::Holds | Verdict::Incomplete) {
            return;
        }
        if self.cannot_check.is_some() {
            let _ = writeln!(out, "{}", wrap(GIVEN_UP, "    ", width));
            return;
        }
        let searches =
            self.searches.iter().map(|Searched { plan, complete, states, seconds, obstacle }| {
                let extent = match (complete, obstacle) {
                    (true, _) => "all",
                    (_, Some(_)) => "abandoned after",
                    _ => "unfinished after",
                };
                format!("{plan}: {extent} {} states, {seconds:.1} s", count(*states))
            });
        let obstacle = self
            .searches
            .iter()
            .find_map(|it| it.obstacle.as_ref())
            .map(|it| format!("A search was abandoned and proves nothing: {it}."));
        for line in searches
            .chain([format!("{runs} random runs")])
            .chain(obstacle)
            .chain(self.doubt.clone())
        {
            let _ = writeln!(out, "{}", wrap(&line, "    ", width));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Path, Plan, Profile, Searched, SolutionReport, Stage, Verdict};

    /// Returns the verdicts of 3B and 3C after one search with crashes.
    fn of_crashes(accepts_commands: bool, commands: u8, complete: bool) -> [Verdict; 2] {
        let mut profile = Profile::default();
        (profile.features.crashes, profile.features.commands) = (true, accepts_commands);
        let mut report = SolutionReport::new(Path::new(""), &profile, &Stage::ALL, true);
        let plan = Plan::of(Stage::Crashes, 2, commands);
        report.add(Searched { plan, complete, states: 1, seconds: 0.0, obstacle: None });
        let stages = report.conclude(Duration::ZERO, false).stages;
        [stages[1].verdict, stages[2].verdict]
    }

    #[test]
    fn crashes_and_replication_hold_only_by_a_search_with_a_command_that_has_ended() {
        assert_eq!(of_crashes(true, 1, true), [Verdict::Holds; 2]);
        assert_eq!(of_crashes(true, 1, false), [Verdict::Incomplete; 2]);
        assert_eq!(of_crashes(true, 0, true), [Verdict::Incomplete; 2]);
        assert_eq!(of_crashes(false, 0, true), [Verdict::NotYet; 2]);
    }

    /// Returns the exit code for a solution that has only elections, or not even those.
    fn exit_code(elects: bool, requested: &[Stage]) -> u8 {
        let mut report = SolutionReport::new(Path::new(""), &Profile::default(), &Stage::ALL, true);
        for stage in &mut report.stages {
            let holds = elects && stage.stage == Stage::Elections;
            stage.verdict = if holds { Verdict::Holds } else { Verdict::NotYet };
        }
        report.requesting(requested).exit().code()
    }

    #[test]
    fn a_stage_that_is_not_implemented_passes_only_if_nobody_has_named_it() {
        assert_eq!(exit_code(true, &[]), 0);
        assert_eq!(exit_code(true, &[Stage::Elections]), 0);
        assert_eq!(exit_code(true, &[Stage::Elections, Stage::Crashes]), 5);
    }

    #[test]
    fn a_solution_without_any_stage_does_not_pass() {
        assert_eq!(exit_code(false, &[]), 5);
    }

    #[test]
    fn a_first_command_above_index_1_gets_a_note() {
        let has_note = |first_index| {
            let mut profile = Profile::default();
            (profile.features.commands, profile.first_index) = (true, first_index);
            let report = SolutionReport::new(Path::new(""), &profile, &Stage::ALL, true);
            report.notes.iter().any(|it| it.contains("the course's tests expect index 1"))
        };
        assert_eq!([1, 2].map(has_note), [false, true]);
    }

    #[test]
    fn a_stage_that_was_not_tried_does_not_count_as_not_written() {
        let report =
            SolutionReport::new(Path::new(""), &Profile::default(), &[Stage::Snapshots], false);
        assert_eq!(report.conclude(Duration::ZERO, false).stages[3].verdict, Verdict::Incomplete);
    }
}
