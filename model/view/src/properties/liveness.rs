//! The limits of **can recover** and **a transfer ends**. Both are bounded liveness properties: from a state, the
//! servers have to reach a goal within some rounds of a fair schedule.
//!
//! The schedule consists of inputs, so raft-checker and raft-driver each have their own.

/// Returns how many rounds a cluster of `servers` may take to recover: three for each of its servers, to lose an
/// election, to win one and to catch up, and three more to replicate and commit everywhere.
pub const fn rounds_to_recover(servers: usize) -> usize {
    3 * servers + 3
}

/// How many rounds of heartbeats a transfer may take: one to bring the target up to date, one for TimeoutNow and the
/// election, and one for each server whose log is repaired on the way.
pub const ROUNDS_TO_TRANSFER: usize = 6;
