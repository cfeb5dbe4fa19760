//! A user's closure as the monitor of a search. The monitor's memory is the number of the history variable's value.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use raft_checker::cluster::Cluster;
use raft_checker::runs::scope::Scope;
use raft_checker::search::bounded_cluster::{BoundedCluster, plain_cluster};
use raft_checker::search::run_translation::plain_action;
use raft_explore::bounded_network::monitored::{Monitor, Seen, SeenStep};
use raft_trace::{Action, Settings};

use crate::closure::{Claim, Closure, Step};
use crate::history::{Numbering, TooManyValues};
use crate::tally::Tally;

pub(crate) struct ClosureMonitor {
    claim: Claim,
    settings: Settings,
    values: Numbering,
    pub(crate) tally: Tally,
    /// Whether the history variable had too many values. The monitor then rejects a step, to end the search.
    has_overflowed: AtomicBool,
}

impl ClosureMonitor {
    pub(crate) fn new(claim: &Claim, settings: &Settings) -> ClosureMonitor {
        let values = match &claim.closure {
            Closure::OfStates(_) => Numbering::new(&(Arc::new(()) as _)),
            Closure::OfSteps { initial, .. } => Numbering::new(initial),
        };
        let (tally, has_overflowed) = Default::default();
        ClosureMonitor {
            claim: claim.clone(),
            settings: settings.clone(),
            values,
            tally,
            has_overflowed,
        }
    }

    pub(crate) fn has_overflowed(&self) -> bool {
        self.has_overflowed.load(Relaxed)
    }

    /// Checks the script, except for its last state, in which the search begins. Returns the memory for that state, or
    /// `None` if the closure fails.
    pub(crate) fn follow_script(&self, scope: &Scope) -> Option<u64> {
        let protocol = self.claim.protocol();
        let mut cluster = Cluster::boot(&scope.settings, protocol);
        scope.script.iter().try_fold(0, |memory, action| {
            let before = cluster.clone();
            cluster.act(&scope.settings, protocol, action).expect("a script has enabled actions");
            self.check_state(|| before.clone()).then_some(())?;
            self.check_step(memory, || (before, action.clone(), cluster.clone()))
        })
    }

    fn check_state(&self, state: impl FnOnce() -> Cluster) -> bool {
        let Closure::OfStates(holds) = &self.claim.closure else { return true };
        let state = state();
        self.tally.judge(&state, || holds(&state)).is_ok()
    }

    fn check_step(
        &self,
        memory: u64,
        step: impl FnOnce() -> (Cluster, Action, Cluster),
    ) -> Option<u64> {
        let Closure::OfSteps { holds, .. } = &self.claim.closure else { return Some(memory) };
        let ((before, action, after), mut is_true) = (step(), false);
        let (settings, protocol) = (&self.settings, self.claim.protocol());
        let step = Step { settings, protocol, before: &before, action: &action, after: &after };
        let next = self.values.update(memory, |history| {
            is_true = self.tally.judge(&after, || holds(history, step)).is_ok();
        });
        is_true
            .then_some(next)?
            .map_err(|TooManyValues| self.has_overflowed.store(true, Relaxed))
            .ok()
    }
}

impl Monitor<BoundedCluster> for ClosureMonitor {
    fn admits(&self, state: Seen<'_, BoundedCluster>) -> bool {
        self.check_state(|| cluster(&state))
    }

    fn step(&self, memory: u64, step: SeenStep<'_, BoundedCluster>) -> Option<u64> {
        self.check_step(memory, || {
            (cluster(&step.before), plain_action(step.action()), cluster(&step.after))
        })
    }
}

fn cluster(state: &Seen<'_, BoundedCluster>) -> Cluster {
    plain_cluster(&state.servers(), &state.in_flight(), state.history())
}
