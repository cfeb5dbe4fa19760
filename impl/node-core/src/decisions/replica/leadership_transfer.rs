//! When and to whom a leader transfers its leadership, and the outcome of a transfer (thesis, section 3.10).
//!
//! Commands wait during a transfer. They were accepted, so a rejection would send their clients to look for a leader that
//! nobody knows yet. Afterwards, the clients are sent to the new leader, or the commands are proposed here.
//!
//! # Invariants
//!
//! - Every transfer of raft-core is pending here, with the same target, so commands wait for its outcome.
//! - Between 1 and [`MAX_WAITING`] requests wait for a pending transfer.

use std::cmp::Reverse;
use std::time::Duration;

use raft_core::{Index, NodeId, Term};

use super::context::Context;
use super::disk_space::{self, DiskSpace};
use super::effect::{ReplicaEffect, TransferId};
use super::elections::MAX_SKIPPED_ELECTIONS;
use super::followers::Followers;
use super::former_leaders::FormerLeaders;
use super::log_size::bytes_between;
use crate::messages::server_health::{Fitness, ServerHealth};
use crate::metrics::count_transfer;
use crate::types::TransferError;

/// The number of requests that may wait for the outcome of one transfer.
const MAX_WAITING: usize = 64;

/// Returns the voter that should take over: the fittest that has answered `since` a time, then the one with space for the
/// largest commands, then one that has not lately lost the leadership, and then the one that has least to fetch and to apply.
pub(super) fn successor(
    now: Duration,
    cx: &Context,
    followers: &Followers,
    former: &FormerLeaders,
    since: Duration,
) -> Option<(NodeId, Fitness)> {
    let node = cx.node();
    let rank = |(id, matched): (NodeId, Index)| {
        let reported = cx.peers.of(now, id);
        let has = reported.map_or(matched, |it| it.applied.min(matched));
        let seen = if matched < cx.base() {
            Fitness::Unable
        } else if has < cx.due_index().min(node.commit_index) {
            Fitness::Behind
        } else {
            Fitness::Fit
        };
        let ServerHealth { fitness, backlog_bytes, space, .. } =
            reported.copied().unwrap_or_default();
        let tightness = space.map_or(0, |(it, _)| disk_space::tightness(it));
        let lacks = bytes_between(&node.log, matched, node.log.last_index());
        let has_lost = former.has_lately_lost(now, id);
        (Reverse(fitness.min(seen)), tightness, has_lost, lacks.saturating_add(backlog_bytes), id)
    };
    let can = |id| node.membership.voters.contains(&id) && followers.has_answered(id, since);
    let (Reverse(fitness), .., id) = cx.followers().filter(|(id, _)| can(*id)).map(rank).min()?;
    (fitness > Fitness::Unable).then_some((id, fitness))
}

/// How well a leader serves its clients.
pub(super) struct Incumbent<'r> {
    pub(super) cannot_serve: bool,
    pub(super) fitness: Fitness,
    /// Its latency, if it has been much slower than its followers.
    pub(super) slow_latency: Option<Duration>,
    pub(super) space: &'r DiskSpace,
    pub(super) followers: &'r Followers,
}

impl Incumbent<'_> {
    /// Returns whether the clients gain from a transfer to this successor.
    pub(super) fn should_yield(&self, now: Duration, cx: &Context, to: (NodeId, Fitness)) -> bool {
        let (id, fitness) = to;
        let of_majority =
            || self.space.headroom_of_majority(now, cx, self.followers).map_or(0, |it| it.bytes);
        let has_room =
            |bytes| self.space.headroom_of(now, cx, id).bytes.min(of_majority()) >= bytes;
        // The followers with the faster state machines may have the slower disks.
        let is_faster = |own| cx.peers.speed_of(now, id).is_some_and(|it| it.latency() < own);
        match self.fitness {
            _ if self.cannot_serve => fitness >= Fitness::Drains,
            // Under a load that is too much for all, another leader would do no better.
            Fitness::Unable | Fitness::Drains | Fitness::Behind => fitness >= Fitness::ShortOfSpace,
            Fitness::ShortOfSpace => fitness == Fitness::Fit && of_majority() > 0,
            Fitness::Fit => {
                fitness == Fitness::Fit && self.space.room_worth_a_transfer().is_some_and(has_room)
                    || fitness >= Fitness::Behind && self.slow_latency.is_some_and(is_faster)
            }
        }
    }
}

