//! The replica's entry points for clients and operators: commands, reads, transfers, membership changes and shutdown.

use std::time::Duration;

use raft_core::{Bytes, Input, Membership, MembershipRefusal, NodeId};

use super::Replica;
use super::effect::{IdleWorkers, MemberChangeId, ReaderId, ReplicaEffect, TransferId};
use super::leadership_transfer::{Incumbent, successor};
use super::requests::{Kind, other_leader};
use crate::decisions::node_stepper::ProposalId;
use crate::messages::server_health::Fitness;
use crate::types::{MemberChange, MemberChangeError, ProposeError, ReadError};

/// The time limit for stopping, in longest election timeouts. A transfer of the leadership ends after two.
const STOP_TIMEOUTS: u32 = 3;

impl Replica {
    /// Accepts a client's command for replication. The command is proposed with the next
    /// [`advance`](Self::advance), together with all other commands accepted before it, unless too many are in flight. It is
    /// answered within [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    ///
    /// # Errors
    ///
    /// [`ProposeError::Overloaded`] if too much work is in progress.
    pub fn propose(&mut self, now: Duration, command: Bytes) -> Result<ProposalId, ProposeError> {
        let Replica { cx, restrictions, backlog, .. } = &*self;
        if let Some(error) =
            self.commands.rejection(cx, restrictions, backlog, self.is_transferring_leadership())
        {
            if error == ProposeError::Overloaded {
                self.metrics.overloaded();
            }
            return Err(error);
        }
        let id = ProposalId(self.requests.open(now, &self.cx, Kind::Proposal));
        self.commands.push(id, command);
        Ok(id)
    }

    pub(super) fn begin_commands(&mut self, now: Duration) {
        if !self.is_transferring_leadership()
            && let Some((commands, bytes)) = self.commands.take_batch(now, &self.cx)
        {
            self.metrics.proposed(commands.len());
            self.cx.log.note_appended(bytes as u64);
            self.step(now, |stepper, observer| stepper.propose(commands, observer));
        }
    }

    /// Returns the number of commands that wait for their answer.
    pub fn commands(&self) -> usize {
        self.commands.unanswered(&self.cx)
    }

