//! Alarms: problems with a member that need an operator. The status of raft-kv lists them as `findings`.
//!
//! [`decisions::monitor`](crate::decisions::monitor) raises and clears them.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use raft_core::{Index, NodeId};
use serde::{Deserialize, Serialize};

use super::membership::Address;
use super::space::Space;

/// A problem that a server has detected with a member, and that needs an operator.
///
/// Its `Display` says what happened to that member, and the remedy. It is serialized under the name of its [`kind`](Alarm::kind).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Alarm {
    /// The member came back without entries that it had acknowledged. It may have caught up since.
    WentBack,
    /// The member's state at this index has diverged from the majority. It stops serving clients and avoids leadership.
    Differs(Index),
    /// The member's state at this index differs from another server's, and no majority agrees on a state. It sends
    /// no snapshots meanwhile.
    Disputed(Index),
    /// This server cannot connect to the member at this address.
    NotReached(String),
    /// The member's connections are rejected. Contains its location.
    Refused(String),
    /// A server with this id is fenced, or was rejected because it is not the member. The member itself may be healthy.
    Stranger {
        /// The location of the rejected server.
        origin: String,
        /// The reason for the rejection.
        reason: String,
    },
    /// The member is reached at addresses other than those recorded in the log.
    Moved(Address),
    /// The member's free disk space is at most twice its reserve.
    LowSpace(Space),
    /// Backpressure: the member's disk or state machine lags so far that the member temporarily accepts no entries.
    Slow,
    /// The member's latest snapshot could not be written. Contains the error. The member retries, and
    /// its log grows in the meantime.
    SnapshotFailed(String),
    /// The member's state at this index has the same values as another server's, but a list or tuple orders them
    /// differently. The member stays in service, because only the application knows whether the order matters. Look for
    /// a `Vec` that is filled from a hash map.
    OrderDiffers(Index),
    /// One of the member's snapshots is corrupt or missing. Contains the details. The member takes a new snapshot, and
    /// cannot restart until then. The alarm lasts at least ten minutes, because the disk should be inspected.
    SnapshotDamaged(String),
    /// The member's log has reached [`Bounds::log_bytes`](crate::Bounds::log_bytes). As leader, it rejects commands
    /// until a snapshot allows log compaction, or until it is restarted with a higher limit.
    LogFull,
    /// The server at this address belongs to another cluster with this name, or runs on a copy of this server's
    /// directory. Both sides may be acknowledging writes. Decide which to keep, and stop the other.
    SplitBrain(String),
    /// This server takes no part in its cluster and rejects requests, because it could otherwise cause a split brain.
    /// Contains the reason and the remedy.
    Fenced(String),
    /// One of this server's files was corrupt or missing. Contains the file, and whether it was repaired. The alarm lasts ten
    /// minutes after the last damage, because the disk should be inspected.
    DiskDamaged(String),
    /// The member's disk is slow or hung. Contains the time that a write took, or has taken so far. Check the disk's latency.
    SlowDisk(Duration),
    /// The member's state machine is slow or hung. Contains the time that a call took, or has taken so far. Look for a
    /// blocked `apply`, or for a long query that holds the state.
    SlowStateMachine(Duration),
    /// The member is too slow for the load, so the leader has compacted entries that it lacks. It catches up from a snapshot
    /// when it can. Until then, one more failure can stall the cluster. Check its link, disk and CPU.
    FallingBehind,
    /// A TLS certificate that this server uses or trusts has expired, or has less than a tenth of its lifetime and less than 31
    /// days left. Open connections outlive a certificate, but new ones fail. Renew it.
    CertificateExpires {
        /// The file or configuration that contains the certificate.
        source: String,
        /// The remaining validity, which is zero once the certificate has expired.
        left: Duration,
    },
    /// This server's PEM files cannot be loaded, or its peers would reject them. Contains the file and the reason. The
    /// server keeps the certificates that it has. Correct the files before it restarts.
    CertificateUnusable(String),
    /// This server leads and has entries that wait, but its commit index has stayed at this value for 10 s, or for two
    /// [request timeouts](crate::Bounds::request_timeout) if that is longer. No write succeeds meanwhile. Check the links
    /// and the disks of a quorum. The alarm only reports, and ends with the next commit.
    CommitStalled(Index),
    /// This server has refused a new idempotency key within the last minute, because the cluster had no
    /// [capacity](crate::Bounds::max_keys) for it.
    KeysFull,
    /// A restore changes a value in this server's latest snapshot, for example because `Deserialize` trims it. Contains the
    /// field. A server that loads such a snapshot answers nothing until a consistency check finds its state equal.
    Normalised(String),
}

