//! Which commands have been applied. The table depends on the log alone, so it is equal on all servers.
//!
//! The table is bounded, and forgets commands in two ways. Neither lets a late copy of an applied command through:
//!
//! - A client raises its lowest live sequence number (`floor`), the lowest that it still waits for. The session drops
//!   the commands below it, and rejects their copies as [`Overtaken`](Verdict::Overtaken).
//! - The least recently used session is evicted, and `forgotten` rises to the index of its last command. Every command is
//!   applied after the index `since` in its envelope, so a copy of an evicted command has `since < forgotten`, and is
//!   rejected as [`Forgotten`](Verdict::Forgotten). A new session of the same client inherits that bound.
//!
//! Idempotency keys are in the [key table](super::key_table), which forgets none early. In the logs of earlier releases they are
//! sessions, up to the first entry of format 2.

use std::collections::BTreeMap;

use raft_core::Index;
use serde::{Deserialize, Serialize};

use super::key_table::KeyTable;
use crate::messages::envelope::{Client, Envelope, Verdict};
use crate::types::QueueMap;

#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
struct Session {
    /// It has every command of its client that was applied after this index, unless that is below `floor`.
    knows_since: Index,
    last_use: Index,
    /// The lowest live sequence number.
    floor: u64,
    /// The index of each serial number from `floor` on.
    applied: QueueMap<Index>,
}

/// Idempotency keys have their own capacity, so that no other command makes the cluster forget one.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
pub(crate) struct Table {
    of_servers: SessionPool,
    named: SessionPool,
    /// Takes the place of `named`. A snapshot has it in a part of its own.
    #[serde(skip)]
    pub(crate) keys: Option<KeyTable>,
}

/// The sessions of one kind of client.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
struct SessionPool {
    sessions: BTreeMap<Client, Session>,
    /// The last use of the latest session that has ended.
    forgotten: Index,
    /// The number of commands in all sessions.
    commands: usize,
    by_last_use: BTreeMap<Index, Client>,
}

impl Table {
    /// Decides about the command at an index. While its pool has more than `capacity` commands, the session that was
    /// used least recently ends. The indexes of the commands that leave the table are added to `released`.
    pub(crate) fn admit(
        &mut self,
        index: Index,
        envelope: Envelope,
        capacity: usize,
        released: &mut Vec<Index>,
    ) -> Verdict {
        let Client::Named(key) = &envelope.client else {
            return self.of_servers.admit(index, envelope, capacity, released);
        };
        if envelope.retention.is_some() && self.keys.is_none() {
            self.keys = Some(std::mem::take(&mut self.named).into_key_table());
        }
        match &mut self.keys {
            Some(keys) => keys.admit(index, key, &envelope, capacity, released),
            None => self.named.admit(index, envelope, capacity, released),
        }
    }

    /// Returns the indexes of its commands.
    pub(crate) fn indexes(&self) -> impl Iterator<Item = Index> {
        let sessions = self.of_servers.sessions.values().chain(self.named.sessions.values());
        let of_sessions = sessions.flat_map(|session| session.applied.values().copied());
        of_sessions.chain(self.keys.iter().flat_map(KeyTable::indexes))
    }
}

impl SessionPool {
    fn admit(
        &mut self,
        index: Index,
        Envelope { client, serial, floor, since, .. }: Envelope,
        capacity: usize,
        released: &mut Vec<Index>,
    ) -> Verdict {
        let known = self.sessions.get(&client);
        if let Some(first) = known.and_then(|session| session.applied.get(serial)) {
            return Verdict::Repeated(*first);
        }
        if known.is_some_and(|session| serial < session.floor) {
            return Verdict::Overtaken;
        }
        let knows_since = known.map_or(self.forgotten, |session| session.knows_since);
        if since < knows_since {
            return Verdict::Forgotten;
        }

        let new = || Session { knows_since, last_use: index, floor, applied: QueueMap::default() };
        let session = self.sessions.entry(client.clone()).or_insert_with(new);
        self.by_last_use.remove(&std::mem::replace(&mut session.last_use, index));
        self.by_last_use.insert(index, client);
        session.floor = session.floor.max(floor);
        while let Some(oldest) = session.applied.pop_first_if(|serial, _| serial < floor) {
            released.push(oldest);
            self.commands -= 1;
        }
        session.applied.insert(serial, index);
        self.commands += 1;
        self.make_room(capacity, released);
        Verdict::New
    }

