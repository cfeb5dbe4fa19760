//! Syncs of the store that keep the start after a kill short.
//!
//! A start loads all of the snapshot if the store on the disk is older. The node syncs the store after each snapshot
//! of a follower, and not after that of a busy leader: its clients would wait. Only the store's file can tell for how
//! long. So the changes are written ahead while the snapshot is taken, and the sync follows if the rest is quick.

use std::time::Duration;

use raft_node::NodeHandle;

use super::space::Steward;

/// The longest estimated time of a sync. The estimate takes the store's buffer for full, which it seldom is.
const QUICK: Duration = Duration::from_millis(200);

/// The bytes of a state that loads in less than half a second. Its snapshots are frequent, so syncs would cost more.
const QUICKLY_LOADED: u64 = 32 << 20;

/// The time between two looks at the snapshot.
const LOOK: Duration = Duration::from_millis(100);

/// Syncs the store whenever a snapshot has overtaken it, until the node has stopped.
pub(super) async fn follow_snapshots(node: &NodeHandle, steward: &Steward) {
    while let Some(status) = node.status().await {
        let usage = *steward.usage.lock();
        if let Some(writeback) = steward.volume.writeback() {
            let is_large = usage.bytes > QUICKLY_LOADED;
            let is_overtaken = is_large
                && usage.synced < status.snapshot_index
                && status.snapshot_index <= status.applied_index;
            let buffered = steward.buffered(usage);
            let will_be_overtaken =
                is_large && status.role == "leader" && steward.writes_snapshot();
            // On a slow disk, writing ahead would go on for ever.
            let can_be_quick = writeback.time_for(buffered) <= QUICK;
            writeback.expect_sync(will_be_overtaken || is_overtaken && can_be_quick);
            if is_overtaken && writeback.time_for(buffered + writeback.unsynced()) <= QUICK {
                node.sync_state();
            }
        }
        tokio::time::sleep(LOOK).await;
    }
}
