//! What servers tell each other outside Raft: progress, free space, releases, and digests of their states.
//!
//! It decides who should lead and whether the state may grow, and it raises alarms for operators. No safety
//! property of Raft depends on it.

pub(crate) mod consistency_check;
mod shared;
pub(crate) mod stored_alarms;

pub use consistency_check::Comparison;
pub(crate) use shared::{Adjustment, DAMAGE_ALARM, DIGEST_TIMEOUT, Monitor, SharedMonitor};
pub(crate) use stored_alarms::StoredAlarms;
