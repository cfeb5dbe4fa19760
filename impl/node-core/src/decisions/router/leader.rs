//! The leader's side of calls: it gives them to the replica, and says what came of them.

use std::collections::HashSet;
use std::hash::{Hash, Hasher};
use std::time::Duration;

use raft_core::NodeId;

use crate::decisions::replica::consensus::Consensus;
use crate::decisions::replica::effect::ReplicaEffect;
use crate::messages::forwarded::{Ask, Outcome};
use crate::types::{MAX_COMMAND, ProposeError, QueueMap};

/// A call at any server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct CallId {
    pub(super) server: NodeId,
    pub(super) session: u64,
    pub(super) number: u64,
}

/// The calls that the replica works on.
#[derive(Clone, Debug, Default)]
pub(super) struct Served {
    /// By the number in the replica's id, which is unique among all kinds of requests.
    calls: QueueMap<CallId>,
    /// Those of other servers. A copy of one, or a probe for it, gets no answer of its own.
    forwarded: HashSet<CallId>,
}

/// `forwarded` is an index into `calls`, so its elements add nothing.
impl Hash for Served {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.calls, self.forwarded.len()).hash(hasher);
    }
}

impl Served {
    /// Returns whether the replica works on a call of another server.
    pub(super) fn works_on(&self, call: CallId) -> bool {
        self.forwarded.contains(&call)
    }

    /// Gives a call to the replica. Returns its outcome if that is known at once.
    pub(super) fn begin(
        &mut self,
        replica: &mut impl Consensus,
        now: Duration,
        call: CallId,
        ask: Ask,
    ) -> Option<Outcome> {
        let is_forwarded = call.server != replica.id();
        if is_forwarded && self.works_on(call) {
            return None;
        }
        let id = match ask {
            _ if self.calls.len() >= replica.bounds().unanswered => None,
            Ask::Command(entry) if entry.as_slice().len() > MAX_COMMAND => None,
            Ask::Command(entry) => replica.propose(now, entry).ok().map(|id| id.0),
            Ask::Read => Some(replica.read(now).0),
            Ask::ChangeMember(change) => Some(replica.change_member(now, change).0),
        };
        let Some(id) = id else { return Some(Outcome::Refused) };
        self.calls.insert(id, call);
        if is_forwarded {
            self.forwarded.insert(call);
        }
        None
    }

    /// Takes the replica's answer to one of these calls. Gives any other effect back.
    pub(super) fn end(
        &mut self,
        effect: ReplicaEffect,
    ) -> Result<(CallId, Outcome), ReplicaEffect> {
        let id = match &effect {
            ReplicaEffect::AnswerProposal(id, _) => id.0,
            ReplicaEffect::AnswerRead(id, _) => id.0,
            ReplicaEffect::AnswerMemberChange(id, _) => id.0,
            _ => return Err(effect),
        };
        let Some(call) = self.calls.remove(id) else { return Err(effect) };
        if !self.forwarded.is_empty() {
            self.forwarded.remove(&call);
        }
        let outcome = match effect {
            ReplicaEffect::AnswerProposal(_, Ok(answer)) => Outcome::Applied(answer),
            ReplicaEffect::AnswerProposal(_, Err(ProposeError::Unknown)) => Outcome::Unknown,
            ReplicaEffect::AnswerRead(_, Ok(index)) => Outcome::ReadIndex(index),
            ReplicaEffect::AnswerMemberChange(_, result) => Outcome::Changed(result),
            _ => Outcome::Refused,
        };
        Ok((call, outcome))
    }
}
