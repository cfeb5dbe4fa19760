//! The crate in `other-rafts/hunt`, at its former path.

pub use raft_hunt::*;
