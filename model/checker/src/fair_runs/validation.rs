//! Checks that a run is a valid counterexample: a fair lasso that never reaches the goal. The run is executed on the
//! real servers, and checked against each condition of [`FAIRNESS`](super::FAIRNESS). This is independent of the graph
//! and its periods.

use itertools::Itertools as _;
use raft_core::{NodeId, Term};
use raft_trace::Action;
use raft_view::history::History;

use super::fairness::{Servers, may_be_in_force};
use super::goal::{Question, Seen, Turn, at_start, local_work};
use super::normal_form::{Changes, Idle};
use super::tables::Timer;
use crate::cluster::server::Server;
use crate::cluster::viewed_server::ViewedServer;
use crate::cluster::{Cluster, place};

/// The reason why a trace is not a counterexample to a liveness property. Steps are counted from 1.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LassoError {
    /// The end of the faults or the start of the loop is not within the trace.
    #[error("its marks do not fit its steps")]
    Marks,
    /// The step is not enabled.
    #[error("step {0} is not possible")]
    Impossible(usize),
    /// The step is a fault, or a client request that the property's goal does not send.
    #[error("step {0} is a fault or a request, although the faults have ended")]
    Fault(usize),
    /// The servers that stay up are not a majority, or do not include a server that the query refers to.
    #[error("a server that is needed stays down")]
    NoMajority,
    /// A timer fires while work is pending, or an election timer fires before a leader has sent its heartbeat.
    #[error("the timeout at step {0} comes too early")]
    EarlyTimeout(usize),
    /// A timer of this server never fires during the loop, or a message to this server is never delivered.
    #[error("the loop is unfair to {0}: a timer or message waits for ever")]
    Starved(NodeId),
    /// The state at the end of the loop is not equivalent to the state at its start.
    #[error("the loop does not return to its first state")]
    NoLoop,
    /// The trace claims that the goal is unreachable, but the goal can still be reached.
    #[error("the goal stays reachable, although the trace says otherwise")]
    CanLeave,
    /// No goal is pending when the faults end, or the run reaches the goal later.
    #[error("the property is not violated: nothing waits for ever")]
    Reached,
}

/// The result of a successful validation.
pub(crate) struct Validated {
    pub(crate) live: Servers,
    /// The number of crashes and message losses at the start of the continuation.
    pub(crate) last_faults: usize,
    /// Whether the loop returns to exactly its first state, without higher terms or longer logs.
    pub(crate) is_exact: bool,
    pub(crate) is_livelock: bool,
    /// The steps of the loop, counted from 0, in which a message resets an election timer.
    pub(crate) resets: Vec<usize>,
    /// The servers at the goal's last [`Turn`], or at the end of the run if the goal had no turn.
    servers: Vec<ViewedServer>,
    history: History,
    milestones: u8,
}

