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
    /// Commands are delayed when half of this many bytes of the log are in no snapshot, and refused when the log takes all.
    /// This is half of the [memory budget](Bounds::set_memory_budget), and the limits of all queues follow from it.
    pub log_bytes: u64,
    /// Commands are refused when this many are in flight.
    pub unanswered: usize,
    /// How many proofs of leadership may be open at a time. Later reads wait, and share the next one.
    pub read_groups: usize,
    /// How long a client waits for its answer at most; then it is told that the outcome of its command
    /// is unknown, or that its read was not served.
    pub request_timeout: Duration,
    /// Commands are refused, and entries from a leader dropped, when the state machine is this many
    /// entries behind, or an eighth of `log_bytes`, unless it restores a snapshot or the leader's commits wait for it.
    pub apply_backlog: u64,
    /// A leader whose disk or state machine has not finished a job for this time transfers its leadership, if other servers
    /// are several times faster. When all are slow, it stays.
    ///
    /// A job of three times this length raises an [alarm](crate::Alarm::SlowDisk), and so do three in a row of half this length.
    pub disk_timeout: Duration,
    /// How long every idempotency key is remembered at least. The default of 90 s covers a retry that begins within a minute.
    pub key_lifetime: Duration,
    /// The capacity for string keys, and as much again for clients with sequence numbers. If all of them are within
    /// their lifetime, a new one is [refused](crate::CallError::Overloaded). The [memory
    /// budget](Bounds::set_memory_budget) sets it to one for each KiB.
    pub max_keys: usize,
}

/// No queue gains anything from more bytes than these.
const LONGEST_QUEUE: usize = 64 << 20;

/// Room for a few of the largest commands or answers.
const SHORTEST_CLIENT_QUEUE: usize = 8 << 20;

impl Bounds {
    /// The smallest [memory budget](Bounds::set_memory_budget) that holds with commands of any size, in bytes.
    pub const LEAST_MEMORY_BUDGET: u64 = 128 << 20;

    /// Limits the bytes that a server keeps in memory besides its state. The log gets half; queues and keys share the rest.
    /// The default is 2 GiB.
    pub fn set_memory_budget(&mut self, bytes: u64) {
        self.log_bytes = bytes / 2;
        self.max_keys = usize::try_from(bytes >> 10).unwrap_or(usize::MAX);
    }

    /// Returns the limit of a queue that drops what does not fit.
    #[doc(hidden)]
    pub fn queue_bytes(&self) -> usize {
        usize::try_from(self.log_bytes / 8).unwrap_or(usize::MAX).min(LONGEST_QUEUE)
    }

    /// Returns the limit of each queue of commands or answers, at which clients are rejected or answers are forgotten.
    #[doc(hidden)]
    pub fn client_bytes(&self) -> usize {
        self.queue_bytes().max(SHORTEST_CLIENT_QUEUE)
    }

    /// Returns the limit of the queue to one of this many peers.
    #[doc(hidden)]
    pub fn link_bytes(&self, peers: usize) -> usize {
        2 * self.queue_bytes() / peers.max(2)
    }
}

impl Default for Bounds {
    fn default() -> Bounds {
        Bounds {
            snapshot_log_bytes: 32 << 20,
            compaction_patience: 64 << 20,
            snapshot_rate: 16 << 20,
            log_bytes: 1 << 30,
            unanswered: 8192,
            read_groups: 4,
            request_timeout: Duration::from_secs(5),
            apply_backlog: 65_536,
            disk_timeout: Duration::from_secs(1),
            key_lifetime: Duration::from_secs(90),
            max_keys: 2 << 20,
        }
    }
}
