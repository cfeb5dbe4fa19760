//! Interned messages, and bit sets of messages. Bit sets are compact because a search has only a few thousand distinct
//! messages.

use std::sync::{PoisonError, RwLock, RwLockReadGuard};

use rustc_hash::FxHashMap;

use super::group::{Group, Renaming};
use crate::system::{MAX_SERVERS, System};

/// The id of a message. The low bits hold the receiver's index, and the high bits number the messages to that receiver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct MessageId(u32);

const PLACE_BITS: u32 = 3;

impl MessageId {
    #[inline]
    pub(super) fn new(receiver: usize, number: usize) -> MessageId {
        MessageId(crate::intern::number(number << PLACE_BITS | receiver))
    }

    #[inline]
    pub(super) fn receiver(self) -> usize {
        self.0 as usize & ((1 << PLACE_BITS) - 1)
    }

    #[inline]
    pub(super) fn number(self) -> usize {
        self.0 as usize >> PLACE_BITS
    }
}

/// A bit set of messages. Block `b` has one word per receiver, for the 64 message numbers from `64 * b`. The last block
/// is never all zeros.
#[derive(Clone, Debug, Default)]
pub(super) struct Network(Vec<[u64; MAX_SERVERS]>);

impl Network {
    /// Overwrites this set with `other`, reusing the allocation.
    pub(super) fn copy_from(&mut self, other: &Network) {
        self.0.clone_from(&other.0);
    }

    /// Adds a message, and returns whether it is new.
    #[inline]
    pub(super) fn insert(&mut self, message: MessageId) -> bool {
        let (block, bit) = (message.number() / 64, 1 << (message.number() % 64));
        if self.0.len() <= block {
            self.0.resize(block + 1, [0; MAX_SERVERS]);
        }
        let word = &mut self.0[block][message.receiver()];
        let is_new = *word & bit == 0;
        *word |= bit;
        is_new
    }

    /// Adds all messages of another set, and returns whether one of them is new.
    pub(super) fn extend(&mut self, other: &Network) -> bool {
        if self.0.len() < other.0.len() {
            self.0.reserve_exact(other.0.len() - self.0.len());
            self.0.resize(other.0.len(), [0; MAX_SERVERS]);
        }
        let mut new = 0;
        for (own, other) in self.0.as_flattened_mut().iter_mut().zip(other.0.as_flattened()) {
            new |= other & !*own;
            *own |= other;
        }
        new != 0
    }

    /// Returns the bit set of the messages addressed to one receiver, without trailing zero words.
    pub(super) fn inbox(&self, receiver: usize) -> Box<[u64]> {
        let length =
            self.0.iter().rposition(|block| block[receiver] != 0).map_or(0, |last| last + 1);
        self.0[..length].iter().map(|block| block[receiver]).collect()
    }

    /// Applies a renaming to every message of the set. `table` is the [lookup table](RenamedMessages::table) of that
    /// renaming.
    pub(super) fn renamed(&self, table: &[MessageId]) -> Network {
        let mut renamed = Network(Vec::with_capacity(self.0.len()));
        for (block, words) in self.0.iter().enumerate() {
            for (receiver, word) in words.iter().enumerate() {
                for_each_bit(*word, |bit| {
                    renamed.insert(look_up(table, MessageId::new(receiver, 64 * block + bit)));
                });
            }
        }
        renamed
    }
}

#[inline]
pub(super) fn for_each_bit(mut word: u64, mut visit: impl FnMut(usize)) {
    while word != 0 {
        visit(word.trailing_zeros() as usize);
        word &= word - 1;
    }
}

#[inline]
pub(super) fn look_up(table: &[MessageId], message: MessageId) -> MessageId {
    table[message.0 as usize]
}

/// The table of all messages seen so far. Interning a message also interns all of its renamed variants.
pub(super) struct Messages<S: System>(RwLock<Known<S>>);

struct Known<S: System> {
    ids: FxHashMap<S::Message, MessageId>,
    /// The messages in order of first appearance. Each comes with the ids of its renamed variants, indexed by renaming.
    all: Vec<(S::Message, Box<[MessageId]>)>,
    /// `positions[receiver][number]` is the index of that message in `all`.
    positions: [Vec<usize>; MAX_SERVERS],
}

impl<S: System> Messages<S> {
    pub(super) fn new() -> Messages<S> {
        Messages(RwLock::new(Known {
            ids: FxHashMap::default(),
            all: Vec::new(),
            positions: Default::default(),
        }))
    }

    fn known(&self) -> RwLockReadGuard<'_, Known<S>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn id(&self, system: &S, group: &Group, message: &S::Message) -> MessageId {
        if let Some(id) = self.known().ids.get(message) {
            return *id;
        }
        let Known { ids, all, positions } =
            &mut *self.0.write().unwrap_or_else(PoisonError::into_inner);
        let (first, mut orbit, mut new) = (all.len(), Vec::new(), Vec::new());
        for renaming in group.all() {
            let renamed = system.rename_message(renaming.into(), message);
            orbit.push(*ids.entry(renamed).or_insert_with_key(|renamed| {
                let receiver = system.receiver(renamed);
                positions[receiver].push(first + new.len());
                new.push((renamed.clone(), usize::from(renaming)));
                MessageId::new(receiver, positions[receiver].len() - 1)
            }));
        }
        let renamings = |first: usize| {
            group.all().map(|second| orbit[usize::from(group.followed_by(second)[first])]).collect()
        };
        all.extend(new.into_iter().map(|(message, renaming)| (message, renamings(renaming))));
        orbit[0]
    }

    pub(super) fn get(&self, id: MessageId) -> S::Message {
        let known = self.known();
        known.all[known.positions[id.receiver()][id.number()]].0.clone()
    }
}

/// A per-thread copy of the tables that rename messages, so that lookups need no lock.
#[derive(Default)]
pub(super) struct RenamedMessages {
    copied: usize,
    tables: Vec<Vec<MessageId>>,
}

impl RenamedMessages {
    /// Copies the messages that have appeared since the last call.
    pub(super) fn update<S: System>(&mut self, messages: &Messages<S>) {
        let known = messages.known();
        for (_, ids) in &known.all[self.copied..] {
            self.tables.resize(ids.len(), Vec::new());
            let position = ids[0].0 as usize;
            for (table, id) in self.tables.iter_mut().zip(ids) {
                table.resize(table.len().max(position + 1), MessageId::default());
                table[position] = *id;
            }
        }
        self.copied = known.all.len();
    }

    /// Returns the table that maps each message id to its id under `renaming`. Pass it to [`look_up`].
    #[inline]
    pub(super) fn table(&self, renaming: Renaming) -> &[MessageId] {
        self.tables.get(usize::from(renaming)).map_or(&[], Vec::as_slice)
    }
}