impl Validated {
    /// Calls `look` with the state at the goal's last turn, or else the final state, so that the caller can explain
    /// which condition is still unmet.
    pub(crate) fn look<T>(&self, bindings: &[usize], look: impl FnOnce(&Seen<'_>) -> T) -> T {
        let (servers, Validated { live, history, milestones, .. }) =
            (self.servers.iter().collect_vec(), self);
        look(&Seen { servers: &servers, live: *live, history, bindings, milestones: *milestones })
    }
}

/// An executed step, with the data that the fairness checks on timers need.
struct Record {
    number: usize,
    action: Action,
    was_idle: bool,
    resets_timer: bool,
    /// The cluster before the step.
    before: Cluster,
}

/// Validates the steps of a trace from index `faults_end` on. `cluster` is the state before those steps.
pub(crate) fn validate(
    question: Question<'_>,
    cluster: &Cluster,
    bindings: &[usize],
    actions: &[Action],
    (faults_end, loop_start): (usize, Option<usize>),
) -> Result<Validated, LassoError> {
    let steps = actions.get(faults_end..).ok_or(LassoError::Marks)?;
    let last_faults =
        steps.iter().take_while(|it| matches!(it, Action::Crash { .. } | Action::Drop(_))).count();
    let first = faults_end + last_faults;
    if cluster.servers.len() > Servers::MAX
        || loop_start.is_some_and(|it| !(first..=actions.len()).contains(&it))
    {
        return Err(LassoError::Marks);
    }
    let mut cluster = cluster.clone();
    for (number, action) in (faults_end + 1..).zip(&steps[..last_faults]) {
        cluster
            .act(question.settings, question.protocol, action)
            .map_err(|_| LassoError::Impossible(number))?;
    }
    let is_live =
        |it: &&Server| it.process.is_some() || steps.contains(&Action::Restart { server: it.id });
    let live: Servers = cluster.servers.iter().filter(is_live).map(|it| place(it.id)).collect();
    let (servers, in_flight) =
        (cluster.servers.iter().collect_vec(), cluster.in_flight().collect_vec());
    if !live.can_decide(
        &may_be_in_force(&servers, &in_flight, &cluster.history),
        &cluster.history.variant,
    ) {
        return Err(LassoError::NoMajority);
    }
    cluster.servers =
        cluster.servers.iter().map(|it| at_start(it, live.contains(place(it.id)))).collect();
    cluster.history = question.goal.history_after(&cluster.history, &[]);
    let mut run = FairRun {
        question,
        bindings,
        live,
        cluster,
        milestones: 0,
        records: Vec::new(),
        last_turn: None,
    };
    let turn = run.execute(first, &actions[first..])?;

    let looped = &run.records[loop_start.map_or(run.records.len(), |it| it - first)..];
    check_heartbeats(run.records.iter().chain(looped))?;
    let is_livelock = !looped.is_empty() && looped.iter().all(|it| !it.was_idle);
    let before = looped.first().map_or(&run.cluster, |it| &it.before);
    let is_exact = *before == run.cluster;
    if loop_start.is_none() {
        let timeout =
            run.records.last().filter(|it| matches!(it.action, Action::ElectionTimeout { .. }));
        let server = timeout.and_then(|it| it.action.server());
        server.filter(|it| turn.contains(place(*it))).ok_or(LassoError::NoLoop)?;
    } else if !is_exact
        && run.normal_form(before).is_none_or(|it| Some(it) != run.normal_form(&run.cluster))
    {
        return Err(LassoError::NoLoop);
    } else if let Some(server) =
        if is_livelock { starved_work(looped) } else { run.starved_timer(looped) }
    {
        return Err(LassoError::Starved(server));
    }
    let resets = looped.iter().filter(|it| it.resets_timer && !is_timer(&it.action));
    let resets = resets.map(|it| it.number - 1).collect();
    let (Cluster { servers, history, .. }, milestones) =
        run.last_turn.unwrap_or((run.cluster, run.milestones));
    let servers = servers.into_iter().map(ViewedServer::from).collect();
    Ok(Validated { live, last_faults, is_exact, is_livelock, resets, servers, history, milestones })
}

struct FairRun<'a> {
    question: Question<'a>,
    bindings: &'a [usize],
    live: Servers,
    cluster: Cluster,
    milestones: u8,
    records: Vec<Record>,
    last_turn: Option<(Cluster, u8)>,
}

