//! The idempotency keys that a cluster remembers. Like the rest of the session table, it depends on the log alone.
//!
//! The log has no clock. Each command instead names an index that its sender saw committed a key's lifetime ago, and only
//! keys up to such an index may be forgotten. If that makes no room, a new key is refused: its caller can try again, whereas
//! a command that was applied twice cannot be taken back.
//!
//! # Invariants
//!
//! - No key after `expired` is forgotten, and none for a key of the other kind.
//! - A command is committed after the index `since` in its envelope. So each copy of a forgotten command has
//!   `since < forgotten`, and each copy of a refused one has `since < refused`. Neither is applied.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};

use raft_core::Index;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use crate::messages::envelope::{Envelope, Retention, Verdict};
use crate::types::QueueMap;

/// The number of keys that one command removes at most, so that the end of a burst stalls nobody.
const MAX_EVICTIONS: usize = 64;

/// The hash of a string key, or of the client in a pair. It is shorter than most keys, and makes a snapshot a plain copy.
type KeyHash = [u8; 16];

fn hash(name: &str) -> KeyHash {
    xxh3_128(name.as_bytes()).to_le_bytes()
}

#[derive(Clone, Copy, Debug, Hash, Serialize, Deserialize)]
struct Key {
    name: KeyHash,
    serial: u64,
}

/// The keys of one kind.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
struct Kind {
    /// By the index of their commands.
    keys: QueueMap<Key>,
    /// The latest index at which a key was refused for lack of capacity.
    refused: Index,
}

/// The part of the table that a snapshot has. Fields keep their order.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
pub(crate) struct StoredKeys {
    /// Strings, and then pairs.
    kinds: [Kind; 2],
    /// The highest [`Retention::expired`] so far, and the latest [`Retention::capacity`].
    expired: Index,
    capacity: usize,
    /// The index of the latest command whose key was forgotten.
    forgotten: Index,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct KeyTable {
    stored: StoredKeys,
    indexes: HashMap<KeyHash, Index>,
}

/// `indexes` follows from the rest.
impl Hash for KeyTable {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.stored.hash(hasher);
    }
}

impl From<StoredKeys> for KeyTable {
    fn from(stored: StoredKeys) -> KeyTable {
        let keys = stored.kinds.iter().flat_map(|kind| kind.keys.iter());
        let indexes = keys.map(|(index, key)| (key.name, Index(index))).collect();
        KeyTable { stored, indexes }
    }
}

impl KeyTable {
    /// Returns a table of these keys with their serial numbers, in the order of their indexes.
    pub(super) fn of<'n>(
        keys: impl Iterator<Item = (Index, &'n str, u64)>,
        forgotten: Index,
    ) -> KeyTable {
        let mut table = KeyTable::from(StoredKeys { forgotten, ..StoredKeys::default() });
        for (index, name, serial) in keys {
            table.insert(index, kind_of(serial, None), Key { name: hash(name), serial });
        }
        table
    }

    pub(crate) fn stored(&self) -> &StoredKeys {
        &self.stored
    }

    /// Returns the indexes of its commands.
    pub(super) fn indexes(&self) -> impl Iterator<Item = Index> {
        self.stored.kinds.iter().flat_map(|kind| kind.keys.iter().map(|(index, _)| Index(index)))
    }

    /// Decides about the command at an index. The latest `kept` keys of each kind stay at any age. The indexes of the commands
    /// that leave the table are added to `released`.
    pub(super) fn admit(
        &mut self,
        index: Index,
        name: &str,
        &Envelope { serial, since, retention, .. }: &Envelope,
        kept: usize,
        released: &mut Vec<Index>,
    ) -> Verdict {
        if let Some(Retention { expired, capacity, .. }) = retention {
            (self.stored.expired, self.stored.capacity) =
                (self.stored.expired.max(expired), capacity);
        }
        let (name, kind) = (hash(name), kind_of(serial, retention));
        let (earlier, refused) = (self.find(name), self.stored.kinds[kind].refused);
        match earlier {
            Some((first, _, known)) if known == serial => return Verdict::Repeated(first),
            Some((_, _, known)) if known > serial => return Verdict::Overtaken,
            _ if since < self.stored.forgotten => return Verdict::Forgotten,
            _ if since < refused && (earlier.is_some() || self.has_room(kind)) => {
                return Verdict::Late(refused);
            }
            _ if since < refused => return Verdict::Full,
            Some((earlier, its_kind, _)) => {
                self.stored.kinds[its_kind].keys.remove(earlier.0);
                released.push(earlier);
            }
            None if self.make_room(kind, kept, released) => {}
            None => {
                self.stored.kinds[kind].refused = index;
                return Verdict::Full;
            }
        }
        self.insert(index, kind, Key { name, serial });
        Verdict::New
    }

    /// Returns the index, the kind and the serial number of the latest command with an idempotency key.
    fn find(&self, name: KeyHash) -> Option<(Index, usize, u64)> {
        let index = *self.indexes.get(&name)?;
        let mut kinds = self.stored.kinds.iter().enumerate();
        kinds.find_map(|(kind, it)| Some((index, kind, it.keys.get(index.0)?.serial)))
    }

    fn insert(&mut self, index: Index, kind: usize, key: Key) {
        self.stored.kinds[kind].keys.insert(index.0, key);
        self.indexes.insert(key.name, index);
    }

