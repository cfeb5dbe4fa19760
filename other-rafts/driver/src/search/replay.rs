//! Replays a run on real servers. Nothing in it rests on equal views or on renamings.

use std::collections::BTreeSet;

use raft_view::checks;
use raft_view::properties::{Property, PropertySet};

use crate::bounds::Bounds;
use crate::interface::driver::{Driver, DriverError};
use crate::interface::input::Input;
use crate::interface::view::View;
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::connection_pool::Pool;
use crate::learning::event::{Cause, Event, Local, MessageId};
use crate::learning::symmetry::place;
use crate::learning::transitions::{Identity, State, StateId};
use crate::report::Obstacle;
use crate::run::{Action, Run, RunStep, Stuck};
use crate::search::history::History;
use crate::search::membership::KnownMembers;
use crate::search::property_checks::{
    ReleasedVote, check_cluster, check_step, severe, unfold, wanted,
};
use crate::search::recovery_attempt::{attempt, needs_recovery};

/// The most steps of a run. Each is replayed from a first start.
const LONGEST: usize = 2000;

/// The reason why a run cannot be replayed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReplayError {
    /// The bounds make no sense, or the run has more than 2,000 steps.
    #[error("{0}")]
    Bounds(String),
    /// The driver does not answer as it should.
    #[error(transparent)]
    Driver(DriverError),
    /// These servers do not take the run.
    #[error("step {step} is not possible: {reason}")]
    NotPossible {
        /// The step, from 1 on.
        step: usize,
        /// The reason.
        reason: String,
    },
}

/// Takes the actions of a run, and checks all properties but those of `except`, and but `reads` if the Raft has a lease.
///
/// # Errors
///
/// If the driver fails, or if an action is not possible, for example the arrival of a message that was never sent.
pub fn replay(
    driver: &dyn Driver,
    bounds: &Bounds,
    except: PropertySet,
    actions: &[Action],
) -> Result<Run, ReplayError> {
    bounds.validate().map_err(ReplayError::Bounds)?;
    if actions.len() > LONGEST {
        let steps = actions.len();
        return Err(ReplayError::Bounds(format!(
            "the run has {steps} steps, but at most {LONGEST} can be replayed"
        )));
    }
    let pool = Pool::new(driver, bounds);
    let void = pool.reads_by_lease().then_some(Property::Reads).into_iter().collect();
    play(&pool, wanted(bounds, except).without(void), actions)
}

pub(crate) fn play(
    pool: &Pool<'_>,
    wanted: PropertySet,
    actions: &[Action],
) -> Result<Run, ReplayError> {
    let automaton = Automaton::plain(pool, Identity::ByPath);
    let servers = automaton.start().map_err(failed)?;
    let start: Vec<View> =
        servers.iter().map(|id| View::clone(&automaton.table.state(*id).view)).collect();
    let mut player = Player {
        automaton: &automaton,
        wanted,
        votes: vec![None; servers.len()],
        servers,
        sent: BTreeSet::new(),
        history: History::new(&start[0]),
        histories: Vec::new(),
        run: Run { start, steps: Vec::new(), violation: None, contradicted: None, stuck: None },
    };
    while let [action, rest @ ..] = &actions[player.run.steps.len()..] {
        let event = player.event(action, rest.first())?;
        player.take(place(action.server), event).map_err(failed)?;
    }
    if player.run.violation.is_none() {
        player.recover().map_err(failed)?;
    }
    Ok(player.run)
}

fn failed(problem: Problem) -> ReplayError {
    match problem {
        Problem::Obstacle(Obstacle::Driver(error)) => ReplayError::Driver(error),
        _ => unreachable!("a replay compares no views and renames no servers"),
    }
}

struct Player<'a, 'p, 'd> {
    automaton: &'a Automaton<'p, 'd>,
    wanted: PropertySet,
    servers: Vec<StateId>,
    votes: Vec<ReleasedVote>,
    sent: BTreeSet<MessageId>,
    history: History,
    /// The history after each step.
    histories: Vec<History>,
    run: Run,
}

