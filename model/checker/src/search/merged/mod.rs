//! The [merged search](raft_explore::merged) for Raft. This module defines which runs are merged, and which parts of a
//! server's state the properties read.
//!
//! | file | content |
//! | --- | --- |
//! | `key` | the disks and ghost variables that two runs must share to be merged. It affects only precision and size |
//! | `partition` | how a step changes the key, and the **trusted** list of the features that the properties read |

mod key;
mod partition;

use raft_explore::control::Control;
use raft_explore::merged::{self, Look, Merged, Options};

pub use key::Key;
pub use partition::{Detail, RaftPartition};

use crate::search::bounded_cluster::BoundedCluster;

/// Runs the merged search. The cluster must use the unbounded network model. Properties that run the cluster forward
/// from a state, such as recovery, are not checked: see [`BoundedCluster::without_futures`].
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
