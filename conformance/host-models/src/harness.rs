//! Turns any stateright model into a verdict.
//!
//! Its `always` properties have to hold, and its `sometimes` properties are the vacuity checks. The search is breadth
//! first on one thread, so counts are reproducible and a counterexample is a shortest one.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::hash::Hash;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use raft_view::verdict::Verdict;
use serde::Serialize;
use stateright::{Checker as _, Expectation, Model, Property};

use crate::shared::key_pairs;

/// A model whose counterexamples people can read.
pub trait Explorable:
    Model<State: Clone + Hash + PartialEq + Send + Sync, Action: Clone + PartialEq + Display>
    + Send
    + Sync
    + 'static
{
    /// Explains a state that violates a property. Returns the further steps that make the damage visible, if it is not
    /// yet, and lines that describe the result.
    fn explain(&self, property: &str, state: &Self::State) -> (Vec<Self::Action>, Vec<String>);

    /// Returns every condition under which a property is not checked.
    fn exemptions(&self) -> Vec<Exemption<Self>>;
}

/// A condition under which some properties are not checked.
pub struct Exemption<M: Model> {
    pub properties: &'static [&'static str],
    pub reason: &'static str,
    pub applies: fn(&M, &M::State) -> bool,
}

/// How many states of a search an [`Exemption`] applies to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Exempt {
    pub properties: &'static [&'static str],
    pub reason: &'static str,
    pub states: u64,
}

/// What a caller shares with its running searches.
#[derive(Debug, Default)]
pub struct Control {
    /// The properties to check, or none for all.
    pub properties: BTreeSet<&'static str>,
    /// Ends them as incomplete.
    pub stop: AtomicBool,
    /// The number of states that they have visited.
    pub visited: AtomicU64,
}

/// The result of a search. The names of the fields are those of the JSON report.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub name: &'static str,
    pub bounds: String,
    pub verdict: Verdict,
    pub distinct_states: u64,
    pub transitions: u64,
    pub depth: u64,
    pub seconds: f64,
    pub properties: Vec<&'static str>,
    /// The vacuity checks that some state satisfies, and the others.
    pub witnesses: Vec<&'static str>,
    pub witnesses_missed: Vec<&'static str>,
    pub exempt: Vec<Exempt>,
    /// The probability that two states, or two arguments of a cached step, had the same 64-bit hash.
    pub collision_odds: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub counterexample: Option<Counterexample>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Counterexample {
    pub property: &'static str,
    pub steps: Vec<String>,
    pub result: Vec<String>,
}

/// A model with its bounds, ready to be explored.
pub struct Search {
    pub name: &'static str,
    pub bounds: String,
    pub properties: Vec<&'static str>,
    run: Box<dyn FnOnce(Arc<Control>) -> Report + Send>,
}

impl Search {
    pub fn new(name: &'static str, bounds: String, model: impl Explorable) -> Search {
        let text = bounds.clone();
        let properties =
            model.properties().iter().filter(|it| is_invariant(it)).map(|it| it.name).collect();
        Search {
            name,
            bounds,
            properties,
            run: Box::new(move |control| explore(name, text, model, control)),
        }
    }

    pub fn run(self, control: Arc<Control>) -> Report {
        (self.run)(control)
    }
}

fn is_invariant<M: Model>(property: &Property<M>) -> bool {
    property.expectation == Expectation::Always
}

