//! The requests of operators to change the members of the cluster.

use std::time::Duration;

use raft_core::{Input, Membership, MembershipRefusal};

use super::effect::{MemberChangeId, ReplicaEffect};
use super::{Replica, Request};
use crate::decisions::replica::queued_change::QueuedChange;
use crate::types::{MemberChange, MemberChangeError};

/// The maximum number of requests that wait until the members are as they ask. Further requests are refused.
const WAITING_CHANGES: usize = 64;

impl Replica {
    /// Begins a change of one member, as soon as the servers that it needs have answered. Its outcome is known
    /// when the new configuration is committed, at the latest within
    /// [`Bounds::request_timeout`](crate::Bounds::request_timeout).
    ///
    /// A leader that is to leave hands over first, so that the cluster need not wait for an election timeout
    /// (thesis, section 4.2.2). The request then has to be repeated at the next leader.
    pub fn change_member(&mut self, now: Duration, change: MemberChange) -> MemberChangeId {
        self.next_id += 1;
        let id = MemberChangeId(self.next_id);
        if self.queued_changes.len() + self.member_changes.len() >= WAITING_CHANGES {
            self.ended_member_changes.push((id, Err(MemberChangeError::UnderWay)));
            return id;
        }
        self.open_request(now, Request::MemberChange(id));
        // The change has to begin or to be refused before the time of the request is over.
        let patience = self.timers.timing().silence_limit().min(self.bounds.request_timeout / 2);
        self.queued_changes.insert(id, QueuedChange::new(change, now, patience));
        self.begin_member_changes(now);
        id
    }

    /// Begins or refuses the changes for which enough is known.
    pub(super) fn begin_member_changes(&mut self, now: Duration) {
        for (id, mut asked) in std::mem::take(&mut self.queued_changes) {
            let began = match self.may_begin(now, &mut asked) {
                Ok(false) => {
                    self.queued_changes.insert(id, asked);
                    continue;
                }
                Ok(true) => self.begin_member_change(now, &asked.change),
                Err(error) => Err(error),
            };
            match began {
                Ok(()) => {
                    // It is not there while a leader that is to leave hands over.
                    let in_log = self.log_has(&asked.change);
                    self.member_changes.insert(id, (asked.change, in_log));
                    self.end_member_changes();
                }
                Err(error) => {
                    self.open.remove(id.0);
                    self.ended_member_changes.push((id, Err(error)));
                }
            }
        }
    }

    /// Returns whether the servers that a change needs have answered, or whether it does not matter.
    fn may_begin(
        &self,
        now: Duration,
        asked: &mut QueuedChange,
    ) -> Result<bool, MemberChangeError> {
        let node = self.stepper.node();
        // Without the leadership, or while another change is under way, it is refused in any case.
        if asked.change.is_forced() || !node.is_leader() || node.is_changing_members() {
            return Ok(true);
        }
        match asked.change.applied_to(&node.membership)? {
            Some(wanted) => asked.is_supported(now, node, &self.answered, &wanted),
            None => Ok(true),
        }
    }

    fn begin_member_change(
        &mut self,
        now: Duration,
        change: &MemberChange,
    ) -> Result<(), MemberChangeError> {
        let node = self.stepper.node();
        if !node.is_leader() {
            let leader = node.known_leader();
            // An earlier request for the same is in the log, and the next leader may commit it.
            let may_happen = leader.is_none() && node.is_changing_members() && self.log_has(change);
            let not_leader = MemberChangeError::NotLeader { leader };
            return Err(if may_happen { MemberChangeError::Unknown } else { not_leader });
        }
        let wanted = change.applied_to(&node.membership).map_err(|error| match error {
            // This refusal is final, and a removal that is not committed can still be lost.
            MemberChangeError::WasRemoved(_) if node.is_changing_members() => {
                MemberChangeError::UnderWay
            }
            error => error,
        });
        let Some(wanted) = wanted? else { return Ok(()) };
        // The next leader can tell whether this server is reached at its new address. If that is known, it stays: two
        // servers that have both moved would pass the leadership back and forth.
        let moves = change
            .new_address(&node.membership)
            .is_some_and(|(id, at)| id == node.id() && self.reached_at.as_deref() != Some(at));
        if moves || !wanted.voters.contains(&node.id()) {
            self.transfer(now, None);
            if self.pending_transfer.is_some() {
                return Ok(());
            }
            // Nobody can take over yet. This server leads until the new configuration is committed.
        }
        Ok(self.change_members(now, wanted)?)
    }

    /// Forgets the changes that have not begun and for which `wanted` returns false.
    pub fn retain_queued_changes(&mut self, mut wanted: impl FnMut(MemberChangeId) -> bool) {
        let open = &mut self.open;
        self.queued_changes.retain(|id, _| {
            let wanted = wanted(*id);
            if !wanted {
                open.remove(id.0);
            }
            wanted
        });
    }

    /// Reports whether a member answers at its new address, or why not, after
    /// [`ReplicaEffect::CheckAddress`].
    pub fn address_checked(
        &mut self,
        now: Duration,
        change: MemberChangeId,
        found: Result<(), String>,
    ) {
        if let Some(asked) = self.queued_changes.get_mut(&change) {
            asked.end_address_check(found);
            self.begin_member_changes(now);
        }
    }

    /// Forgets a change whose time is over. Returns what is known of it.
    pub(super) fn give_up_member_change(&mut self, id: MemberChangeId) -> MemberChangeError {
        self.member_changes.remove(&id);
        match self.queued_changes.remove(&id) {
            Some(_) => MemberChangeError::NotNow,
            None => MemberChangeError::Unknown,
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
        self.stepper.take_membership_refusal().map_or(Ok(()), Err)
    }

    /// Returns whether the latest configuration in the log is as a request wants it.
    fn log_has(&self, change: &MemberChange) -> bool {
        change.applied_to(&self.stepper.node().membership) == Ok(None)
    }

    /// Ends the requests whose outcome is known, or that this server cannot follow any more. A request is done
    /// if it would change nothing in a committed configuration. If it was in the log and is not committed, the
    /// next leader may have it and commit it, so its outcome is unknown. If it never was, nothing was done, and
    /// it is sent to the next leader.
    pub(super) fn end_member_changes(&mut self) {
        let node = self.stepper.node();
        let undecided =
            self.pending_transfer.is_some() || (node.is_leader() && node.is_changing_members());
        if self.member_changes.is_empty() || undecided {
            return;
        }
        for (id, (change, was_in_log)) in std::mem::take(&mut self.member_changes) {
            let node = self.stepper.node();
            let result = if !node.is_changing_members() && self.log_has(&change) {
                Ok(())
            } else if was_in_log {
                Err(MemberChangeError::Unknown)
            } else if node.is_leader() {
                Err(MemberChangeError::NotNow)
            } else {
                Err(MemberChangeError::NotLeader { leader: node.known_leader() })
            };
            self.open.remove(id.0);
            self.ended_member_changes.push((id, result));
        }
    }

    /// Returns the outcomes, and the addresses that have to be checked.
    pub(super) fn answer_member_changes(&mut self, effects: &mut Vec<ReplicaEffect>) {
        for (id, asked) in &mut self.queued_changes {
            let due = asked.begin_address_check();
            effects.extend(due.map(|(server, address)| ReplicaEffect::CheckAddress {
                change: *id,
                server,
                address,
            }));
        }
        let ended = std::mem::take(&mut self.ended_member_changes).into_iter();
        effects.extend(ended.map(|(id, result)| ReplicaEffect::AnswerMemberChange(id, result)));
    }
}
