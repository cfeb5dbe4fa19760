//! The requests of operators to change the members of the cluster, from their arrival to their outcome.
//!
//! A change is queued until the servers that it needs have answered. Then it begins, and ends when it is committed.
//!
//! # Invariants
//!
//! - A change is queued or has begun, never both, and there are at most [`MAX_WAITING`] of them.
//! - Each of them is an open request, so it is answered by its deadline.

mod queued_change;
mod voter_check;

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::Membership;

use super::context::Context;
use super::effect::{MemberChangeId, ReplicaEffect};
use super::followers::Followers;
use super::requests::Requests;
use crate::types::{MemberChange, MemberChangeError};
use queued_change::QueuedChange;

/// The number of requests that may wait until the members are as they ask.
const MAX_WAITING: usize = 64;

type Outcome = Result<(), MemberChangeError>;

#[derive(Clone, Debug, Default)]
pub(super) struct MemberChanges {
    queued: BTreeMap<MemberChangeId, QueuedChange>,
    /// The changes that are not committed yet, each with whether it was in this server's log.
    begun: BTreeMap<MemberChangeId, (MemberChange, bool)>,
    /// The outcomes that were not reported yet.
    ended: Vec<(MemberChangeId, Outcome)>,
    /// The address at which another server reaches this one, if the log has another.
    reached_at: Option<String>,
}

impl MemberChanges {
    pub(super) fn queue(
        &mut self,
        now: Duration,
        cx: &Context,
        id: MemberChangeId,
        it: MemberChange,
    ) {
        if self.queued.len() + self.begun.len() >= MAX_WAITING {
            return self.refuse(id, MemberChangeError::UnderWay);
        }
        // The change has to begin or to be refused before the request's deadline.
        let timeout = cx.timing.silence_limit().min(cx.bounds.request_timeout / 2);
        self.queued.insert(id, QueuedChange::new(it, now, timeout));
    }

    pub(super) fn refuse(&mut self, id: MemberChangeId, error: MemberChangeError) {
        self.ended.push((id, Err(error)));
    }

    /// Takes a change that may begin, and refuses those whose servers do not answer.
    pub(super) fn next_ready(
        &mut self,
        now: Duration,
        cx: &Context,
        followers: &Followers,
    ) -> Option<(MemberChangeId, MemberChange)> {
        loop {
            let (id, verdict) = self.queued.iter_mut().find_map(|(id, queued)| {
                Some((*id, queued.may_begin(now, cx.node(), followers)))
                    .filter(|it| it.1 != Ok(false))
            })?;
            let change = self.queued.remove(&id)?.change;
            let Err(error) = verdict else { return Some((id, change)) };
            self.refuse(id, error);
        }
    }

    /// Returns the configuration that a change wants, if the log has another. Also returns whether this leader should
    /// transfer its leadership first.
    pub(super) fn plan(
        &self,
        cx: &Context,
        change: &MemberChange,
    ) -> Result<Option<(Membership, bool)>, MemberChangeError> {
        let node = cx.node();
        if !cx.leads() {
            let leader = node.known_leader();
            // An earlier request for the same is in the log, and the next leader may commit it.
            let may_happen =
                leader.is_none() && node.is_changing_members() && is_in_log(cx, change);
            let not_leader = MemberChangeError::NotLeader { leader };
            return Err(if may_happen { MemberChangeError::Unknown } else { not_leader });
        }
        let wanted = change.applied_to(&node.membership).map_err(|error| match error {
            // This refusal is final, and a removal that is not committed can still be lost.
            MemberChangeError::WasRemoved(_) if node.is_changing_members() => {
                MemberChangeError::UnderWay
            }
            error => error,
        })?;
        // The next leader can tell whether this server is reached at its new address. If that is known, it stays: two
        // servers that have both moved would pass the leadership back and forth.
        let moves = change
            .new_address(&node.membership)
            .is_some_and(|(id, at)| id == node.id() && self.reached_at.as_deref() != Some(at));
        let leaves = wanted.as_ref().is_some_and(|it| !it.voters.contains(&node.id()));
        Ok(wanted.map(|wanted| (wanted, moves || leaves)))
    }

    pub(super) fn note_begun(&mut self, cx: &Context, id: MemberChangeId, change: MemberChange) {
        // It is not in the log while a leader that is to leave transfers its leadership.
        let is_in_log = is_in_log(cx, &change);
        self.begun.insert(id, (change, is_in_log));
    }

    /// Ends the requests whose outcome is known, or that this server cannot follow any more. A request is done
    /// if it would change nothing in a committed configuration. If it was in the log and is not committed, the
    /// next leader may have it and commit it, so its outcome is unknown. If it never was, nothing was done, and
    /// it is sent to the next leader.
    pub(super) fn conclude(&mut self, cx: &Context, is_transferring: bool) {
        let node = cx.node();
        if self.begun.is_empty() || is_transferring || cx.leads() && node.is_changing_members() {
            return;
        }
        for (id, (change, was_in_log)) in std::mem::take(&mut self.begun) {
            let outcome = if !node.is_changing_members() && is_in_log(cx, &change) {
                Ok(())
            } else if was_in_log {
                Err(MemberChangeError::Unknown)
            } else if cx.leads() {
                Err(MemberChangeError::NotNow)
            } else {
                Err(MemberChangeError::NotLeader { leader: node.known_leader() })
            };
            self.ended.push((id, outcome));
        }
    }

    /// Forgets a change whose deadline has passed. Returns what is known of it.
    pub(super) fn give_up(&mut self, id: MemberChangeId) -> MemberChangeError {
        self.begun.remove(&id);
        self.queued.remove(&id).map_or(MemberChangeError::Unknown, |_| MemberChangeError::NotNow)
    }

    pub(super) fn retain_queued(
        &mut self,
        requests: &mut Requests,
        mut wanted: impl FnMut(MemberChangeId) -> bool,
    ) {
        for (id, _) in self.queued.extract_if(.., |id, _| !wanted(*id)) {
            requests.close(id.0);
        }
    }

    pub(super) fn end_address_check(&mut self, id: MemberChangeId, found: Result<(), String>) {
        self.queued.entry(id).and_modify(|queued| queued.end_address_check(found));
    }

    pub(super) fn set_reached_at(&mut self, address: Option<String>) {
        self.reached_at = address;
    }

    /// Adds the addresses that have to be checked, and the outcomes.
    pub(super) fn take_effects(
        &mut self,
        requests: &mut Requests,
        effects: &mut Vec<ReplicaEffect>,
    ) {
        for (&change, queued) in &mut self.queued {
            let Some((server, address)) = queued.begin_address_check() else { continue };
            effects.push(ReplicaEffect::CheckAddress { change, server, address });
        }
        for (id, outcome) in self.ended.drain(..) {
            requests.close(id.0);
            effects.push(ReplicaEffect::AnswerMemberChange(id, outcome));
        }
    }

    pub(super) fn assert_invariants(&self, requests: &Requests) {
        assert!(self.queued.len() + self.begun.len() <= MAX_WAITING);
        assert!(self.queued.keys().all(|id| !self.begun.contains_key(id)));
        assert!(
            self.queued
                .keys()
                .chain(self.begun.keys())
                .all(|id| requests.deadline_of(id.0).is_some())
        );
    }
}

/// Returns whether the latest configuration in the log is as a request wants it.
fn is_in_log(cx: &Context, change: &MemberChange) -> bool {
    change.applied_to(&cx.node().membership) == Ok(None)
}
