//! Goals: the formulas that a search evaluates in every state.
//!
//! A search reports its results as the two 64-bit masks of [`Findings`]. The built-in properties use the lowest bits,
//! targets and witnesses use the bits above them, and liveness properties are numbered down from the highest bit.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raft_explore::Findings;
use raft_view::properties::Property;

use super::closeness::{Closeness, closeness};
use super::evaluation::State;
use super::formula::{Formula, Liveness};
use super::possibility::Choices;
use crate::fair_runs::cancellation::Cancellation;

/// The maximum number of goals in one search. Each needs one of the 64 bits that the built-in properties leave free.
pub const MAX_GOALS: usize = 64 - Property::ALL.len();

/// The goals of one search: at most [`MAX_GOALS`] formulas of each kind.
#[derive(Debug, Default)]
pub(crate) struct Goals {
    /// The formulas for which the search must produce a run, such as negated invariants. A state that satisfies a
    /// target is reported as a violation.
    targets: Vec<Formula>,
    /// The formulas for which it matters only whether some state satisfies them, such as the premises of invariants.
    witnesses: Vec<Formula>,
    /// The bits of the witnesses that some state has satisfied. They are not evaluated again.
    seen: AtomicU64,
    /// The liveness properties. A property is reported as violated in a state that triggers it, if the response never
    /// follows.
    liveness: Vec<Liveness>,
    has_action_property: bool,
    cancellation: Arc<Cancellation>,
}

fn bits(formulas: &[Formula]) -> impl Iterator<Item = (u64, &Formula)> {
    (Property::ALL.len()..).zip(formulas).map(|(bit, it)| (1 << bit, it))
}

impl Goals {
    pub(crate) fn new(targets: Vec<Formula>, witnesses: Vec<Formula>) -> Goals {
        assert!(
            targets.len().max(witnesses.len()) <= MAX_GOALS,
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

    /// Evaluates the targets and witnesses in a reachable state. Action properties are evaluated on a stuttering step.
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

    /// Returns the targets that may be true in a set of states, and the witnesses that may, unless they are `known`.
    pub(crate) fn possible_findings(&self, choices: &Choices<'_>, known: u64) -> Findings {
        let possible = |formulas, known| {
            let open = bits(formulas).filter(|(bit, _)| bit & known == 0);
            let open = open.filter(|(_, it)| choices.before_step.is_none() || it.is_about_steps());
            open.filter(|(_, it)| choices.may_satisfy(it)).map(|(bit, _)| bit).sum()
        };
        Findings { broken: possible(&self.targets, 0), witnessed: possible(&self.witnesses, known) }
    }

    /// Returns the liveness properties with their bits.
    pub(crate) fn liveness_bits(&self) -> impl Iterator<Item = (u64, &Liveness)> {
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

    /// Returns the bits of all witnesses.
    pub(crate) fn witnesses(&self) -> u64 {
        bits(&self.witnesses).map(|(bit, _)| bit).sum()
    }

    /// Returns the targets and the witnesses.
    pub(crate) fn formulas(&self) -> impl Iterator<Item = &Formula> {
        self.targets.iter().chain(&self.witnesses)
    }

    /// Returns the bit of a liveness property, or 0 if it is not among these goals.
    pub(crate) fn liveness_bit(&self, wanted: &Liveness) -> u64 {
        self.liveness_bits().find(|(_, it)| *it == wanted).map_or(0, |(bit, _)| bit)
    }

    /// Returns the bit of a target, or 0 if the formula is not a target.
    pub(crate) fn bit(&self, target: &Formula) -> u64 {
        bits(&self.targets).find(|(_, it)| *it == target).map_or(0, |(bit, _)| bit)
    }

    pub(crate) fn is_witnessed(&self, witness: &Formula, findings: Findings) -> bool {
        bits(&self.witnesses).any(|(bit, it)| it == witness && findings.witnessed & bit != 0)
    }
}
