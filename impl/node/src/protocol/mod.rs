//! What servers send to each other, without the connections that carry it.

pub mod forwarded;
pub mod peer_message;
pub mod snapshot_transfer;
pub mod wire;
