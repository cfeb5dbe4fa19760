//! The certificates of a server: loading them, and reloading them while it runs.

pub(super) mod credentials;
pub(super) mod reload;
