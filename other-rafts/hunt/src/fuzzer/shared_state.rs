//! The state that all workers share: the deduplicated findings, and the deadline.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_driver::DriverError;

use crate::breach::{Breach, Harm};
use crate::fuzz_target::Deadline;
use crate::fuzzer::options::Options;
use crate::shrink::Finding;
use crate::shrink::execution::Rank;

/// Caps the distinct findings. Otherwise a driver that invents a new name for each failure would exhaust memory.
const MAX_FINDINGS: usize = 50;

/// At most this much time is reserved for shrinking at the end of a hunt.
const RESERVE: Duration = Duration::from_secs(2);

const UNREPEATED: &str =
    "look for clocks, random numbers, hash map order, or state left by an earlier server";

/// A callback for each new finding. It is called again whenever the finding gets a better counterexample.
pub type Listener<'l> = &'l (dyn Fn(&Finding) + Sync);

pub(crate) struct SharedState<'b> {
    pub(crate) options: &'b Options,
    pub(crate) deadline: Deadline<'b>,
    listener: Listener<'b>,
    /// The counterexamples of each root cause, from worst to best.
    findings: Mutex<BTreeMap<String, Vec<Finding>>>,
    is_closed: AtomicBool,
    /// The violations that did not reproduce on fresh servers, each with any evidence of nondeterminism.
    unconfirmed: Mutex<BTreeMap<String, Option<DriverError>>>,
}

impl<'b> SharedState<'b> {
    pub(crate) fn new(
        options: &'b Options,
        deadline: Deadline<'b>,
        listener: Listener<'b>,
    ) -> SharedState<'b> {
        let (findings, is_closed, unconfirmed) = Default::default();
        SharedState { options, deadline, listener, findings, is_closed, unconfirmed }
    }

    /// Returns whether there is time for another run.
    pub(crate) fn is_running(&self) -> bool {
        let reserve = RESERVE.min(self.options.time / 20);
        !self.is_closed.load(Ordering::Relaxed) && self.deadline.has_time(reserve)
    }

    pub(crate) fn is_before(&self, thirds: u32) -> bool {
        self.deadline.elapsed() < (self.options.time / 3).saturating_mul(thirds)
    }

    pub(crate) fn may_shrink(&self) -> bool {
        self.deadline.has_time(RESERVE.min(self.options.time / 20) / 2)
    }

    /// Ends all runs and searches.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    /// Returns the rank of the best counterexample so far for this root cause.
    pub(crate) fn rank(&self, cause: &Breach) -> Option<Rank> {
        self.findings().get(&cause.name())?.last().map(|finding| finding.rank)
    }

    /// Returns whether a counterexample is worth reporting. For a known finding, or past the deadline, only the first is.
    pub(crate) fn wants(&self, cause: &Breach, rank: Rank) -> bool {
        match self.rank(cause) {
            Some(best) => rank < best && !self.options.knows(cause) && !self.deadline.is_over(),
            None => self.findings().len() < MAX_FINDINGS,
        }
    }

    pub(crate) fn post(&self, mut finding: Finding) {
        let (mut findings, name) = (self.findings(), finding.cause.name());
        let worth = |it: &Finding| (it.rank, it.script.steps());
        let runs = findings.entry(name).or_default();
        let earlier = runs.last();
        if earlier.is_some_and(|earlier| worth(earlier) <= worth(&finding)) {
            return;
        }
        finding.found_after = earlier.map_or_else(|| self.deadline.elapsed(), |it| it.found_after);
        finding.is_known = self.options.knows(&finding.cause);
        (self.listener)(&finding);
        runs.push(finding);
    }

    pub(crate) fn note_unconfirmed(&self, cause: &Breach, difference: Option<DriverError>) {
        let mut names = self.unconfirmed.lock().unwrap_or_else(PoisonError::into_inner);
        if names.len() < MAX_FINDINGS {
            let known = names.entry(cause.name()).or_default();
            *known = known.take().or(difference);
        }
    }

    /// Returns a driver error if some violation never reproduced on fresh servers.
    pub(crate) fn never_confirmed(&self) -> Option<DriverError> {
        let names = self.unconfirmed.lock().unwrap_or_else(PoisonError::into_inner);
        let all = names.iter().filter(|(name, _)| !self.findings().contains_key(*name));
        let (name, difference) = all.min_by_key(|(_, difference)| difference.is_none())?;
        let problem = format!("a run violated {name}, but does not reproduce on fresh servers");
        Some(match difference.clone() {
            Some(it) => DriverError { problem: format!("{}\n{problem}", it.problem), ..it },
            None => DriverError {
                problem,
                request: None,
                advice: UNREPEATED.to_owned(),
                ..DriverError::default()
            },
        })
    }

    /// Returns the findings: new before known, then by severity.
    ///
    /// If a panic or a stall is a finding in its own right, prefers counterexamples that do not blame it on another cause.
    pub(crate) fn take_findings(&self) -> Vec<Finding> {
        let runs = std::mem::take(&mut *self.findings());
        let is_alone =
            |effect: &Breach| effect.harm() != Harm::Damage && runs.contains_key(&effect.name());
        let best = |runs: &Vec<Finding>| {
            runs.iter()
                .rfind(|it| !it.effect.as_ref().is_some_and(is_alone))
                .or(runs.last())
                .cloned()
        };
        let mut all: Vec<Finding> = runs.values().filter_map(best).collect();
        all.sort_by_key(|finding| (finding.is_known, finding.harm()));
        all
    }

    fn findings(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Finding>>> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
