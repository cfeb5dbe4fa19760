//! The transition table of the learned automaton: the states of servers, their messages, and the transitions.
//!
//! States and messages have numbers. Each enters the table together with all its renamings, so one transition
//! answers for all renamings of it. Nothing is ever removed.

use std::hash::{BuildHasher as _, Hash};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use rustc_hash::{FxBuildHasher, FxHashMap};
use serde::{Deserialize, Serialize};

use crate::interface::input::Input;
use crate::interface::output::{Broken, Output, Sent};
use crate::interface::view::{Role, View};
use crate::learning::event::{Cause, Event, Local, MessageId, Path};
use crate::learning::symmetry::Renamings;

/// The number of a state in a table.
pub(crate) type StateId = u32;

/// A state of a server.
#[derive(Serialize, Deserialize)]
pub(crate) struct State {
    pub(crate) server: u64,
    pub(crate) view: Arc<View>,
    /// The server if it restarted now: what its disk has.
    pub(crate) restarted: Arc<View>,
    /// The requests of the calls in the view.
    pub(crate) calls: Vec<MessageId>,
    /// The step by which it was reached first.
    pub(crate) parent: Option<(StateId, Event)>,
    /// The state under each renaming.
    pub(crate) orbit: Box<[StateId]>,
    /// The events of its ancestors.
    #[serde(skip)]
    pub(crate) path: Path,
    /// The server and its disk as the properties read them.
    #[serde(skip)]
    pub(crate) checked: OnceLock<Box<[raft_view::View<'static>; 2]>>,
}

/// What tells states apart. A view that has the disk decides what a restart finds.
pub(crate) type StateKey = (u64, Arc<View>, Option<Arc<View>>);

impl State {
    fn key(&self) -> StateKey {
        let restarted = self.view.disk.is_none().then(|| Arc::clone(&self.restarted));
        (self.server, Arc::clone(&self.view), restarted)
    }
}

/// A message between two servers.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Message {
    pub(crate) from: u64,
    pub(crate) sent: Sent,
    /// The term that it names, or else that of the sender.
    pub(crate) term: u64,
    /// A hash of its words, which similar messages share. Only heuristics use it.
    pub(crate) kind: u64,
    /// Whether a server sent it when it became a candidate.
    pub(crate) asks_for_vote: bool,
    /// Whether it is the request of a candidate or a pre-candidate, or the answer to one.
    pub(crate) is_electoral: bool,
    /// Its arrival.
    pub(crate) input: Arc<Input>,
    /// The message under each renaming.
    pub(crate) orbit: Box<[MessageId]>,
}

/// Returns the arrival of a message.
pub(crate) fn arrival(from: u64, sent: &Sent) -> Input {
    Input::Receive { from, message: sent.message.clone(), answers: sent.answers.clone() }
}

/// Returns a hash of the words of a message before its first list, without their numbers.
pub(crate) fn kind(sent: &Sent) -> u64 {
    let letters = sent.words().chars().take_while(|c| *c != '[').filter(|c| !c.is_ascii_digit());
    FxBuildHasher.hash_one(letters.collect::<String>())
}

/// What a server does at an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Transition {
    pub(crate) to: StateId,
    /// The messages, ordered by receiver, each with the number of writes before it.
    pub(crate) sent: Vec<(MessageId, u64)>,
    /// The rest of the output; none if it is empty.
    pub(crate) rest: Option<Arc<Output>>,
}

impl Transition {
    pub(crate) fn messages(&self) -> impl Iterator<Item = MessageId> {
        self.sent.iter().map(|(message, _)| *message)
    }

    /// Returns the messages that have left if the server crashes after some of its writes.
    pub(crate) fn messages_before(&self, writes: u8) -> impl Iterator<Item = MessageId> {
        let left = self.sent.iter().filter(move |(_, after)| *after <= u64::from(writes));
        left.map(|(message, _)| *message)
    }

    pub(crate) fn broken(&self) -> Option<&Broken> {
        self.rest.as_ref()?.broken.as_ref()
    }

    pub(crate) fn writes(&self) -> u8 {
        self.rest.as_ref().map_or(0, |rest| u8::try_from(rest.writes).unwrap_or(u8::MAX))
    }

    /// Returns whether the server stays in a state, and does nothing but send messages.
    pub(crate) fn is_idle(&self, from: StateId) -> bool {
        let is_plain = |rest: &Arc<Output>| **rest == Output { writes: 1, ..Output::default() };
        self.to == from && self.rest.as_ref().is_none_or(is_plain)
    }
}

