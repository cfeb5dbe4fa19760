//! What every part of a replica may read: the node, its settings, and the measurements that many decisions share.

use std::time::Duration;

use raft_core::{Index, Node, NodeId, Pace, Role};

use super::log_size::LogSize;
use super::peer_health::PeerHealth;
use super::timers::Timing;
use crate::decisions::node_stepper::NodeStepper;
use crate::messages::server_health::SpeedHealth;
use crate::types::Bounds;

#[derive(Clone)]
pub(super) struct Context {
    pub(super) stepper: NodeStepper,
    pub(super) bounds: Bounds,
    pub(super) timing: Timing,
    pub(super) peers: PeerHealth,
    pub(super) log: LogSize,
}

impl Context {
    pub(super) fn new(node: Node, timing: Timing, bounds: Bounds, now: Duration) -> Context {
        let (peers, log) = (PeerHealth::default(), LogSize::new(&node, now));
        Context { stepper: NodeStepper::new(node), bounds, timing, peers, log }
    }

    pub(super) fn node(&self) -> &Node {
        self.stepper.node()
    }

    pub(super) fn leads(&self) -> bool {
        self.node().is_leader()
    }

    /// Returns the last index of the snapshot on which the log builds.
    pub(super) fn base(&self) -> Index {
        self.node().log.base().index
    }

    pub(super) fn restores(&self) -> bool {
        self.node().last_applied < self.base()
    }

    pub(super) fn is_log_full(&self) -> bool {
        self.log.bytes() >= self.bounds.log_bytes
    }

    /// Returns the index that a follower must have to be current.
    pub(super) fn due_index(&self) -> Index {
        self.log.earlier_end(self.node())
    }

    /// Returns the last index that a follower is known to have, if this server leads it.
    pub(super) fn matched(&self, follower: NodeId) -> Option<Index> {
        let Role::Leader(leadership) = &self.node().role else { return None };
        Some(leadership.followers.get(&follower)?.match_index)
    }

    /// Returns whether this server leads a follower, and does not know yet where their logs agree.
    pub(super) fn probes(&self, follower: NodeId) -> bool {
        let Role::Leader(leadership) = &self.node().role else { return false };
        leadership.followers.get(&follower).is_some_and(|it| it.pace == Pace::Probe)
    }

    /// Returns the followers of a leader, each with the last index that it is known to have.
    pub(super) fn followers(&self) -> impl Iterator<Item = (NodeId, Index)> {
        self.node().peers().filter_map(|id| Some((id, self.matched(id)?)))
    }

    /// Returns whether the speeds that the other servers report show a quorum that `is_fast`.
    pub(super) fn has_fast_quorum(
        &self,
        now: Duration,
        is_fast: impl Fn(&SpeedHealth) -> bool,
    ) -> bool {
        self.node().membership.has_majority(|id| self.peers.speed_of(now, id).is_some_and(&is_fast))
    }
}

#[cfg(test)]
impl Context {
    /// Returns the context of server 1 of three, at its first start.
    pub(super) fn of_follower() -> Context {
        Context::of_follower_with(|_| {})
    }

    pub(super) fn of_follower_with(change: impl FnOnce(&mut Node)) -> Context {
        use raft_core::{Config, LeaderStability, Limits, Paper};
        let voters = [1, 2, 3].map(NodeId).into();
        let config = Config::new(NodeId(1), voters, Limits::default(), LeaderStability::default());
        let mut node = Node::boot(&Paper, config).expect("a valid configuration");
        change(&mut node);
        Context::new(node, Timing::default(), Bounds::default(), Duration::ZERO)
    }

    /// Notes the speeds that servers 2 and 3 report.
    pub(super) fn with_peers(mut self, now: Duration, speeds: &[SpeedHealth; 2]) -> Context {
        use crate::messages::server_health::ServerHealth;
        for (id, &speed) in (2..).zip(speeds) {
            self.peers.note(now, NodeId(id), &ServerHealth { speed, ..ServerHealth::default() });
        }
        self
    }
}
