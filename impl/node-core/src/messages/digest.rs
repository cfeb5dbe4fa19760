//! One server's part in a consistency check.

use raft_core::Index;
use serde::{Deserialize, Serialize};

/// Identifies one consistency check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparisonId {
    /// The index at which the states are compared.
    pub index: Index,
    /// A random number: a cluster without writes is compared at the same index each time.
    pub id: u64,
}

/// The digest of one server's state, or the reason why there is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Digest {
    /// The server is working on it.
    Pending,
    /// The server is not heard, is of a release whose digests cannot be compared, or
    /// could not read its state at that index.
    Missing,
    /// The server has read its state.
    Known {
        /// The length of the snapshot, in bytes.
        length: u64,
        /// Its CRC-32.
        checksum: u32,
    },
}
