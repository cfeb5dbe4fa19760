//! A call at this server that has no reply yet, and what its attempts have shown.

use std::time::Duration;

use raft_core::{Bytes, Index, NodeId, Term};

use super::leader::CallId;
use crate::messages::envelope::{
    Client, Envelope, Retention, asking_for_index, asks_for_index, split_index, unwrap_answer,
};
use crate::messages::forwarded::Ask;
use crate::types::{CallError, MemberChange, Reply};

/// How often the pause between two attempts is doubled.
const DOUBLINGS: u32 = 2;

/// Who waits for a reply.
#[derive(Clone, Debug, Hash)]
pub(super) enum Caller<T> {
    Program(T),
    /// A server that wants to join. It knows no leader, so a member asks in its place.
    Newcomer(CallId),
}

#[derive(Clone, Debug, Hash)]
pub(super) enum Work {
    /// A command that was not sent yet, and what will be in its envelope.
    Unsent {
        client: Client,
        serial: u64,
        is_pair: bool,
        command: Bytes,
        wants_index: bool,
        /// The refusal for which it was [late](crate::messages::envelope::Verdict::Late) in its former envelope.
        late_for: Option<Index>,
    },
    Sent(Ask),
}

#[derive(Clone, Debug, Hash)]
pub(super) struct OpenCall<T> {
    pub(super) work: Work,
    pub(super) caller: Caller<T>,
    /// Reads that arrive together share one read index.
    pub(super) other_callers: Vec<Caller<T>>,
    /// Whether a read ends as soon as its index is known, applied or not.
    pub(super) wants_index_only: bool,
    /// The serial number of a command in the session of this server.
    pub(super) own_serial: Option<u64>,
    /// The length of its command.
    pub(super) bytes: usize,
    pub(super) began: Duration,
    /// The time of the next attempt, if one is planned.
    pub(super) due: Option<Duration>,
    pub(super) attempts: u32,
    /// The attempts that are known to have no effect. Without a [ticket](super::tickets) that expires, a refusal of
    /// another server proves nothing, because the network may have repeated the attempt.
    pub(super) refused: u32,
    /// The latest attempt, while another server owes its outcome.
    pub(super) pending: Option<Pending>,
    /// Why it was last put off, if that says more than [`CallError::Unavailable`].
    pub(super) objection: Option<CallError>,
}

/// An attempt that was forwarded.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Pending {
    pub(super) leader: (Term, NodeId),
    /// The number under which it travels.
    pub(super) number: u64,
    /// Whether a [probe](Ask::Read) has followed it.
    pub(super) is_probed: bool,
}

impl<T> OpenCall<T> {
    pub(super) fn new(now: Duration, work: Work, caller: Caller<T>) -> OpenCall<T> {
        OpenCall {
            work,
            caller,
            other_callers: Vec::new(),
            wants_index_only: false,
            own_serial: None,
            bytes: 0,
            began: now,
            due: None,
            attempts: 0,
            refused: 0,
            pending: None,
            objection: None,
        }
    }

    /// Counts an attempt, and returns what it asks for. `lowest_live_serial` is the lowest serial number that this
    /// server waits for, `committed` its commit index, and `late_since` an earlier one for a pair. `retention` gets
    /// whether the key is a pair, if the command has a key.
    pub(super) fn attempt(
        &mut self,
        lowest_live_serial: u64,
        (committed, late_since): (Index, Option<Index>),
        retention: impl FnOnce(bool) -> Retention,
    ) -> Ask {
        (self.attempts, self.pending, self.objection) = (self.attempts + 1, None, None);
        let ask = match &self.work {
            Work::Sent(ask) => return ask.clone(),
            Work::Unsent { client, serial, is_pair, command, wants_index, late_for } => {
                let (lowest_live_serial, retention) = match self.own_serial {
                    Some(_) => (lowest_live_serial, None),
                    None => (*serial, Some(retention(*is_pair))),
                };
                let since = match late_for {
                    Some(refusal) => committed.max(*refusal),
                    None => late_since.filter(|_| *is_pair).unwrap_or(committed),
                };
                let envelope = Envelope::new(client.clone(), *serial, lowest_live_serial, since);
                let envelope = Envelope { retention, ..envelope };
                let entry = envelope.around(command.as_slice());
                Ask::Command(if *wants_index { asking_for_index(entry.as_slice()) } else { entry })
            }
        };
        self.work = Work::Sent(ask.clone());
        ask
    }

    /// Returns the envelope of a command that was sent.
    pub(super) fn envelope(&self) -> Option<Envelope> {
        let Work::Sent(Ask::Command(entry)) = &self.work else { return None };
        Envelope::open(entry.as_slice()).map(|(envelope, _)| envelope)
    }

    /// Returns a call without attempts for a command that was late for a refusal.
    pub(super) fn renewed(self, refusal: Index) -> OpenCall<T> {
        let Work::Sent(Ask::Command(entry)) = &self.work else { return self };
        let Some((envelope, command)) = Envelope::open(entry.as_slice()) else { return self };
        let work = Work::Unsent {
            client: envelope.client,
            serial: envelope.serial,
            is_pair: envelope.retention.is_some_and(|it| it.is_pair),
            command: command.into(),
            wants_index: asks_for_index(entry.as_slice()),
            late_for: Some(refusal),
        };
        OpenCall { bytes: self.bytes, ..OpenCall::new(self.began, work, self.caller) }
    }

    /// Returns the pause before the next attempt. It grows, because each one carries the whole command.
    pub(super) fn pause(&self, first: Duration) -> Duration {
        first * (1 << self.attempts.saturating_sub(1).min(DOUBLINGS))
    }

    /// Returns the reply to a command that the state machine has answered.
    pub(super) fn reply(&self, answer: Bytes) -> Result<Reply, CallError> {
        if let Some((index, answer)) = split_index(&answer) {
            return Ok(Reply::IndexedAnswer(index, unwrap_answer(answer)?));
        }
        match unwrap_answer(answer) {
            // An earlier attempt may have been applied before the later command.
            Err(CallError::Overtaken) if self.attempts - self.refused > 1 => {
                Err(CallError::Unknown)
            }
            answer => answer.map(Reply::Answer),
        }
    }

    pub(super) fn is_read(&self) -> bool {
        matches!(self.work, Work::Sent(Ask::Read))
    }

    pub(super) fn change(&self) -> Option<&MemberChange> {
        match &self.work {
            Work::Sent(Ask::ChangeMember(change)) => Some(change),
            _ => None,
        }
    }

    pub(super) fn is_command(&self) -> bool {
        matches!(self.work, Work::Unsent { .. } | Work::Sent(Ask::Command(_)))
    }

    /// Returns an error that promises no effect if that is true of every attempt, and otherwise `Unknown`.
    pub(super) fn refusal(&self, error: CallError) -> CallError {
        if self.is_read() || self.attempts == self.refused { error } else { error.after_doubt() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::envelope::{tag, without_answer};

    #[test]
    fn a_command_that_was_sent_twice_and_then_overtaken_may_have_been_applied() {
        let mut call = OpenCall::new(
            Duration::ZERO,
            Work::Sent(Ask::Command(Bytes::empty())),
            Caller::Program(()),
        );
        for error in [CallError::Overtaken, CallError::Unknown] {
            call.attempt(0, (Index::ZERO, None), |_| unreachable!("it has its envelope"));
            assert_eq!(call.reply(without_answer(tag::OVERTAKEN)), Err(error));
        }
    }
}
