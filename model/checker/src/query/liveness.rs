//! Evaluates a [`Liveness`] property as bounded liveness, under the fair schedule of `can-recover`.
//!
//! Along a run, an assignment of values to the variables becomes *pending* when the trigger is true for it, and stays
//! pending until the response is true for it. Faults may stop in any state. The messages in flight are then lost, the
//! servers that are down restart, and the fair schedule runs. The property is violated if an assignment is still
//! pending at the end.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_trace::Settings;
use raft_view::checks::broken_by;
use raft_view::history::History;
use raft_view::protocol::Protocol;

use super::evaluation::State;
use super::explanation::{Evidence, binding, evidence};
use super::formula::{Liveness, MAX_VARIABLES};
use super::reads::Reads;
use crate::cluster::place;
use crate::node_properties::can_recover::without_faults;
use crate::node_properties::stall::Stall;
use crate::node_properties::viewed_server::ViewedServer;

/// The variable assignments whose trigger was true, and whose response has not been true since.
pub(crate) type Pending = BTreeSet<[usize; MAX_VARIABLES]>;

/// The settings and the protocol, which are needed to run a cluster forward from a state.
#[derive(Clone, Copy)]
pub(crate) struct Future<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) protocol: &'a dyn Protocol,
}

/// A liveness violation: a variable assignment whose response never becomes true, and the run that shows it.
pub(crate) struct Unanswered {
    values: [usize; MAX_VARIABLES],
    pub(crate) stall: Stall,
}

impl Liveness {
    /// Updates `pending` when a run enters a state: adds the assignments that satisfy the trigger, and then removes all
    /// that satisfy the response.
    pub(crate) fn enter(
        &self,
        pending: &mut Pending,
        servers: &[&ViewedServer],
        history: &History,
    ) {
        let mut state = State::new(servers, history, Reads::of(history));
        let ranges = self.variables.iter().map(|it| state.domain(it.domain)).collect_vec();
        for values in ranges.into_iter().multi_cartesian_product() {
            state.variables = std::array::from_fn(|slot| values.get(slot).copied().unwrap_or(0));
            let values = state.variables;
            if self.trigger.as_ref().is_none_or(|it| state.satisfies(it)) {
                pending.insert(values);
            }
        }
        self.answer(pending, &mut state);
    }

    fn answer(&self, pending: &mut Pending, state: &mut State<'_>) {
        pending.retain(|values| {
            state.variables = *values;
            !state.satisfies(&self.response)
        });
    }

    /// Runs the fair schedule from a state. Returns a violation if some assignment is still pending at the end.
    pub(crate) fn unanswered(
        &self,
        Future { settings, protocol }: Future<'_>,
        mut pending: Pending,
        servers: &[&ViewedServer],
        history: &History,
    ) -> Option<Unanswered> {
        pending.first()?;
        let (mut viewed, mut history) =
            (servers.iter().copied().cloned().collect_vec(), history.clone());
        let servers = servers.iter().map(|it| it.server.clone()).collect();
        let steps = without_faults(settings, protocol, servers, |step| {
            if let Some(at) = step.action.server().map(place) {
                viewed[at] = ViewedServer::from(step.servers[at].clone());
            }
            for fact in &step.facts {
                let broken = broken_by(history.record(fact));
                Reads::of_step(std::slice::from_ref(fact), broken).add_to(&mut history);
            }
            let now = viewed.iter().collect_vec();
            self.answer(&mut pending, &mut State::new(&now, &history, Reads::of(&history)));
            pending.is_empty()
        })?;
        let waiting = Some(format!("`{}`", self.response_text));
        Some(Unanswered { values: pending.pop_first()?, stall: Stall { waiting, steps } })
    }

    /// Explains why the response is false in `state`, the state after `step` in which the faults stop.
    pub(super) fn evidence(
        &self,
        found: &Unanswered,
        mut state: State<'_>,
        step: usize,
    ) -> Evidence {
        state.variables = found.values;
        let bindings = self.variables.iter().filter_map(|it| binding(&state, it)).collect_vec();
        let mut evidence = evidence(state, &self.response, step);
        evidence.values.splice(..0, bindings);
        evidence
    }
}
