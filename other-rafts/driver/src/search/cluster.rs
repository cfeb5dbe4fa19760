//! A cluster of driven servers as a system for [`raft_explore`].

use std::sync::OnceLock;
use std::sync::atomic::Ordering;

use raft_core::NodeId;
use raft_explore::{Findings, Initial, Input, Relevance, RunStep, ServerStep, System};
use raft_view::properties::{Property, PropertySet, Witness, WitnessSet};
use serde::{Deserialize, Serialize};

use crate::bounds::{ANY, Recovery};
use crate::interface::view::Role;
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::event::{Cause, Event, Local, MessageId};
use crate::learning::finiteness;
use crate::learning::symmetry::place;
use crate::learning::transitions::{State, StateId};
use crate::search::checkpoint::Folder;
use crate::search::history::{Fact, History};
use crate::search::message_relevance::Guesses;
use crate::search::property_checks::{
    ReleasedVote, check_cluster, check_step, shows_nothing_new, whole,
};
use crate::search::recovery_attempt::needs_recovery;
use crate::search::recovery_checks::RecoveryChecks;

/// The bit among the broken properties that ends a search after a [`Problem`].
const GIVEN_UP: Findings = Findings { broken: 1 << 63, witnessed: 0 };

/// The bit among the broken properties of a cluster that meets the [`Suspicion`].
pub(crate) const SUSPECT: u64 = 1 << 62;

/// A condition that ends a search like a violation. It gets the servers, each with its whole log, and the history.
pub type Suspicion = fn(&[raft_view::View<'_>], &raft_view::history::History) -> bool;

/// A cluster whose servers are those of a driver.
pub(crate) struct Cluster<'c, 'p, 'd> {
    pub(crate) automaton: &'c Automaton<'p, 'd>,
    pub(crate) recoveries: &'c RecoveryChecks<'p, 'd>,
    pub(crate) start: &'c [StateId],
    pub(crate) guesses: &'c Guesses,
    /// The properties that are checked.
    pub(crate) wanted: PropertySet,
    pub(crate) suspicion: Option<Suspicion>,
    pub(crate) postpones: bool,
    pub(crate) folder: Option<&'c Folder>,
    /// The reason why the results of the search mean nothing.
    pub(crate) problem: OnceLock<Problem>,
}

/// A server of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Server {
    state: StateId,
    vote: ReleasedVote,
    /// The input that it has begun in that state, if a crash between its writes can make a difference.
    writing: Option<Cause>,
}

/// What a server does by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Act {
    /// It takes an input.
    Take(Cause),
    /// It finishes the input that it has begun, or crashes after some of its writes.
    Finish { crash_after: Option<u8> },
}

/// The part of each bound that a run has used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Used {
    commands: u8,
    crashes: u8,
    snapshots: u8,
    reads: u8,
    transfers: u8,
    changes: u8,
}

/// Returns a counter after one more action; none if the bound is reached. What has no bound is not counted.
fn count(used: u8, bound: u8) -> Option<u8> {
    if bound == ANY { Some(used) } else { (used < bound).then(|| used + 1) }
}