/// A transition as the driver has shown it.
#[derive(Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) from: StateId,
    pub(crate) event: Event,
    pub(crate) transition: Transition,
    /// Whether a cluster within the bounds takes it.
    pub(crate) explored: AtomicBool,
    /// The path of the server that was asked, if it is not the first path to its state.
    #[serde(skip)]
    pub(crate) detour: Option<Path>,
}

/// Items with numbers, and an index to them. Reading an item takes no lock.
struct Numbered<K, T> {
    items: boxcar::Vec<T>,
    index: RwLock<FxHashMap<K, u32>>,
}

impl<K: Eq + Hash, T> Numbered<K, T> {
    fn new() -> Numbered<K, T> {
        Numbered { items: boxcar::Vec::new(), index: RwLock::default() }
    }

    fn get(&self, id: u32) -> &T {
        &self.items[id as usize]
    }

    fn find(&self, key: &K) -> Option<u32> {
        self.index.read().unwrap_or_else(PoisonError::into_inner).get(key).copied()
    }

    /// Adds those of the items whose keys are new, or that have none. Returns the numbers of all. `complete` gets
    /// each new item with its place among them, and these numbers.
    fn add(
        &self,
        items: Vec<(Option<K>, T)>,
        complete: impl Fn(&mut T, usize, &[u32]),
    ) -> Vec<u32> {
        let mut index = self.index.write().unwrap_or_else(PoisonError::into_inner);
        let (mut ids, mut new) = (Vec::new(), Vec::new());
        for (place, (key, item)) in items.into_iter().enumerate() {
            let next = u32::try_from(self.items.count() + new.len()).expect("memory ends first");
            ids.push(key.map_or(next, |key| *index.entry(key).or_insert(next)));
            if ids[place] == next {
                new.push((place, item));
            }
        }
        for (place, mut item) in new {
            complete(&mut item, place, &ids);
            self.items.push(item);
        }
        ids
    }

    fn iter(&self) -> impl Iterator<Item = &T> {
        self.items.iter().map(|(_, item)| item)
    }
}

/// Whether servers with the same view are one state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Identity {
    /// Servers with equal views are one state.
    ByView,
    /// Every path leads to a state of its own, so nothing rests on the views.
    ByPath,
}

/// The transition table.
pub(crate) struct Table {
    pub(crate) renamings: Renamings,
    pub(crate) identity: Identity,
    states: Numbered<StateKey, State>,
    messages: Numbered<(u64, Arc<Input>), Message>,
    rows: Numbered<(StateId, Event), Row>,
}

impl Table {
    pub(crate) fn new(renamings: Renamings, identity: Identity) -> Table {
        let (states, messages, rows) = (Numbered::new(), Numbered::new(), Numbered::new());
        Table { renamings, identity, states, messages, rows }
    }

    /// Returns a table with the contents of an earlier one, under the same numbers.
    pub(crate) fn restore(
        renamings: Renamings,
        states: Vec<State>,
        messages: Vec<Message>,
        rows: Vec<Row>,
    ) -> Table {
        let table = Table::new(renamings, Identity::ByView);
        let keyed = messages.into_iter().map(|it| (Some((it.sent.to, Arc::clone(&it.input))), it));
        table.messages.add(keyed.collect(), |_, _, _| {});
        let keyed = states.into_iter().map(|state| (Some(state.key()), state));
        table.states.add(keyed.collect(), |state, _, _| state.path = table.path(state.parent));
        for row in rows {
            table.add_row(row);
        }
        table
    }

    pub(crate) fn state(&self, id: StateId) -> &State {
        self.states.get(id)
    }

    pub(crate) fn message(&self, id: MessageId) -> &Message {
        self.messages.get(id)
    }

    pub(crate) fn states(&self) -> impl Iterator<Item = &State> {
        self.states.iter()
    }

    pub(crate) fn messages(&self) -> impl Iterator<Item = &Message> {
        self.messages.iter()
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter()
    }

    /// Returns the rows that clusters have taken.
    pub(crate) fn explored(&self) -> impl Iterator<Item = &Row> {
        self.rows().filter(|row| row.explored.load(Ordering::Relaxed))
    }

    /// Returns the number of explored rows for which the driver was asked.
    pub(crate) fn asked(&self) -> usize {
        self.explored().filter(|row| self.reaches(row.from, row.event.cause)).count()
    }

    /// Returns the path that ends with a step, or that of a first start.
    pub(crate) fn path(&self, step: Option<(StateId, Event)>) -> Path {
        step.map_or_default(|(from, event)| self.state(from).path.then(event))
    }

