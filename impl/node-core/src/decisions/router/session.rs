//! The client session of this process, which numbers the commands that have no idempotency key of their own.
//!
//! Invariant: the lowest live sequence number is not above any open serial number, so the cluster keeps the results of
//! all open commands.

use crate::types::QueueMap;

/// The number of commands that may follow the oldest open one. The cluster remembers them all.
const WINDOW: u64 = 1 << 15;

#[derive(Clone, Debug, Hash)]
pub(super) struct Session {
    id: u64,
    open_serials: QueueMap<()>,
    last_serial: u64,
}

impl Session {
    pub(super) fn new(id: u64) -> Session {
        Session { id, open_serials: QueueMap::default(), last_serial: 0 }
    }

    pub(super) fn id(&self) -> u64 {
        self.id
    }

    /// Returns the serial number of a new command.
    pub(super) fn open(&mut self) -> u64 {
        self.last_serial += 1;
        self.open_serials.insert(self.last_serial, ());
        self.last_serial
    }

    pub(super) fn close(&mut self, serial: u64) {
        self.open_serials.remove(serial);
    }

    /// Returns the lowest serial number that this process waits for.
    pub(super) fn lowest_live_serial(&self) -> u64 {
        self.open_serials.first().map_or(self.last_serial, |(serial, ())| serial)
    }

    pub(super) fn is_full(&self) -> bool {
        self.last_serial >= self.lowest_live_serial() + WINDOW
    }
}