impl FairRun<'_> {
    fn seen<T>(&self, look: impl FnOnce(&Seen<'_>) -> T) -> T {
        let servers = self.cluster.servers.iter().cloned().map(ViewedServer::from).collect_vec();
        let FairRun { bindings, live, milestones, .. } = *self;
        look(&Seen {
            servers: &servers.iter().collect_vec(),
            live,
            history: &self.cluster.history,
            bindings,
            milestones,
        })
    }

    /// Executes `actions`, which follow step number `first` of the trace. Returns the servers for which a timeout in
    /// the last step would be a needless election.
    fn execute(&mut self, first: usize, actions: &[Action]) -> Result<Servers, LassoError> {
        let (goal, mut has_turn, mut followers) = (self.question.goal, false, Servers::NONE);
        for (number, action) in (first + 1..).zip(actions.iter().map(Some).chain([None])) {
            let is_idle = is_idle(&self.cluster);
            let is_heartbeat = matches!(action, Some(Action::Heartbeat { .. }));
            let turn = (is_idle && has_turn && !is_heartbeat)
                .then(|| self.seen(|it| goal.after_heartbeats(it)));
            if matches!(turn, Some(Turn::Reached)) || self.seen(|it| goal.is_reached(it)) {
                return Err(LassoError::Reached);
            }
            if turn.is_some() {
                self.last_turn = Some((self.cluster.clone(), self.milestones));
            }
            has_turn = is_heartbeat || has_turn && turn.is_none();
            let Some(action) = action else { break };
            followers = if let Some(Turn::Wait(servers)) = turn { servers } else { Servers::NONE };
            match action {
                Action::Drop(envelope) if !self.cluster.is_up(envelope.to) => {}
                Action::Deliver(_)
                | Action::Sync { .. }
                | Action::Apply { .. }
                | Action::FinishSnapshot { .. } => {}
                Action::Restart { .. }
                    if self
                        .records
                        .iter()
                        .all(|it| matches!(it.action, Action::Restart { .. })) => {}
                _ if is_timer(action) && !is_idle => return Err(LassoError::EarlyTimeout(number)),
                _ if is_timer(action)
                    || matches!(&turn, Some(Turn::Request(it)) if it == action) => {}
                _ => return Err(LassoError::Fault(number)),
            }
            let before = self.cluster.clone();
            let resets_timer = self.act(action).ok_or(LassoError::Impossible(number))?;
            self.records.push(Record {
                number,
                action: action.clone(),
                was_idle: is_idle,
                resets_timer,
                before,
            });
        }
        // A server whose timer was reset by the last heartbeats cannot time out.
        let since_heartbeat = self
            .records
            .iter()
            .rev()
            .skip(1)
            .take_while(|it| !matches!(it.action, Action::Heartbeat { .. }));
        let reset =
            since_heartbeat.filter(|it| it.resets_timer).filter_map(|it| it.action.server());
        Ok(followers - reset.map(place).collect())
    }

    /// Executes an action, and returns whether it resets the election timer. Returns `None` if it is not enabled.
    fn act(&mut self, action: &Action) -> Option<bool> {
        if let Action::Deliver(envelope) | Action::Drop(envelope) = action {
            self.cluster.network.contains_key(envelope).then(|| self.cluster.take(envelope))?;
        }
        let Some(id) = action.server() else { return Some(false) };
        let server = self.cluster.server_mut(id).ok()?;
        let step = self.question.step(server, action)?;
        self.milestones |=
            self.question.goal.milestones(action, server, &step.after, &step.reaction.facts);
        *server = step.after;
        self.cluster.history =
            self.question.goal.history_after(&self.cluster.history, &step.reaction.facts);
        step.reaction.sent.into_iter().for_each(|it| self.cluster.put(it));
        Some(step.resets_timer)
    }

    fn has_effect(&self, cluster: &Cluster, action: &Action) -> bool {
        let server = action.server().and_then(|id| cluster.server(id));
        server.and_then(|it| self.question.step(it, action)).is_some_and(|it| it.has_effect)
    }

    /// Returns a server with a timer that runs throughout the loop, and neither fires nor is reset.
    fn starved_timer(&self, looped: &[Record]) -> Option<NodeId> {
        let is_served = |timer: Timer, server: NodeId| {
            let action = timer.action(server);
            let is_resettable = matches!(timer, Timer::LeaderSilent | Timer::Election);
            let serves = |it: &Record| {
                it.action == action
                    || is_resettable && it.resets_timer && it.action.server() == Some(server)
                    || it.was_idle && !self.has_effect(&it.before, &action)
            };
            looped.iter().any(serves) || !self.has_effect(&self.cluster, &action)
        };
        let timers = [
            Timer::EndTransfer,
            Timer::Heartbeat,
            Timer::CheckQuorum,
            Timer::LeaderSilent,
            Timer::Election,
        ];
        self.live.ids().find(|server| !timers.iter().all(|timer| is_served(*timer, *server)))
    }

    fn normal_form(&self, cluster: &Cluster) -> Option<(Vec<Server>, History)> {
        is_idle(cluster).then_some(())?;
        let live = self.live.places().map(|place| &cluster.servers[place]).collect_vec();
        let active = live.iter().filter(|it| {
            it.is_leader() || self.has_effect(cluster, &Timer::Election.action(it.id))
        });
        let lowest_active_term = active.map(|it| it.current_term()).min().unwrap_or(Term(u64::MAX));
        let idle =
            Idle { live: &live, history: &cluster.history, lowest_active_term, is_real: true };
        let changes = Changes::of(&idle, self.question.goal.precision(self.bindings)).ok()?;
        Some((
            live.iter().map(|it| changes.server(it)).collect(),
            changes.history(&cluster.history),
        ))
    }
}

