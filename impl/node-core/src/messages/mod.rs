//! What servers send to each other, without the connections that carry it.

pub mod digest;
pub mod envelope;
pub mod flow_control;
pub mod forwarded;
pub mod health_report;
pub mod index_gap;
pub mod initial_state;
pub mod inquiry;
pub mod peer_message;
pub mod release;
pub mod server_health;
pub(crate) mod tag;
pub mod wire;
