//! The certificates of a server: loading them from PEM files, reloading them while it runs, and watching their expiry.
//!
//! This is shared by raft-kv and checked-raft. It is not part of the interface.

mod credentials;
mod expiry;
pub mod pem;
mod reload;

pub use credentials::{Credentials, PemError, PemFiles, crypto_provider};
pub use expiry::expiry_alarm;
pub use reload::Certificates;
