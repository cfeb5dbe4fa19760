//! The other addresses at which a server may be, if it does not answer at its usual one.
//!
//! A wrong one does no harm: whoever listens there refuses a greeting that is meant for another server.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// The other addresses of one server.
#[derive(Debug, Default)]
pub(crate) struct FallbackAddresses(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    offered: Vec<String>,
    taken: Option<String>,
}

impl FallbackAddresses {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the addresses to try.
    pub(crate) fn offer(&self, mut addresses: Vec<String>) {
        addresses.dedup();
        self.known().offered = addresses;
    }

    pub(super) fn offered(&self) -> Vec<String> {
        self.known().offered.clone()
    }

    /// Returns the address at which the server was reached last, if that is not its usual one.
    pub(crate) fn taken(&self) -> Option<String> {
        self.known().taken.clone()
    }

    pub(super) fn set_taken(&self, address: Option<String>) {
        self.known().taken = address;
    }
}
