//! The crate in `other-rafts/driver`, at its former path.

pub use raft_driver::*;
