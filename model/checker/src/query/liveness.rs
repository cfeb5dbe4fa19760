//! The meaning of a [`Liveness`] property: bounded liveness, under the fair schedule of `can-recover`.
//!
//! Along a run, values of the variables become *pending* where the trigger is true, and stay so until the response is.
//! The faults may end in any state. Then the messages in flight are lost, all servers restart, and the schedule runs.
//! The property is violated if something stays pending.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_trace::Settings;
use raft_view::checks::broken_by;
use raft_view::history::History;
use raft_view::protocol::Protocol;

use super::evaluation::State;
use super::explanation::{Evidence, binding, evidence};
use super::formula::{Liveness, MOST_VARIABLES};
use super::reads::Reads;
use crate::cluster::place;
use crate::node_properties::can_recover::without_faults;
use crate::node_properties::stall::Stall;
use crate::node_properties::viewed_server::ViewedServer;

/// The values of the variables for which a response is due.
pub(crate) type Pending = BTreeSet<[usize; MOST_VARIABLES]>;

/// What decides how a cluster goes on.
#[derive(Clone, Copy)]
pub(crate) struct Future<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) protocol: &'a dyn Protocol,
}

/// A response that never comes.
pub(crate) struct Unanswered {
    values: [usize; MOST_VARIABLES],
    pub(crate) stall: Stall,
}

impl Liveness {
    /// Updates what is pending, when a run enters a state.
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

    /// Returns what stays pending if the faults end in a state.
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

    /// Returns why the response is false in the state after a step, in which the faults end.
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
