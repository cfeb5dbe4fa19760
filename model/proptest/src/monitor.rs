//! A user's closure as the monitor of a search. The monitor's memory is the number of the history variable's value.

use std::sync::{Arc, OnceLock};

use raft_checker::cluster::server::Server;
use raft_checker::cluster::{Cluster, InFlight};
use raft_checker::runs::lenient::Objection;
use raft_checker::runs::scope::Scope;
use raft_checker::search::bounded_cluster::{BoundedCluster, ViewedServer, plain_cluster};
use raft_checker::search::run_translation::plain_action;
use raft_explore::RunStep;
use raft_explore::any_network::{self, Look};
use raft_explore::bounded_network::monitored::{Monitor, Seen, SeenStep};
use raft_explore::monitor::Judged;
use raft_trace::{Action, Settings};
use raft_view::history::History;

use crate::closure::{Claim, Closure, Step};
use crate::coverage::Coverage;
use crate::history::{Numbering, TooManyValues, Value};
use crate::tally::{self, Tally};

/// Why a monitor has ended a search although the closure has not failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    TooManyValues,
    /// The closure reads the messages in flight, or reacts to the loss or the repetition of one.
    NeedsNetwork,
}

pub(crate) struct ClosureMonitor {
    claim: Claim,
    settings: Settings,
    values: Numbering,
    pub(crate) tally: Tally,
    /// The counts for losses and repetitions in a search over any network, which takes no such steps.
    pub(crate) of_network: Tally,
    obstacle: OnceLock<Obstacle>,
}

/// The closure with one value of its history variable. Its counts reach the tally when it is dropped.
struct Session<'a> {
    monitor: &'a ClosureMonitor,
    memory: u32,
    value: Arc<dyn Value>,
    /// A copy of the value. Most steps leave it as it is, and the next one can use it again.
    copy: Option<Box<dyn Value>>,
    counts: Coverage,
    of_network: Coverage,
}

impl ClosureMonitor {
    pub(crate) fn new(claim: &Claim, settings: &Settings) -> ClosureMonitor {
        let values = match &claim.closure {
            Closure::OfStates(_) => Numbering::new(&(Arc::new(()) as _)),
            Closure::OfSteps { initial, .. } => Numbering::new(initial),
        };
        let (tally, of_network, obstacle) = Default::default();
        ClosureMonitor {
            claim: claim.clone(),
            settings: settings.clone(),
            values,
            tally,
            of_network,
            obstacle,
        }
    }

    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        self.obstacle.get().copied()
    }

    /// Checks the script, except for its last state, in which the search begins. Returns the memory for that state, or
    /// `None` if the closure fails.
    pub(crate) fn follow_script(&self, scope: &Scope) -> Option<u32> {
        let protocol = self.claim.protocol();
        let mut cluster = Cluster::boot(&scope.settings, protocol);
        scope.script.iter().try_fold(0, |memory, action| {
            let (before, mut session) = (cluster.clone(), self.session(memory));
            cluster.act(&scope.settings, protocol, action).expect("a script has enabled actions");
            session.admits(&before).then_some(())?;
            match session.judge(&before, action, &cluster) {
                Judged::Taken(memory) => Some(memory),
                Judged::Forbidden | Judged::Violation => None,
            }
        })
    }

    fn session(&self, memory: u32) -> Session<'_> {
        let (value, (counts, of_network)) = (self.values.value(memory), Default::default());
        Session { monitor: self, memory, value, copy: None, counts, of_network }
    }

    fn is_of_steps(&self) -> bool {
        matches!(self.claim.closure, Closure::OfSteps { .. })
    }

    fn give_up(&self, obstacle: Obstacle) -> Judged {
        self.obstacle.get_or_init(|| obstacle);
        Judged::Violation
    }
}