impl Player<'_, '_, '_> {
    /// Returns the event of an action, and of the next one if that is a crash in the middle of it.
    fn event(&self, action: &Action, next: Option<&Action>) -> Result<Event, ReplayError> {
        let (table, Action { server, input }) = (&self.automaton.table, action);
        let step = self.run.steps.len() + 1;
        let impossible =
            |reason: &str| ReplayError::NotPossible { step, reason: reason.to_owned() };
        let state = self.servers.get(place(*server));
        let state = *state.ok_or_else(|| impossible("there is no such server"))?;
        let sent = |to, arrival| {
            let message = table.find_message(to, arrival).filter(|id| self.sent.contains(id));
            message.ok_or_else(|| impossible("this message was never sent"))
        };
        let cause = match input.clone() {
            arrival @ Input::Receive { .. } => Cause::Receive(sent(*server, arrival)?),
            Input::Fail { to, message } => {
                Cause::Fail(sent(to, Input::Receive { from: *server, message, answers: None })?)
            }
            _ => Local::of(input, self.automaton.pool.bounds)
                .map(Cause::Local)
                .ok_or_else(|| impossible("the bounds do not allow this input here"))?,
        };
        if !table.reaches(state, cause) {
            return Err(impossible("the server has stopped, or is not waiting for this call"));
        }
        let next = next.filter(|next| next.server == *server).map(|next| &next.input);
        let Some(Input::Restart { writes: Some(writes) }) = next else { return Ok(cause.into()) };
        let all = self.automaton.step(state, cause.into()).map_err(failed)?.writes();
        let writes = u8::try_from(*writes).ok().filter(|writes| *writes < all);
        let writes = writes.ok_or_else(|| {
            impossible("the crash after this input must keep fewer writes than the input makes")
        })?;
        Ok(Event { cause, crash_after: Some(writes) })
    }

    fn take(&mut self, place: usize, event: Event) -> Result<(), Problem> {
        let (table, from) = (&self.automaton.table, self.servers[place]);
        let checked = check_step(self.automaton, from, self.votes[place], event)?;
        let mut step = self.describe(from, event)?;
        if let Some(writes) = event.crash_after {
            let left = self.automaton.step(from, event.cause.into())?;
            let sent =
                left.messages_before(writes).map(|id| table.message(id).sent.clone()).collect();
            self.run.steps.push(RunStep { sent, ..self.describe(from, event.cause.into())? });
            (step.action.input, step.message) =
                (Input::Restart { writes: Some(writes.into()) }, None);
        }
        (self.servers[place], self.votes[place]) = (checked.to, checked.vote);
        self.sent.extend(checked.sent);
        let mut findings = vec![(checked.broken, checked.detail)];
        findings.extend(checked.facts.iter().map(|fact| self.history.record(fact)));
        let cluster = check_cluster(&self.states(), &self.history);
        let is_new =
            !self.run.steps.iter().any(|it| it.broken.contains(Property::CommittedOnMajority));
        let shortfall = cluster
            .shortfall
            .filter(|_| is_new && self.wanted.contains(Property::CommittedOnMajority));
        findings.push((cluster.broken, shortfall.map(|it| it.to_string())));
        for (broken, detail) in findings {
            let broken: PropertySet =
                broken.iter().filter(|it| self.wanted.contains(*it)).collect();
            step.broken.extend(broken);
            step.detail = step.detail.or(detail.filter(|_| !broken.is_empty()));
        }
        let rank = |broken: PropertySet| (broken.without(severe()) != broken, !broken.is_empty());
        if rank(step.broken) > rank(self.run.violation.unwrap_or_default().1) {
            self.run.violation = Some((self.run.steps.len(), step.broken));
            self.run.contradicted = self.contradicted(step.broken, place);
        }
        self.run.steps.push(step);
        self.histories.resize(self.run.steps.len(), self.history.clone());
        Ok(())
    }

    fn describe(&self, from: StateId, event: Event) -> Result<RunStep, Problem> {
        let table = &self.automaton.table;
        let transition = self.automaton.step(from, event)?;
        let State { server, view, restarted, .. } = table.state(transition.to);
        let sent = |id| table.message(id).sent.clone();
        let input = Input::clone(&self.automaton.pool.input(table, event.cause));
        Ok(RunStep {
            action: Action { server: *server, input },
            message: event.cause.message().map(sent),
            sent: transition.messages().map(sent).collect(),
            after: View::clone(view),
            restarted: View::clone(restarted),
            broken: PropertySet::default(),
            detail: None,
        })
    }

    fn states(&self) -> Vec<&State> {
        self.servers.iter().map(|id| self.automaton.table.state(*id)).collect()
    }

    /// Returns the earlier step that the present one contradicts. The server at this place takes it.
    fn contradicted(&self, broken: PropertySet, place: usize) -> Option<usize> {
        let servers = self.states().into_iter().map(|state| unfold(state, &self.history));
        let servers: Vec<_> = servers.map(|[server, _disk]| server).collect();
        let histories: Vec<_> =
            self.histories.iter().chain([&self.history]).map(|it| &it.common).collect();
        checks::contradicted(broken, &servers[place], &servers, &histories)
    }

    fn recover(&mut self) -> Result<(), Problem> {
        if !needs_recovery(self.wanted) {
            return Ok(());
        }
        let (states, bounds) = (self.states(), self.automaton.pool.bounds);
        let known = KnownMembers::new(&states, &self.history, bounds);
        for majority in known.majorities(&states, bounds) {
            let up = majority.iter().map(|place| self.servers[*place]).collect();
            let failure = attempt(self.automaton, &known, up)?;
            let Some(failure) = failure.filter(|it| self.wanted.contains(it.property)) else {
                continue;
            };
            if failure.ends_in_violation {
                let automaton = self.automaton;
                let take = |(from, cause): (StateId, Cause)| {
                    self.take(place(automaton.table.state(from).server), cause.into())
                };
                return failure.steps.into_iter().try_for_each(take);
            }
            let steps =
                failure.steps.iter().map(|(from, cause)| self.describe(*from, (*cause).into()));
            let steps = steps.collect::<Result<_, _>>()?;
            let (property, up) =
                (failure.property, majority.iter().map(|place| *place as u64 + 1).collect());
            self.run.stuck = Some(Stuck { property, up, reason: failure.reason, steps });
            let last = self.run.steps.len().checked_sub(1);
            self.run.violation = last.map(|last| (last, PropertySet::from_iter([property])));
            break;
        }
        Ok(())
    }
}
