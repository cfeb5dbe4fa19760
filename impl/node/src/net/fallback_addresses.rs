//! The other addresses at which a server may be, if it does not answer at its usual one.
//!
//! A wrong one does no harm: whoever listens there refuses a handshake that is meant for another server.

use std::sync::Mutex;

/// The other addresses of one server.
#[derive(Debug, Default)]
pub(crate) struct FallbackAddresses {
    /// The addresses to try.
    pub(crate) offered: Mutex<Vec<String>>,
    /// The address at which the server was reached last, if that is not its usual one.
    pub(crate) taken: Mutex<Option<String>>,
}
