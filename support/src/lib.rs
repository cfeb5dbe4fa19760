//! What several crates need, and what knows nothing of Raft. Every driver builds this crate, so it has few
//! dependencies.

pub mod printable;
pub mod quantity;
pub mod text_width;
