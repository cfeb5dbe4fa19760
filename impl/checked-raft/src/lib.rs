//! A Raft library for building replicated services, on a model-checked consensus core.
//!
//! You write a deterministic state machine as ordinary Rust types. The library provides leader election, log
//! replication, storage, networking, snapshots, linearizable reads and membership changes.
//!
//! # Example
//!
//! Implement [`State`], then start one [`Service`] per server. A *command* is a write and returns an *answer*; a
//! *query* is a read and returns a *reply*. A command's optional *name* is its idempotency key.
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
//! let config = |id| Config::new("counter", id, home.path().join(format!("{id}")), servers.clone());
//! let start = |id| Service::<Counter>::start(config(id));
//! let (one, two, three) = (start(1)?, start(2)?, start(3)?);
//!
//! // Once in the life of a cluster. In a real program, this is a command of its own.
//! block_on(Service::<Counter>::bootstrap(config(1)))?;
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
//! # Where to start
//!
//! | To | Use |
//! | --- | --- |
//! | keep the state in memory, with snapshots through serde | [`State`] |
//! | keep the state on disk | [`disk::StateMachine`] and [`Replicated`] |
//! | start a server | [`Config`], then [`Service::start`] or the async [`Service::open`] |
//! | write, and retry safely | [`Service::submit`], [`Service::submit_as`], [`CallError`] |
//! | read | [`Service::query`] (linearizable), [`Service::query_after`], [`Service::query_stale`] |
//! | follow a change feed | [`Service::subscribe`] |
//! | pass application handles to the state | [`StateWithContext`], [`OpenWith`] |
//! | share the application's port | [`Transport`] |
//! | create a cluster | [`Service::bootstrap`] |
//! | find a cluster by seed addresses | [`Config::discover`] |
//! | change the membership | [`Service::join`], [`Service::add_server`], [`Service::remove_server`] |
//! | monitor a server | [`Service::watch`], [`Service::alarms`] |
//! | create a cluster from existing data | [`Service::import`] |
//! | get past a command that stops every server | [`Service::command_at`], [`Service::recover_without`] |
//! | back up, restore, or recover from quorum loss | [`Service::backup`], [`Service::restore`], [`Service::recover`] |
//!
//! The futures of a [`Service`] run on any executor. In synchronous code, use [`block_on`].
//!
//! # Cargo features
//!
//! None is enabled by default.
//!
//! - `check`: the `check` function, a property-based test of your state under crashes, partitions and snapshots.
//! - `tls`: mutual TLS between servers, with `Config::tls_files`.
//! - `metrics`: metrics, reported through versions 0.24 and 0.25 of the `metrics` crate, which it re-exports.
//!
//! # Further reading
//!
//! The tutorial is the `README.md` of this crate. The reference pages are next to it: `CALLS.md`, `TESTING.md`,
//! `EMBEDDING.md`, `VALUES.md` (which values can be stored, and how they can change), `PERFORMANCE.md` and `MIGRATING.md`.
//! The pages about operating a service are in the repository's `docs/operate`.

#[cfg(feature = "check")]
mod check;
mod config;
mod context;
pub mod disk;
mod encoding;
mod error;
mod feed;
mod healing;
mod identity;
mod import;
mod memory_machine;
mod memory_view;
mod read_gate;
mod replicated;
mod service;
mod shared_reader;
mod state;
#[cfg(feature = "tls")]
mod tls;
mod version_gate;

#[cfg(feature = "check")]
pub use check::{Cause, Check, Checkable, Coverage, Finding, check, check_with};
pub use config::Config;
pub use context::{InMemory, OpenWith, StateWithContext};
pub use encoding::{EncodingError, decode, encode, encode_answer, uncompared};
pub use error::ServiceError;
pub use feed::{Event, Subscription};
pub use import::Import;
pub use pollster::block_on;
#[cfg(feature = "check")]
pub use proptest;
pub use raft_core::{Index, LogPosition, NodeId};
/// The lower-level node API, for operations that `Service` does not expose.
pub use raft_node as node;
#[cfg(feature = "tls")]
pub use raft_node::Security;
#[cfg(feature = "metrics")]
pub use raft_node::metrics::metrics_0_25;
pub use raft_node::{
    Alarm, AlarmKind, BackupError, CallError, Name, NodeError, Overview, Peer, RestoreProgress,
    Role, Salvage, Transport, Watch,
};
pub use replicated::{Opened, Replicated};
pub use service::Service;
pub use state::State;
