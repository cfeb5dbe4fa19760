//! What servers tell each other outside Raft: progress, free space, releases, and digests of their states.
//!
//! It decides who should lead and whether the state may grow, and it raises alarms for operators. No safety
//! property of Raft depends on it.

mod alarm;
pub(crate) mod consistency_check;
mod monitor;
pub(crate) mod release;
mod report;
mod server_health;
mod space;
pub(crate) mod stored_alarms;

pub use alarm::Alarm;
pub(crate) use consistency_check::ComparisonId;
pub use consistency_check::{Comparison, Digest};
pub(crate) use monitor::{Adjustment, DAMAGE_ALARM, DIGEST_TIMEOUT, Monitor, SharedMonitor};
pub use release::{Announcement, Release};
pub(crate) use report::{HealthReport, WANTS_REPORTS};
pub use server_health::ServerHealth;
pub(crate) use server_health::{
    Fitness, JobHealth, LogHealth, PaceHealth, SpeedHealth, UrgentHealth,
};
pub(crate) use space::{COST, Headroom};
pub use space::{NoSpace, Space};
pub(crate) use stored_alarms::StoredAlarms;
