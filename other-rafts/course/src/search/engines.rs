//! Runs the fuzzer or an exhaustive search on a driver until a deadline. The Raft lab and TinyKV both use this.

use itertools::Itertools as _;
use raft_driver::{
    Bounds, Control, Driver, DriverError, Obstacle, PropertySet, Report, StopReason, Verdict,
    check_with,
};
use raft_hunt::{Finding, Method, hunt_with};
use raft_support::watchdog::watched;

use crate::shared::deadline::{Deadline, POLL_INTERVAL};

/// The maximum number of fields that a message lists.
const MAX_FIELDS: usize = 4;

/// The result of fuzzing.
#[derive(Default)]
pub(crate) struct Hunted {
    pub(crate) runs: u64,
    /// The reason why fuzzing stopped early.
    pub(crate) failure: Option<String>,
}

/// Fuzzes with long random runs until the deadline, or until `is_enough` accepts a finding.
pub(crate) fn hunt(
    driver: &dyn Driver,
    options: &raft_hunt::Options,
    deadline: Deadline<'_>,
    is_enough: &(dyn Fn(&Finding) -> bool + Sync),
) -> Hunted {
    let (control, mut options) = (Control::default(), options.clone());
    (options.time, options.method) = (deadline.left(), Method::LongRuns);
    // Many safe solutions let a commit index or a match index decrease.
    options.known.extend(["monotonic", "next-above-match"].map(str::to_owned));
    // The labs' tests retry a command until all servers have it, so recovery may depend on new commands.
    options.quiet_recovery = false;
    let stop_if = |is_due: bool| _ = is_due.then(|| control.stop(StopReason::Interrupted));
    let listener = |finding: &Finding| stop_if(is_enough(finding));
    let look = || stop_if(deadline.is_interrupted());
    match watched(POLL_INTERVAL, look, || hunt_with(driver, &options, &control, &listener)) {
        Ok(report) => {
            Hunted { runs: report.reach.runs, failure: report.error.as_ref().map(in_words) }
        }
        Err(raft_hunt::Error::Driver(error)) => Hunted { runs: 0, failure: Some(in_words(&error)) },
        Err(error) => Hunted { runs: 0, failure: Some(error.to_string()) },
    }
}

/// Searches exhaustively until the state space is covered, a violation is found, or the deadline passes.
pub(crate) fn search(
    driver: &dyn Driver,
    bounds: &Bounds,
    except: PropertySet,
    threads: usize,
    deadline: Deadline<'_>,
) -> Report {
    let options = raft_driver::Options { threads, except, ..raft_driver::Options::default() };
    let control = Control::default();
    let look = || _ = deadline.is_over().then(|| control.stop(StopReason::TimeLimit));
    let report = watched(POLL_INTERVAL, look, || check_with(driver, bounds, &options, &control));
    report.expect("the bounds are valid, and there are no checkpoints")
}

/// Returns the reason why a search could not succeed even with more time, if there is one.
pub(crate) fn obstacle(report: &Report) -> Option<String> {
    Some(match &report.obstacle {
        Some(Obstacle::Grows(growth)) => {
            format!("{} takes an unbounded number of values", growth.field)
        }
        Some(Obstacle::Forgotten(it)) => format!(
            "at `{}`, two servers with identical fields diverge in: {}. The cause is a timer, a variable outside \
             those fields, or map iteration order",
            it.input,
            fields(it.differences.iter().map(|it| it.field.as_str()))
        ),
        Some(Obstacle::Driver(error)) => in_words(error),
        None if report.summary.verdict == Verdict::Vacuous => {
            "an action that the bounds allow, such as an election or a command, never has an effect"
                .to_owned()
        }
        None => return None,
    })
}

fn in_words(error: &DriverError) -> String {
    match &error.differing_fields.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => {
            error.problem.lines().next().unwrap_or_default().replace("the driver", "the solution")
        }
        differing => format!(
            "the same inputs give a server different values of: {}. Go randomises select and map iteration order",
            fields(differing.iter().copied())
        ),
    }
}

/// Lists field names, with the solution's own fields before the fields that the harness adds.
fn fields<'f>(all: impl Iterator<Item = &'f str>) -> String {
    let own_first = all.sorted_by_key(|it| !it.starts_with("rf."));
    own_first.map(|it| it.trim_start_matches("rf.")).take(MAX_FIELDS).join(", ")
}