/// The alarms that outlast a restart. A server whose state differs would otherwise serve clients again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredAlarms {
    /// The servers whose state has differed, and was not found equal since.
    pub differing: BTreeMap<NodeId, Alarm>,
    /// The servers that have lost entries, each with the time at which that was noticed, in seconds since 1970.
    pub(crate) went_back: BTreeMap<NodeId, u64>,
    /// The server whose snapshot this one has installed, until all voters were found to agree.
    pub(crate) copied_from: Option<NodeId>,
}

impl fmt::Display for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Alarm::WentBack => {
                write!(f, "the member restarted without entries that it had acknowledged")
            }
            Alarm::Differs(index) => {
                write!(f, "the member's state differs from the majority's at index {index}")
            }
            Alarm::Disputed(index) => {
                write!(f, "the states differ at index {index}, and no majority agrees")
            }
            Alarm::NotReached(address) => write!(f, "cannot connect to the member at {address}"),
            Alarm::Refused(origin) => {
                write!(f, "connections from the member at {origin} are rejected")
            }
            Alarm::Stranger { origin, reason } => {
                write!(f, "the server at {origin} has the member's id, but is rejected ({reason})")
            }
            Alarm::Moved(address) => write!(f, "the member has moved to {}", address.peer),
            Alarm::LowSpace(space) => {
                write!(f, "the member's disk has only {} MB free", space.free / 1_000_000)
            }
            Alarm::Slow => write!(f, "the member lags so far that it has paused replication"),
            Alarm::SnapshotFailed(why) => write!(f, "the member cannot write a snapshot: {why}"),
            Alarm::OrderDiffers(index) => {
                write!(f, "a list in the member's state has a different order at index {index}")
            }
            Alarm::SnapshotDamaged(what) | Alarm::DiskDamaged(what) => {
                write!(f, "the member found corruption on its disk: {what}")
            }
            Alarm::LogFull => write!(f, "the member's log is full"),
            Alarm::SplitBrain(address) => {
                write!(
                    f,
                    "split brain: the server at {address} belongs to another cluster with this name"
                )
            }
            Alarm::Fenced(why) => write!(f, "the member is fenced: {why}"),
            Alarm::SlowDisk(time) => write!(f, "a write to the member's disk has taken {time:.1?}"),
            Alarm::SlowStateMachine(time) => {
                write!(f, "a call of the member's state machine has taken {time:.1?}")
            }
            Alarm::FallingBehind => {
                write!(f, "the member is too slow for the load, and needs a snapshot")
            }
            Alarm::CertificateExpires { source, left } if left.is_zero() => {
                write!(f, "a certificate has expired ({source})")
            }
            Alarm::CertificateExpires { source, left } if left.as_secs() < 7200 => {
                write!(f, "a certificate expires in {} minutes ({source})", left.as_secs() / 60)
            }
            Alarm::CertificateExpires { source, left } => {
                write!(f, "a certificate expires in {} hours ({source})", left.as_secs() / 3600)
            }
            Alarm::CertificateUnusable(why) => {
                write!(f, "the certificate files cannot be used: {why}")
            }
            Alarm::CommitStalled(index) => {
                write!(
                    f,
                    "writes are stalled: the leader has committed nothing after index {index}"
                )
            }
            Alarm::KeysFull => write!(f, "new idempotency keys are refused for lack of capacity"),
            Alarm::Normalised(change) => {
                write!(f, "a restore changes the member's snapshot: {change}")
            }
        }?;
        write!(f, ". {}", self.remedy())
    }
}

/// Lists the variants once, for the name of an alarm and for all names.
macro_rules! kinds {
    ($($variant:ident $name:literal)*) => {
        /// The kind of an [`Alarm`], without its details. Metrics and raftd's status have its [name](AlarmKind::name).
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[non_exhaustive]
        pub enum AlarmKind {
            $(#[doc = concat!("[`Alarm::", stringify!($variant), "`].")] #[serde(rename = $name)] $variant,)*
            /// A kind of a later release.
            #[serde(rename = "other", other)]
            Other,
        }

        impl AlarmKind {
            /// The kinds of this release.
            pub const ALL: &[AlarmKind] = &[$(AlarmKind::$variant),*];

            /// Returns the name, such as `went_back`.
            pub fn name(self) -> &'static str {
                match self {
                    $(AlarmKind::$variant => $name,)*
                    AlarmKind::Other => "other",
                }
            }
        }

        impl Alarm {
            /// Returns the kind of this alarm.
            pub fn kind(&self) -> AlarmKind {
                match self {
                    $(Alarm::$variant { .. } => AlarmKind::$variant,)*
                }
            }
        }
    };
}

