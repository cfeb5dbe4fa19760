//! Automata learning: the servers of a Raft as a Mealy machine. The driver is asked once for each transition.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use itertools::Itertools as _;
use raft_view::properties::Property;

use crate::interface::driver::DriverError;
use crate::interface::input::Input;
use crate::interface::output::{Broken, Output, Sent};
use crate::interface::view::{Call, Role, View};
use crate::learning::connection_pool::{Pool, Question};
use crate::learning::consistency::ConsistencyCheck;
use crate::learning::event::{Event, MessageId, Path};
use crate::learning::observation::Observation;
use crate::learning::symmetry::Renamings;
use crate::learning::transitions::{
    self, Identity, Message, Row, State, StateId, Table, Transition,
};
use crate::report::Obstacle;

/// How many more inputs than the first path to its state a server may have taken, and still go on.
const LONGEST_DETOUR: usize = 64;

/// The reason why an automaton is of no use.
#[derive(Clone, Debug)]
pub(crate) enum Problem {
    /// The user has to mend something.
    Obstacle(Obstacle),
    /// Servers behave differently depending on their numbers.
    NotSymmetric,
}

impl From<Obstacle> for Problem {
    fn from(obstacle: Obstacle) -> Problem {
        Problem::Obstacle(obstacle)
    }
}

impl From<DriverError> for Problem {
    fn from(error: DriverError) -> Problem {
        Problem::Obstacle(Obstacle::Driver(error))
    }
}

/// A table, and the driver that fills it.
pub(crate) struct Automaton<'p, 'd> {
    pub(crate) pool: &'p Pool<'d>,
    pub(crate) table: Table,
    /// A number that no other automaton has.
    number: u64,
}

/// A server after a step, under one renaming.
struct Variant {
    server: u64,
    parent: Option<(StateId, Event)>,
    output: Output,
    view: Arc<View>,
    restarted: Arc<View>,
}

