//! The replica's entry points for the monitor: what the parts say about the server's health and status.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{Index, NodeId, Role};

use super::restrictions::Verdict;
use super::{Replica, backpressure, disk_speed};
use crate::decisions::lifecycle::Fence;
use crate::messages::server_health::{
    CommitHealth, Fitness, LogHealth, PaceHealth, ServerHealth, SpeedHealth, UrgentHealth,
};
use crate::metrics::NodeMetrics;
use crate::types::{self, Headroom, NodeStatus, Overview, Space};

/// What a handle answers without a request to the event loop.
#[derive(Debug, Default)]
pub struct Summary {
    pub leads: bool,
    pub has_caught_up: bool,
    /// Whether this server is short of space, and lacks entries that another one applied a while ago.
    pub awaits_space: bool,
    pub needed_space: u64,
    /// The space of each member that has reported it lately.
    pub spaces: BTreeMap<NodeId, Space>,
    /// The space at the leader and at a majority that is not claimed yet.
    pub headroom: Option<Headroom>,
}

impl Replica {
    /// Returns the health of this server, for the others.
    pub fn health(&self, now: Duration) -> ServerHealth {
        let UrgentHealth { fitness, refuses_entries, takes_snapshot, log, .. } =
            self.urgent_health(now);
        let (fullness, pressure) = self.compaction.fullness(&self.cx);
        let needed_rate = backpressure::needed_snapshot_rate(&self.cx, fullness);
        let restored_bytes = self.applying.restore().map_or(0, |it| it.restored_bytes);
        ServerHealth {
            fitness,
            applied: self.cx.node().last_applied,
            backlog_bytes: self.backlog.bytes(),
            refuses_entries,
            takes_snapshot,
            space: self.space.measured(),
            log,
            pace: PaceHealth { needed_rate, pressure, restored_bytes },
            speed: self.speed(now),
            commits: CommitHealth {
                index: self.cx.node().commit_index,
                are_paced: self.commands.is_paced(),
                round_trip: self.commands.baseline().round_trip,
            },
        }
    }

    pub(crate) fn urgent_health(&self, now: Duration) -> UrgentHealth {
        let cx = &self.cx;
        let lags = self.applying.hangs(now, cx, self.disk.last()) || self.backlog.is_long(cx);
        UrgentHealth {
            fitness: self.fitness(now, lags),
            refuses_entries: self.refuses_entries(),
            takes_snapshot: self.compaction.is_taking(),
            log: LogHealth {
                is_full: cx.is_log_full(),
                awaits_entry: self.compaction.awaits_entry(cx),
            },
            syncs_vote: cx.node().disk.unsynced_vote.is_some(),
        }
    }

    pub(super) fn speed(&self, now: Duration) -> SpeedHealth {
        SpeedHealth {
            is_known: true,
            disk: self.disk.health(now, self.cx.bounds.disk_timeout),
            machine: self.applying.health(now, &self.cx),
            syncs_vote: self.cx.node().disk.unsynced_vote.is_some(),
            received: self.cx.node().log.last_index(),
            base_latency: self.commands.baseline().latency,
            snapshot_pause: self.applying.snapshot_pause(),
        }
    }

    pub(super) fn fitness(&self, now: Duration, machine_lags: bool) -> Fitness {
        match () {
            () if self.cannot_serve(now) || machine_lags || self.is_far_behind() => Fitness::Unable,
            () if self.restrictions.is_draining() => Fitness::Drains,
            () if self.space.is_short() => Fitness::ShortOfSpace,
            () => Fitness::Fit,
        }
    }

    /// Returns whether a command would time out behind the entries that wait for the state machine.
    pub(super) fn is_far_behind(&self) -> bool {
        self.applying.backlog_time(&self.cx) > self.cx.bounds.request_timeout
    }

    pub(super) fn cannot_serve(&self, now: Duration) -> bool {
        self.restrictions.distrusts_state() || self.restores() || self.disk_hangs(now)
    }

    pub(super) fn disk_hangs(&self, now: Duration) -> bool {
        disk_speed::hangs(now, &self.cx, &self.disk)
    }

    pub(super) fn refuses_entries(&self) -> bool {
        self.backlog.refuses_entries(&self.cx, self.compaction.is_taking())
    }

    /// Takes the health of another server. One that reports none is judged by its log alone.
    pub fn note_health(&mut self, now: Duration, from: NodeId, health: ServerHealth) {
        self.applying.note_applied_elsewhere(now, health.applied);
        self.cx.peers.note(now, from, &health);
        if self.cx.node().known_leader() == Some(from) {
            self.backlog.follow_leader(now, &self.cx, &health, &self.speed(now));
        }
    }

    /// Notes that another server is reading a snapshot, or a backlog that delays later messages. Repeat it with each report.
    #[doc(hidden)]
    pub fn note_receiving(&mut self, now: Duration, server: NodeId) {
        self.cx.peers.note_receiving(now, server);
    }

    pub(crate) fn health_of(&self, now: Duration, server: NodeId) -> Option<ServerHealth> {
        if server == self.cx.node().id() {
            Some(self.health(now))
        } else {
            self.cx.peers.of(now, server).copied()
        }
    }

    /// Returns the bytes per second that a consistency check may read, if no client writes.
    pub fn idle_rate(&self) -> Option<u64> {
        backpressure::idle_rate(&self.cx)
    }

    /// Returns the bytes per second at which this server has to write, receive and restore snapshots.
    #[doc(hidden)]
    pub fn needed_snapshot_rate(&self, now: Duration) -> u64 {
        // The log of a server that receives a snapshot grows at its leader.
        let leader = self.cx.node().known_leader().and_then(|id| self.cx.peers.of(now, id));
        self.health(now).pace.needed_rate.max(leader.map_or(0, |it| it.pace.needed_rate))
    }

