//! A replicated service from your own state, on a Raft that is model-checked.
//!
//! ```
//! use checked_raft::{Config, Service, State, block_on};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Debug, Default, Serialize, Deserialize)]
//! struct Counter {
//!     total: u64,
//! }
//!
//! impl State for Counter {
//!     type Command = u64;
//!     type Answer = u64;
//!     type Query = ();
//!     type Reply = u64;
//!
//!     fn apply(&mut self, amount: u64) -> u64 {
//!         self.total = self.total.saturating_add(amount);
//!         self.total
//!     }
//!
//!     fn query(&self, (): ()) -> u64 {
//!         self.total
//!     }
//! }
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let home = tempfile::tempdir()?;
//! let servers = [(1, "127.0.0.1:7291"), (2, "127.0.0.1:7292"), (3, "127.0.0.1:7293")];
//! # let ports = raft_testing::Ports::reserve();
//! # let servers = servers.map(|(id, _)| (id, format!("127.0.0.1:{}", ports.at(id as u16))));
//! // Each server is usually a process on a machine of its own.
//! let start = |id: u64| {
//!     let folder = home.path().join(id.to_string());
//!     Service::<Counter>::start(Config::new("counter", id, folder, servers.clone()))
//! };
//! let (one, two, three) = (start(1)?, start(2)?, start(3)?);
//!
//! // Any server takes any call. A command with a name counts once, wherever it is asked for again.
//! assert_eq!(block_on(one.submit(2))?, 2);
//! assert_eq!(block_on(two.submit_as("gift-1", 5))?, 7);
//! assert_eq!(block_on(three.submit_as("gift-1", 5))?, 7);
//! assert_eq!(block_on(three.query(()))?, 7);
//! # Ok(())
//! # }
//! ```
//!
//! - A [`State`] is in memory, and serde makes its snapshots. A state on a disk implements [`disk::StateMachine`] and
//!   [`Replicated`].
//! - A [`Service`] is one server. Its futures run on any executor; [`block_on`] waits for one without an executor.
//! - An existing program brings its handles ([`StateWithContext`], [`OpenWith`]) and its port ([`Transport`]). Servers can
//!   [find each other](Config::discover) by address, and come back from a [backup](Service::backup).
//! - `check` (feature `check`) is a test for `cargo test`. It runs your state under crashes, partitions and snapshots.
//! - The features `tls` and `metrics` add TLS between servers, and metrics for the crate `metrics`.
//!
//! The guide is the `README.md` of this crate, with `EMBEDDING.md`, `OPERATING.md` and `PERFORMANCE.md`.
//! `VALUES.md` says which values can be stored.

#[cfg(feature = "check")]
mod check;
mod config;
mod context;
pub mod disk;
mod encoding;
mod error;
mod feed;
mod identity;
mod memory_machine;
mod memory_view;
mod read_gate;
mod replicated;
mod service;
mod shared_reader;
mod state;

#[cfg(feature = "check")]
pub use check::{Cause, Check, Checkable, Coverage, Finding, check, check_with};
pub use config::Config;
pub use context::{InMemory, OpenWith, StateWithContext};
pub use encoding::{EncodingError, decode, encode, encode_answer};
pub use error::ServiceError;
pub use feed::{Event, Subscription};
pub use pollster::block_on;
#[cfg(feature = "check")]
pub use proptest;
pub use raft_core::{Index, LogPosition, NodeId};
/// The node below a service, for what the service does not offer itself.
pub use raft_node as node;
#[cfg(feature = "tls")]
pub use raft_node::Security;
pub use raft_node::{
    Alarm, BackupError, CallError, Name, NodeError, Overview, Peer, RestoreProgress, Role,
    Transport, Watch,
};
pub use replicated::{Opened, Replicated};
pub use service::Service;
pub use state::State;
