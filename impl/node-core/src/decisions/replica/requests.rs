//! The requests that wait for an answer: their ids and deadlines, and the groups in which reads are confirmed.
//!
//! A leader that cannot reach a majority does not notice this, and would let its clients wait until it can. So every
//! request has a deadline.
//!
//! # Invariants
//!
//! - A request is answered once: only an open request is answered, and the answer closes it.
//! - Ids are unique among all kinds of requests, and a higher id never has an earlier deadline.
//! - Every read that waits for a group is open, and at most [`cx.bounds.read_groups`] groups are in flight.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{NodeId, ReadId, ReadRefusal};

use super::context::Context;
use super::effect::{ReaderId, ReplicaEffect};
use crate::decisions::node_stepper::{Answer, ProposalId};
use crate::types::{ProposeError, QueueMap, ReadError};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Proposal,
    Read,
    MemberChange,
}

#[derive(Clone, Default)]
pub(super) struct Requests {
    last_id: u64,
    /// The deadline and kind of each unanswered request, by its id.
    open: QueueMap<(Duration, Kind)>,
    waiting_reads: BTreeSet<ReaderId>,
    read_groups: BTreeMap<ReadId, BTreeSet<ReaderId>>,
}

impl Requests {
    pub(super) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Opens a request, and returns its id.
    pub(super) fn open(&mut self, now: Duration, cx: &Context, kind: Kind) -> u64 {
        let id = self.next_id();
        self.open.insert(id, (now.saturating_add(cx.bounds.request_timeout), kind));
        self.waiting_reads.extend((kind == Kind::Read).then_some(ReaderId(id)));
        id
    }

    /// Closes a request. Returns whether it was open.
    pub(super) fn close(&mut self, id: u64) -> bool {
        self.open.remove(id).is_some()
    }

    /// Closes the oldest request if its deadline has passed.
    pub(super) fn next_expired(&mut self, now: Duration) -> Option<(u64, Kind)> {
        let (id, &(_, kind)) = self.open.first().filter(|(_, (deadline, _))| *deadline <= now)?;
        self.open.remove(id);
        self.waiting_reads.remove(&ReaderId(id));
        Some((id, kind))
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.open.first().map(|(_, (deadline, _))| *deadline)
    }

    pub(super) fn deadline_of(&self, id: u64) -> Option<Duration> {
        self.open.get(id).map(|(deadline, _)| *deadline)
    }

    pub(super) fn reads(&self) -> usize {
        self.waiting_reads.len() + self.read_groups.values().map(BTreeSet::len).sum::<usize>()
    }

    pub(super) fn retain_reads(&mut self, mut wanted: impl FnMut(ReaderId) -> bool) {
        for reader in self.waiting_reads.extract_if(.., |reader| !wanted(*reader)) {
            self.open.remove(reader.0);
        }
    }

    /// Combines all waiting reads into one read of raft-core, whose proof of leadership begins after all of them have
    /// arrived.
    pub(super) fn next_read_group(&mut self, cx: &Context) -> Option<ReadId> {
        if self.waiting_reads.is_empty() || self.read_groups.len() >= cx.bounds.read_groups {
            return None;
        }
        let id = ReadId(self.next_id());
        self.read_groups.insert(id, std::mem::take(&mut self.waiting_reads));
        Some(id)
    }

    /// Passes an answer of the node on to the requests that are still open. During a transfer, reads wait for the next leader.
    pub(super) fn answer(
        &mut self,
        cx: &Context,
        answer: Answer,
        is_transferring: bool,
        effects: &mut Vec<ReplicaEffect>,
    ) {
        let mut propose = |id: ProposalId, result| {
            effects.extend(self.close(id.0).then_some(ReplicaEffect::AnswerProposal(id, result)));
        };
        let (group, result) = match answer {
            Answer::Applied(id, answer) => return propose(id, Ok(answer)),
            Answer::NotLeader(id, leader) => {
                let leader = leader.or_else(|| other_leader(cx));
                return propose(id, Err(ProposeError::NotLeader { leader }));
            }
            Answer::Superseded(id) => return propose(id, Err(ProposeError::Superseded)),
            Answer::Unknown(id) => return propose(id, Err(ProposeError::Unknown)),
            Answer::ReadReady(id, index) => (id, Ok(index)),
            Answer::ReadRefused(id, ReadRefusal::NotLeader { leader }) => {
                (id, Err(ReadError::NotLeader { leader: leader.or_else(|| other_leader(cx)) }))
            }
            Answer::ReadRefused(id, _) => (id, Err(ReadError::Overloaded)),
        };
        let waits = is_transferring && result == Err(ReadError::NotLeader { leader: None });
        for reader in self.read_groups.remove(&group).unwrap_or_default() {
            if waits {
                self.waiting_reads.extend(self.open.get(reader.0).map(|_| reader));
            } else if self.close(reader.0) {
                effects.push(ReplicaEffect::AnswerRead(reader, result));
            }
        }
    }

    pub(super) fn assert_invariants(&self, cx: &Context) {
        assert!(self.deadline_of(self.last_id).is_none_or(|last| self.deadline() <= Some(last)));
        assert!(self.waiting_reads.iter().all(|reader| self.open.get(reader.0).is_some()));
        assert!(self.read_groups.len() <= cx.bounds.read_groups);
    }
}

/// Returns the leader that this server knows, unless it leads itself. It may have learned of the leader after the step
/// that refused a request.
pub(super) fn other_leader(cx: &Context) -> Option<NodeId> {
    cx.node().known_leader().filter(|leader| *leader != cx.node().id())
}
