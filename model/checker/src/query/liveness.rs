//! Evaluates a [`Liveness`] property in [all fair runs](crate::fair_runs).
//!
//! Along a run, an assignment of values to the variables becomes *pending* when the trigger is true for it, and stays
//! pending until the response is true for it. The faults may end in any state. The messages in flight are then lost, and
//! the response of each pending assignment is the goal of the fair runs from there.
//!
//! A minority may stay down, but not a server that the query names or that the assignment binds. Quantifiers skip the
//! servers that stay down, so `everybody applied i` asks for progress of those that can make it.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_trace::Settings;
use raft_view::checks::broken_by;
use raft_view::history::{Fact, History};
use raft_view::protocol::Protocol;

use raft_view::properties::Property;

use super::evaluation::State;
use super::explanation::{Evidence, binding, evidence};
use super::formula::{Domain, Liveness, MAX_VARIABLES, Variable};
use super::precision::precision;
use crate::cluster::place;
use crate::cluster::rename::Renaming;
use crate::cluster::viewed_server::ViewedServer;
use crate::fair_runs::cancellation::Cancellation;
use crate::fair_runs::{
    Case, FairRuns, Fairness, Goal, Outcome, Precision, Question, Seen, Servers, Start,
    may_be_in_force,
};

/// The number of assignments between two checks for cancellation. A property with many variables has millions.
const ASSIGNMENTS_AT_ONCE: usize = 1 << 10;

/// The variable assignments whose trigger was true, and whose response has not been true since.
pub(crate) type Pending = BTreeSet<Vec<usize>>;

/// All that is needed to search the fair runs from a state, for one query.
#[derive(Clone, Copy)]
pub(crate) struct Future<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) protocol: &'a dyn Protocol,
    pub(crate) runs: &'a FairRuns,
    /// Whether a fair loop is a violation even if it can be left.
    pub(crate) every_run: bool,
}

impl Liveness {
    /// Updates `pending` when a run enters a state: adds the assignments that satisfy the trigger, and then removes all
    /// that satisfy the response. Leaves none if it is cancelled.
    pub(crate) fn enter(
        &self,
        pending: &mut Pending,
        (servers, history): (&[&ViewedServer], &History),
        cancellation: &Cancellation,
    ) {
        let mut state = State::new(servers, history).cancelled_by(cancellation);
        let ranges = self.variables.iter().map(|it| state.domain(it.domain)).collect_vec();
        for (count, values) in (1_usize..).zip(ranges.into_iter().multi_cartesian_product()) {
            if count.is_multiple_of(ASSIGNMENTS_AT_ONCE) && cancellation.ends_evaluation() {
                return pending.clear();
            }
            state.variables = slots(&values);
            if self.trigger.as_ref().is_none_or(|it| state.satisfies(it)) {
                pending.insert(values);
            }
        }
        pending.retain(|values| {
            state.variables = slots(values);
            !state.satisfies(&self.response)
        });
        if state.is_cancelled() {
            pending.clear();
        }
    }

    /// Returns a case for each pending assignment and each majority that it permits, the largest majorities first.
    pub(crate) fn cases(
        &self,
        pending: &Pending,
        start: Start<'_>,
        fairness: Fairness,
    ) -> Vec<Case> {
        let in_force = may_be_in_force(start.servers, start.in_flight, start.history);
        let majorities = fairness
            .live_sets(start.servers.len(), &in_force, &start.history.variant)
            .into_iter()
            .rev();
        let cases = majorities
            .cartesian_product(pending)
            .filter(|(live, values)| self.permits(*live, values));
        cases.map(|(live, values)| Case { live, bindings: values.clone() }).collect()
    }

    /// Returns whether all servers are live that the query names, or that these values bind.
    pub(crate) fn permits(&self, live: Servers, values: &[usize]) -> bool {
        let bound =
            self.variables.iter().zip(values).filter(|(it, _)| it.domain == Domain::Servers);
        self.named
            .iter()
            .map(|id| place(*id))
            .chain(bound.map(|(_, value)| *value))
            .all(|it| live.contains(it))
    }

