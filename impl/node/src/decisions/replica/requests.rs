//! The requests of clients and operators: commands, reads, and transfers of the leadership.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{Bytes, Index, Input, NodeId, ReadId, ReadRefusal};

use super::effect::{ReaderId, ReplicaEffect, TransferId};
use super::leadership_transfer::LeadershipTransfer;
use super::timers::Timing;
use super::{PASSED_OVER, READ_GROUPS, Replica, Request};
use crate::decisions::node_stepper::{Answer, ProposalId};
use crate::metrics::{transfer_ended, transfer_refused};
use crate::types::{Bounds, ProposeError, ReadError, TransferError};

/// The maximum number of requests that wait for the outcome of one transfer. Further requests are
/// refused.
const TRANSFERS: usize = 64;

impl Replica {
    /// Accepts a client's command for replication. The command is proposed with the next
    /// [`advance`](Self::advance), together with all other commands accepted before it, unless too many are in flight. It is
    /// answered within [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    ///
    /// # Errors
    ///
    /// [`ProposeError::Overloaded`] if too much work is in progress.
    pub fn propose(&mut self, now: Duration, command: Bytes) -> Result<ProposalId, ProposeError> {
        if let Some(refusal) = self.refusal_before_leaving() {
            return Err(refusal);
        }
        if self.commands() >= self.bounds.unanswered
            || self.log_bytes >= self.bounds.log_bytes
            || self.commands.bytes >= 2 * self.bounds.client_bytes()
            || self.is_backlogged()
        {
            self.metrics.overloaded();
            return Err(ProposeError::Overloaded);
        }
        self.next_id += 1;
        let id = ProposalId(self.next_id);
        self.open_request(now, Request::Proposal(id));
        self.commands.push(id, command);
        Ok(id)
    }

