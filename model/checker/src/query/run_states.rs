//! Evaluates queries along one given run, such as a script or a trace, instead of during a search.

use itertools::Itertools as _;
use raft_explore::Findings;
use raft_trace::{Action, Settings};
use raft_view::history::History;
use raft_view::properties::Property;
use raft_view::protocol::Protocol;

use super::evaluation::State;
use super::explanation::{Evidence, evidence};
use super::formula::{Formula, Liveness};
use super::goals::Goals;
use super::liveness::{Future, Pending};
use crate::cluster::Cluster;
use crate::cluster::viewed_server::ViewedServer;
use crate::fair_runs::cancellation::Cancellation;

/// The states of a run: the servers and the history at the start and after each step. Each history includes the
/// flags for served reads.
pub(crate) struct RunStates(Vec<(Vec<ViewedServer>, History)>);

impl RunStates {
    /// Executes the actions from `cluster`, and stores every state. A disabled action counts as a stuttering step.
    pub(crate) fn of(
        mut cluster: Cluster,
        settings: &Settings,
        protocol: &dyn Protocol,
        actions: &[Action],
    ) -> RunStates {
        let state = |cluster: &Cluster| {
            let servers = cluster.servers.iter().cloned().map(ViewedServer::from);
            (servers.collect(), cluster.history.clone())
        };
        let mut states = vec![state(&cluster)];
        for action in actions {
            let server = action.server().and_then(|id| cluster.server(id)).cloned();
            let step = server.and_then(|mut it| it.act(settings, protocol, action).ok());
            if let (Some(step), Ok(seen)) = (step, cluster.act(settings, protocol, action)) {
                for fact in &step.reaction.facts {
                    cluster.history.record_served_read(fact, seen.broken.contains(Property::Reads));
                }
            }
            states.push(state(&cluster));
        }
        RunStates(states)
    }

    pub(crate) fn last_history(&self) -> &History {
        &self.0[self.0.len() - 1].1
    }

    /// Evaluates the goals in every state and step of the run, as a search would.
    pub(crate) fn findings(&self, goals: &Goals) -> Findings {
        let mut all = Findings::default();
        for step in 0..self.0.len() {
            all.extend(self.with_state(step, step, |it| goals.findings(it)));
            all.extend(self.with_state(step.saturating_sub(1), step, |it| goals.step_findings(it)));
        }
        all
    }

    /// If a formula is true after the given step, returns the values that make it true. Step 0 is the initial state.
    pub(crate) fn evidence(&self, formula: &Formula, step: usize) -> Option<Evidence> {
        let before = formula.is_about_steps().then(|| step.saturating_sub(1));
        before.into_iter().chain([step]).find_map(|old| {
            self.with_state(old, step, |mut it| {
                it.satisfies(formula).then(|| evidence(it, formula, step))
            })
        })
    }

    /// Returns the evidence for the first step after which a formula is true.
    pub(crate) fn first_evidence(&self, formula: &Formula) -> Option<Evidence> {
        (0..self.0.len()).find_map(|step| self.evidence(formula, step))
    }

    /// Returns the variable assignments that still await a response at the end of the run.
    pub(crate) fn pending(&self, liveness: &Liveness, cancellation: &Cancellation) -> Pending {
        let mut pending = Pending::new();
        for (servers, history) in &self.0 {
            liveness.enter(&mut pending, (&servers.iter().collect_vec(), history), cancellation);
        }
        pending
    }

    /// Returns the evidence for the first state of the run in which the end of the faults violates a liveness property.
    pub(crate) fn first_stall(&self, liveness: &Liveness, future: Future<'_>) -> Option<Evidence> {
        let mut pending = Pending::new();
        self.0.iter().enumerate().find_map(|(step, (servers, history))| {
            let servers = servers.iter().collect_vec();
            liveness.enter(&mut pending, (&servers, history), future.runs.cancellation());
            let case = liveness.judge(future, &pending, &servers, history).err()?;
            Some(self.with_state(step, step, |it| liveness.evidence(&case.bindings, it, step)))
        })
    }

    fn with_state<T>(&self, old: usize, now: usize, read: impl FnOnce(State<'_>) -> T) -> T {
        let [old, now] = [old, now].map(|it| (self.0[it].0.iter().collect_vec(), &self.0[it].1));
        read(State::new(&now.0, now.1).after(&old.0, old.1))
    }
}
