//! The formulas that a search evaluates in each state, as bits of its findings above those of the built-in properties.

use std::collections::HashSet;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use raft_explore::Findings;
use raft_view::history::History;
use raft_view::properties::Property;

use super::cancellation::Cancellation;
use super::closeness::{Closeness, closeness};
use super::evaluation::State;
use super::formula::{Formula, Liveness};
use super::liveness::{Future, Pending};
use crate::cluster::fingerprint::fingerprint;
use crate::node_properties::viewed_server::ViewedServer;

/// The most goals of one search. Each is a bit beside those of the properties.
pub const MOST_GOALS: usize = 64 - Property::ALL.len();

/// The most fingerprints of states that need no further check of liveness.
const MOST_LIVE: usize = 1 << 22;

/// At most [`MOST_GOALS`] formulas of each kind.
#[derive(Debug, Default)]
pub(crate) struct Goals {
    /// Those for which a run is wanted. They are reported as broken where they are true.
    targets: Vec<Formula>,
    /// Those of which it only matters whether they are ever true.
    witnesses: Vec<Formula>,
    /// The witnesses that were true in some state, and need no further evaluation.
    seen: AtomicU64,
    /// They have the highest bits, and are reported as broken in a state that triggers them in vain.
    liveness: Vec<Liveness>,
    /// The fingerprints of the servers and histories in which none of them is broken. The set is emptied when it is full.
    live: Mutex<HashSet<u64>>,
    has_action_property: bool,
    cancellation: Arc<Cancellation>,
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
        let has_action_property = targets.iter().chain(&witnesses).any(Formula::is_about_steps);
        Goals { targets, witnesses, has_action_property, ..Goals::default() }
    }

    pub(crate) fn with_liveness(self, liveness: Vec<Liveness>) -> Goals {
        Goals { liveness, ..self }
    }

    pub(crate) fn cancelled_by(self, cancellation: &Arc<Cancellation>) -> Goals {
        Goals { cancellation: Arc::clone(cancellation), ..self }
    }

    pub(crate) fn has_action_property(&self) -> bool {
        self.has_action_property
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.targets.is_empty() && self.witnesses.is_empty() && self.liveness.is_empty()
    }

    /// Evaluates them in a reachable state. For an action property, that is a step which changes nothing.
    pub(crate) fn findings(&self, state: State<'_>) -> Findings {
        self.evaluate(state, |_| true)
    }

    /// Evaluates the action properties in a step between reachable states.
    pub(crate) fn step_findings(&self, step: State<'_>) -> Findings {
        self.evaluate(step, Formula::is_about_steps)
    }

    fn evaluate(&self, state: State<'_>, applies: impl Fn(&Formula) -> bool) -> Findings {
        let mut state = state.cancelled_by(&self.cancellation);
        let mut is_true = |it| applies(it) && state.satisfies(it) && !state.is_cancelled();
        let mut witnessed = self.seen.load(Relaxed);
        for (bit, formula) in bits(&self.witnesses) {
            if witnessed & bit == 0 && is_true(formula) {
                witnessed = self.seen.fetch_or(bit, Relaxed) | bit;
            }
        }
        let reached = bits(&self.targets).filter(|(_, it)| is_true(it));
        Findings { broken: reached.map(|(bit, _)| bit).sum(), witnessed }
    }

    /// Returns the bits of the liveness properties that a state triggers, and that get no response if the faults end there.
    pub(crate) fn stalls(
        &self,
        future: Future<'_>,
        servers: &[&ViewedServer],
        history: &History,
    ) -> u64 {
        if self.liveness.is_empty() {
            return 0;
        }
        let state = fingerprint((servers, history));
        let live = || self.live.lock().unwrap_or_else(PoisonError::into_inner);
        if live().contains(&state) {
            return 0;
        }
        let stalled = self.liveness_bits().filter(|(_, it)| {
            let mut pending = Pending::new();
            it.enter(&mut pending, servers, history);
            it.unanswered(future, pending, servers, history).is_some()
        });
        let stalled = stalled.map(|(bit, _)| bit).sum();
        if stalled == 0 {
            let mut live = live();
            if live.len() == MOST_LIVE {
                live.clear();
            }
            live.insert(state);
        }
        stalled
    }

    fn liveness_bits(&self) -> impl Iterator<Item = (u64, &Liveness)> {
        (0..u64::BITS).rev().map(|bit| 1 << bit).zip(&self.liveness)
    }

    /// Returns how close a state is to each target.
    pub(crate) fn closeness(&self, mut state: State<'_>) -> Vec<Closeness> {
        self.targets.iter().map(|it| closeness(&mut state, it)).collect()
    }

    /// Returns the bits of all targets and liveness properties.
    pub(crate) fn targets(&self) -> u64 {
        let liveness = self.liveness_bits().map(|(bit, _)| bit);
        bits(&self.targets).map(|(bit, _)| bit).chain(liveness).sum()
    }

    /// Returns the bit of a liveness property, or 0 for another one.
    pub(crate) fn liveness_bit(&self, wanted: &Liveness) -> u64 {
        self.liveness_bits().find(|(_, it)| *it == wanted).map_or(0, |(bit, _)| bit)
    }

    /// Returns the bit of a target, or 0 for another formula.
    pub(crate) fn bit(&self, target: &Formula) -> u64 {
        bits(&self.targets).find(|(_, it)| *it == target).map_or(0, |(bit, _)| bit)
    }

    pub(crate) fn is_witnessed(&self, witness: &Formula, findings: Findings) -> bool {
        bits(&self.witnesses).any(|(bit, it)| it == witness && findings.witnessed & bit != 0)
    }
}
