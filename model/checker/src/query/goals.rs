//! The formulas that a search evaluates in each state, as bits of its findings above those of the built-in properties.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raft_explore::Findings;
use raft_view::properties::Property;

use super::evaluation::State;
use super::formula::Formula;

/// The most goals of one search. Each is a bit beside those of the properties.
pub const MOST_GOALS: usize = 64 - Property::ALL.len();

/// At most [`MOST_GOALS`] formulas of each kind.
#[derive(Debug, Default)]
pub(crate) struct Goals {
    /// Those for which a run is wanted. They are reported as broken where they are true.
    targets: Vec<Formula>,
    /// Those of which it only matters whether they are ever true.
    witnesses: Vec<Formula>,
    /// The witnesses that were true in some state, and need no further evaluation.
    seen: AtomicU64,
}

fn bits(formulas: &[Formula]) -> impl Iterator<Item = (u64, &Formula)> {
    (Property::ALL.len()..).zip(formulas).map(|(bit, it)| (1 << bit, it))
}

impl Goals {
    pub(crate) fn new(targets: Vec<Formula>, witnesses: Vec<Formula>) -> Goals {
        assert!(
            targets.len().max(witnesses.len()) <= MOST_GOALS,
            "there are too many queries for one search"
        );
        Goals { targets, witnesses, seen: AtomicU64::new(0) }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.targets.is_empty() && self.witnesses.is_empty()
    }

    /// Evaluates them in a reachable state.
    pub(crate) fn findings(&self, mut state: State<'_>) -> Findings {
        let mut witnessed = self.seen.load(Relaxed);
        for (bit, formula) in bits(&self.witnesses) {
            if witnessed & bit == 0 && state.satisfies(formula) {
                witnessed = self.seen.fetch_or(bit, Relaxed) | bit;
            }
        }
        let reached = bits(&self.targets).filter(|(_, it)| state.satisfies(it));
        Findings { broken: reached.map(|(bit, _)| bit).sum(), witnessed }
    }

    /// Returns the bits of all targets.
    pub(crate) fn targets(&self) -> u64 {
        bits(&self.targets).map(|(bit, _)| bit).sum()
    }

    /// Returns the bit of a target, or 0 for another formula.
    pub(crate) fn bit(&self, target: &Formula) -> u64 {
        bits(&self.targets).find(|(_, it)| *it == target).map_or(0, |(bit, _)| bit)
    }

    pub(crate) fn is_witnessed(&self, witness: &Formula, findings: Findings) -> bool {
        bits(&self.witnesses).any(|(bit, it)| it == witness && findings.witnessed & bit != 0)
    }
}
