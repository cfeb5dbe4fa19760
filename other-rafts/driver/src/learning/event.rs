//! The input alphabet of the automaton, and paths: the access sequences that lead a new server to a state.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::bounds::{Bounds, Members};
use crate::interface::input::Input;
use crate::learning::well_formed::Age;

/// The number of a message in a table.
pub(crate) type MessageId = u32;

/// An [`Input`], with numbers in place of its texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Cause {
    Receive(MessageId),
    Fail(MessageId),
    Local(Local),
}

/// An input that is about no message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Local {
    ElectionTimeout,
    Heartbeat,
    /// The proposal with this number, from 0 on.
    Propose(u8),
    Restart,
    /// The read with this number, from 0 on.
    Read(u8),
    Transfer(u64),
    EndTransfer,
    /// A change to the members at this place in the bounds.
    ChangeMembers(usize),
    Snapshot,
    CheckQuorum,
    LeaderSilent,
}

/// An input, and perhaps a crash in the middle of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Event {
    pub(crate) cause: Cause,
    /// The number of writes after which the server crashes and restarts.
    pub(crate) crash_after: Option<u8>,
}

impl From<Cause> for Event {
    fn from(cause: Cause) -> Event {
        Event { cause, crash_after: None }
    }
}

impl From<Local> for Event {
    fn from(local: Local) -> Event {
        Cause::Local(local).into()
    }
}

impl Cause {
    /// Returns the message that arrives, or the request of the call that fails.
    pub(crate) fn message(self) -> Option<MessageId> {
        match self {
            Cause::Receive(message) | Cause::Fail(message) => Some(message),
            Cause::Local(_) => None,
        }
    }

    pub(crate) fn map_message(self, map: impl Fn(MessageId) -> MessageId) -> Cause {
        match self {
            Cause::Receive(message) => Cause::Receive(map(message)),
            Cause::Fail(message) => Cause::Fail(map(message)),
            Cause::Local(_) => self,
        }
    }
}

impl Event {
    pub(crate) fn restarts(self) -> bool {
        self.crash_after.is_some() || self.cause == Cause::Local(Local::Restart)
    }
}

/// The number of the last command, `z`.
pub(crate) const LAST_COMMAND: u8 = 25;

/// Returns the command of a proposal: `a`, `b`, ..
pub(crate) fn command(number: u8) -> String {
    char::from(b'a' + number.min(LAST_COMMAND)).to_string()
}

impl Local {
    pub(crate) fn input(self, bounds: &Bounds) -> Input {
        match self {
            Local::ElectionTimeout => Input::ElectionTimeout,
            Local::Heartbeat => Input::Heartbeat,
            Local::Propose(number) => Input::Propose { command: command(number) },
            Local::Restart => Input::Restart { writes: None },
            Local::Read(number) => Input::Read { id: u64::from(number) + 1 },
            Local::Transfer(to) => Input::Transfer { to },
            Local::EndTransfer => Input::EndTransfer,
            Local::ChangeMembers(place) => {
                let Members { voters, learners } = bounds.members[place].clone();
                Input::ChangeMembers { voters, learners }
            }
            Local::Snapshot => Input::Snapshot,
            Local::CheckQuorum => Input::CheckQuorum,
            Local::LeaderSilent => Input::LeaderSilent,
        }
    }

    /// Returns the one that stands for an input, if any does.
    pub(crate) fn of(input: &Input, bounds: &Bounds) -> Option<Local> {
        use Local as L;
        [
            L::ElectionTimeout,
            L::Heartbeat,
            L::Restart,
            L::EndTransfer,
            L::Snapshot,
            L::CheckQuorum,
            L::LeaderSilent,
        ]
        .into_iter()
        .chain((0..=LAST_COMMAND).flat_map(|number| [L::Propose(number), L::Read(number)]))
        .chain((1..=bounds.servers).map(L::Transfer))
        .chain((0..bounds.members.len()).map(L::ChangeMembers))
        .find(|local| local.input(bounds) == *input)
    }
}

/// The events of a server since its first start. Paths share their beginnings.
///
/// A server of somebody else's Raft cannot be copied. It is reached again by giving its path to a new one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Path(Option<Arc<Link>>);

#[derive(Debug)]
struct Link {
    before: Path,
    event: Event,
    len: usize,
    age: Age,
}

impl Path {
    pub(crate) fn then(&self, event: Event) -> Path {
        let (len, age) = (self.len() + 1, self.age().after(event.restarts()));
        Path(Some(Arc::new(Link { before: self.clone(), event, len, age })))
    }

    pub(crate) fn age(&self) -> Age {
        self.0.as_ref().map_or(Age::New, |link| link.age)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |link| link.len)
    }

    /// Returns the events, oldest first.
    pub(crate) fn events(&self) -> Vec<Event> {
        let links = std::iter::successors(self.0.as_deref(), |link| link.before.0.as_deref());
        let mut events: Vec<Event> = links.map(|link| link.event).collect();
        events.reverse();
        events
    }
}

impl FromIterator<Event> for Path {
    fn from_iter<I: IntoIterator<Item = Event>>(events: I) -> Path {
        events.into_iter().fold(Path::default(), |path, event| path.then(event))
    }
}
