//! Bounded configurations: small TOML files that define the cluster to explore, and the queries to check on it.
//!
//! | file | content |
//! | --- | --- |
//! | `bounded_config` | [`BoundedConfig`] and its validation |
//! | `file` | the TOML format |
//! | `strategy` | [`Strategy`]: the searches |
//! | `recovering_toml` | a TOML reader that continues after an error |
//! | `catalog`, `embedded` | [`Catalog`]: finds configurations by name or tier, in the binary or in a directory |
//! | [`claim`] | the sentence that states the scope of a verdict |
//! | [`features`] | which pairs of Raft's features the configurations cover |
//! | `trivial_queries` | detects settings that can make a query hold trivially |
//! | `script` | a fixed sequence of actions that leads to the initial state of a search |
//!
//! A configuration is validated when it is parsed. Its fields are public, so code that modifies them should call
//! [`BoundedConfig::validate`].

// Every function that calls the TOML parser, directly or not, is `#[inline]`. The parser's many generic instantiations
// are then compiled in the calling programs, which are built without optimisation, instead of in this crate.

mod bounded_config;
mod catalog;
pub mod claim;
pub(crate) mod embedded;
pub mod features;
mod file;
mod recovering_toml;
pub(crate) mod script;
mod strategy;
pub(crate) mod trivial_queries;

pub use bounded_config::{BoundedConfig, ConfigError, MAX_LAYERED_SERVERS, Tier};
pub(crate) use bounded_config::{READS_WAITING, wrong_members};
pub use catalog::Catalog;
pub use file::ConfigErrors;
pub(crate) use file::Stability;
pub use raft_view::verdict::Network;
pub(crate) use recovering_toml::with_plain_spaces;
pub use strategy::Strategy;
