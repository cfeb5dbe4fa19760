//! The package `raft` of TinyKV.
