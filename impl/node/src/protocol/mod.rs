//! What servers send to each other, without the connections that carry it.

#[doc(hidden)]
pub mod flow_control;
pub mod forwarded;
#[doc(hidden)]
pub mod inquiry;
pub mod peer_message;
pub mod snapshot_transfer;
pub mod wire;