kinds! {
    WentBack "went_back" Differs "differs" Disputed "disputed" NotReached "not_reached"
    Refused "refused" Stranger "stranger" Moved "moved" LowSpace "low_space" Slow "slow"
    SnapshotFailed "snapshot_failed" OrderDiffers "order_differs"
    SnapshotDamaged "snapshot_damaged" LogFull "log_full" SplitBrain "split_brain"
    Fenced "fenced" DiskDamaged "disk_damaged" SlowDisk "slow_disk"
    SlowStateMachine "slow_state_machine" FallingBehind "falling_behind"
    CertificateExpires "certificate_expires" CertificateUnusable "certificate_unusable"
    CommitStalled "commit_stalled" KeysFull "keys_full" Normalised "normalised"
}

impl AlarmKind {
    /// Returns whether data differs, is damaged or cannot be stored. A kind of a later release may mean that too.
    ///
    /// A server that went back is only behind until it has caught up, however long its alarm lasts.
    pub fn concerns_data(self) -> bool {
        match self {
            Self::Differs
            | Self::Normalised
            | Self::Disputed
            | Self::OrderDiffers
            | Self::SplitBrain
            | Self::Fenced
            | Self::DiskDamaged
            | Self::SnapshotDamaged
            | Self::SnapshotFailed
            | Self::LogFull
            | Self::Other => true,
            Self::WentBack
            | Self::KeysFull
            | Self::NotReached
            | Self::Refused
            | Self::Stranger
            | Self::Moved
            | Self::LowSpace
            | Self::Slow
            | Self::SlowDisk
            | Self::SlowStateMachine
            | Self::FallingBehind
            | Self::CommitStalled
            | Self::CertificateExpires
            | Self::CertificateUnusable => false,
        }
    }

    /// Returns whether the states of some servers differ.
    pub fn is_divergence(self) -> bool {
        matches!(self, Self::Differs | Self::Disputed | Self::OrderDiffers)
    }
}

impl Alarm {
    fn remedy(&self) -> &'static str {
        match self {
            Alarm::WentBack => "Find out what reverted its disk, and replace the server",
            Alarm::Differs(_) | Alarm::Disputed(_) => {
                "Start all members, find the nondeterminism with `check`, and replace the server that is \
                 wrong. If a field may differ, set `Config::consistency_alarm_only`, or mark the field \
                 `#[serde(with = \"checked_raft::uncompared\")]` and, in a running cluster, raise `VERSION`"
            }
            Alarm::NotReached(_) => "Start it, check the network, or remove it from the cluster",
            Alarm::Refused(_) => {
                "Correct the cause, such as mismatched data or configuration; the logs and the \
                 error from the member's `join` name it"
            }
            Alarm::Stranger { .. } => {
                "Stop that server, or give it a new id and an empty directory"
            }
            Alarm::Moved(_) => "If this alarm persists, set its new address in every configuration",
            Alarm::LowSpace(_) => "Enlarge the disk, or delete data",
            Alarm::Slow | Alarm::FallingBehind => "Check its disk, CPU and link, or lower the load",
            Alarm::SnapshotFailed(_) => "Fix that cause before the log is full; the server retries",
            Alarm::OrderDiffers(_) => {
                "Look for a `Vec` that is filled from a hash map, and sort it"
            }
            Alarm::SnapshotDamaged(_) | Alarm::DiskDamaged(_) => {
                "Inspect the disk, and replace the server if this happens again"
            }
            Alarm::LogFull => {
                "Fix failing snapshots, or restart with a higher `Config::memory_budget`"
            }
            Alarm::SplitBrain(_) => "Back up both clusters, choose one, and stop the other",
            Alarm::Fenced(_) => "Until then, send clients to other servers",
            Alarm::CertificateExpires { .. } => "Renew it, or remove a retired CA from the file",
            Alarm::CertificateUnusable(_) => "Correct the files before this server restarts",
            Alarm::CommitStalled(_) => {
                "Check the links to the followers and their disks, and start members that are down"
            }
            Alarm::KeysFull => {
                "Raise `Config::memory_budget`, or use fewer clients with sequence numbers as keys"
            }
            Alarm::Normalised(_) => {
                "Mend the value with a command and take a snapshot, before any server restarts"
            }
            Alarm::SlowDisk(_) => "Check the disk's latency, or replace the server",
            Alarm::SlowStateMachine(_) => {
                "Look for a blocked `apply` or a long query. In async code, use `query_local` instead of \
                 `query_stale`"
            }
        }
    }
}
