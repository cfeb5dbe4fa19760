//! What the threads of a hunt share: the findings so far, and the time.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_driver::DriverError;

use crate::breach::{Breach, Harm};
use crate::fuzzer::options::Options;
use crate::shrink::execution::Rank;
use crate::shrink::finding::Finding;
use crate::target::deadline::Clock;

/// The most findings. A driver that makes up a new name for each failure would fill the memory.
const MOST_FINDINGS: usize = 50;

/// The most time at the end in which runs are only shortened.
const RESERVE: Duration = Duration::from_secs(2);

const UNREPEATED: &str =
    "look for clocks, random numbers, hash map order, or state left by an earlier server";

/// Gets each finding when it is new, and again whenever it has a better run.
pub type Listener<'l> = &'l (dyn Fn(&Finding) + Sync);

pub(crate) struct Board<'b> {
    pub(crate) options: &'b Options,
    pub(crate) clock: Clock<'b>,
    listener: Listener<'b>,
    /// The runs of each cause, each better than the one before it.
    findings: Mutex<BTreeMap<String, Vec<Finding>>>,
    is_closed: AtomicBool,
    /// The names of the breaches that new servers have not repeated, each with a request that has got two answers.
    unconfirmed: Mutex<BTreeMap<String, Option<DriverError>>>,
}

impl<'b> Board<'b> {
    pub(crate) fn new(options: &'b Options, clock: Clock<'b>, listener: Listener<'b>) -> Board<'b> {
        let (findings, is_closed, unconfirmed) = Default::default();
        Board { options, clock, listener, findings, is_closed, unconfirmed }
    }

    /// Returns whether there is time for another run.
    pub(crate) fn is_open(&self) -> bool {
        let reserve = RESERVE.min(self.options.time / 20);
        !self.is_closed.load(Ordering::Relaxed) && self.clock.has_time(reserve)
    }

    /// Returns whether less than so many thirds of the time are over.
    pub(crate) fn is_before(&self, thirds: u32) -> bool {
        self.clock.elapsed() < (self.options.time / 3).saturating_mul(thirds)
    }

    /// Returns whether there is time to shorten a run.
    pub(crate) fn may_shorten(&self) -> bool {
        self.clock.has_time(RESERVE.min(self.options.time / 20) / 2)
    }

    /// Ends all runs and searches.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    /// Returns the rank of the best run with a cause.
    pub(crate) fn rank(&self, cause: &Breach) -> Option<Rank> {
        self.findings().get(&cause.name())?.last().map(|finding| finding.rank)
    }

    /// Returns whether a run would tell more than those so far. Of a known finding, one run is enough, and so
    /// it is when the time is over.
    pub(crate) fn wants(&self, cause: &Breach, rank: Rank) -> bool {
        match self.rank(cause) {
            Some(best) => rank < best && !self.options.knows(cause) && !self.clock.is_over(),
            None => self.findings().len() < MOST_FINDINGS,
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
        finding.found_after = earlier.map_or_else(|| self.clock.elapsed(), |it| it.found_after);
        finding.is_known = self.options.knows(&finding.cause);
        (self.listener)(&finding);
        runs.push(finding);
    }

    /// Notes a breach that new servers have not repeated.
    pub(crate) fn doubt(&self, cause: &Breach, difference: Option<DriverError>) {
        let mut names = self.unconfirmed.lock().unwrap_or_else(PoisonError::into_inner);
        if names.len() < MOST_FINDINGS {
            let known = names.entry(cause.name()).or_default();
            *known = known.take().or(difference);
        }
    }

    /// Returns the error of the driver, if a breach was seen that new servers have never repeated.
    pub(crate) fn never_confirmed(&self) -> Option<DriverError> {
        let names = self.unconfirmed.lock().unwrap_or_else(PoisonError::into_inner);
        let all = names.iter().filter(|(name, _)| !self.findings().contains_key(*name));
        let (name, difference) = all.min_by_key(|(_, difference)| difference.is_none())?;
        let problem = format!("a run violated {name}, but does not reproduce on fresh servers");
        Some(match difference.clone() {
            Some(it) => DriverError { problem: format!("{}\n{problem}", it.problem), ..it },
            None => DriverError { problem, request: None, advice: UNREPEATED.to_owned() },
        })
    }

    /// Returns the findings: the new ones first, and of those the worst.
    ///
    /// A panic or a stall that also happens by itself is not shown as the effect of another cause.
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