    /// Returns the outcome of the fair runs from a state, for all pending assignments.
    ///
    /// # Errors
    ///
    /// The first case that violates the property.
    pub(crate) fn judge(
        &self,
        Future { settings, protocol, runs, every_run }: Future<'_>,
        pending: &Pending,
        servers: &[&ViewedServer],
        history: &History,
    ) -> Result<Outcome, Case> {
        if pending.is_empty() {
            return Ok(Outcome::REACHED);
        }
        let start = Start {
            servers: &servers.iter().map(|it| &it.server).collect_vec(),
            in_flight: &[],
            history,
        };
        let (question, mut all) = (Question { settings, protocol, goal: self }, Outcome::REACHED);
        for (number, some) in
            pending.iter().cloned().chunks(ASSIGNMENTS_AT_ONCE).into_iter().enumerate()
        {
            if number > 0 && runs.cancellation().ends_evaluation() {
                return Ok(Outcome::ABORTED);
            }
            let mut cases = self.cases(&some.collect(), start, runs.fairness);
            all |= runs
                .judge(question, start, &cases, every_run)
                .map_err(|it| cases.swap_remove(it))?;
        }
        Ok(all)
    }

    /// Explains why the response is false for these values in `state`, the state after `step` in which the faults end.
    pub(super) fn evidence(&self, values: &[usize], mut state: State<'_>, step: usize) -> Evidence {
        state.variables = slots(values);
        let bindings = self.bindings(&state);
        let mut evidence = evidence(state, &self.response, step);
        evidence.values.splice(..0, bindings);
        evidence
    }

    /// Describes the response with the values of its variables, such as `` `s leads` for s = n2 ``.
    pub(crate) fn waiting(&self, seen: &Seen<'_>) -> String {
        let bindings = self.bindings(&state_of(seen));
        let joint = if bindings.is_empty() { "" } else { " for " };
        format!("`{}`{joint}{}", self.response_text, bindings.join(", "))
    }

    fn bindings(&self, state: &State<'_>) -> Vec<String> {
        self.variables.iter().filter_map(|it| binding(state, it)).collect()
    }
}

impl Goal for Liveness {
    fn is_reached(&self, seen: &Seen<'_>) -> bool {
        state_of(seen).satisfies(&self.response)
    }

    fn reads_history(&self) -> bool {
        true
    }

    fn history_after(&self, history: &History, facts: &[Fact]) -> History {
        let mut history = history.clone();
        for fact in facts {
            let broken = broken_by(history.record(fact));
            history.record_served_read(fact, broken.contains(Property::Reads));
        }
        history.terms_won.clear();
        history.pending.clear();
        history.decided.iter_mut().for_each(|it| it.committed_in = None);
        history
    }

    fn precision(&self, bindings: &[usize]) -> Precision {
        precision(self, bindings)
    }

    fn renamed(&self, bindings: &[usize], renaming: &Renaming) -> Vec<usize> {
        let renamed = |(variable, value): (&Variable, &usize)| match variable.domain {
            Domain::Servers => place(renaming.id(NodeId(*value as u64 + 1))),
            Domain::Indexes { .. } | Domain::Terms => *value,
        };
        self.variables.iter().zip(bindings).map(renamed).collect()
    }
}

fn slots(values: &[usize]) -> [usize; MAX_VARIABLES] {
    std::array::from_fn(|slot| values.get(slot).copied().unwrap_or(0))
}

fn state_of<'a>(seen: &Seen<'a>) -> State<'a> {
    let mut state = State::new(seen.servers, seen.history);
    (state.variables, state.skipped) =
        (slots(seen.bindings), Servers::first(seen.servers.len()) - seen.live);
    state
}
