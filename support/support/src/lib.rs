//! What several crates need, and what knows nothing of Raft. Every driver builds this crate, so it has few
//! dependencies.

pub mod columns;
pub mod difference;
pub mod html;
pub mod printable;
pub mod process;
pub mod quantity;
pub mod shard;
pub mod shrink;
pub mod text_width;
pub mod watchdog;
