//! The metrics of a node. With the feature `metrics`, they go to the recorder that the program has installed.

#![cfg_attr(
    not(feature = "metrics"),
    expect(
        clippy::drop_non_drop,
        clippy::zero_sized_map_values,
        reason = "metrics are empty without the feature"
    )
)]

#[cfg(feature = "metrics")]
mod catalog;
#[cfg(not(feature = "metrics"))]
#[path = "no_recorder.rs"]
pub(crate) mod recorder;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

#[cfg(feature = "metrics")]
pub(crate) use ::metrics as recorder;
use raft_core::{Index, Node, NodeId, Rejection, Role, Term};
use tracing::info;

use crate::decisions::node_stepper::NodeStepper;
use crate::types::{RestoreProgress, TransferError};
#[cfg(feature = "metrics")]
pub use catalog::*;
use recorder::{Counter, Gauge};

/// An operation on a snapshot, as the value of a label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotOperation(&'static str);

impl SnapshotOperation {
    pub(crate) const TAKE: Self = Self("take");
    pub(crate) const SEND: Self = Self("send");
    pub(crate) const RECEIVE: Self = Self("receive");
    pub(crate) const RESTORE: Self = Self("restore");
    const ALL: [Self; 4] = [Self::TAKE, Self::SEND, Self::RECEIVE, Self::RESTORE];

    fn duration(self) -> recorder::Histogram {
        recorder::histogram!("raft_snapshot_duration_seconds", "operation" => self.0)
    }

    fn size(self) -> recorder::Histogram {
        recorder::histogram!("raft_snapshot_size_bytes", "operation" => self.0)
    }

    /// Records a success of the operation, with a snapshot of `length` bytes.
    #[expect(clippy::cast_precision_loss, reason = "a histogram's values are floating point")]
    pub(crate) fn done(self, began: Instant, length: u64) {
        self.duration().record(began.elapsed());
        self.size().record(length as f64);
    }

    /// Counts a failure of the operation.
    pub(crate) fn failed(self) {
        self.failures().increment(1);
    }

    fn failures(self) -> Counter {
        recorder::counter!("raft_snapshot_failures_total", "operation" => self.0)
    }
}

/// A guard that counts a connection as open for as long as the guard exists.
#[derive(Debug)]
pub(crate) struct OpenConnection(Gauge);

impl OpenConnection {
    pub(crate) fn new(direction: &'static str) -> OpenConnection {
        let gauge = peer_connections(direction);
        gauge.increment(1);
        OpenConnection(gauge)
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}

/// Returns the gauge of the connections that this server has dialled (`outgoing`), or accepted (`incoming`).
fn peer_connections(direction: &'static str) -> Gauge {
    recorder::gauge!("raft_peer_connections", "direction" => direction)
}

/// The reason why a server ceased to lead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StepDown {
    HigherTerm,
    NoQuorum,
    Transfer,
}

impl StepDown {
    const ALL: [StepDown; 3] = [StepDown::HigherTerm, StepDown::NoQuorum, StepDown::Transfer];

    fn counter(self) -> Counter {
        let reason = match self {
            StepDown::HigherTerm => "higher_term",
            StepDown::NoQuorum => "no_quorum",
            StepDown::Transfer => "transfer",
        };
        recorder::counter!("raft_step_downs_total", "reason" => reason)
    }
}

/// The outcomes of transfers of the leadership, as label values.
const TRANSFER_OUTCOMES: [&str; 5] =
    ["completed", "refused", "timed_out", "other_leader", "no_leader"];

fn transfers(outcome: &'static str) -> Counter {
    recorder::counter!("raft_leadership_transfers_total", "outcome" => outcome)
}

/// Counts a transfer of the leadership that was not begun.
pub(crate) fn transfer_refused() {
    transfers("refused").increment(1);
}

/// Counts a transfer of the leadership that was begun.
pub(crate) fn transfer_ended(outcome: Result<(), TransferError>) {
    transfers(match outcome {
        Ok(()) => "completed",
        Err(TransferError::TimedOut) => "timed_out",
        Err(TransferError::OtherLeader { .. }) => "other_leader",
        // Nobody is known to lead.
        Err(_) => "no_leader",
    })
    .increment(1);
}

