//! The compact state of a search, about a hundred bytes: the ids of its interned parts, and the fingerprint of the
//! whole.

use std::hash::{Hash, Hasher};

use crate::hash::mix;
use crate::message_set::MessageId;
use crate::system::MAX_SERVERS;
use crate::transition_cache::{HistoryId, Label, ServerId, UsedId};

/// The maximum number of messages in flight.
pub const MAX_IN_FLIGHT: usize = 16;

/// A state. Equal states have equal fingerprints. With symmetry reduction, so do states that differ only by a renaming
/// of the servers.
#[derive(Clone, Debug)]
pub(crate) struct State {
    pub(crate) servers: [ServerId; MAX_SERVERS],
    pub(crate) network: Network,
    pub(crate) history: HistoryId,
    pub(crate) used: UsedId,
    /// The number of duplications so far.
    pub(crate) repeats: u8,
    /// The properties that the step to this state violated, restricted to the properties that end a search.
    pub(crate) broken: u64,
    /// The number of states that this state represents under symmetry reduction.
    pub(crate) orbit: u16,
    /// The sum of the hashes of the servers and messages. Without symmetry reduction, the fingerprint is derived from
    /// it.
    pub(crate) sum: u64,
    pub(crate) fingerprint: u64,
}

impl State {
    /// Returns a fingerprint of the servers and the history, which is valid within one search.
    pub(crate) fn tuple_key(&self) -> u64 {
        self.servers.iter().fold(mix(!u64::from(self.history)), |key, id| mix(key ^ u64::from(*id)))
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.fingerprint);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &State) -> bool {
        self.fingerprint == other.fingerprint
    }
}

/// The messages in flight: a multiset, kept sorted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Network {
    len: u8,
    ids: [MessageId; MAX_IN_FLIGHT],
}

impl Network {
    pub(crate) const EMPTY: Network = Network { len: 0, ids: [0; MAX_IN_FLIGHT] };

    pub(crate) fn messages(&self) -> &[MessageId] {
        &self.ids[..usize::from(self.len)]
    }

    /// Adds a message. Returns false if the network is full.
    pub(crate) fn put(&mut self, message: MessageId, cap: usize) -> bool {
        let len = usize::from(self.len);
        if len >= cap.min(MAX_IN_FLIGHT) {
            return false;
        }
        let place = self.messages().partition_point(|other| *other < message);
        self.ids.copy_within(place..len, place + 1);
        self.ids[place] = message;
        self.len += 1;
        true
    }

    /// Removes one copy of a message, which must be in flight.
    pub(crate) fn take(&mut self, message: MessageId) {
        let place = self.messages().partition_point(|other| *other < message);
        assert_eq!(self.messages().get(place), Some(&message), "only take what is there");
        self.ids.copy_within(place + 1..usize::from(self.len), place);
        self.len -= 1;
        self.ids[usize::from(self.len)] = 0;
    }
}

/// An action in a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// A local action of the server with this index. `used` identifies the used budgets after the action.
    Act { server: u8, label: Label, used: UsedId },
    /// A message arrives.
    Deliver(MessageId),
    /// A message is lost.
    Drop(MessageId),
    /// A message is duplicated.
    Duplicate(MessageId),
}
