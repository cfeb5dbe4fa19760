//! What several crates need, and what knows nothing of Raft. Every driver builds this crate, so it has few
//! dependencies. The modules for users' files need the feature `files`.

pub mod columns;
pub mod difference;
#[cfg(feature = "files")]
pub mod file;
#[cfg(feature = "files")]
pub mod file_kind;
pub mod html;
#[cfg(feature = "files")]
pub mod name;
pub mod printable;
pub mod process;
pub mod quantity;
pub mod shard;
pub mod shrink;
pub mod stop_reason;
#[cfg(feature = "files")]
pub mod text;
pub mod text_width;
pub mod watchdog;