    /// Returns whether this server has applied what the leader had committed when it was first heard after the
    /// start. That stays so.
    pub fn has_caught_up(&self) -> bool {
        self.backlog.has_caught_up()
    }

    /// Returns the space for the last snapshot, for the next one, which is longer by the log at most, and for the
    /// copy of the log that a compaction makes.
    pub fn needed_space(&self) -> u64 {
        2 * (self.compaction.snapshot_bytes() + self.cx.log.bytes())
    }

    /// Returns the followers that have lost acknowledged entries while this server led.
    pub fn went_back(&self) -> &BTreeSet<NodeId> {
        self.followers.went_back()
    }

    pub(crate) fn take_went_back(&mut self) -> BTreeSet<NodeId> {
        self.followers.take_went_back()
    }

    pub(crate) fn take_snapshot_sender(&mut self) -> Option<NodeId> {
        self.snapshot_sender.take()
    }

    pub(crate) fn is_left_behind(&self, follower: NodeId) -> bool {
        self.followers.is_left_behind(follower)
    }

    /// Returns why the latest snapshot has failed, and the latest damage to a snapshot with the time when it was found.
    pub(crate) fn snapshot_problems(&self) -> (Option<&String>, Option<&(Duration, String)>) {
        (self.compaction.error(), self.scrub.damage())
    }

    /// Returns the index that a follower must have applied to be current.
    pub(crate) fn due_applied(&self) -> Index {
        self.cx.due_index().min(self.cx.node().commit_index)
    }

    pub(crate) fn set_reached_at(&mut self, address: Option<String>) {
        self.member_changes.set_reached_at(address);
    }

    pub(crate) fn set_verdict(&mut self, verdict: Verdict) {
        self.restrictions.set_verdict(verdict);
    }

    pub(crate) fn set_unconfirmed(&mut self, is_unconfirmed: bool) {
        self.restrictions.set_unconfirmed(is_unconfirmed);
    }

    /// Returns whether its snapshots may be sent to other servers.
    #[doc(hidden)]
    pub fn may_share_state(&self) -> bool {
        self.restrictions.verdict() == Verdict::Agrees
    }

    /// Returns the facts that a handle reports without a request.
    pub fn summary(&self, now: Duration) -> Summary {
        let (node, peers) = (self.cx.node(), &self.cx.peers);
        let space = |id| Some((id, self.health_of(now, id)?.space?.0));
        Summary {
            leads: self.leads(),
            has_caught_up: self.has_caught_up(),
            awaits_space: self.space.is_short()
                && node.log.last_index() < peers.applied_elsewhere(),
            needed_space: self.needed_space(),
            spaces: node.peers().chain([node.id()]).filter_map(space).collect(),
            headroom: self.space.headroom(now, &self.cx, &self.followers),
        }
    }

    /// Returns the part of the overview that the replica knows. A fenced server shows no leader.
    #[doc(hidden)]
    pub fn overview(&self) -> Overview {
        let (mut overview, fence) = (Overview::of(self.cx.node()), self.restrictions.fence());
        if fence.is_some() {
            (overview.role, overview.leader) = (types::Role::Follower, None);
        }
        overview.is_fenced = fence.is_some_and(Fence::needs_operator);
        overview.differs = self.restrictions.verdict() == Verdict::Differs;
        overview.is_unconfirmed = self.restrictions.is_unconfirmed();
        overview.restore = self.applying.restore();
        overview.skipped_election = self.elections.skipped();
        // raft-core ignores the timeouts of a learner whose log is committed, and would name a silent leader for ever.
        let is_learner = overview.members.learners.contains(&self.cx.node().id());
        if is_learner && self.elections.has_waited_for_others() {
            overview.leader = None;
            overview.skipped_election.get_or_insert(types::SkippedElection::NotVoter);
        }
        overview
    }

    /// Returns the status of this server. For each other server, it contains the time since the
    /// last message and, on a leader, the progress of replication.
    pub fn status(&self, now: Duration) -> NodeStatus {
        let (node, overview) = (self.cx.node(), self.overview());
        let has_contact = node.config.stability.pre_vote || node.config.stability.check_quorum;
        let (role, in_contact) = match node.role {
            Role::Follower { in_contact, .. } => ("follower", has_contact.then_some(in_contact)),
            _ if self.restrictions.fence().is_some() => ("follower", None),
            Role::PreCandidate { .. } => ("pre-candidate", None),
            Role::Candidate { .. } => ("candidate", None),
            Role::Leader(_) => ("leader", None),
        };
        NodeStatus {
            role,
            term: node.current_term,
            leader: overview.leader,
            in_contact,
            transfer: self.cx.stepper.transfer_target(),
            draining: self.restrictions.is_draining() || overview.differs,
            last_index: node.log.last_index(),
            durable_index: node.durable_index(),
            commit_index: node.commit_index,
            applied_index: node.last_applied,
            snapshot_index: self.cx.base(),
            log_bytes: self.cx.log.bytes(),
            membership: overview.members,
            is_changing_members: node.is_changing_members(),
            is_damaged: self.scrub.damage().is_some() && self.is_repairing_snapshot(),
            peers: node.peers().map(|id| (id, self.followers.status(now, &self.cx, id))).collect(),
        }
    }

    pub(super) fn publish_metrics(&mut self) {
        let (cx, node) = (&self.cx, self.cx.node());
        self.metrics.publish(node, cx.stepper.unanswered(), |index| cx.log.behind(node, index));
        NodeMetrics::publish_pace(
            self.commands.delay(),
            self.applying.restore().unwrap_or_default(),
        );
    }
}