fn explore<M: Explorable>(
    name: &'static str,
    bounds: String,
    model: M,
    control: Arc<Control>,
) -> Report {
    let began = Instant::now();
    let (mut invariants, witnesses): (Vec<_>, Vec<_>) =
        model.properties().into_iter().partition(is_invariant);
    invariants.retain(|it| control.properties.is_empty() || control.properties.contains(it.name));
    let witnesses = witnesses.into_iter().map(|it| (it, AtomicBool::new(false))).collect();
    let is_checked = |name: &&str| invariants.iter().any(|it| it.name == *name);
    let exemptions =
        model.exemptions().into_iter().filter(|it| it.properties.iter().any(is_checked));
    let exemptions = exemptions.map(|it| (it, AtomicU64::new(0))).collect();
    let (key_pairs, end) = Default::default();
    let observed = Observed { model, invariants, witnesses, exemptions, key_pairs, control, end };
    let checker = observed.checker().spawn_bfs().join();
    let Observed { model, invariants, witnesses, exemptions, key_pairs, end, .. } = checker.model();
    let witnesses = |is_reached| -> Vec<_> {
        witnesses.iter().filter(|it| it.1.load(Relaxed) == is_reached).map(|it| it.0.name).collect()
    };
    let (verdict, property) = match end.get() {
        Some(End::Violated(property)) => (Verdict::Violated, Some(*property)),
        Some(End::Stopped) => (Verdict::Incomplete, None),
        None if witnesses(false).is_empty() => (Verdict::Holds, None),
        None => (Verdict::Vacuous, None),
    };
    let counterexample = property.zip(checker.discovery(GOES_ON)).map(|(property, path)| {
        let (further, result) = model.explain(property, path.last_state());
        let steps = path.into_actions().iter().chain(&further).map(ToString::to_string).collect();
        Counterexample { property, steps, result }
    });
    let exempt = exemptions.iter().map(|(it, states)| Exempt {
        properties: it.properties,
        reason: it.reason,
        states: states.load(Relaxed),
    });
    let distinct_states = checker.unique_state_count() as u64;
    Report {
        name,
        bounds,
        verdict,
        distinct_states,
        transitions: checker.state_count().saturating_sub(1) as u64,
        depth: checker.max_depth().saturating_sub(1) as u64,
        seconds: began.elapsed().as_secs_f64(),
        properties: invariants.iter().map(|it| it.name).collect(),
        witnesses: witnesses(true),
        witnesses_missed: witnesses(false),
        exempt: exempt.collect(),
        collision_odds: collision_odds(distinct_states, key_pairs.load(Relaxed)),
        counterexample,
    }
}

/// The birthday bound.
#[expect(clippy::cast_precision_loss, reason = "it is an estimate")]
fn collision_odds(states: u64, key_pairs: u64) -> f64 {
    ((states as f64).powi(2) / 2.0 + key_pairs as f64) / 2_f64.powi(64)
}

/// The one property that stateright sees. By itself, it would replace a counterexample by later ones, and would call a
/// search done that was cut short.
const GOES_ON: &str = "the search goes on";

enum End {
    Violated(&'static str),
    Stopped,
}

struct Observed<M: Model> {
    model: M,
    invariants: Vec<Property<M>>,
    witnesses: Vec<(Property<M>, AtomicBool)>,
    /// Each with the number of states to which it applies.
    exemptions: Vec<(Exemption<M>, AtomicU64)>,
    key_pairs: AtomicU64,
    control: Arc<Control>,
    end: OnceLock<End>,
}

impl<M: Model> Observed<M> {
    fn goes_on(&self, state: &M::State) -> bool {
        self.control.visited.fetch_add(1, Relaxed);
        for (witness, is_reached) in self.witnesses.iter().filter(|it| !it.1.load(Relaxed)) {
            is_reached.store((witness.condition)(&self.model, state), Relaxed);
        }
        let violated = self.invariants.iter().find(|it| !(it.condition)(&self.model, state));
        for (exemption, states) in &self.exemptions {
            states.fetch_add((exemption.applies)(&self.model, state).into(), Relaxed);
        }
        self.key_pairs.store(key_pairs(), Relaxed);
        let stopped = self.control.stop.load(Relaxed).then_some(End::Stopped);
        let end = violated.map(|it| End::Violated(it.name)).or(stopped);
        end.is_none_or(|end| self.end.set(end).is_err())
    }
}

impl<M: Model> Model for Observed<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        self.model.actions(state, actions);
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.model.next_state(state, action)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always(GOES_ON, Observed::goes_on)]
    }
}
