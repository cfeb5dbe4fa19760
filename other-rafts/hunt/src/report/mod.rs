//! The results of a hunt and of a replay. Invariant: the printed verdict and the exit code both come from [`Report::exit`].

mod display;

use std::time::Duration;

use raft_driver::{About, Bounds, DriverError, Property, Run};
use raft_support::shard::Shard;
use raft_view::checklist::{Case, Checklist, Skip};
use raft_view::exit_code::Exit;

use crate::cluster::Feature;
use crate::coverage::Reach;
use crate::fuzz_target::Tally;
use crate::shrink::Finding;

/// A hunt with fewer random steps is reported as incomplete: it may miss even a vote that is not persisted.
pub(crate) const MIN_STEPS: u64 = 50_000;

const FINISHED: &str = "the hunt finished";

/// The result of a hunt. `raftcheck hunt` prints its [`Display`](std::fmt::Display) output.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Report {
    /// The driver's description of itself.
    pub about: About,
    /// Whether random runs delivered messages in order, like TCP, because the driver requires it.
    pub is_ordered: bool,
    /// The optional features that the driver supports.
    pub features: Vec<Feature>,
    /// The findings: new before known, then by severity.
    pub findings: Vec<Finding>,
    /// The lines of [`Options::known`](crate::Options::known) that match no finding.
    pub known_not_found: Vec<String>,
    /// The exhaustive searches that were started, including unfinished ones.
    pub searches: Vec<Search>,
    /// Coverage statistics of the random runs.
    pub reach: Reach,
    /// The total number of requests sent to the driver.
    pub requests: u64,
    /// The names of the optional inputs that the driver accepted, but that never had a visible effect.
    pub without_effect: Vec<&'static str>,
    /// Further remarks for the reader, such as skipped checks.
    pub notes: Vec<String>,
    /// The inputs, cluster sizes and searches that made the driver fail, and without which the hunt went on.
    pub skipped: Vec<Case>,
    /// The driver error that ended the hunt, if any.
    pub error: Option<DriverError>,
    /// Whether the hunt tested nothing: no leader was ever elected, or the prefix script already violated a check.
    pub is_vacuous: bool,
    /// Whether time ran out before 50,000 random steps (or [`Options::most_steps`](crate::Options::most_steps), if
    /// less), or while a violation was being reproduced.
    pub is_too_short: bool,
    /// Whether the caller stopped the hunt early.
    pub was_stopped: bool,
    /// The seed of the random number generator.
    pub seed: u64,
    /// The number of threads.
    pub threads: usize,
    /// This machine's part of a distributed hunt.
    pub shard: Shard,
    /// The duration of the hunt, excluding driver startup.
    pub time: Duration,
}

impl Report {
    /// Returns the findings that are not listed as known.
    pub fn new_findings(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| !finding.is_known)
    }

    /// Returns whether the hunt completed without a new finding. Only the exhaustive [searches](Report::searches) are proof.
    pub fn found_nothing(&self) -> bool {
        self.exit() == Exit::Fine
    }

    /// Returns the exit code for this report. A finding takes precedence over a driver failure, which it may have caused.
    pub fn exit(&self) -> Exit {
        let found = |it: &Finding| Case::checked(&it.cause.name(), Exit::Violated, "");
        let cases = self.new_findings().map(found).chain([self.own_case()]);
        match cases.chain(self.skipped.clone()).collect::<Checklist>().exit() {
            Exit::Incomplete if self.error.is_some() => Exit::Usage,
            exit => exit,
        }
    }

    /// Returns whether the hunt itself has done its work, apart from its findings and from what it has skipped.
    pub fn own_case(&self) -> Case {
        let skipped = |skip, reason| Case::skipped("the hunt", skip, reason);
        match self {
            Report { error: Some(_), .. } => skipped(Skip::Failed, "the driver failed"),
            // A hunt may end at its first finding.
            _ if self.new_findings().next().is_some() => {
                Case::checked("the hunt", Exit::Fine, FINISHED)
            }
            Report { was_stopped: true, .. } => {
                skipped(Skip::Unfinished, "the hunt was stopped early")
            }
            Report { is_too_short: true, .. } => {
                skipped(Skip::Unfinished, "the hunt was too short; increase --time")
            }
            Report { is_vacuous: true, .. } => {
                skipped(Skip::NothingToCheck, "no run made progress")
            }
            _ => Case::checked("the hunt", Exit::Fine, FINISHED),
        }
    }
}

/// The result of replaying a script.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Replay {
    /// The run, up to its last step or the failure that ended it.
    pub run: Run,
    /// The violations in the run and in the recovery attempts after it, worst first.
    pub findings: Vec<Finding>,
    /// Whether the replay ended early because a step's effect could not be observed. No recovery was attempted then.
    pub is_cut_short: bool,
    /// Counts of the replies to clients in the run.
    pub tally: Tally,
    /// Explanations of the checks that were skipped.
    pub notes: Vec<String>,
    pub(crate) replies: Vec<(usize, String)>,
}

/// One exhaustive search within a hunt.
#[derive(Clone, Debug, serde::Serialize)]
#[non_exhaustive]
pub struct Search {
    /// A description of the runs that the search covers.
    pub claim: String,
    /// The bounds of the search.
    pub bounds: Bounds,
    /// How the search ended.
    pub end: End,
    /// The properties that were not checked, because an earlier search stopped at a violation of them.
    pub except: Vec<Property>,
}

/// How an exhaustive search ended.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum End {
    /// The search explored all runs within its bounds, and found no violation.
    Complete,
    /// The search stopped at a counterexample, which is among the findings.
    Finding,
    /// The search was inconclusive, for the given reason.
    Incomplete(String),
    /// The driver died, hung or gave an invalid response.
    Failed(String),
}

impl Search {
    pub(crate) fn failure(&self) -> Option<Case> {
        let End::Failed(problem) = &self.end else { return None };
        let reason = format!("the driver failed in one of them: {problem}");
        Some(Case::skipped("the larger exhaustive searches", Skip::Failed, &reason))
    }
}