impl Session<'_> {
    fn admits(&mut self, state: &Cluster) -> bool {
        let Closure::OfStates(holds) = &self.monitor.claim.closure else { return true };
        tally::judge(&mut self.counts, (None, state), || holds(state)).is_ok()
    }

    fn judge(&mut self, before: &Cluster, action: &Action, after: &Cluster) -> Judged {
        let ClosureMonitor { claim, settings, values, .. } = self.monitor;
        let Closure::OfSteps { holds, .. } = &claim.closure else {
            return Judged::Taken(self.memory);
        };
        let step = Step { settings, protocol: claim.protocol(), before, action, after };
        let copy = self.copy.get_or_insert_with(|| (*self.value).copy());
        let result =
            tally::judge(&mut self.counts, (Some(action), after), || holds(&mut **copy, step));
        match (result, self.copy.take_if(|it| **it != *self.value)) {
            (Err(Objection::Fails(_)), _) => Judged::Violation,
            (Err(Objection::Forbids), _) => Judged::Forbidden,
            (Ok(_), None) => Judged::Taken(self.memory),
            (Ok(_), Some(changed)) => match values.number(changed, self.memory) {
                Ok(memory) => Judged::Taken(memory),
                Err(TooManyValues) => self.monitor.give_up(Obstacle::TooManyValues),
            },
        }
    }
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        self.monitor.tally.add(&self.counts);
        self.monitor.of_network.add(&self.of_network);
    }
}

impl Monitor<BoundedCluster> for ClosureMonitor {
    fn admits(&self, state: Seen<'_, BoundedCluster>) -> bool {
        self.is_of_steps() || self.session(0).admits(&cluster(&state))
    }

    fn step(&self, memory: u32, step: SeenStep<'_, BoundedCluster>) -> Judged {
        if !self.is_of_steps() {
            return Judged::Taken(memory);
        }
        let (before, after) = (cluster(&step.before), cluster(&step.after));
        self.session(memory).judge(&before, &plain_action(step.action()), &after)
    }
}

fn cluster(state: &Seen<'_, BoundedCluster>) -> Cluster {
    plain_cluster(&state.servers(), &state.in_flight(), state.history())
}

impl any_network::Monitor<BoundedCluster> for ClosureMonitor {
    fn look<'a>(
        &'a self,
        servers: &[&ViewedServer],
        history: &History,
        memory: u32,
    ) -> Box<dyn Look<BoundedCluster> + 'a> {
        let before =
            Cluster { network: InFlight::unknown(), ..plain_cluster(servers, &[], history) };
        Box::new(InState { session: self.session(memory), before, after: None })
    }
}

/// A session in one state of a search over any network.
struct InState<'a> {
    session: Session<'a>,
    before: Cluster,
    /// A copy of `before`, in which each step replaces what it changes for a moment.
    after: Option<Cluster>,
}

impl InState<'_> {
    /// Returns whether the closure treats the loss or the repetition of a message like no step at all.
    fn ignores(&mut self, action: &Action) -> bool {
        let InState { session, before, .. } = self;
        std::mem::swap(&mut session.counts, &mut session.of_network);
        let judged = session.judge(before, action, before);
        std::mem::swap(&mut session.counts, &mut session.of_network);
        judged == Judged::Taken(session.memory)
    }

    fn judge(
        &mut self,
        action: &Action,
        server: Option<&Server>,
        history: Option<&History>,
    ) -> Judged {
        let InState { session, before, after } = self;
        if server.is_none() && history.is_none() {
            return session.judge(before, action, before);
        }
        let after = after.get_or_insert_with(|| before.clone());
        let place = server.and_then(|new| before.servers.iter().position(|it| it.id == new.id));
        let replaced = place
            .zip(server)
            .map(|(at, new)| (at, std::mem::replace(&mut after.servers[at], new.clone())));
        let earlier = history.map(|new| std::mem::replace(&mut after.history, new.clone()));
        let judged = session.judge(before, action, after);
        if let Some((at, server)) = replaced {
            after.servers[at] = server;
        }
        if let Some(history) = earlier {
            after.history = history;
        }
        judged
    }
}

impl Look<BoundedCluster> for InState<'_> {
    fn admits(&mut self) -> bool {
        let admits = self.session.admits(&self.before);
        if InFlight::take_read_of_unknown() {
            self.session.monitor.give_up(Obstacle::NeedsNetwork);
            return false;
        }
        admits
    }

    fn step(
        &mut self,
        step: RunStep<BoundedCluster>,
        server: Option<&ViewedServer>,
        history: Option<&History>,
    ) -> Judged {
        let Session { monitor, memory, .. } = self.session;
        if !monitor.is_of_steps() {
            return Judged::Taken(memory);
        }
        let judged = match plain_action(step) {
            action if action.server().is_some() => {
                Some(self.judge(&action, server.map(|it| &it.server), history))
            }
            of_network => self.ignores(&of_network).then_some(Judged::Taken(memory)),
        };
        let judged = judged.filter(|_| !InFlight::take_read_of_unknown());
        judged.unwrap_or_else(|| monitor.give_up(Obstacle::NeedsNetwork))
    }
}