    /// Returns whether another key fits, or can take the place of an expired one.
    fn has_room(&self, kind: usize) -> bool {
        let StoredKeys { kinds, expired, capacity, .. } = &self.stored;
        let keys = &kinds[kind].keys;
        keys.len() < *capacity || keys.first().is_some_and(|(oldest, _)| oldest <= expired.0)
    }

    /// Forgets expired keys beyond the latest `kept`. Returns whether another key fits.
    fn make_room(&mut self, kind: usize, kept: usize, released: &mut Vec<Index>) -> bool {
        let StoredKeys { kinds, expired, capacity, forgotten } = &mut self.stored;
        let keys = &mut kinds[kind].keys;
        let before = keys.len();
        while keys.len() >= kept.min(*capacity)
            && before - keys.len() < MAX_EVICTIONS
            && let Some((oldest, &Key { name, .. })) = keys.first()
            && oldest <= expired.0
        {
            keys.remove(oldest);
            self.indexes.remove(&name);
            *forgotten = (*forgotten).max(Index(oldest));
            released.push(Index(oldest));
        }
        // A table that is above a lowered capacity still trades old keys for new ones.
        keys.len() < before.max(*capacity)
    }
}

/// An entry of format 1 does not say whether its key is a pair, but a string always has the serial number 0.
fn kind_of(serial: u64, retention: Option<Retention>) -> usize {
    usize::from(retention.map_or(serial > 0, |it| it.is_pair))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::envelope::Client;

    /// A table that keeps one key of each kind at any age, and has room for two.
    #[derive(Default)]
    struct Log {
        table: KeyTable,
        last: Index,
        expired: Index,
    }

    impl Log {
        fn admit_since(&mut self, name: &str, sequence: Option<u64>, since: Index) -> Verdict {
            let (serial, is_pair) = (sequence.unwrap_or(0), sequence.is_some());
            let retention = Some(Retention { is_pair, expired: self.expired, capacity: 2 });
            let envelope = Envelope::new(Client::Named(name.to_owned()), serial, serial, since);
            self.last = self.last.next();
            let envelope = Envelope { retention, ..envelope };
            self.table.admit(self.last, name, &envelope, 1, &mut Vec::new())
        }

        fn admit(&mut self, name: &str, sequence: Option<u64>) -> Verdict {
            self.admit_since(name, sequence, self.last)
        }

        fn full_of_strings() -> Log {
            let mut log = Log::default();
            assert_eq!(["a", "b"].map(|it| log.admit(it, None)), [Verdict::New; 2]);
            log
        }
    }

    #[test]
    fn a_full_table_refuses_a_new_key_and_still_recognizes_a_retry() {
        let mut log = Log::full_of_strings();
        assert_eq!(log.admit("c", None), Verdict::Full);
        assert_eq!(log.admit("a", None), Verdict::Repeated(Index(1)));
    }

    #[test]
    fn only_an_expired_key_makes_room() {
        let mut log = Log { expired: Index(1), ..Log::full_of_strings() };
        assert_eq!(["c", "d"].map(|it| log.admit(it, None)), [Verdict::New, Verdict::Full]);
        assert_eq!(log.table.indexes().collect::<Vec<_>>(), [Index(2), Index(3)]);
    }

    #[test]
    fn a_late_copy_of_a_refused_command_is_refused_although_there_is_room_by_then() {
        let mut log = Log::full_of_strings();
        assert_eq!(log.admit_since("c", None, Index(2)), Verdict::Full);
        log.expired = Index(2);
        assert_eq!(log.admit_since("c", None, Index(2)), Verdict::Late(Index(3)));
        assert_eq!(log.admit("c", None), Verdict::New);
    }

    #[test]
    fn a_known_client_is_at_most_late_while_new_ones_are_refused() {
        let mut log = Log::default();
        let verdicts = ["a", "b", "c"].map(|it| log.admit(it, Some(1)));
        assert_eq!(verdicts, [Verdict::New, Verdict::New, Verdict::Full]);
        assert_eq!(log.admit_since("a", Some(2), Index(2)), Verdict::Late(Index(3)));
        assert_eq!(log.admit_since("d", Some(1), Index(2)), Verdict::Full);
        assert_eq!(log.admit_since("a", Some(2), Index(3)), Verdict::New);
    }

    #[test]
    fn a_late_copy_of_a_forgotten_command_is_not_applied() {
        let mut log = Log { expired: Index(1), ..Log::full_of_strings() };
        log.admit("c", None);
        assert_eq!(log.admit_since("a", None, Index::ZERO), Verdict::Forgotten);
    }

    #[test]
    fn strings_neither_push_out_nor_block_a_pair_even_if_it_counts_from_zero() {
        let mut log = Log::default();
        log.admit("till", Some(0));
        for name in ["a", "b", "c", "d"] {
            log.expired = if name == "d" { Index::ZERO } else { log.last };
            log.admit(name, None);
        }
        assert_eq!(log.admit("e", None), Verdict::Full);
        assert_eq!(log.admit("till", Some(0)), Verdict::Repeated(Index(1)));
        assert_eq!(log.admit_since("till", Some(1), Index(5)), Verdict::New);
    }

    #[test]
    fn a_client_takes_one_place_and_its_earlier_commands_are_overtaken() {
        let mut log = Log::default();
        assert!((1..9).all(|it| log.admit("till", Some(it)) == Verdict::New));
        assert_eq!(log.admit("till", Some(7)), Verdict::Overtaken);
        assert_eq!(log.table.indexes().collect::<Vec<_>>(), [Index(8)]);
    }
}