/// The part of a node's state that shows elections and the ends of leaderships.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RoleSummary {
    term: Term,
    pub(crate) leads: bool,
    asks_for_pre_votes: bool,
    hands_over: bool,
}

impl RoleSummary {
    pub(crate) fn of(node: &Node) -> RoleSummary {
        RoleSummary {
            term: node.current_term,
            leads: node.is_leader(),
            asks_for_pre_votes: matches!(node.role, Role::PreCandidate { .. }),
            hands_over: matches!(&node.role, Role::Leader(leader) if leader.transfer.is_some()),
        }
    }
}

/// Returns the counter of messages that no correct server can have sent.
pub(crate) fn rejected_message(rejection: Rejection) -> Counter {
    let reason = match rejection {
        Rejection::OwnMessage => "own_message",
        Rejection::Malformed => "malformed",
        Rejection::SecondLeader => "second_leader",
        Rejection::ContradictsCommitted => "contradicts_committed",
        Rejection::AcknowledgesUnsent => "acknowledges_unsent",
    };
    recorder::counter!("raft_rejected_messages_total", "reason" => reason)
}

/// Returns the counter of refused, damaged or broken input on the port for servers.
pub(crate) fn rejected_frame(reason: &'static str) -> Counter {
    recorder::counter!("raft_rejected_frames_total", "reason" => reason)
}

/// Returns the histogram of the durations of the log's transactions.
pub(crate) fn disk_commits() -> recorder::Histogram {
    recorder::histogram!("raft_disk_commit_seconds")
}

/// The metrics of one node.
#[derive(Clone)]
pub(crate) struct NodeMetrics {
    handles: Arc<Handles>,
    /// The last leader that the node knew, and its term.
    leader: Option<(Term, NodeId)>,
    /// The length of the last snapshot that was taken or installed, in bytes.
    pub(crate) snapshot_bytes: u64,
}

struct Handles {
    proposals: Counter,
    received: Counter,
    overloaded: Counter,
    pre_votes: Counter,
    elections: Counter,
    leader_changes: Counter,
    term: Gauge,
    is_leader: Gauge,
    last_index: Gauge,
    commit_index: Gauge,
    applied_index: Gauge,
    snapshot_index: Gauge,
    log_bytes: Gauge,
    unanswered: Gauge,
    backpressure: Gauge,
    /// The size of a snapshot from the leader, and the parts that are received and restored.
    restore: [Gauge; 3],
    /// The lag of each peer, in entries and in bytes.
    lag: BTreeMap<NodeId, (Gauge, Gauge)>,
}

impl NodeMetrics {
    /// Registers all metrics, so that each one exists before its first event.
    pub(crate) fn new(node: &Node) -> NodeMetrics {
        for operation in SnapshotOperation::ALL {
            drop((operation.duration(), operation.size()));
        }
        drop((SnapshotOperation::SEND.failures(), SnapshotOperation::RECEIVE.failures()));
        drop(["incoming", "outgoing"].map(peer_connections));
        for rejection in [
            Rejection::OwnMessage,
            Rejection::Malformed,
            Rejection::SecondLeader,
            Rejection::ContradictsCommitted,
            Rejection::AcknowledgesUnsent,
        ] {
            drop(rejected_message(rejection));
        }
        drop(rejected_frame("refused"));
        drop(StepDown::ALL.map(StepDown::counter));
        drop(TRANSFER_OUTCOMES.map(transfers));
        let lag = |peer: NodeId| {
            let label = peer.0.to_string();
            let entries = recorder::gauge!("raft_follower_lag_entries", "peer" => label.clone());
            let bytes = recorder::gauge!("raft_follower_lag_bytes", "peer" => label);
            (peer, (entries, bytes))
        };
        let handles = Handles {
            proposals: recorder::counter!("raft_proposals_total"),
            received: recorder::counter!("raft_messages_received_total"),
            overloaded: recorder::counter!("raft_overloaded_total"),
            pre_votes: recorder::counter!("raft_pre_votes_started_total"),
            elections: recorder::counter!("raft_elections_started_total"),
            leader_changes: recorder::counter!("raft_leader_changes_total"),
            term: recorder::gauge!("raft_term"),
            is_leader: recorder::gauge!("raft_is_leader"),
            last_index: recorder::gauge!("raft_last_index"),
            commit_index: recorder::gauge!("raft_commit_index"),
            applied_index: recorder::gauge!("raft_applied_index"),
            snapshot_index: recorder::gauge!("raft_snapshot_index"),
            log_bytes: recorder::gauge!("raft_log_bytes"),
            unanswered: recorder::gauge!("raft_unanswered_proposals"),
            backpressure: recorder::gauge!("raft_backpressure_seconds"),
            restore: [
                recorder::gauge!("raft_restore_size_bytes"),
                recorder::gauge!("raft_restore_received_bytes"),
                recorder::gauge!("raft_restore_restored_bytes"),
            ],
            lag: node.peers().map(lag).collect(),
        };
        NodeMetrics { handles: Arc::new(handles), leader: None, snapshot_bytes: 0 }
    }