#[derive(Clone, Debug)]
struct Pending {
    to: NodeId,
    /// The term in which this server led when the transfer began.
    term: Term,
    /// The time until which this server waits to learn of the next leader.
    deadline: Duration,
    requests: Vec<TransferId>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Transfers {
    pending: Option<Pending>,
    /// The outcomes that were not reported yet.
    ended: Vec<(TransferId, Result<NodeId, TransferError>)>,
    /// The earliest time at which a leader begins another transfer by itself.
    next_attempt: Duration,
}

impl Transfers {
    /// Returns the time at which a pending transfer is given up.
    pub(super) fn deadline(&self) -> Option<Duration> {
        self.pending.as_ref().map(|it| it.deadline)
    }

    pub(super) fn may_attempt(&self, now: Duration) -> bool {
        now >= self.next_attempt
    }

    pub(super) fn forbid_attempts(&mut self) {
        self.next_attempt = Duration::MAX;
    }

    /// Commands wait during a transfer, so one that fails must not be repeated at once.
    pub(super) fn note_attempt(&mut self, now: Duration, cx: &Context) {
        self.next_attempt = now + cx.timing.election_max * MAX_SKIPPED_ELECTIONS;
    }

    /// Handles a request. Returns the target of the transfer that has to begin, unless the request waits for a pending
    /// transfer or is answered.
    pub(super) fn request(
        &mut self,
        now: Duration,
        cx: &Context,
        id: TransferId,
        to: Option<NodeId>,
        successor: Option<NodeId>,
    ) -> Option<NodeId> {
        let node = cx.node();
        // Clients would wait until such a server has passed the leadership on.
        let is_unable = |to| {
            let is_voter = cx.leads() && node.membership.is_voter(to);
            is_voter && cx.peers.of(now, to).is_some_and(|it| it.fitness == Fitness::Unable)
        };
        let outcome = match (&mut self.pending, to.or(successor)) {
            (Some(it), _)
                if to.is_some_and(|to| to != it.to) || it.requests.len() >= MAX_WAITING =>
            {
                Err(TransferError::UnderWay { to: it.to })
            }
            (Some(pending), _) => {
                pending.requests.push(id);
                return None;
            }
            (None, Some(to)) if to == node.id() && cx.leads() => Ok(to),
            (None, Some(to)) if !is_unable(to) => return Some(to),
            (None, _) if cx.leads() => Err(TransferError::NobodyAnswers),
            (None, _) => Err(TransferError::NotLeader { leader: node.known_leader() }),
        };
        self.answer(cx, id, outcome);
        None
    }

    /// Answers a request that has begun no transfer.
    pub(super) fn answer(
        &mut self,
        cx: &Context,
        id: TransferId,
        outcome: Result<NodeId, TransferError>,
    ) {
        // Whoever asks another server than the leader is redirected.
        if outcome.is_err() && cx.leads() {
            count_transfer(None);
        }
        self.ended.push((id, outcome));
    }

    /// Waits for the outcome of a transfer that the node has begun.
    pub(super) fn begin(&mut self, cx: &Context, id: TransferId, to: NodeId, deadline: Duration) {
        let term = cx.node().current_term;
        self.pending = Some(Pending { to, term, deadline, requests: vec![id] });
    }

    /// Ends the pending transfer if its outcome is known.
    pub(super) fn conclude(&mut self, now: Duration, cx: &Context) {
        let Some(&Pending { to, term, deadline, .. }) = self.pending.as_ref() else { return };
        let outcome = match cx.node().known_leader() {
            // The node's own timer ends the transfer.
            _ if cx.leads() && cx.node().current_term == term => {
                cx.stepper.transfer_target().is_none().then_some(Err(TransferError::TimedOut))
            }
            Some(leader) if leader == to => Some(Ok(to)),
            Some(leader) => Some(Err(TransferError::OtherLeader { leader })),
            None => (now >= deadline).then_some(Err(TransferError::NoLeader)),
        };
        let Some(outcome) = outcome else { return };
        count_transfer(Some(outcome));
        match outcome {
            Ok(_) => tracing::info!(%to, "leadership transfer succeeded"),
            Err(error) => tracing::warn!(%to, %error, "leadership transfer failed"),
        }
        let requests = self.pending.take().into_iter().flat_map(|it| it.requests);
        self.ended.extend(requests.map(|id| (id, outcome)));
    }

    pub(super) fn take_answers(&mut self) -> impl Iterator<Item = ReplicaEffect> {
        self.ended.drain(..).map(|(id, outcome)| ReplicaEffect::AnswerTransfer(id, outcome))
    }

    pub(super) fn assert_invariants(&self, cx: &Context) {
        let (pending, target) = (self.pending.as_ref(), cx.stepper.transfer_target());
        assert!(target.is_none() || target == pending.map(|it| it.to));
        assert!(pending.is_none_or(|it| (1..=MAX_WAITING).contains(&it.requests.len())));
    }
}
