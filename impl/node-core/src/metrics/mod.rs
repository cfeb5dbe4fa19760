//! The metrics of a node. With the feature `metrics`, they go to the recorder that the program has installed.

#[cfg(feature = "metrics")]
mod catalog;
#[cfg_attr(not(feature = "metrics"), path = "no_recorder.rs")]
pub mod recorder;
mod service_scope;

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{Index, Node, NodeId, Rejection, Role, Term};
use tracing::info;

use crate::types::AlarmKind;
use crate::types::{Alarm, RestoreProgress, TransferError};
#[cfg(feature = "metrics")]
pub use catalog::*;
#[cfg(feature = "metrics")]
pub use metrics as metrics_0_25;
use recorder::{Counter, Gauge};
pub use service_scope::ServiceScope;

/// An operation on a snapshot, as the value of a label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotOperation(&'static str);

impl SnapshotOperation {
    /// Writing a snapshot of the own state.
    pub const TAKE: Self = Self("take");
    /// Sending one to a follower.
    pub const SEND: Self = Self("send");
    /// Receiving one from the leader.
    pub const RECEIVE: Self = Self("receive");
    pub(crate) const RESTORE: Self = Self("restore");
    const ALL: [Self; 4] = [Self::TAKE, Self::SEND, Self::RECEIVE, Self::RESTORE];

    fn duration(self) -> recorder::Histogram {
        recorder::histogram("raft_snapshot_duration_seconds", &[("operation", self.0)])
    }

    fn size(self) -> recorder::Histogram {
        recorder::histogram("raft_snapshot_size_bytes", &[("operation", self.0)])
    }

    /// Records a success of the operation, with a snapshot of `length` bytes.
    #[expect(clippy::cast_precision_loss, reason = "a histogram's values are floating point")]
    pub fn done(self, time: Duration, length: u64) {
        self.duration().record(time.as_secs_f64());
        self.size().record(length as f64);
    }

    /// Counts a failure of the operation.
    pub fn failed(self) {
        self.failures().increment(1);
    }

    fn failures(self) -> Counter {
        recorder::counter("raft_snapshot_failures_total", &[("operation", self.0)])
    }
}

/// A guard that counts a connection as open for as long as the guard exists.
#[derive(Debug)]
pub struct OpenConnection(Gauge);

impl OpenConnection {
    /// Counts a connection until the result is dropped.
    pub fn new(direction: &'static str) -> OpenConnection {
        let gauge = peer_connections(direction);
        gauge.increment(1);
        OpenConnection(gauge)
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.increment(-1);
    }
}

/// Returns the gauge of the connections that this server has dialled (`outgoing`), or accepted (`incoming`).
fn peer_connections(direction: &'static str) -> Gauge {
    recorder::gauge("raft_peer_connections", &[("direction", direction)])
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
        recorder::counter("raft_step_downs_total", &[("reason", reason)])
    }
}

/// The outcomes of transfers of the leadership, as label values.
const TRANSFER_OUTCOMES: [&str; 5] =
    ["completed", "refused", "timed_out", "other_leader", "no_leader"];

fn transfers(outcome: &'static str) -> Counter {
    recorder::counter("raft_leadership_transfers_total", &[("outcome", outcome)])
}

/// Counts a transfer of the leadership. One that was refused has no outcome.
pub(crate) fn count_transfer(outcome: Option<Result<NodeId, TransferError>>) {
    transfers(match outcome {
        None => "refused",
        Some(Ok(_)) => "completed",
        Some(Err(TransferError::TimedOut)) => "timed_out",
        Some(Err(TransferError::OtherLeader { .. })) => "other_leader",
        Some(Err(_)) => "no_leader",
    })
    .increment(1);
}

/// Sets a gauge.
#[expect(clippy::cast_precision_loss, reason = "gauges are floating point")]
pub fn set_gauge(name: &'static str, labels: &[(&'static str, &str)], value: u64) {
    recorder::gauge(name, labels).set(value as f64);
}

/// Sets the gauge of every kind of alarm: those about the server `own`, and those about its peers.
pub fn publish_alarms(own: NodeId, alarms: &[(NodeId, Alarm)]) {
    for (kind, is_own) in
        AlarmKind::ALL.iter().flat_map(|kind| [(kind.name(), true), (kind.name(), false)])
    {
        let active =
            alarms.iter().filter(|(id, it)| it.kind().name() == kind && (*id == own) == is_own);
        let about = if is_own { "self" } else { "peers" };
        set_gauge("raft_alarms", &[("kind", kind), ("about", about)], active.count() as u64);
    }
}