    pub(crate) fn find_state(&self, key: &StateKey) -> Option<StateId> {
        self.states.find(key)
    }

    pub(crate) fn find_message(&self, to: u64, arrival: Input) -> Option<MessageId> {
        self.messages.find(&(to, Arc::new(arrival)))
    }

    /// Returns the row for an event in a state, or for a renaming of both.
    pub(crate) fn find_row(&self, from: StateId, event: Event) -> Option<&Row> {
        self.rows.find(&self.least(from, event)).map(|id| self.rows.get(id))
    }

    /// Adds a state under each renaming. Returns the number of the first; none if that contradicts the renamings
    /// that are known.
    pub(crate) fn add_states(&self, orbit: Vec<State>) -> Option<StateId> {
        let keyed =
            |state: State| ((self.identity == Identity::ByView).then(|| state.key()), state);
        let ids = self.states.add(orbit.into_iter().map(keyed).collect(), |state, by, ids| {
            state.orbit = self.renamings.orbit_of(ids, by);
        });
        let agrees = |by: usize| self.state(ids[by]).orbit == self.renamings.orbit_of(&ids, by);
        self.renamings.all().all(agrees).then_some(ids[0])
    }

    /// Does the same for a message.
    pub(crate) fn add_messages(&self, orbit: Vec<Message>) -> Option<MessageId> {
        let keyed = |it: Message| (Some((it.sent.to, Arc::clone(&it.input))), it);
        let ids = self.messages.add(orbit.into_iter().map(keyed).collect(), |message, by, ids| {
            message.orbit = self.renamings.orbit_of(ids, by);
        });
        let agrees = |by: usize| self.message(ids[by]).orbit == self.renamings.orbit_of(&ids, by);
        self.renamings.all().all(agrees).then_some(ids[0])
    }

    /// Adds a row, unless another thread was first. Returns the one that counts.
    pub(crate) fn add_row(&self, row: Row) -> &Row {
        let key = self.least(row.from, row.event);
        self.rows.get(self.rows.add(vec![(Some(key), row)], |_, _, _| {})[0])
    }

    /// Returns what a row says about an event in a state.
    pub(crate) fn transition(&self, row: &Row, from: StateId, event: Event) -> Transition {
        let leads_there = |by: &usize| self.rename(*by, row.from, row.event) == (from, event);
        let by = self.renamings.all().find(leads_there).expect("the row was found for them");
        let mut transition = row.transition.clone();
        transition.to = self.state(transition.to).orbit[by];
        for (message, _) in &mut transition.sent {
            *message = self.message(*message).orbit[by];
        }
        transition.sent.sort_by_key(|(message, _)| self.message(*message).sent.to);
        transition
    }

    pub(crate) fn rename(&self, by: usize, state: StateId, event: Event) -> (StateId, Event) {
        (self.state(state).orbit[by], Event { cause: self.rename_cause(by, event.cause), ..event })
    }

    pub(crate) fn rename_cause(&self, by: usize, cause: Cause) -> Cause {
        match cause {
            Cause::Local(Local::Transfer(to)) => {
                Cause::Local(Local::Transfer(self.renamings.server(by, to)))
            }
            _ => cause.map_message(|message| self.message(message).orbit[by]),
        }
    }

    /// Returns the pair that represents all renamings of an event in a state.
    pub(crate) fn least(&self, state: StateId, event: Event) -> (StateId, Event) {
        self.to_least(state).map(|by| self.rename(by, state, event)).min().unwrap_or((state, event))
    }

    /// Returns the renamings that lead from a state to the one that represents its orbit.
    pub(crate) fn to_least(&self, state: StateId) -> impl Iterator<Item = usize> {
        let orbit = &self.state(state).orbit;
        let least = orbit.iter().min();
        self.renamings.all().filter(move |by| Some(&orbit[*by]) == least)
    }

    /// Returns whether an input reaches a server. An answer or an error needs an open call.
    pub(crate) fn reaches(&self, state: StateId, cause: Cause) -> bool {
        let state = self.state(state);
        let is_up = state.view.role != Role::Stopped;
        match cause {
            Cause::Receive(message) => {
                let Message { from, sent, .. } = self.message(message);
                let is_open = |request: &String| {
                    state.view.calls.iter().any(|call| call.to == *from && call.message == *request)
                };
                is_up && sent.answers.as_ref().is_none_or(is_open)
            }
            Cause::Fail(request) => is_up && state.calls.contains(&request),
            Cause::Local(local) => is_up || local == Local::Restart,
        }
    }
}