    pub(crate) fn proposed(&self, commands: usize) {
        self.handles.proposals.increment(commands as u64);
    }

    pub(crate) fn received(&self) {
        self.handles.received.increment(1);
    }

    pub(crate) fn overloaded(&self) {
        self.handles.overloaded.increment(1);
    }

    /// Counts and logs what a step has changed of elections and leaderships. `checks_quorum` tells
    /// whether the step checked the leader's quorum.
    pub(crate) fn observe_step(&self, before: RoleSummary, node: &Node, checks_quorum: bool) {
        let after = RoleSummary::of(node);
        if after == before {
            return;
        }
        let term = node.current_term;
        if after.asks_for_pre_votes && !before.asks_for_pre_votes {
            info!(%term, "starting a pre-vote");
            self.handles.pre_votes.increment(1);
        }
        if after.term > before.term && node.voted_for == Some(node.id()) {
            info!(%term, "starting an election");
            self.handles.elections.increment(1);
        }
        if before.leads && !after.leads {
            let reason = match (checks_quorum, before.hands_over) {
                (true, _) => StepDown::NoQuorum,
                (false, true) => StepDown::Transfer,
                (false, false) => StepDown::HigherTerm,
            };
            info!(%term, ?reason, "stepped down as leader");
            reason.counter().increment(1);
        }
    }

    /// Counts a leader change if the known leader or its term is new.
    pub(crate) fn observe_leader(&mut self, node: &Node) {
        let Some(leader) = node.known_leader() else { return };
        let (id, term) = (node.id(), node.current_term);
        if self.leader != Some((term, leader)) {
            self.leader = Some((term, leader));
            self.handles.leader_changes.increment(1);
            if leader == id {
                info!(%id, %term, "became leader");
            } else {
                info!(%id, %term, %leader, "following a leader");
            }
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "gauges are floating point")]
    pub(crate) fn publish_pace(&self, delay: Duration, restore: RestoreProgress) {
        self.handles.backpressure.set(delay.as_secs_f64());
        let bytes = [restore.total_bytes, restore.received_bytes, restore.restored_bytes];
        for (gauge, bytes) in self.handles.restore.iter().zip(bytes) {
            gauge.set(bytes as f64);
        }
    }

    /// Resets the gauges that only a leader raises.
    pub(crate) fn publish_stopped(&self) {
        let Handles { is_leader, unanswered, backpressure, lag, .. } = &*self.handles;
        let lags = lag.values().flat_map(|(entries, bytes)| [entries, bytes]);
        lags.chain([is_leader, unanswered, backpressure]).for_each(|gauge| gauge.set(0.0));
    }

