//! The [merged search](raft_explore::merged) for Raft: which runs it merges, and what the properties read.
//!
//! | file | content |
//! | --- | --- |
//! | `key` | the disks and ghost variables that two runs must agree on. It decides only precision and size |
//! | `partition` | what a step does to the key, and the **trusted** list of what the properties read |

mod key;
mod partition;

use raft_explore::control::Control;
use raft_explore::merged::{self, Look, Merged, Options};

pub use key::Key;
pub use partition::{Detail, RaftPartition};

use crate::search::bounded_cluster::BoundedCluster;

/// Runs the merged search. The cluster must be over any network. What it examines by running forward from a state, such
/// as recovery, is not covered: see [`BoundedCluster::without_futures`].
///
/// # Panics
///
/// If no threads can be started.
pub fn search<'a>(
    cluster: &'a BoundedCluster,
    partition: &'a RaftPartition,
    options: Options,
    control: &Control,
    look: Option<&Look<'_, BoundedCluster>>,
) -> Merged<'a, BoundedCluster, RaftPartition> {
    merged::search(cluster, partition, options, control, look)
}