/// The part of a node's state that shows elections and the ends of leaderships.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RoleSummary {
    term: Term,
    pub(crate) leads: bool,
    asks_for_pre_votes: bool,
    is_transferring: bool,
}

impl RoleSummary {
    pub(crate) fn of(node: &Node) -> RoleSummary {
        RoleSummary {
            term: node.current_term,
            leads: node.is_leader(),
            asks_for_pre_votes: matches!(node.role, Role::PreCandidate { .. }),
            is_transferring: matches!(&node.role, Role::Leader(leader) if leader.transfer.is_some()),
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
    recorder::counter("raft_rejected_messages_total", &[("reason", reason)])
}

/// Returns the counter of refused, damaged or broken input on the port for servers.
pub fn rejected_frame(reason: &'static str) -> Counter {
    recorder::counter("raft_rejected_frames_total", &[("reason", reason)])
}

/// Returns the histogram of the durations of the log's transactions.
pub fn disk_commits() -> recorder::Histogram {
    recorder::histogram("raft_disk_commit_seconds", &[])
}

/// The metrics of one node. Only the counters of frequent events keep their keys.
#[derive(Clone)]
pub struct NodeMetrics {
    proposals: Counter,
    received: Counter,
    overloaded: Counter,
    /// The last leader that the node knew, and its term.
    leader: Option<(Term, NodeId)>,
    /// The peers whose lag was published last.
    peers: BTreeSet<NodeId>,
}

const PRE_VOTES: &str = "raft_pre_votes_started_total";
const ELECTIONS: &str = "raft_elections_started_total";
const LEADER_CHANGES: &str = "raft_leader_changes_total";

impl NodeMetrics {
    /// Registers all metrics, so that each one exists before its first event.
    pub(crate) fn new(node: &Node) -> NodeMetrics {
        let mut metrics = NodeMetrics {
            proposals: recorder::counter("raft_proposals_total", &[]),
            received: recorder::counter("raft_messages_received_total", &[]),
            overloaded: recorder::counter("raft_overloaded_total", &[]),
            leader: None,
            peers: BTreeSet::new(),
        };
        metrics.keep_alive();
        metrics.publish(node, 0, |_| 0);
        NodeMetrics::publish_pace(Duration::ZERO, RestoreProgress::default());
        metrics
    }

    /// Adds zero to the series that change only at an event, so that an exporter's idle timeout does not reset them. A histogram
    /// has no such update: an expired one returns empty.
    pub fn keep_alive(&self) {
        let rejections = [
            Rejection::OwnMessage,
            Rejection::Malformed,
            Rejection::SecondLeader,
            Rejection::ContradictsCommitted,
            Rejection::AcknowledgesUnsent,
        ];
        let counters = [&self.proposals, &self.received, &self.overloaded]
            .into_iter()
            .cloned()
            .chain(
                [SnapshotOperation::SEND, SnapshotOperation::RECEIVE]
                    .map(SnapshotOperation::failures),
            )
            .chain(rejections.map(rejected_message))
            .chain([rejected_frame("refused")])
            .chain(StepDown::ALL.map(StepDown::counter))
            .chain(TRANSFER_OUTCOMES.map(transfers))
            .chain([PRE_VOTES, ELECTIONS, LEADER_CHANGES].map(|name| recorder::counter(name, &[])));
        counters.for_each(|counter| counter.increment(0));
        for direction in ["incoming", "outgoing"] {
            peer_connections(direction).increment(0);
        }
        for operation in SnapshotOperation::ALL {
            operation.duration().register();
            operation.size().register();
        }
        disk_commits().register();
    }

    pub(crate) fn proposed(&self, commands: usize) {
        self.proposals.increment(commands as u64);
    }

    pub(crate) fn received(&self) {
        self.received.increment(1);
    }

    pub(crate) fn overloaded(&self) {
        self.overloaded.increment(1);
    }

    /// Counts and logs what a step has changed of elections and leaderships. `checks_quorum` tells
    /// whether the step checked the leader's quorum.
    pub(crate) fn observe_step(&mut self, before: RoleSummary, node: &Node, checks_quorum: bool) {
        let after = RoleSummary::of(node);
        let term = node.current_term;
        if after.asks_for_pre_votes && !before.asks_for_pre_votes {
            info!(%term, "starting a pre-vote");
            recorder::counter(PRE_VOTES, &[]).increment(1);
        }
        if after.term > before.term && node.voted_for == Some(node.id()) {
            info!(%term, "starting an election");
            recorder::counter(ELECTIONS, &[]).increment(1);
        }
        if before.leads && !after.leads {
            let reason = match (checks_quorum, before.is_transferring) {
                (true, _) => StepDown::NoQuorum,
                (false, true) => StepDown::Transfer,
                (false, false) => StepDown::HigherTerm,
            };
            info!(%term, ?reason, "stepped down as leader");
            reason.counter().increment(1);
        }
        let (id, Some(leader)) = (node.id(), node.known_leader()) else { return };
        if self.leader != Some((term, leader)) {
            self.leader = Some((term, leader));
            recorder::counter(LEADER_CHANGES, &[]).increment(1);
            if leader == id {
                info!(%id, %term, "became leader");
            } else {
                info!(%id, %term, %leader, "following a leader");
            }
        }
    }

    pub(crate) fn publish_pace(delay: Duration, restore: RestoreProgress) {
        recorder::gauge("raft_backpressure_seconds", &[]).set(delay.as_secs_f64());
        set_gauge("raft_restore_size_bytes", &[], restore.total_bytes);
        set_gauge("raft_restore_received_bytes", &[], restore.received_bytes);
        set_gauge("raft_restore_restored_bytes", &[], restore.restored_bytes);
    }

    /// Resets the gauges that only a leader raises.
    pub fn publish_stopped(&self) {
        self.peers.iter().for_each(|peer| publish_lag(*peer, (0, 0)));
        for name in ["raft_is_leader", "raft_unanswered_proposals", "raft_backpressure_seconds"] {
            set_gauge(name, &[], 0);
        }
    }

    /// Sets the gauges. `bytes_behind` returns the size of the log behind an index.
    pub(crate) fn publish(
        &mut self,
        node: &Node,
        unanswered: usize,
        bytes_behind: impl Fn(Index) -> u64,
    ) {
        set_gauge("raft_term", &[], node.current_term.0);
        set_gauge("raft_is_leader", &[], node.is_leader().into());
        set_gauge("raft_last_index", &[], node.log.last_index().0);
        set_gauge("raft_commit_index", &[], node.commit_index.0);
        set_gauge("raft_applied_index", &[], node.last_applied.0);
        set_gauge("raft_snapshot_index", &[], node.log.base().index.0);
        set_gauge("raft_log_bytes", &[], bytes_behind(Index::ZERO));
        set_gauge("raft_unanswered_proposals", &[], unanswered as u64);
        // A recorder cannot remove the gauge of a removed member, so that ends at 0.
        let former = std::mem::replace(&mut self.peers, node.peers().collect());
        for &peer in former.union(&self.peers) {
            publish_lag(peer, lag(node, peer, &bytes_behind).unwrap_or_default());
        }
    }
}

fn publish_lag(peer: NodeId, (entries, bytes): (u64, u64)) {
    let peer = peer.0.to_string();
    set_gauge("raft_follower_lag_entries", &[("peer", &peer)], entries);
    set_gauge("raft_follower_lag_bytes", &[("peer", &peer)], bytes);
}

/// Returns the entries of a leader's log that a follower is not known to have, and the size of those that are not compacted.
fn lag(node: &Node, peer: NodeId, bytes_behind: impl Fn(Index) -> u64) -> Option<(u64, u64)> {
    let Role::Leader(leadership) = &node.role else { return None };
    let matched = leadership.followers.get(&peer)?.match_index;
    Some((node.log.last_index().since(matched), bytes_behind(matched)))
}

#[cfg(test)]
mod tests {
    use raft_core::{
        AppendEntriesReply, AppendOutcome, Bytes, Config, Input, LeaderStability, Limits, Message,
        Paper, ReadRound, RequestVoteReply,
    };

    use super::*;
    use crate::decisions::node_stepper::{NodeStepper, ProposalId};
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
            variant: raft_core::Variant::default(),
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
        let ahead = (2, 2 * 64 + 4 + 7);
        assert_eq!(lag(node, OTHERS[0], behind), Some(ahead));
        assert_eq!(lag(node, OTHERS[1], behind), Some((3, all)));
    }
}
