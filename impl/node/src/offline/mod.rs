//! Procedures for a server that does not run: finding its cluster, backup, restore, recovery and salvage.

pub(crate) mod disaster_recovery;
#[doc(hidden)]
pub mod discovery;