impl<'p, 'd> Automaton<'p, 'd> {
    pub(crate) fn new(pool: &'p Pool<'d>, table: Table) -> Automaton<'p, 'd> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Automaton { pool, table, number: NEXT.fetch_add(1, Ordering::Relaxed) }
    }

    /// Returns an empty automaton that renames nothing.
    pub(crate) fn plain(pool: &'p Pool<'d>, identity: Identity) -> Automaton<'p, 'd> {
        Automaton::new(pool, Table::new(Renamings::new(pool.bounds, false), identity))
    }

    pub(crate) fn consistency(&self, server: u64) -> ConsistencyCheck<'_, 'd> {
        ConsistencyCheck { pool: self.pool, table: &self.table, server }
    }

    /// Returns all servers after their first start.
    pub(crate) fn start(&self) -> Result<Vec<StateId>, Problem> {
        let start = |server| {
            let (consistency, path) = (self.consistency(server), Path::default());
            let seen = consistency.repeatedly(&path)?;
            let problem = match &seen {
                Observation::Done { output, .. } if output.sent.is_empty() => {
                    return self.learn(server, None, seen);
                }
                Observation::Done { .. } => "a server sends messages at its first start".to_owned(),
                Observation::Panicked(text) => {
                    format!("a server panics at its first start: {text}")
                }
            };
            Err(consistency.error(&path, problem, "start each server as an idle follower").into())
        };
        (1..=self.pool.bounds.servers).map(start).collect()
    }

    /// Returns what a server does at an event.
    pub(crate) fn step(&self, from: StateId, event: Event) -> Result<Transition, Problem> {
        Ok(self.table.transition(self.row(from, event)?, from, event))
    }

    /// Returns the row for an event in a state. Asks the driver if there is none.
    pub(crate) fn row(&self, from: StateId, event: Event) -> Result<&Row, Problem> {
        if let Some(row) = self.table.find_row(from, event) {
            return Ok(row);
        }
        let (transition, detour) = if self.table.reaches(from, event.cause) {
            self.ask(from, event)?
        } else {
            (Transition { to: from, sent: Vec::new(), rest: None }, None)
        };
        let explored = AtomicBool::new(false);
        Ok(self.table.add_row(Row { from, event, transition, explored, detour }))
    }

    /// Asks a server that is in the state already, or else a new one. Also returns the path of the former.
    fn ask(&self, from: StateId, event: Event) -> Result<(Transition, Option<Path>), Problem> {
        let State { server, path: first, .. } = self.table.state(from);
        let position = (self.number, from);
        let mut session = self.pool.take(Some(position))?;
        let goes_on =
            |(at, path): &(_, Path)| *at == position && path.len() < first.len() + LONGEST_DETOUR;
        let detour = session.at.take().filter(goes_on).map(|(_, path)| path);
        let path = detour.as_ref().unwrap_or(first).then(event);
        let (only, restart) =
            (detour.is_some().then_some(event), self.table.identity == Identity::ByPath);
        let question = Question { table: &self.table, server: *server, path: &path, only, restart };
        let mut seen = self.pool.ask(&mut session, question)?;
        let known = self.recognise(from, &seen, None);
        if let (Some(known), Observation::Done { restarted: None, .. }) = (&known, &seen) {
            session.at = Some(((self.number, known.to), path));
        }
        self.pool.give_back(session);
        if let Some(known) = known {
            return Ok((known, detour));
        }
        if !restart {
            // Whatever is new is asked again. That shows a clock in the view at once.
            let paths = [first, detour.as_ref().unwrap_or(first)];
            seen = self.consistency(*server).confirm(&seen, paths, event)?;
        }
        let to = self.learn(*server, Some((from, event)), seen.clone())?;
        Ok((self.recognise(from, &seen, Some(to)).ok_or(Problem::NotSymmetric)?, None))
    }

    /// Returns an observation in the numbers of the table; none if it has a new state or a new message.
    pub(crate) fn recognise(
        &self,
        from: StateId,
        seen: &Observation,
        to: Option<StateId>,
    ) -> Option<Transition> {
        let server = self.table.state(from).server;
        let (output, view, restarted) = match seen {
            Observation::Done { output, view, restarted } => (output, view, restarted),
            Observation::Panicked(text) => {
                let text = format!("n{server} panics: {text}");
                let broken = Some(Broken::new(Property::NobodyHalts, text));
                let rest = Some(Arc::new(Output { broken, ..Output::default() }));
                return Some(Transition { to: from, sent: Vec::new(), rest });
            }
        };
        let key = (server, Arc::clone(view), restarted.clone().filter(|_| view.disk.is_none()));
        let to = to.or_else(|| self.table.find_state(&key))?;
        let find = |sent: &Sent| {
            let id = self.table.find_message(sent.to, transitions::arrival(server, sent))?;
            Some((id, sent.after_writes))
        };
        let sent = output.sent.iter().map(find).collect::<Option<_>>()?;
        let rest = Output { sent: Vec::new(), ..output.clone() };
        Some(Transition { to, sent, rest: (rest != Output::default()).then(|| Arc::new(rest)) })
    }

    /// Adds the state and the messages after a step. Only the driver knows what they are under a renaming, so it
    /// takes every renaming of the step.
    fn learn(
        &self,
        server: u64,
        parent: Option<(StateId, Event)>,
        seen: Observation,
    ) -> Result<StateId, Problem> {
        let renamings = &self.table.renamings;
        let mut asked = vec![((server, parent), seen)];
        let mut variants: Vec<Variant> = Vec::new();
        for by in renamings.all() {
            let server = renamings.server(by, server);
            let parent = parent.map(|(from, event)| self.table.rename(by, from, event));
            let place =
                asked.iter().position(|(step, _)| *step == (server, parent)).unwrap_or(asked.len());
            if place == asked.len() {
                let seen = self.consistency(server).observe(&self.table.path(parent), true)?;
                asked.push(((server, parent), seen));
            }
            let Observation::Done { output, view, restarted: Some(restarted) } =
                asked[place].1.clone()
            else {
                return Err(Problem::NotSymmetric);
            };
            let is_alike = |first: &Variant| {
                renamings.turns(by, &first.view, &view)
                    && renamings.turns(by, &first.restarted, &restarted)
                    && first.output.sent.len() == output.sent.len()
            };
            if !variants.first().is_none_or(is_alike) {
                return Err(Problem::NotSymmetric);
            }
            variants.push(Variant { server, parent, output, view, restarted });
        }
        self.learn_messages(&variants).ok_or(Problem::NotSymmetric)?;
        let states = variants.into_iter().map(|variant| self.state(variant)).try_collect()?;
        self.table.add_states(states).ok_or(Problem::NotSymmetric)
    }

    /// Adds the messages of a step. Under a renaming, the n-th message to a server is the n-th to its new name.
    fn learn_messages(&self, variants: &[Variant]) -> Option<()> {
        let Variant { output, view, parent, .. } = &variants[0];
        let is_new_term =
            parent.is_some_and(|(from, _)| self.table.state(from).view.term < view.term);
        let received = parent.and_then(|(_, event)| event.cause.message());
        let is_electoral = match view.role {
            Role::Candidate | Role::PreCandidate => true,
            Role::Leader => false,
            _ => received.is_some_and(|id| self.table.message(id).is_electoral),
        };
        for (place, first) in output.sent.iter().enumerate() {
            let earlier = output.sent[..place].iter().filter(|sent| sent.to == first.to).count();
            let message = |(by, variant): (usize, &Variant)| {
                let to = self.table.renamings.server(by, first.to);
                let sent = variant.output.sent.iter().filter(|sent| sent.to == to).nth(earlier)?;
                Some(Message {
                    from: variant.server,
                    sent: Sent { after_writes: 0, ..sent.clone() },
                    term: first.term.unwrap_or(view.term),
                    kind: transitions::kind(first),
                    asks_for_vote: view.role == Role::Candidate && is_new_term,
                    is_electoral,
                    input: Arc::new(transitions::arrival(variant.server, sent)),
                    orbit: Box::default(),
                })
            };
            let orbit = variants.iter().enumerate().map(message).collect::<Option<_>>()?;
            self.table.add_messages(orbit)?;
        }
        Some(())
    }

    fn state(&self, variant: Variant) -> Result<State, DriverError> {
        let Variant { server, parent, view, restarted, .. } = variant;
        let path = self.table.path(parent);
        let request = |Call { to, message }: &Call| {
            let arrival = Input::Receive { from: server, message: message.clone(), answers: None };
            self.table.find_message(*to, arrival).ok_or_else(|| {
                let problem =
                    format!("a view lists a call to n{to} that was never sent: {message}");
                let advice = "give a call the same `to` and `message` as in `sent`";
                self.consistency(server).error(&path, problem, advice)
            })
        };
        let calls: Vec<MessageId> = view.calls.iter().map(request).try_collect()?;
        let (orbit, checked) = (Box::default(), OnceLock::new());
        Ok(State { server, view, restarted, calls, parent, orbit, path, checked })
    }

    /// Returns the state of this automaton that is a state of another table. This one must rename nothing.
    pub(crate) fn adopt(&self, other: &Table, state: StateId) -> StateId {
        let State { server, view, restarted, calls, path, .. } = other.state(state);
        let state = State {
            server: *server,
            view: Arc::clone(view),
            restarted: Arc::clone(restarted),
            calls: calls.iter().map(|call| self.adopt_message(other, *call)).collect(),
            parent: None,
            orbit: Box::default(),
            path: self.adopt_path(other, path),
            checked: OnceLock::new(),
        };
        self.table.add_states(vec![state]).expect("only renamings can contradict")
    }

    pub(crate) fn adopt_path(&self, other: &Table, path: &Path) -> Path {
        let adopt = |message| self.adopt_message(other, message);
        let events = path.events().into_iter();
        events.map(|event| Event { cause: event.cause.map_message(adopt), ..event }).collect()
    }

    fn adopt_message(&self, other: &Table, message: MessageId) -> MessageId {
        let orbit = vec![other.message(message).clone()];
        self.table.add_messages(orbit).expect("only renamings can contradict")
    }
}