    /// Accepts a client's read. The read is answered within
    /// [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    pub fn read(&mut self, now: Duration) -> ReaderId {
        ReaderId(self.requests.open(now, &self.cx, Kind::Read))
    }

    /// Returns whether this server's own state must not be read.
    pub fn rejects_clients(&self) -> bool {
        self.restrictions.rejects_clients(self.leads())
    }

    pub(super) fn begin_reads(&mut self, now: Duration) {
        if (self.leads() || !self.is_transferring_leadership())
            && let Some(id) = self.requests.next_read_group(&self.cx)
        {
            self.input(now, Input::Read { id });
        }
    }

    /// Returns the number of reads that wait for their answer.
    pub fn reads(&self) -> usize {
        self.requests.reads()
    }

    /// Removes the reads whose proof of leadership has not begun and for which `wanted` returns
    /// false.
    pub fn retain_reads(&mut self, wanted: impl FnMut(ReaderId) -> bool) {
        self.requests.retain_reads(wanted);
    }

    /// Transfers leadership to `to`, or, if none is named, to the follower that can take over
    /// soonest. Commands and reads that were accepted before begin before. A leader needs no transfer to itself. The
    /// outcome is known within two election timeouts.
    pub fn transfer(&mut self, now: Duration, to: Option<NodeId>) -> TransferId {
        let id = TransferId(self.requests.next_id());
        self.begin_commands(now);
        self.begin_reads(now);
        let successor = self.successor(now).map(|(id, _)| id);
        let Some(to) = self.transfers.request(now, &self.cx, id, to, successor) else { return id };
        self.input(now, Input::TransferLeadership { to });
        if let Some(refusal) = self.cx.stepper.take_transfer_refusal() {
            self.transfers.answer(&self.cx, id, Err(refusal.into()));
        } else {
            let deadline = self.elections.begin_transfer(now, &self.cx, to, &self.speed(now));
            self.transfers.begin(&self.cx, id, to, deadline);
        }
        id
    }

    /// Returns whether this server is transferring leadership, or has done so and knows no leader yet.
    pub fn is_transferring_leadership(&self) -> bool {
        self.transfers.deadline().is_some()
    }

    pub(super) fn successor(&self, now: Duration) -> Option<(NodeId, Fitness)> {
        let since = now.saturating_sub(self.elections.timers().longest_election());
        successor(now, &self.cx, &self.followers, &self.former_leaders, since)
    }

    /// Keeps this server from transferring its leadership by itself, for a replay in which each transfer is an action.
    pub fn transfer_only_on_request(&mut self) {
        self.transfers.forbid_attempts();
    }

    /// Transfers the leadership if another server would serve the clients better.
    pub(super) fn transfer_if_due(&mut self, now: Duration) {
        let Some(to) = self.successor(now).filter(|_| self.transfers.may_attempt(now)) else {
            return;
        };
        let may_be_faster = !self.former_leaders.has_lately_lost(now, to.0);
        let (speed, is_slow) = (self.speed(now), may_be_faster && self.leader_speed.is_too_slow());
        // A burst of large commands fills the backlog of any leader, so that alone starts no transfer.
        let is_outrun = may_be_faster && self.applying.is_outrun(now, &self.cx, to.0);
        let incumbent = Incumbent {
            cannot_serve: self.cannot_serve(now),
            fitness: self.fitness(now, is_outrun),
            slow_latency: is_slow.then(|| speed.latency()),
            space: &self.space,
            followers: &self.followers,
        };
        if !incumbent.should_yield(now, &self.cx, to) {
            return;
        }
        if is_slow || is_outrun || self.disk_hangs(now) {
            tracing::warn!(
                write = ?speed.disk.latest, apply = ?speed.machine.latest,
                "transferring leadership, because the followers are much faster; check this \
                 server's disk and CPU"
            );
        }
        self.leader_speed.note_transfer();
        self.transfers.note_attempt(now, &self.cx);
        self.transfer(now, None);
    }

    /// Begins a change of one member, as soon as the servers that it needs have answered. Its outcome is known
    /// when the new configuration is committed, at the latest within
    /// [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    ///
    /// A leader that is to leave transfers leadership first, so that the cluster need not wait for an election timeout
    /// (thesis, section 4.2.2). The request then has to be repeated at the next leader.
    pub fn change_member(&mut self, now: Duration, change: MemberChange) -> MemberChangeId {
        let id = MemberChangeId(self.requests.open(now, &self.cx, Kind::MemberChange));
        if self.restrictions.fence().is_some() {
            self.member_changes.refuse(id, MemberChangeError::NotLeader { leader: None });
        } else {
            self.member_changes.queue(now, &self.cx, id, change);
            self.begin_member_changes(now);
        }
        id
    }

    pub(super) fn begin_member_changes(&mut self, now: Duration) {
        while let Some((id, change)) =
            self.member_changes.next_ready(now, &self.cx, &self.followers)
        {
            match self.begin_member_change(now, &change) {
                Ok(()) => self.member_changes.note_begun(&self.cx, id, change),
                Err(error) => self.member_changes.refuse(id, error),
            }
            self.member_changes.conclude(&self.cx, self.is_transferring_leadership());
        }
    }

    fn begin_member_change(
        &mut self,
        now: Duration,
        it: &MemberChange,
    ) -> Result<(), MemberChangeError> {
        let Some((wanted, transfers)) = self.member_changes.plan(&self.cx, it)? else {
            return Ok(());
        };
        if transfers {
            self.transfer(now, None);
        }
        // If nobody can take over yet, this server leads until the new configuration is committed.
        if transfers && self.is_transferring_leadership() {
            Ok(())
        } else {
            Ok(self.change_members(now, wanted)?)
        }
    }

    /// Asks this server, as the leader, to replace the members of the cluster. Commands and reads that were
    /// accepted before begin before. The change is complete when the latest configuration in the log is this
    /// one and is committed. Unlike [`change_member`](Self::change_member), this does not ask whether enough
    /// servers answer.
    ///
    /// # Errors
    ///
    /// The members stay as they are.
    pub fn change_members(
        &mut self,
        now: Duration,
        wanted: Membership,
    ) -> Result<(), MembershipRefusal> {
        self.begin_commands(now);
        self.begin_reads(now);
        let Membership { voters, learners, context, .. } = wanted;
        self.input(now, Input::ChangeMembers { voters, learners, context });
        self.cx.stepper.take_membership_refusal().map_or(Ok(()), Err)
    }

    /// Forgets the changes that have not begun and for which `wanted` returns false.
    pub fn retain_queued_changes(&mut self, wanted: impl FnMut(MemberChangeId) -> bool) {
        self.member_changes.retain_queued(&mut self.requests, wanted);
    }

    /// Makes the server leave the leadership to others, or ends that. A draining server starts an election only after
    /// [`MAX_SKIPPED_ELECTIONS`](super::MAX_SKIPPED_ELECTIONS) election timeouts in a row. If it leads after all, it
    /// tries to transfer leadership, at most once in as many timeouts.
    pub fn drain(&mut self, draining: bool) {
        self.restrictions.set_draining(draining);
        self.elections.forget_skipped();
    }

    /// Begins to stop, unless it has begun already. A leader transfers leadership first, so that the cluster need not
    /// wait for an election timeout.
    pub fn begin_to_stop(&mut self, now: Duration) {
        if self.restrictions.stop_deadline().is_some() {
            return;
        }
        self.restrictions.stop_by(now + self.cx.timing.election_max * STOP_TIMEOUTS);
        self.drain(true);
        if self.cx.followers().next().is_some() {
            // The outcome is logged, and nobody waits for it.
            self.transfer(now, None);
        }
    }

    /// Returns whether the server was asked to stop and may stop now: its disk is at rest, it does not transfer
    /// leadership, and no client waits for a command, here or `at_another_server`. After a time, only the disk counts.
    pub fn may_stop(
        &self,
        now: Duration,
        idle: IdleWorkers,
        at_another_server: impl FnOnce() -> bool,
    ) -> bool {
        let Some(deadline) = self.restrictions.stop_deadline() else { return false };
        let at_rest =
            !self.is_transferring_leadership() && self.commands() == 0 && !at_another_server();
        idle.disk && (at_rest || now >= deadline)
    }

    /// Adds the answers that are known, and those to requests that cannot end in time.
    pub(super) fn answer_clients(&mut self, now: Duration, effects: &mut Vec<ReplicaEffect>) {
        let is_transferring = self.is_transferring_leadership();
        for answer in self.cx.stepper.take_answers() {
            self.requests.answer(&self.cx, answer, is_transferring, effects);
        }
        effects.extend(self.transfers.take_answers());
        self.member_changes.take_effects(&mut self.requests, effects);
        while self.leads()
            && !is_transferring
            && let Some(id) = self.commands.shed(now, &self.requests)
        {
            self.requests.close(id.0);
            self.metrics.overloaded();
            effects.push(ReplicaEffect::AnswerProposal(id, Err(ProposeError::Overloaded)));
        }
        while let Some((id, kind)) = self.requests.next_expired(now) {
            let (proposal, change) = (ProposalId(id), MemberChangeId(id));
            effects.push(match kind {
                Kind::Proposal if self.commands.withdraw(proposal) => {
                    let leader = other_leader(&self.cx);
                    ReplicaEffect::AnswerProposal(proposal, Err(ProposeError::NotLeader { leader }))
                }
                // The command still counts as unanswered, because its entry is in the log.
                Kind::Proposal => {
                    ReplicaEffect::AnswerProposal(proposal, Err(ProposeError::Unknown))
                }
                Kind::Read => ReplicaEffect::AnswerRead(ReaderId(id), Err(ReadError::TimedOut)),
                Kind::MemberChange => ReplicaEffect::AnswerMemberChange(
                    change,
                    Err(self.member_changes.give_up(change)),
                ),
            });
        }
    }
}
