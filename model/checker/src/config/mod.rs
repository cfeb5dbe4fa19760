//! Bounded configurations: small TOML files that define the cluster to explore, and what to ask about it.

// The functions that lead to a TOML parser are `#[inline]`. So its many instances are compiled in the
// programs, which are not optimised, and not in this crate.

mod bounded_config;
mod catalog;
pub mod claim;
pub(crate) mod embedded;
pub mod features;
mod file;
mod recovering_toml;
pub(crate) mod trivial_queries;

pub use bounded_config::{BoundedConfig, ConfigError, Tier};
pub(crate) use bounded_config::{READS_WAITING, wrong_members};
pub use catalog::Catalog;
pub(crate) use file::Stability;
pub use file::{ConfigErrors, QueriedConfig};
pub use raft_view::verdict::Network;
pub(crate) use recovering_toml::with_plain_spaces;