fn is_idle(cluster: &Cluster) -> bool {
    cluster.network.is_empty() && cluster.servers.iter().all(|it| local_work(it).is_empty())
}

fn is_timer(action: &Action) -> bool {
    matches!(
        action,
        Action::EndTransfer { .. }
            | Action::Heartbeat { .. }
            | Action::CheckQuorum { .. }
            | Action::LeaderSilent { .. }
            | Action::ElectionTimeout { .. }
    )
}

/// Checks that heartbeats come before election timeouts. A server may time out only after a heartbeat from every server
/// that has been leader ever since the election timer was last reset.
fn check_heartbeats<'a>(records: impl Iterator<Item = &'a Record>) -> Result<(), LassoError> {
    // `awaited[s]` holds the servers that have been leader continuously since the timer of server `s` was last reset,
    // and have not sent a heartbeat since.
    let mut awaited = [Servers::first(Servers::MAX); Servers::MAX];
    for Record { number, action, resets_timer, before, .. } in records {
        let Some(server) = action.server().map(place) else { continue };
        let mut leaders: Servers = before.servers.iter().positions(Server::is_leader).collect();
        if matches!(action, Action::Heartbeat { .. }) {
            leaders = leaders - Servers::only(server);
        }
        awaited = awaited.map(|it| it & leaders);
        let is_timeout = matches!(action, Action::ElectionTimeout { .. });
        if is_timeout && !awaited[server].is_empty() {
            return Err(LassoError::EarlyTimeout(*number));
        }
        if is_timeout || *resets_timer {
            awaited[server] = leaders;
        }
    }
    Ok(())
}

/// Returns a server that a livelock starves: a message to that server is never delivered, or its pending work never
/// advances.
fn starved_work(looped: &[Record]) -> Option<NodeId> {
    let first = &looped.first()?.before;
    let is_taken = |action: &Action| looped.iter().any(|it| it.action == *action);
    let mut in_flight = first.in_flight().filter(|it| !is_taken(&Action::Drop((*it).clone())));
    let message = in_flight.find(|it| !is_taken(&Action::Deliver((*it).clone())));
    let is_starved = |server: &&Server| {
        let is_busy = |it: &Record| !local_work(&it.before.servers[place(server.id)]).is_empty();
        let works = |it: &Record| {
            it.action.server() == Some(server.id) && !matches!(it.action, Action::Deliver(_))
        };
        looped.iter().all(is_busy) && !looped.iter().any(works)
    };
    message.map(|it| it.to).or_else(|| first.servers.iter().find(is_starved).map(|it| it.id))
}
