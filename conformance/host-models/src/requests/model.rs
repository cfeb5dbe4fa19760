//! Requests as a stateright model.

use std::fmt;

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_node_core::CallError;
use stateright::{Model, Property};

use super::action::{Action, Kept, Kind, Request, Step, VOTERS};
use super::raft::membership_after;
use super::world::World;
use crate::harness::{Exemption, Explorable};

const LIVENESS: &str = "calls-complete";
const NO_EFFECT: &str = "refused-has-no-effect";

/// A vacuity check.
pub(super) type Witness = (&'static str, fn(&Configuration, &State) -> bool);

pub(super) struct Configuration {
    pub(super) name: &'static str,
    /// The calls and their servers. They begin in this order, each at any moment.
    pub(super) calls: &'static [(u64, Request)],
    /// The capacity for commands without a key, and the number of keys of each kind that stay at any age.
    pub(super) capacity: usize,
    /// A run has at most this many actions of these kinds together.
    pub(super) bounds: Vec<(u8, &'static [Kind])>,
    pub(super) witnesses: &'static [Witness],
}

#[derive(Clone, PartialEq, Hash)]
pub(super) struct State {
    pub(super) world: World,
    /// What is left of each bound.
    budget: Vec<u8>,
    /// Whether there was a fault other than a timer that fired early.
    is_disturbed: bool,
    /// Whether a crash has kept a state, and lost its answers.
    has_crashed: bool,
}

/// An action, and the bound that it counts against.
#[derive(Clone, PartialEq)]
pub(super) struct Choice(Action, Option<usize>);

impl Model for Configuration {
    type State = State;
    type Action = Choice;

    fn init_states(&self) -> Vec<State> {
        let servers = self.calls.iter().map(|it| it.0).fold(VOTERS[1].0, u64::max);
        let (_, world) = World::new(servers, self.capacity).fair_run();
        let budget = self.bounds.iter().map(|(count, _)| *count).collect();
        vec![State { world, budget, is_disturbed: false, has_crashed: false }]
    }

    fn actions(&self, State { world, budget, .. }: &State, choices: &mut Vec<Choice>) {
        let next = (0..).zip(self.calls).nth(world.calls.len());
        let call = next
            .map(|(number, (id, request))| Action::At(NodeId(*id), Step::Call(number, *request)));
        let late = world.late.iter().cloned().map(Action::DeliverLate);
        choices.extend(
            call.into_iter().chain(world.progress()).chain(late).map(|it| Choice(it, None)),
        );
        for bound in budget.iter().positions(|left| *left > 0) {
            let faults = self.bounds[bound].1.iter().flat_map(|kind| world.faults(*kind));
            choices.extend(faults.map(|it| Choice(it, Some(bound))));
        }
    }

    fn next_state(&self, state: &State, Choice(action, bound): Choice) -> Option<State> {
        let mut next =
            State { world: state.world.after(&action)?, budget: state.budget.clone(), ..*state };
        if let Some(bound) = bound {
            next.budget[bound] -= 1;
            next.is_disturbed |= !matches!(action, Action::At(_, Step::Tick));
            next.has_crashed |= matches!(action, Action::At(_, Step::Restart(Kept::State)))
                && !next.world.journal().is_empty();
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let (always, sometimes) = (Property::<Self>::always, Property::<Self>::sometimes);
        let mut properties = vec![
            always("applied-at-most-once", |_, it| it.world.applies_at_most_once()),
            always("acknowledged-was-applied", |_, it| {
                it.world.acknowledges_only_what_was_applied()
            }),
            always(NO_EFFECT, |_, it| it.world.refusals_have_no_effect()),
            always("reads-are-linearizable", |_, it| it.world.covers_what_preceded(Request::Read)),
            always("snapshots-are-stored", |_, it| {
                it.world.covers_what_preceded(Request::Snapshot)
            }),
            always("tables-follow-from-the-log", |_, it| it.world.tables_follow_from_the_log()),
            always("errors-have-a-cause", |_, it| it.world.errors_have_a_cause(it.has_crashed)),
            always("slow-is-not-lost", |_, it| it.is_disturbed || !it.world.has_committed_a_copy()),
            always(LIVENESS, |_, it| it.world.completes_its_calls()),
            sometimes("every bound is reached", |_, it| it.budget.iter().all(|left| *left == 0)),
            sometimes("every call gets an answer", |model, it| {
                let results = it.world.calls.iter().flat_map(|it| &it.result);
                let successes =
                    results.filter(|it| matches!(it, Ok(_) | Err(CallError::KeyReused { .. })));
                successes.count() == model.calls.len()
            }),
        ];
        properties.extend(self.witnesses.iter().map(|(name, test)| sometimes(name, *test)));
        properties
    }
}

impl Explorable for Configuration {
    fn explain(&self, property: &str, State { world, .. }: &State) -> (Vec<Choice>, Vec<String>) {
        let (further, end) =
            if property == LIVENESS { world.fair_run() } else { (Vec::new(), world.clone()) };
        let calls = end.records().map(|(number, it)| {
            let result = it.result.as_ref().map_or("no reply".to_owned(), |it| format!("{it:?}"));
            format!("call {number}, {:?} at {}: {result}", it.request, it.server)
        });
        let applied = end
            .journal()
            .iter()
            .map(|(index, call)| format!("call {call} was applied at index {index}"));
        let voters = membership_after(end.committed_entries()).voters.iter().join(", ");
        let result = calls.chain(applied).chain([format!("the voters are {voters}")]).collect();
        (further.into_iter().map(|it| Choice(it, None)).collect(), result)
    }

    fn exemptions(&self) -> Vec<Exemption<Self>> {
        vec![Exemption {
            properties: &[NO_EFFECT],
            reason: "the network has duplicated a command, and the client's next one is committed \
                between the two copies",
            applies: |_, State { world, .. }| {
                world.records().any(|(call, _)| world.has_overtaken_duplicate(call))
            },
        }]
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut calls =
            self.calls.iter().map(|(id, request)| format!("{request:?} at {}", NodeId(*id)));
        write!(f, "{}; table capacity {}", calls.join(", "), self.capacity)?;
        self.bounds.iter().try_for_each(|(count, kinds)| {
            write!(f, "; at most {count} of: {}", kinds.iter().map(|it| it.name()).join(", "))
        })
    }
}