impl Cluster<'_, '_, '_> {
    /// Returns the steps of a run as events, each with the place of its server.
    pub(crate) fn events(&self, steps: &[RunStep<Self>]) -> Vec<(usize, Event)> {
        let mut servers = self.initial().servers;
        let event = |step: &RunStep<Self>| {
            let (place, act) = match step {
                RunStep::Act(place, act) => (*place, *act),
                RunStep::Receive(message) => {
                    (self.receiver(message), Act::Take(Cause::Receive(*message)))
                }
                RunStep::Lose(_) | RunStep::Repeat(_) => return None,
            };
            let event = servers[place].event(act)?;
            servers[place] = self.step(&servers[place], Input::Act(act))?.server;
            servers[place].writing.is_none().then_some((place, event))
        };
        steps.iter().filter_map(event).collect()
    }

    fn state(&self, server: &Server) -> &State {
        self.automaton.table.state(server.state)
    }

    fn last_term(&self) -> u64 {
        self.automaton.table.state(self.start[0]).view.term + self.automaton.pool.bounds.terms
    }

    /// Does something that needs the driver, unless there was a problem. Notes the first one.
    fn with_driver<T>(&self, work: impl FnOnce() -> Result<T, Problem>) -> Option<T> {
        if self.problem.get().is_some() {
            return None;
        }
        work().map_err(|problem| self.problem.get_or_init(|| problem)).ok()
    }

    fn take(&self, server: &Server, event: Event) -> Result<Option<ServerStep<Self>>, Problem> {
        let (table, from) = (&self.automaton.table, server.state);
        let step = check_step(self.automaton, from, server.vote, event)?;
        let after = table.state(step.to);
        if after.view.term > self.last_term() {
            return Ok(None);
        }
        let is_new = !self.automaton.row(from, event)?.explored.swap(true, Ordering::Relaxed);
        if is_new && after.path.len() > table.state(from).path.len() {
            finiteness::check(self.automaton, step.to)?;
        }
        if server.writing.is_none() && !self.crash_points(from, event.cause)?.is_empty() {
            let writing = Server { writing: Some(event.cause), ..*server };
            return Ok(Some(only(writing, Findings::default())));
        }
        let vote = step.vote.filter(|_| self.wanted.contains(Property::VoteOnce));
        let findings = self.findings(step.broken, step.witnessed);
        let does_nothing = step.to == from
            && step.sent.is_empty()
            && step.facts.is_empty()
            && findings.broken == 0;
        if does_nothing && server.writing.is_none() && event.cause.message().is_none() {
            // It would only use up a budget.
            return Ok(None);
        }
        let server = Server { state: step.to, vote, writing: None };
        Ok(Some(ServerStep { server, sent: step.sent, facts: step.facts, findings }))
    }

    /// Returns the numbers of writes after which a crash is neither one before the input nor one after it.
    fn crash_points(&self, from: StateId, cause: Cause) -> Result<Vec<u8>, Problem> {
        let mut points = Vec::new();
        if self.automaton.pool.bounds.crashes == 0 {
            return Ok(points);
        }
        let whole = self.automaton.step(from, cause.into())?;
        let restarted =
            |state| Ok::<_, Problem>(self.automaton.step(state, Local::Restart.into())?.to);
        for writes in 0..whole.writes() {
            let is_silent = whole.messages_before(writes).next().is_none();
            if writes == 0 && is_silent {
                continue;
            }
            let torn = self.automaton.step(from, Event { cause, crash_after: Some(writes) })?;
            let is_known =
                torn.to == restarted(whole.to)? || (is_silent && torn.to == restarted(from)?);
            if !is_known || torn.broken().is_some() {
                points.push(writes);
            }
        }
        Ok(points)
    }

    fn inputs_of_leader(&self, state: &State, used: Used) -> Vec<(Local, Used)> {
        let bounds = self.automaton.pool.bounds;
        let mut inputs = vec![(Local::Heartbeat, used)];
        if let Some(commands) = count(used.commands, bounds.commands) {
            inputs.push((Local::Propose(used.commands), Used { commands, ..used }));
        }
        if let Some(reads) = count(used.reads, bounds.reads) {
            inputs.push((Local::Read(used.reads), Used { reads, ..used }));
        }
        if let Some(transfers) =
            count(used.transfers, bounds.transfers).filter(|_| state.view.term < self.last_term())
        {
            let others = (1..=bounds.servers).filter(|id| *id != state.server);
            inputs.extend(others.map(|to| (Local::Transfer(to), Used { transfers, ..used })));
        }
        if let Some(changes) = count(used.changes, bounds.changes) {
            let all = 0..bounds.members.len();
            inputs.extend(all.map(|to| (Local::ChangeMembers(to), Used { changes, ..used })));
        }
        inputs.extend((bounds.transfers > 0).then_some((Local::EndTransfer, used)));
        inputs.extend(bounds.check_quorum.then_some((Local::CheckQuorum, used)));
        inputs
    }

    fn findings(&self, broken: PropertySet, witnessed: WitnessSet) -> Findings {
        Findings {
            broken: broken.iter().filter(|it| self.wanted.contains(*it)).map(Property::bit).sum(),
            witnessed: witnessed.iter().map(Witness::bit).sum(),
        }
    }
}

