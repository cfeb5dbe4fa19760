//! The limits on the memory, the disk and the waiting times of a server.

use std::time::Duration;

/// Bounds on what a server keeps, and how long clients wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// A snapshot is taken when the log after the last one takes this many bytes, or a quarter of
    /// that snapshot if that is more, but at most a quarter of `log_bytes`. It may be a quarter less, so that servers take
    /// turns. While another server takes one, and for a while after one that was slow to verify, it is a quarter of
    /// `log_bytes`, or up to half as much more. A value above half of `log_bytes` counts as that half.
    pub snapshot_log_bytes: u64,
    /// A leader that has stored a snapshot compacts its log when no follower needs the entries any more, or when the log
    /// takes this many bytes. With a larger snapshot it waits for that size: at most 8 times this, and half of `log_bytes`.
    ///
    /// For a follower that was sent a snapshot and advances, it waits until seven eighths of `log_bytes`.
    pub compaction_patience: u64,
    /// How many bytes per second of a snapshot are written, so that the log's writes get through. The first 128 MiB, a
    /// snapshot from the leader and one beside an idle log pass at 4 times that.
    /// Under load, the rate rises to 16 times the growth of the log.
    pub snapshot_rate: u64,
    /// Commands are delayed when the log takes half of this many bytes, and refused when it takes all.
    pub log_bytes: u64,
    /// Commands are refused when this many are under way.
    pub unanswered: usize,
    /// How long a client waits for its answer at most; then it is told that the outcome of its command
    /// is unknown, or that its read was not served.
    pub request_timeout: Duration,
    /// Commands are refused, and entries from a leader dropped, when the state machine is this many
    /// entries behind, or an eighth of `log_bytes`, unless it restores a snapshot.
    pub apply_backlog: u64,
    /// A disk that has not finished a write for this time counts as one that hangs. A leader with such a disk
    /// can send heartbeats, but apply and answer nothing, so it hands over. Any other server with such a
    /// disk is silent.
    ///
    /// The same time applies to a call of the leader's state machine. The leader hands over after it only if another
    /// server has applied the same entries three times as fast: a command may be slow everywhere.
    pub disk_timeout: Duration,
}

impl Default for Bounds {
    fn default() -> Bounds {
        Bounds {
            snapshot_log_bytes: 32 << 20,
            compaction_patience: 64 << 20,
            snapshot_rate: 16 << 20,
            log_bytes: 1 << 30,
            unanswered: 8192,
            request_timeout: Duration::from_secs(5),
            apply_backlog: 65_536,
            disk_timeout: Duration::from_secs(1),
        }
    }
}