    /// Sets the gauges. `bytes_behind` returns the size of the log behind an index.
    #[expect(clippy::cast_precision_loss, reason = "gauges are floating point")]
    pub(crate) fn publish(&self, stepper: &NodeStepper, bytes_behind: impl Fn(Index) -> u64) {
        let (node, handles) = (stepper.node(), &self.handles);
        handles.term.set(node.current_term.0 as f64);
        handles.is_leader.set(if node.is_leader() { 1.0 } else { 0.0 });
        handles.last_index.set(node.log.last_index().0 as f64);
        handles.commit_index.set(node.commit_index.0 as f64);
        handles.applied_index.set(node.last_applied.0 as f64);
        handles.snapshot_index.set(node.log.base().index.0 as f64);
        handles.log_bytes.set(bytes_behind(Index::ZERO) as f64);
        handles.unanswered.set(stepper.unanswered() as f64);
        for (peer, (entries, bytes)) in &handles.lag {
            let lag = lag(node, *peer, &bytes_behind).unwrap_or_default();
            entries.set(lag.entries as f64);
            bytes.set(lag.bytes as f64);
        }
    }
}

/// The part of a leader's log that a follower is not known to have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Lag {
    entries: u64,
    /// The size of the missing entries that the log still holds. `log_bytes` if the follower lacks
    /// all of the log's entries.
    bytes: u64,
}

/// Returns the lag of a peer, or none if this server does not lead.
fn lag(node: &Node, peer: NodeId, bytes_behind: impl Fn(Index) -> u64) -> Option<Lag> {
    let Role::Leader(leadership) = &node.role else { return None };
    let matched = leadership.followers.get(&peer)?.match_index;
    let bytes = bytes_behind(matched);
    Some(Lag { entries: node.log.last_index().since(matched), bytes })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use raft_core::{
        AppendEntriesReply, AppendOutcome, Bytes, Config, Input, LeaderStability, Limits, Message,
        Paper, ReadRound, RequestVoteReply,
    };

    use super::*;
    use crate::decisions::node_stepper::ProposalId;
    use crate::types::log_bytes;

    const OTHERS: [NodeId; 2] = [NodeId(2), NodeId(3)];

    /// Returns a candidate of term 1 that has voted for itself, in a cluster of three servers.
    fn candidate() -> NodeStepper {
        let voters = BTreeSet::from([NodeId(1), OTHERS[0], OTHERS[1]]);
        let config = Config {
            id: NodeId(1),
            voters,
            limits: Limits::default(),
            stability: LeaderStability::off(),
        };
        let mut stepper =
            NodeStepper::new(Node::boot(&Paper, config).expect("a sound configuration"));
        stepper.input(Input::ElectionTimeout, None);
        let (mark, _) = stepper.take_writes().expect("its vote");
        stepper.input(Input::Durable { mark }, None);
        stepper
    }

    fn receive(stepper: &mut NodeStepper, message: Message) {
        stepper.input(Input::Receive { from: OTHERS[0], message }, None);
    }

    #[test]
    fn the_lag_of_a_follower_is_what_lies_behind_its_match() {
        let mut stepper = candidate();
        assert_eq!(lag(stepper.node(), OTHERS[0], |_| 0), None, "it does not lead");
        let reply = RequestVoteReply { term: Term(1), granted: true };
        receive(&mut stepper, Message::RequestVoteReply(reply));
        let outcome = AppendOutcome::Matched { match_index: Index(1) };
        let reply = AppendEntriesReply { term: Term(1), outcome, read_round: ReadRound(0) };
        receive(&mut stepper, Message::AppendEntriesReply(reply));
        let commands = ["four", "letters"].map(|text| (ProposalId(1), Bytes::from(text)));
        stepper.propose(commands.into(), None);

        let node = stepper.node();
        let all = log_bytes(node.log.entries());
        assert_eq!(all, 3 * 64 + 4 + 7);
        let behind = |index: Index| log_bytes(node.log.entries_from(index.next(), usize::MAX));
        let ahead = Lag { entries: 2, bytes: 2 * 64 + 4 + 7 };
        assert_eq!(lag(node, OTHERS[0], behind), Some(ahead));
        assert_eq!(lag(node, OTHERS[1], behind), Some(Lag { entries: 3, bytes: all }));
    }
}