    /// Accepts a client's read. The read is answered within
    /// [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    pub fn read(&mut self, now: Duration) -> ReaderId {
        self.next_id += 1;
        let id = ReaderId(self.next_id);
        self.open_request(now, Request::Read(id));
        self.waiting_reads.insert(id);
        id
    }

    /// Has the entries up to `index` applied as soon as they are committed, because a read waits for them.
    pub(crate) fn apply_without_delay(&mut self, index: Index) {
        self.awaited = self.awaited.max(index);
    }

    pub(crate) fn bounds(&self) -> &Bounds {
        &self.bounds
    }

    pub(crate) fn timing(&self) -> Timing {
        self.timers.timing()
    }

    /// Returns the number of commands that wait for their answer.
    pub fn commands(&self) -> usize {
        self.stepper.unanswered() + self.commands.waiting()
    }

    /// Returns the number of reads that wait for their answer.
    pub fn reads(&self) -> usize {
        self.waiting_reads.len() + self.readers.values().map(BTreeSet::len).sum::<usize>()
    }

    pub(super) fn open_request(&mut self, now: Duration, request: Request) {
        let until = now.saturating_add(self.bounds.request_timeout);
        self.open.insert(self.next_id, (until, request));
    }

    /// Removes the reads whose proof of leadership has not begun and for which `wanted` returns
    /// false.
    pub fn retain_reads(&mut self, mut wanted: impl FnMut(ReaderId) -> bool) {
        let open = &mut self.open;
        self.waiting_reads.retain(|reader| {
            let wanted = wanted(*reader);
            if !wanted {
                open.remove(reader.0);
            }
            wanted
        });
    }

    /// Hands over the leadership to `to`, or, if none is named, to the follower that can take over
    /// soonest. Commands and reads that were accepted before begin before. A leader has nothing to hand
    /// over to itself. The outcome is known within two election timeouts.
    pub fn transfer(&mut self, now: Duration, to: Option<NodeId>) -> TransferId {
        self.next_id += 1;
        let id = TransferId(self.next_id);
        self.begin_commands(now);
        self.begin_reads(now);
        let own = self.stepper.node().id();
        if to == Some(own) && self.leads() && self.pending_transfer.is_none() {
            self.ended_transfers.push((id, Ok(own)));
        } else if let Err(error) = self.begin_transfer(now, to, id) {
            self.ended_transfers.push((id, Err(error)));
            // Whoever asks another server than the leader is redirected.
            if self.leads() {
                transfer_refused();
            }
        }
        id
    }

    fn begin_transfer(
        &mut self,
        now: Duration,
        to: Option<NodeId>,
        id: TransferId,
    ) -> Result<(), TransferError> {
        if let Some(pending_transfer) = &mut self.pending_transfer {
            let other = to.is_some_and(|to| to != pending_transfer.to);
            if other || pending_transfer.requests.len() >= TRANSFERS {
                return Err(TransferError::UnderWay { to: pending_transfer.to });
            }
            pending_transfer.requests.push(id);
            return Ok(());
        }
        let node = self.stepper.node();
        let timeout = self.timers.longest_election();
        let to = match to {
            // Clients would wait until it has handed the leadership on.
            Some(to) if self.is_unable_successor(now, to) => {
                return Err(TransferError::NobodyAnswers);
            }
            Some(to) => to,
            None if node.is_leader() => self.successor(now).ok_or(TransferError::NobodyAnswers)?.0,
            None => return Err(TransferError::NotLeader { leader: node.known_leader() }),
        };
        self.input(now, Input::TransferLeadership { to });
        if let Some(refusal) = self.stepper.take_transfer_refusal() {
            return Err(refusal.into());
        }
        let ready = now + self.transfer_disk_time(now, to).saturating_sub(timeout);
        self.timers.begin_transfer(ready);
        self.pending_transfer =
            Some(LeadershipTransfer::new(to, self.stepper.node(), ready + timeout * 2, id));
        Ok(())
    }

    /// Hands over if this server leads and another one would serve the clients better.
    pub(super) fn hand_over_if_due(&mut self, now: Duration) {
        if !self.leads() || now < self.next_transfer || !self.has_better_successor(now) {
            return;
        }
        if self.disk_hangs(now) || self.is_machine_outrun(now) || self.leader_speed.is_too_slow() {
            let (write, apply) = (self.speed(now).disk.latest, self.speed(now).machine.latest);
            tracing::warn!(
                ?write,
                ?apply,
                "transferring leadership, because the followers are much faster; check this \
                 server's disk and CPU"
            );
        }
        self.leader_speed.note_transfer();
        // Commands wait during a transfer, so one that fails must not be repeated at once.
        self.next_transfer = now + self.timers.timing().election_max * PASSED_OVER;
        self.transfer(now, None);
    }

    /// Returns whether this server hands over the leadership, or has done so and knows no leader yet.
    pub fn is_handing_over(&self) -> bool {
        self.pending_transfer.is_some()
    }

    /// Ends the transfer of the leadership if its outcome is known. What waited for it then begins with
    /// the next [`advance`](Self::advance).
    pub(super) fn end_transfer(&mut self, now: Duration) {
        let Some(pending_transfer) = &self.pending_transfer else { return };
        let Some(outcome) = pending_transfer.outcome(now, self.stepper.node()) else { return };
        let (to, requests) = (pending_transfer.to, pending_transfer.requests.clone());
        self.pending_transfer = None;
        transfer_ended(outcome);
        match outcome {
            Ok(()) => tracing::info!(%to, "leadership transfer succeeded"),
            Err(error) => tracing::warn!(%to, %error, "leadership transfer failed"),
        }
        self.ended_transfers.extend(requests.into_iter().map(|id| (id, outcome.map(|()| to))));
    }

    /// Combines all waiting reads into one read of raft-core. Its proof of leadership begins after
    /// all of them have arrived.
    pub(super) fn begin_reads(&mut self, now: Duration) {
        let waits = self.pending_transfer.is_some() && !self.leads();
        if waits || self.waiting_reads.is_empty() || self.readers.len() >= READ_GROUPS {
            return;
        }
        self.next_id += 1;
        let id = ReadId(self.next_id);
        self.readers.insert(id, std::mem::take(&mut self.waiting_reads));
        self.input(now, Input::Read { id });
    }

    /// Answers the requests whose time limit has passed. A leader that cannot reach a majority does
    /// not notice this, and would let its clients wait until it can reach a majority again. A
    /// command that is given up still counts as unanswered, because its entry is in the log.
    pub(super) fn give_up(&mut self, now: Duration, effects: &mut Vec<ReplicaEffect>) {
        while let Some((_, oldest)) = self.open.pop_first_if(|_, (until, _)| *until <= now) {
            match oldest {
                Request::Proposal(id) => {
                    let error = if self.commands.withdraw(id) {
                        ProposeError::NotLeader { leader: self.other_leader() }
                    } else {
                        ProposeError::Unknown
                    };
                    effects.push(ReplicaEffect::AnswerProposal(id, Err(error)));
                }
                Request::Read(id) => {
                    self.waiting_reads.remove(&id);
                    effects.push(ReplicaEffect::AnswerRead(id, Err(ReadError::TimedOut)));
                }
                Request::MemberChange(id) => {
                    let error = self.give_up_member_change(id);
                    effects.push(ReplicaEffect::AnswerMemberChange(id, Err(error)));
                }
            }
        }
    }

    pub(super) fn answer(&mut self, answer: Answer, effects: &mut Vec<ReplicaEffect>) {
        let (id, result) = match answer {
            Answer::Applied(id, answer) => (id, Ok(answer)),
            Answer::NotLeader(id, leader) => {
                let leader = leader.or_else(|| self.other_leader());
                (id, Err(ProposeError::NotLeader { leader }))
            }
            Answer::Superseded(id) => (id, Err(ProposeError::Superseded)),
            Answer::Unknown(id) => (id, Err(ProposeError::Unknown)),
            Answer::ReadReady(id, index) => return self.answer_reads(id, Ok(index), effects),
            Answer::ReadRefused(id, reason) => {
                let error = match reason {
                    ReadRefusal::NotLeader { leader } => {
                        ReadError::NotLeader { leader: leader.or_else(|| self.other_leader()) }
                    }
                    ReadRefusal::NothingCommittedInTerm | ReadRefusal::TooManyReads => {
                        ReadError::Overloaded
                    }
                };
                return self.answer_reads(id, Err(error), effects);
            }
        };
        if self.open.remove(id.0).is_some() {
            effects.push(ReplicaEffect::AnswerProposal(id, result));
        }
    }

    fn answer_reads(
        &mut self,
        id: ReadId,
        result: Result<Index, ReadError>,
        effects: &mut Vec<ReplicaEffect>,
    ) {
        let mut readers = self.readers.remove(&id).unwrap_or_default();
        if self.pending_transfer.is_some() && result == Err(ReadError::NotLeader { leader: None }) {
            readers.retain(|reader| self.open.get(reader.0).is_some());
            self.waiting_reads.extend(readers);
            return;
        }
        readers.retain(|reader| self.open.remove(reader.0).is_some());
        effects.extend(readers.into_iter().map(|reader| ReplicaEffect::AnswerRead(reader, result)));
    }

    /// Returns the leader that this server knows, unless it leads itself. It may have learned of the
    /// leader after the step that refused a request.
    fn other_leader(&self) -> Option<NodeId> {
        let node = self.stepper.node();
        node.known_leader().filter(|leader| *leader != node.id())
    }
}
