//! Syncs of the store that keep the start after a kill short.
//!
//! A start loads all of the snapshot if the store on the disk is older. The node syncs the store after each snapshot
//! of a follower, and not after that of a busy leader: its clients would wait. Only the store's file can tell for how
//! long. So the changes are written ahead while the snapshot is taken, and the sync follows if the rest is quick.

use std::time::Duration;

use raft_node::NodeHandle;

use super::space::SpaceManager;

/// The longest estimated time of a sync. The estimate takes the store's buffer for full, which it seldom is.
const QUICK: Duration = Duration::from_millis(200);

/// The bytes of a state that loads in less than half a second. Its snapshots are frequent, so syncs would cost more.
const QUICKLY_LOADED: u64 = 32 << 20;

/// The time between two looks at the snapshot.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How far a snapshot has left the store on the disk behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lag {
    None,
    /// A leader is taking one.
    Coming,
    /// The log begins behind the store.
    Overtaken,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Wait,
    WriteAhead,
    Sync,
}

/// Syncs the store whenever a snapshot has overtaken it, until the node has stopped.
pub(crate) async fn follow_snapshots(node: &NodeHandle, manager: &SpaceManager) {
    let mut took_one = false;
    while let Some(status) = node.status().await {
        let usage = *manager.usage.lock();
        let restores = status.applied_index < status.snapshot_index;
        let takes_one = status.role == "leader" && manager.writes_snapshot();
        let lag = if usage.bytes <= QUICKLY_LOADED || restores {
            Lag::None
        } else if usage.synced < status.snapshot_index {
            Lag::Overtaken
        } else if takes_one {
            Lag::Coming
        } else {
            Lag::None
        };
        if let Some(writeback) = manager.volume.writeback() {
            if takes_one && !took_one {
                // The disk may have been slow only for a while.
                writeback.forget_speed();
            }
            let buffered = manager.buffered(usage);
            let all = buffered + writeback.unsynced();
            let action = next_action(lag, writeback.time_for(buffered), writeback.time_for(all));
            writeback.expect_sync(action != Action::Wait);
            if action == Action::Sync {
                node.sync_state();
            }
        }
        took_one = takes_one;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Decides by the time of a sync `now`, and `at_best` after writing ahead. That holds up the log, so a disk that is too
/// slow anyway is spared it. During a snapshot there is time to see whether the disk stays slow.
fn next_action(lag: Lag, at_best: Duration, now: Duration) -> Action {
    match lag {
        Lag::Overtaken if now <= QUICK => Action::Sync,
        Lag::Overtaken if at_best <= QUICK => Action::WriteAhead,
        Lag::Coming if at_best <= 4 * QUICK => Action::WriteAhead,
        _ => Action::Wait,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn actions(at_best: Duration, now: Duration) -> [Action; 3] {
        [Lag::None, Lag::Coming, Lag::Overtaken].map(|lag| next_action(lag, at_best, now))
    }

    #[test]
    fn a_fast_disk_is_synced_after_the_snapshot_when_enough_is_written_ahead() {
        assert_eq!(
            actions(QUICK, 9 * QUICK),
            [Action::Wait, Action::WriteAhead, Action::WriteAhead]
        );
        assert_eq!(actions(QUICK, QUICK), [Action::Wait, Action::WriteAhead, Action::Sync]);
    }

    #[test]
    fn a_slow_disk_is_left_alone() {
        assert_eq!(actions(5 * QUICK, 5 * QUICK), [Action::Wait; 3]);
    }
}
