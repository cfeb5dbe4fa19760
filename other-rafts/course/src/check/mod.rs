//! Checks one solution, from its folder to the report.
//!
//! | file | content |
//! | --- | --- |
//! | `mod` | [`check()`]: builds and probes the solution, then shrinks and confirms each failing run |
//! | `tasks` | the schedule of random runs, fuzzing and exhaustive searches |

mod tasks;

use std::time::{Duration, Instant};

use crate::build::build_folder::{BuildFolder, Built};
use crate::build::go::Go;
use crate::build::solution::{Lab, Solution};
use crate::check::tasks::Tasks;
use crate::explain::counterexample::Counterexample;
use crate::report::{Races, SolutionReport};
use crate::run::harness::Harness;
use crate::shared::damage::{Damage, Failure};
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::options::Options;
use crate::shared::stage::Stage::{self, Elections};
use crate::shared::stage::{Profile, Unfit};
use crate::{kv, tinykv};

const TIME_TO_PROBE: Duration = Duration::from_secs(20);
const TIME_FOR_RACES: Duration = Duration::from_secs(3);

/// The maximum number of failing runs that are replayed as Go tests. A run that depends on goroutine scheduling may
/// pass as a test, and then the search continues.
const MAX_SUSPECTS: usize = 3;

/// Checks a solution until the first violation. Nothing is written into its folder.
///
/// # Errors
///
/// If the solution has no labrpc, or cannot be built or started.
pub fn check(go: &Go, solution: &Solution, options: &Options<'_>) -> Result<SolutionReport, Error> {
    let (began, deadline) = (Instant::now(), Deadline::new(options.time_limit, options.interrupt));
    (options.progress)("building");
    let alone = |parts| {
        let service = kv::package(solution).filter(|_| solution.lab == Lab::KeyValue);
        let report = SolutionReport::of_parts(service.as_ref().unwrap_or(&solution.package), parts);
        Ok(report.conclude(began.elapsed(), deadline.is_interrupted()))
    };
    match solution.lab {
        Lab::TinyKv => return alone(tinykv::check(go, &solution.package, options)?),
        Lab::KeyValue => {
            return alone(Vec::from_iter(kv::check(go, solution, options, options.time_limit)?));
        }
        Lab::Raft => solution.require_labrpc()?,
    }
    let folder = BuildFolder::new(go, solution, options.memory_limit, deadline)?;
    let (command, note) = match folder.explorer(deadline)? {
        Built::Program(command, note) => (command, note),
        Built::Nothing(cause) => {
            let mut report =
                SolutionReport::new(&solution.package, &Profile::default(), options.stages, false);
            report.give_up(Elections, &cause);
            return Ok(report.conclude(began.elapsed(), false));
        }
    };
    let (harness, mut report) = begin(&folder, &command, options.stages, deadline)?;
    report.notes.extend(note.map(str::to_owned));
    if options.race && harness.profile.obstacle.as_ref().is_none_or(|it| it.stage > Elections) {
        (options.progress)("data races");
        let detector = Harness::new(&folder.race_detector(deadline)?, &harness.profile);
        report.races = Some(races(detector, deadline.renewed(TIME_FOR_RACES))?);
    }
    let mut tasks = Tasks::new(go, solution, options, harness, report);
    for _ in 0..MAX_SUSPECTS {
        let Some((script, damage)) = tasks.find()? else { break };
        (options.progress)("shrinking the counterexample");
        let shrunk = tasks.shortest(&script, damage)?;
        (options.progress)("confirming the counterexample");
        match Counterexample::of(&folder, &tasks.harness, &shrunk, damage, deadline)? {
            Some(finding) if finding.confirmed => {
                tasks.report.finding = Some(finding);
                break;
            }
            Some(suspect) => match suspect.why_no_verdict() {
                Some(cause) => tasks.report.give_up(shrunk.script.stage(), &cause),
                None => _ = tasks.report.finding.get_or_insert(suspect),
            },
            None => tasks.report.doubt(
                shrunk.script.stage(),
                "A run violated a property, but the violation did not reproduce on replay.",
            ),
        }
    }
    if tasks.report.parts.is_empty() && options.stages == Stage::ALL {
        tasks.report.parts.extend(kv::stopped(solution));
    }
    Ok(tasks.report.conclude(began.elapsed(), deadline.is_interrupted()))
}

/// Probes which stages a solution implements, and starts a report that marks the stages that cannot be checked.
fn begin(
    folder: &BuildFolder<'_>,
    command: &str,
    stages: &[Stage],
    deadline: Deadline<'_>,
) -> Result<(Harness, SolutionReport), Error> {
    let (harness, failure) = if folder.sources.has_timers() {
        Harness::probe(command, folder.sources.unasked, deadline.renewed(TIME_TO_PROBE))?
    } else {
        (Harness::new(command, &Profile::default()), None)
    };
    let profile = &harness.profile;
    let mut report =
        SolutionReport::new(&folder.solution.package, profile, stages, failure.is_none());
    if let Some(Unfit { stage, text }) = &profile.obstacle {
        report.give_up(*stage, text);
    } else if let Some(shared) = profile.shared_goroutine().filter(|_| !profile.has(Elections)) {
        report.give_up(Elections, &format!("A server sends no RPC within five seconds. {shared}"));
    } else if let Some(Failure { damage: Damage::HarnessFailed, text }) = &failure {
        report.give_up(
            Stage::ALL.into_iter().rfind(|it| profile.has(*it)).unwrap_or(Elections),
            text,
        );
    } else if let Some(Failure { text, .. }) = failure.filter(|it| !it.text.is_empty()) {
        report.notes.push(format!("In a run without faults: {text}"));
    }
    Ok((harness, report))
}

fn races(mut detector: Harness, deadline: Deadline<'_>) -> Result<Races, Error> {
    let mut runs = 0;
    while let Some(played) = detector.race(deadline)? {
        match played.failure {
            Some(it) if it.damage != Damage::HarnessFailed && it.text.contains("DATA RACE") => {
                return Ok(Races { runs, found: Some(it.text) });
            }
            Some(_) => {} // the stages explain other failures
            None => runs += 1,
        }
    }
    Ok(Races { runs, found: None })
}
