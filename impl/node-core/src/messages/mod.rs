//! What servers send to each other, without the connections that carry it.

pub(crate) mod digest;
pub(crate) mod envelope;
#[doc(hidden)]
pub mod flow_control;
pub mod forwarded;
pub(crate) mod health_report;
pub(crate) mod index_gap;
pub(crate) mod initial_state;
#[doc(hidden)]
pub mod inquiry;
pub mod peer_message;
pub(crate) mod release;
pub(crate) mod server_health;
pub(crate) mod tag;
pub mod wire;