    /// A client with an idempotency key has only its latest command in its session, and that is its lowest live
    /// sequence number.
    fn into_key_table(self) -> KeyTable {
        let keys = self.by_last_use.iter().filter_map(|(index, client)| match client {
            Client::Named(key) => Some((*index, key.as_str(), self.sessions.get(client)?.floor)),
            Client::Server(_) => None,
        });
        KeyTable::of(keys, self.forgotten)
    }

    fn make_room(&mut self, capacity: usize, released: &mut Vec<Index>) {
        while self.commands > capacity
            && let Some((last_use, client)) = self.by_last_use.pop_first()
            && let Some(session) = self.sessions.remove(&client)
        {
            self.forgotten = last_use;
            self.commands -= session.applied.len();
            released.extend(session.applied.values());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::envelope::Retention;

    /// A table with room for two commands, and the end of its log.
    #[derive(Default)]
    struct Log(Table, Index, Vec<Index>);

    impl Log {
        fn admit(&mut self, client: u64, serial: u64, floor: u64, since: u64) -> Verdict {
            let (client, since) = (Client::Server(client), Index(since));
            self.1 = self.1.next();
            self.0.admit(self.1, Envelope::new(client, serial, floor, since), 2, &mut self.2)
        }
    }

    #[test]
    fn commands_of_a_client_may_overtake_each_other_and_count_once() {
        let mut log = Log::default();
        assert_eq!(log.admit(7, 2, 1, 0), Verdict::New);
        assert_eq!(log.admit(7, 1, 1, 0), Verdict::New);
        assert_eq!(log.admit(7, 2, 1, 0), Verdict::Repeated(Index(1)));
        assert_eq!(log.admit(7, 1, 1, 0), Verdict::Repeated(Index(2)));
    }

    #[test]
    fn a_command_below_the_lowest_live_serial_is_released_and_never_applied_again() {
        let mut log = Log::default();
        log.admit(7, 1, 1, 0);
        log.admit(7, 2, 2, 0);
        assert_eq!(log.2, [Index(1)]);
        assert_eq!(log.admit(7, 1, 1, 0), Verdict::Overtaken);
    }

    #[test]
    fn a_late_copy_is_not_applied_after_its_session_has_ended_or_begun_anew() {
        let mut log = Log::default();
        for client in [7, 8, 9] {
            log.admit(client, 1, 1, 0);
        }
        assert_eq!(log.admit(7, 1, 1, 0), Verdict::Forgotten);
        assert_eq!(log.admit(7, 2, 1, 4), Verdict::New);
        assert_eq!(log.admit(7, 1, 1, 0), Verdict::Forgotten);
    }

    #[test]
    fn commands_without_a_key_evict_no_key() {
        let client = Client::Named("kept".to_owned());
        let named = Envelope::new(client, 0, 0, Index::ZERO);
        let mut log = Log(Table::default(), Index(1), Vec::new());
        log.0.admit(Index(1), named.clone(), 2, &mut log.2);
        for client in 0..5 {
            log.admit(client, 1, 1, log.1.0);
        }
        assert_eq!(log.0.admit(Index(7), named, 2, &mut log.2), Verdict::Repeated(Index(1)));
    }

    #[test]
    fn the_first_entry_of_format_2_keeps_the_keys_that_are_known() {
        let named = |key: &str, serial| {
            Envelope::new(Client::Named(key.to_owned()), serial, serial, Index::ZERO)
        };
        let retention = Some(Retention { is_pair: false, expired: Index::ZERO, capacity: 9 });
        let entries = [
            named("order", 0),
            named("till", 7),
            Envelope { retention, ..named("order", 0) },
            named("till", 7),
            named("till", 6),
        ];
        let mut table = Table::default();
        let admit = |(index, it)| table.admit(Index(index), it, 2, &mut Vec::new());
        let verdicts: Vec<_> = (1..).zip(entries).map(admit).skip(2).collect();
        let repeated = |index| Verdict::Repeated(Index(index));
        assert_eq!(verdicts, [repeated(1), repeated(2), Verdict::Overtaken]);
    }

    #[test]
    fn the_session_that_was_used_least_recently_ends() {
        let mut log = Log::default();
        for (client, serial) in [(7, 1), (8, 1), (7, 2), (9, 1)] {
            log.admit(client, serial, serial, 0);
        }
        assert_eq!(log.0.indexes().collect::<Vec<_>>(), [Index(3), Index(4)]);
    }
}
