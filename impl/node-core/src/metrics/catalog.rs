//! The descriptions of the metrics.
//!
//! The names follow the conventions of Prometheus: base units, `_total` for counters. Each label
//! has few values: the peers of a cluster, or words that are fixed in the source. The metrics of a `Service` also have
//! the label `service`.

use metrics::Unit;

/// The type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A value that never decreases while the process runs.
    Counter,
    /// A value that goes up and down.
    Gauge,
    /// A distribution of observed values.
    Histogram,
}

impl Kind {
    /// Returns the name of the type in Prometheus' text format.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram => "histogram",
        }
    }
}

/// A metric, as it is documented and exposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metric {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub kind: Kind,
    /// The unit of its values.
    pub unit: Unit,
    /// The names of its labels.
    pub labels: &'static [&'static str],
    /// Its description, in one or two sentences.
    pub help: &'static str,
}

/// Describes a metric that counts events.
pub const fn counter(
    name: &'static str,
    labels: &'static [&'static str],
    help: &'static str,
) -> Metric {
    Metric { name, kind: Kind::Counter, unit: Unit::Count, labels, help }
}

/// Describes a metric that goes up and down.
pub const fn gauge(
    name: &'static str,
    unit: Unit,
    labels: &'static [&'static str],
    help: &'static str,
) -> Metric {
    Metric { name, kind: Kind::Gauge, unit, labels, help }
}

/// Describes a metric that is a distribution.
pub const fn histogram(
    name: &'static str,
    unit: Unit,
    labels: &'static [&'static str],
    help: &'static str,
) -> Metric {
    Metric { name, kind: Kind::Histogram, unit, labels, help }
}

/// All metrics of a node.
#[rustfmt::skip]
pub const METRICS: &[Metric] = &[
    gauge("raft_term", Unit::Count, &[], "The current term."),
    gauge("raft_is_leader", Unit::Count, &[], "1 if this server is the leader, else 0."),
    counter("raft_pre_votes_started_total", &[], "Pre-vote rounds that this server started."),
    counter("raft_elections_started_total", &[], "Elections that this server started."),
    counter("raft_step_downs_total", &["reason"],
        "Leader step-downs, caused by a higher term, quorum loss or a leadership transfer."),
    counter("raft_leadership_transfers_total", &["outcome"],
        "Leadership transfers requested from this server as leader."),
    counter("raft_leader_changes_total", &[],
        "Leader changes seen by this server, including re-elections in a new term."),
    gauge("raft_last_index", Unit::Count, &[], "The index of the last entry of the log."),
    gauge("raft_commit_index", Unit::Count, &[], "The highest index known to be committed."),
    gauge("raft_applied_index", Unit::Count, &[], "The last index applied to the state machine."),
    gauge("raft_snapshot_index", Unit::Count, &[],
        "The last index that the snapshot at the base of the log covers."),
    gauge("raft_log_bytes", Unit::Bytes, &[], "Approximate memory used by log entries."),
    gauge("raft_follower_lag_entries", Unit::Count, &["peer"],
        "Entries of this leader's log that the peer is not known to have. 0 on non-leaders."),
    gauge("raft_follower_lag_bytes", Unit::Bytes, &["peer"],
        "Follower lag in bytes, excluding what the snapshot covers. 0 on non-leaders."),
    counter("raft_proposals_total", &[], "Commands that clients asked this server to replicate."),
    gauge("raft_unanswered_proposals", Unit::Count, &[], "Commands in flight."),
    counter("raft_overloaded_total", &[],
        "Client commands rejected, and leader entries dropped, because of overload."),
    counter("raft_messages_sent_total", &["peer"], "Messages that were queued for the peer."),
    counter("raft_messages_dropped_total", &["peer"],
        "Messages that were dropped because the queue for the peer was full."),
    counter("raft_messages_received_total", &[], "Messages that were received from peers."),
    counter("raft_rejected_messages_total", &["reason"],
        "Peer messages rejected because no correct server could have sent them."),
    counter("raft_rejected_frames_total", &["reason"],
        "Rejected, corrupt or truncated frames on the peer port."),
    gauge("raft_peer_connections", Unit::Count, &["direction"],
        "Peer connections that completed the handshake, outgoing or incoming."),
    gauge("raft_disk_free_bytes", Unit::Bytes, &[],
        "Space that the server can still use on its disk."),
    gauge("raft_disk_reserve_bytes", Unit::Bytes, &[],
        "Free space below which the server cannot accept writes that add data."),
    histogram("raft_disk_commit_seconds", Unit::Seconds, &[],
        "Latency of one log transaction, including fsync."),
    histogram("raft_snapshot_duration_seconds", Unit::Seconds, &["operation"],
        "How long it took to take, send, receive or restore a snapshot, when that succeeded."),
    histogram("raft_snapshot_size_bytes", Unit::Bytes, &["operation"],
        "The sizes of the snapshots that were taken, sent, received or restored."),
    gauge("raft_restore_size_bytes", Unit::Bytes, &[],
        "Size of the leader's snapshot that this server is installing, or 0."),
    gauge("raft_restore_received_bytes", Unit::Bytes, &[],
        "Bytes received of the snapshot being installed."),
    gauge("raft_restore_restored_bytes", Unit::Bytes, &[],
        "Bytes of the snapshot being installed that the state machine has read."),
    gauge("raft_backpressure_seconds", Unit::Seconds, &[],
        "Delay that this leader adds to commands while its own or a quorum's snapshots lag."),
    counter("raft_snapshot_failures_total", &["operation"], "Snapshot transfers that failed."),
    gauge("raft_alarms", Unit::Count, &["kind", "about"],
        "Active alarms of each kind, about this server (`self`) or about its `peers`."),
    gauge("raft_certificate_expiry_seconds", Unit::Seconds, &["file"],
        "Time until the first certificate in the file (certificate or authority) expires; negative \
         after that. Only with TLS."),
];

/// Gives the descriptions of the metrics to the installed recorder.
pub fn describe<'m>(metrics: impl IntoIterator<Item = &'m Metric>) {
    for Metric { name, kind, unit, help, .. } in metrics {
        match kind {
            Kind::Counter => metrics::describe_counter!(*name, *unit, *help),
            Kind::Gauge => metrics::describe_gauge!(*name, *unit, *help),
            Kind::Histogram => metrics::describe_histogram!(*name, *unit, *help),
        }
    }
}