impl Server {
    /// Returns the event that an action is; none if the server cannot take it now.
    fn event(&self, act: Act) -> Option<Event> {
        match (act, self.writing) {
            (Act::Take(cause), None) => Some(cause.into()),
            (Act::Finish { crash_after }, Some(cause)) => Some(Event { cause, crash_after }),
            _ => None,
        }
    }
}

/// Returns a step that sends and records nothing.
fn only<'c, 'p, 'd>(server: Server, findings: Findings) -> ServerStep<Cluster<'c, 'p, 'd>> {
    ServerStep { server, sent: Vec::new(), facts: Vec::new(), findings }
}

impl System for Cluster<'_, '_, '_> {
    type Server = Server;
    type Message = MessageId;
    type Action = Act;
    type Used = Used;
    type History = History;
    type Fact = Fact;

    fn initial(&self) -> Initial<Self> {
        let server = |state: &StateId| Server { state: *state, vote: None, writing: None };
        Initial {
            servers: self.start.iter().map(server).collect(),
            sent: Vec::new(),
            used: Used::default(),
            history: History::new(&self.automaton.table.state(self.start[0]).view),
            findings: Findings::default(),
        }
    }

    fn receiver(&self, message: &MessageId) -> usize {
        place(self.automaton.table.message(*message).sent.to)
    }

    fn actions(&self, server: &Server, used: Used) -> Vec<(Act, Used)> {
        let (bounds, state) = (self.automaton.pool.bounds, self.state(server));
        let crashed = count(used.crashes, bounds.crashes).map(|crashes| Used { crashes, ..used });
        if let Some(cause) = server.writing {
            let points =
                self.with_driver(|| self.crash_points(server.state, cause)).unwrap_or_default();
            let torn = points.into_iter().filter_map(|writes| Some((Some(writes), crashed?)));
            let ends = std::iter::once((None, used)).chain(torn);
            return ends.map(|(crash_after, used)| (Act::Finish { crash_after }, used)).collect();
        }
        let mut inputs = Vec::new();
        if state.view.role == Role::Leader {
            inputs = self.inputs_of_leader(state, used);
        } else {
            let has_next_term = state.view.term < self.last_term();
            inputs.extend(has_next_term.then_some((Local::ElectionTimeout, used)));
            inputs.extend(bounds.check_quorum.then_some((Local::LeaderSilent, used)));
        }
        let snapshots = count(used.snapshots, bounds.snapshots)
            .filter(|_| state.view.applied > state.view.snapshot.index);
        inputs.extend(snapshots.map(|snapshots| (Local::Snapshot, Used { snapshots, ..used })));
        inputs.extend(crashed.map(|used| (Local::Restart, used)));
        let calls = state.calls.iter().filter(|_| bounds.failing_calls);
        let causes = inputs.into_iter().map(|(input, used)| (Cause::Local(input), used));
        let causes = causes.chain(calls.map(|call| (Cause::Fail(*call), used)));
        causes.map(|(cause, used)| (Act::Take(cause), used)).collect()
    }

    fn step(&self, server: &Server, input: Input<'_, Self>) -> Option<ServerStep<Self>> {
        let event = server.event(match input {
            Input::Receive(message) => Act::Take(Cause::Receive(*message)),
            Input::Act(act) => act,
        })?;
        // An index that grows is a bug in the Raft. The other servers go on, and may show what it breaks.
        if finiteness::index_out_of_reach(self.automaton, self.start[0], server.state).is_some() {
            return None;
        }
        self.with_driver(|| self.take(server, event))
            .unwrap_or_else(|| Some(only(*server, GIVEN_UP)))
    }

    fn record(&self, history: &mut History, fact: &Fact) -> Findings {
        self.findings(history.record(fact).0, WitnessSet::default())
    }

    fn check(&self, servers: &[&Server], history: &History) -> Findings {
        if self.problem.get().is_some() {
            return GIVEN_UP;
        }
        let states: Vec<&State> = servers.iter().map(|server| self.state(server)).collect();
        let checked = check_cluster(&states, history);
        let mut findings = self.findings(checked.broken, checked.witnessed);
        if let Some(suspects) = self.suspicion {
            let servers: Vec<_> = states.iter().map(|state| whole(state, history)).collect();
            findings.broken |= if suspects(&servers, &history.common) { SUSPECT } else { 0 };
        }
        findings
    }

    fn examine(&self, servers: &[&Server], _: &[&MessageId], history: &History) -> Findings {
        let bounds = self.automaton.pool.bounds;
        if bounds.recovery == Recovery::Sample && !self.recoveries.is_due() {
            return Findings::default();
        }
        let states: Vec<StateId> = servers.iter().map(|server| server.state).collect();
        let broken = self.with_driver(|| {
            self.recoveries.check(&self.automaton.table, &states, history, self.wanted)
        });
        broken.map_or(GIVEN_UP, |broken| self.findings(broken, WitnessSet::default()))
    }

    fn examines(&self) -> bool {
        needs_recovery(self.wanted)
    }

    fn progress(&self, servers: &[&Server], used: Used) -> u64 {
        let mut sums = [0; 6];
        for State { view, restarted, .. } in servers.iter().map(|server| self.state(server)) {
            let role =
                u64::from(view.role == Role::Candidate) + 2 * u64::from(view.role == Role::Leader);
            let known = view.followers.values().map(|it| it.match_index + it.next_index).sum();
            let parts = [
                view.term + restarted.term,
                role,
                view.last_index() + restarted.last_index(),
                view.commit,
                view.applied,
                known,
            ];
            sums.iter_mut().zip(parts).for_each(|(sum, part)| *sum += part);
        }
        let Used { commands, crashes, snapshots, reads, transfers, changes } = used;
        let counted = [commands, crashes, snapshots, reads, transfers, changes].map(u64::from);
        sums.iter().fold(counted.iter().sum(), |all, sum| all << 8 | (*sum).min(255))
    }

    fn renamings(&self) -> Vec<Vec<usize>> {
        self.automaton.table.renamings.places().to_vec()
    }

    fn rename_server(&self, by: usize, server: &Server) -> Server {
        let table = &self.automaton.table;
        Server {
            state: self.state(server).orbit[by],
            vote: server.vote.map(|(term, id)| (term, NodeId(table.renamings.server(by, id.0)))),
            writing: server.writing.map(|cause| table.rename_cause(by, cause)),
        }
    }

    fn rename_message(&self, by: usize, message: &MessageId) -> MessageId {
        self.automaton.table.message(*message).orbit[by]
    }

    fn relevance(&self, message: &MessageId, receiver: &Server) -> Relevance<MessageId> {
        let (table, event) = (&self.automaton.table, Cause::Receive(*message).into());
        // The search has taken the step before it asks. Only guesses about such steps are checked later.
        let row = table.find_row(receiver.state, event).filter(|_| receiver.writing.is_none());
        row.filter(|row| row.explored.load(Ordering::Relaxed)).map_or(Relevance::Live, |row| {
            let now = table.transition(row, receiver.state, event);
            self.guesses.relevance(table, receiver.state, *message, &now)
        })
    }

    fn learns_from_refusals(&self, server: &Server) -> bool {
        self.guesses.learns_from_refusals(&self.automaton.table, server.state)
    }

    fn checks_relevance_itself(&self) -> bool {
        true
    }

    fn postpones(&self) -> bool {
        self.postpones
    }

    fn may_postpone(&self, before: &Server, after: &Server) -> bool {
        shows_nothing_new(self.state(before), self.state(after))
    }

    fn save(&self) -> std::io::Result<()> {
        if self.problem.get().is_some() {
            return Err(std::io::Error::other("the driver has failed"));
        }
        self.folder.map_or(Ok(()), |folder| folder.save(&self.automaton.table, self.guesses))
    }
}
