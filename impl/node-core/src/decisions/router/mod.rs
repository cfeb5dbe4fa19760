//! The way of a call from any server to the leader and back, without threads, sockets and clocks.
//!
//! A [`Router`] stands beside a [`Replica`]. It gives each [`Call`] to the leader, which may be that replica, and asks
//! again when the leader changes or refuses, or when a probe shows that an attempt was lost. Sessions make the repetition
//! of a command harmless. A read gets the leader's read index, and waits until this server has applied it
//! (thesis, section 6.4).
//!
//! In each turn its caller passes on calls and messages, [advances](Router::advance) it before the replica, shows it the
//! [effects](Router::take_effect) of the replica, and takes its [messages](Router::take_messages) and
//! [replies](Router::take_replies).
//!
//! Each part owns its state, and this file moves calls between them.
//!
//! | Part | State |
//! | --- | --- |
//! | `call_table`, `open_call` | the calls without a reply, and when each is retried |
//! | `session` | the serial numbers of this process's commands |
//! | `commit_times` | which idempotency keys are old enough to be forgotten |
//! | `key_refusals` | whether the cluster has had no room for a key |
//! | `in_flight` | admission control: the commands at the leader, and those that wait |
//! | `waiting_reads`, `snapshot_calls` | the calls that wait for this server's state machine |
//! | `contacts`, `tickets` | whom a new member asks; at-most-once delivery of membership changes |
//! | `leader` | the calls of all servers that the local replica works on |
//! | `outbox` | the unsent messages |
//!
//! # Invariants
//!
//! `raftgate model requests` checks what callers can observe of these.
//!
//! - Every attempt of a command carries the same envelope, so the session table recognizes each copy. A command gets
//!   another only when the table has ruled out every copy, and then under a new number, to which no old outcome fits.
//! - The lowest live sequence number in an envelope is not above any open command of this process, so the table keeps
//!   their answers.
//! - An error promises no effect only if every attempt was refused for good. That takes a refusal by this server's own
//!   replica, or of a ticket that expires. The refusal of a retry says nothing about the attempts before it.
//! - A read index is requested after all reads that share it have arrived.

mod call_table;
mod commit_times;
mod contacts;
mod in_flight;
mod key_refusals;
mod leader;
mod open_call;
mod outbox;
mod session;
mod snapshot_calls;
mod tickets;
mod waiting_reads;

use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use raft_core::{Bytes, NodeId, Term};

use crate::decisions::lifecycle::Participation;
use crate::decisions::replica::Replica;
#[doc(hidden)]
pub use crate::decisions::replica::consensus::Consensus;
use crate::decisions::replica::effect::ReplicaEffect;
use crate::messages::envelope::{Client, Retention, Verdict, why_not_admitted};
use crate::messages::forwarded::{Ask, Forwarded, Outcome, Part};
use crate::messages::health_report::CommitAges;
use crate::types::{
    Alarm, Call, CallError, MAX_CALL, MAX_NAME, MemberChange, MemberChangeError, Name, Reply,
};
use call_table::CallTable;
use commit_times::CommitTimes;
use contacts::Contacts;
use in_flight::InFlight;
use key_refusals::KeyRefusals;
use leader::{CallId, Served};
use open_call::{Caller, OpenCall, Pending, Work};
use outbox::Outbox;
use session::Session;
use snapshot_calls::SnapshotCalls;
use tickets::{IssuedTickets, TakenTickets, expires, is_ticket};
use waiting_reads::WaitingReads;

/// The pause after a refusal, and between two looks for a leader.
const PAUSE: Duration = Duration::from_millis(20);

/// The calls at one server. `T` is what its caller needs to deliver a reply. Only the model checker sets `R`.
#[derive(Clone, Hash)]
pub struct Router<T, R = Replica> {
    own: NodeId,
    contacts: Contacts,
    session: Session,
    calls: CallTable<T>,
    reads: WaitingReads,
    snapshots: SnapshotCalls<T>,
    in_flight: InFlight,
    issued_tickets: IssuedTickets,
    taken_tickets: TakenTickets,
    leader: Option<(Term, NodeId)>,
    /// Whether the commit index has reached a leader's term since the start. A command that names an older one could be
    /// taken for a late copy.
    knows_commits: bool,
    commit_times: CommitTimes,
    key_refusals: KeyRefusals,
    served: Served,
    outbox: Outbox,
    replies: Vec<(T, Result<Reply, CallError>)>,
    /// Generic methods would not accept a reference that only dereferences to a [`Replica`].
    replica: PhantomData<fn(&R)>,
}

impl<T: fmt::Debug, R> fmt::Debug for Router<T, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Router")
            .field("session", &self.session.id())
            .field("leader", &self.leader)
            .field("calls", self.calls.all())
            .field("served", &self.served)
            .finish_non_exhaustive()
    }
}

impl<T> Router<T> {
    /// Creates the router of a server that starts. While it is no member, it asks its `contacts` to add it, such as the
    /// initial members. `session` is a fresh random number.
    pub fn new(own: NodeId, contacts: BTreeSet<NodeId>, session: u64) -> Router<T> {
        Router::for_any_replica(own, contacts, session)
    }

    /// Asks other servers from now on. Returns whether they differ from the former contacts.
    pub fn replace_contacts(&mut self, contacts: BTreeSet<NodeId>) -> bool {
        self.contacts.replace(contacts)
    }

    /// Learns the ages that other servers or a former process have known, and returns those to pass on.
    pub fn exchange_ages<'a>(
        &mut self,
        replica: &Replica,
        now: Duration,
        heard: impl Iterator<Item = &'a CommitAges>,
    ) -> CommitAges {
        let lifetime = replica.bounds().key_lifetime;
        for &(age, index) in heard.flatten() {
            self.commit_times.note(now, age, index, lifetime);
        }
        self.commit_times.ages(now, lifetime)
    }

    /// Returns the alarm about refused keys, if there is one.
    pub fn alarm(&self, now: Duration) -> Option<Alarm> {
        self.key_refusals.alarm(now)
    }
}

impl<T, R: Consensus> Router<T, R> {
    #[doc(hidden)]
    pub fn for_any_replica(own: NodeId, contacts: BTreeSet<NodeId>, session: u64) -> Self {
        Router {
            own,
            contacts: Contacts::new(contacts),
            session: Session::new(session),
            calls: CallTable::new(),
            reads: WaitingReads::default(),
            snapshots: SnapshotCalls::new(),
            in_flight: InFlight::default(),
            issued_tickets: IssuedTickets::default(),
            taken_tickets: TakenTickets::default(),
            leader: None,
            knows_commits: false,
            commit_times: CommitTimes::default(),
            key_refusals: KeyRefusals::default(),
            served: Served::default(),
            outbox: Outbox::default(),
            replies: Vec::new(),
            replica: PhantomData,
        }
    }

    /// Accepts a call. Its reply comes within [`Bounds::request_timeout`](crate::Bounds::request_timeout), except that
    /// of a snapshot. A command needs [sessions](crate::startup::start_with_sessions) on all servers.
    pub fn call(&mut self, replica: &R, now: Duration, call: Call, caller: T) {
        if let Some(error) = self.refusal(replica, &call) {
            return self.replies.push((caller, Err(error)));
        }
        let wants_index = matches!(call, Call::IndexedCommand(..));
        let ask = match call {
            Call::Command(key, command) | Call::IndexedCommand(key, command) => {
                return self.open_command(now, key, command, wants_index, caller);
            }
            Call::Snapshot => return self.snapshots.add(replica, now, caller),
            Call::Read => return self.calls.open_read(now, Caller::Program(caller)),
            Call::ReadIndex => {
                let read = OpenCall::new(now, Work::Sent(Ask::Read), Caller::Program(caller));
                return self.calls.open(OpenCall { wants_index_only: true, ..read });
            }
            Call::ChangeMember(change) => Ask::ChangeMember(change),
        };
        self.calls.open(OpenCall::new(now, Work::Sent(ask), Caller::Program(caller)));
    }

    fn refusal(&self, replica: &R, call: &Call) -> Option<CallError> {
        // A removed server that does not lead cannot serve a call anyway, and its errors are the usual ones.
        if let Some(fence) = replica.fence().filter(|it| it.needs_operator() || replica.leads()) {
            return Some(CallError::Fenced(fence.to_string()));
        }
        let is_full = match call {
            _ if replica.is_stopping() => return Some(CallError::Stopped),
            Call::Command(key, command) | Call::IndexedCommand(key, command) => {
                let bytes = command.as_slice().len();
                if bytes > MAX_CALL || key.as_ref().is_some_and(|it| it.client.len() > MAX_NAME) {
                    return Some(CallError::TooLarge);
                }
                self.calls.bytes() + bytes > replica.bounds().client_bytes()
                    || self.session.is_full()
            }
            Call::ChangeMember(change) => {
                // It would not fit into a frame.
                let applied = change.applied_to(replica.membership());
                if let Err(error @ MemberChangeError::LongAddress) = applied {
                    return Some(CallError::Members(error));
                }
                false
            }
            Call::Snapshot => self.snapshots.is_full(),
            Call::Read | Call::ReadIndex => false,
        };
        (is_full || self.calls.callers() >= replica.bounds().unanswered)
            .then_some(CallError::Overloaded)
    }

    fn open_command(
        &mut self,
        now: Duration,
        key: Option<Name>,
        command: Bytes,
        wants_index: bool,
        caller: T,
    ) {
        let is_own = key.is_none();
        let (client, serial, is_pair) = match key {
            Some(Name { client, serial, is_pair }) => (Client::Named(client), serial, is_pair),
            None => (Client::Server(self.session.id()), self.session.open(), false),
        };
        let bytes = command.as_slice().len();
        let work = Work::Unsent { client, serial, is_pair, command, wants_index, late_for: None };
        self.calls.open(OpenCall {
            own_serial: is_own.then_some(serial),
            bytes,
            ..OpenCall::new(now, work, Caller::Program(caller))
        });
    }

    /// Ends a call with an error that promises no effect, as far as that is true.
    fn refuse(&mut self, now: Duration, number: u64, error: CallError) {
        let Some(call) = self.calls.all().get(number) else { return };
        self.in_flight.remove(now, number);
        self.close(number, &Err(call.refusal(error)));
    }

    fn close(&mut self, number: u64, result: &Result<Reply, CallError>) {
        let Some(call) = self.calls.remove(number) else { return };
        if call.change().is_some() {
            self.issued_tickets.remove_all_of(number);
        }
        if let Some(serial) = call.own_serial {
            self.session.close(serial);
        }
        for caller in std::iter::once(call.caller).chain(call.other_callers) {
            match (caller, result) {
                (Caller::Program(caller), _) => self.replies.push((caller, result.clone())),
                (Caller::Newcomer(id), Ok(_)) => self.outbox.respond(id, Outcome::Changed(Ok(()))),
                (Caller::Newcomer(id), Err(CallError::Members(error))) => {
                    self.outbox.respond(id, Outcome::Changed(Err(error.clone())));
                }
                (Caller::Newcomer(id), Err(_)) => self.outbox.respond(id, Outcome::Unknown),
            }
        }
    }

    /// Handles the calls of another server, or its replies.
    pub fn receive(&mut self, replica: &mut R, now: Duration, from: NodeId, it: Forwarded) {
        if replica.participation() == Participation::None {
            return;
        }
        for (number, part) in it.parts {
            let call = CallId { server: from, session: it.session, number };
            match part {
                Part::Ask(Ask::ChangeMember(_))
                    if is_ticket(number)
                        && !self.taken_tickets.take(
                            (from, it.session),
                            number,
                            replica.led_term(),
                        ) =>
                {
                    if !self.served.works_on(call) {
                        self.outbox.respond(call, Outcome::Unknown);
                    }
                }
                Part::Ask(ask @ Ask::ChangeMember(_)) if self.speaks_for(replica, from) => {
                    self.calls.open(OpenCall::new(now, Work::Sent(ask), Caller::Newcomer(call)));
                }
                Part::Ask(ask) => {
                    if let Some(outcome) = self.served.begin(replica, now, call, ask) {
                        self.outbox.respond(call, outcome);
                    }
                }
                Part::Outcome(outcome) if it.session == self.session.id() => {
                    self.conclude_forwarded(replica, now, number, outcome);
                }
                Part::Outcome(_) => {}
            }
        }
    }

    /// Returns whether this server is a member that asks its leader in the place of a server that is none.
    fn speaks_for(&self, replica: &R, server: NodeId) -> bool {
        let members = replica.membership().members();
        !replica.leads()
            && members.contains(&self.own)
            && !members.contains(&server)
            && self.calls.callers() < replica.bounds().unanswered
    }

    /// Takes the replica's answer to a call. Gives any other effect back.
    pub fn take_effect(
        &mut self,
        replica: &mut R,
        now: Duration,
        effect: ReplicaEffect,
    ) -> Option<ReplicaEffect> {
        match self.served.end(effect) {
            Ok((call, outcome)) if call.server == self.own => {
                self.conclude_own(replica, now, call.number, outcome);
            }
            Ok((call, outcome)) => self.outbox.respond(call, outcome),
            Err(effect) => return Some(effect),
        }
        None
    }

    /// Handles the outcome of an attempt at this server's own replica.
    fn conclude_own(&mut self, replica: &mut R, now: Duration, number: u64, outcome: Outcome) {
        if let Some(call) = self.calls.get_mut(number) {
            call.refused += u32::from(outcome.is_refusal());
        }
        self.conclude(replica, now, number, outcome);
    }

    /// Handles what another server says of the attempt, or of a probe, that was sent under this number.
    fn conclude_forwarded(
        &mut self,
        replica: &mut R,
        now: Duration,
        sent_as: u64,
        outcome: Outcome,
    ) {
        let number = self.issued_tickets.call_of(sent_as).unwrap_or(sent_as);
        let Some(call) = self.calls.get_mut(number) else { return };
        let pending = call.pending.filter(|pending| pending.number == sent_as);
        match &outcome {
            Outcome::Changed(_) => {
                self.issued_tickets.remove(sent_as);
                call.refused += u32::from(outcome.is_refusal() && expires(sent_as));
            }
            // The probe was one for an earlier attempt.
            Outcome::ReadIndex(_) if !call.is_read() && !pending.is_some_and(|it| it.is_probed) => {
                return;
            }
            _ => {}
        }
        call.pending.take_if(|_| pending.is_some());
        self.conclude(replica, now, number, outcome);
    }

    fn conclude(&mut self, replica: &mut R, now: Duration, number: u64, outcome: Outcome) {
        use MemberChangeError::{Behind, Silent};
        let Some(call) = self.calls.get_mut(number) else { return };
        match outcome {
            Outcome::Applied(answer) => self.conclude_command(replica, now, number, answer),
            Outcome::ReadIndex(_) if !call.is_read() => self.calls.schedule(number, now),
            Outcome::ReadIndex(index) if call.wants_index_only => {
                self.close(number, &Ok(Reply::Index(index)));
            }
            Outcome::ReadIndex(index) => {
                replica.apply_without_delay(index);
                self.reads.add(index, number);
            }
            Outcome::Changed(Ok(())) if call.change().is_some_and(|it| is_seen(replica, it)) => {
                self.close(number, &Ok(Reply::Done));
            }
            Outcome::Changed(Err(error)) if !error.may_pass() => {
                tracing::warn!(%error, "the leader rejected a membership change");
                self.refuse(now, number, CallError::Members(error));
            }
            Outcome::Changed(result) => {
                let of_learner = result.err().filter(|it| matches!(it, Behind(_) | Silent(_)));
                call.objection = of_learner.map(CallError::Members);
                self.calls.schedule(number, now + PAUSE);
            }
            Outcome::Refused | Outcome::Unknown => {
                let pause = call.pause(PAUSE);
                self.calls.schedule(number, now + pause);
            }
        }
    }

    /// Handles the answer of the state machine.
    fn conclude_command(&mut self, replica: &R, now: Duration, number: u64, answer: Bytes) {
        let (Some(call), bounds) = (self.calls.all().get(number), replica.bounds()) else { return };
        self.in_flight.remove(now, number);
        match why_not_admitted(&answer) {
            Some(Verdict::Late(refusal))
                if now < call.began.saturating_add(bounds.request_timeout) =>
            {
                let renewed = self.calls.remove(number).map(|it| it.renewed(refusal));
                return renewed.into_iter().for_each(|it| self.calls.open(it));
            }
            Some(Verdict::Full) if let Some(envelope) = call.envelope() => {
                self.key_refusals.note_envelope(now, &envelope, bounds.key_lifetime);
            }
            _ => {}
        }
        let reply = call.reply(answer);
        if reply == Err(CallError::Overloaded) {
            self.key_refusals.note(now);
        }
        self.close(number, &reply);
    }

    /// Does what is due: ends the calls whose time is over, makes attempts, and asks for snapshots.
    pub fn advance(&mut self, replica: &mut R, now: Duration) {
        let timeout = replica.bounds().request_timeout;
        let (committed, lifetime) = (replica.commit_index(), replica.bounds().key_lifetime);
        self.commit_times.note(now, Duration::ZERO, committed, lifetime);
        while let Some((number, oldest)) = self.calls.all().first()
            && now >= oldest.began.saturating_add(timeout)
        {
            let unconfirmed = replica.awaits_verdict().then_some(CallError::Unconfirmed);
            let error = oldest.objection.clone().or(unconfirmed);
            self.refuse(now, number, error.unwrap_or(CallError::Unavailable));
        }
        let leader = replica.leader();
        self.knows_commits |= leader.is_some_and(|(term, _)| replica.has_committed_in(term));
        if std::mem::replace(&mut self.leader, leader) != leader && leader.is_some() {
            self.calls.schedule_all(now);
            self.key_refusals.note_new_leader();
        }
        self.in_flight.adapt(replica.baseline(), timeout);
        while let Some(number) = self.in_flight.next() {
            let end = self.calls.all().get(number).map(|call| call.began.saturating_add(timeout));
            if end < Some(now + self.in_flight.needed_time()) {
                self.refuse(now, number, CallError::Overloaded);
            } else {
                self.attempt(replica, now, number);
            }
        }
        while let Some((time, number)) = self.calls.next_scheduled()
            && time <= now
        {
            self.attempt(replica, now, number);
        }
        for number in self.calls.take_new() {
            self.attempt(replica, now, number);
        }
        self.snapshots.advance(replica, now, &mut self.replies);
    }

    fn attempt(&mut self, replica: &mut R, now: Duration, number: u64) {
        let Some(call) = self.calls.unschedule(number) else { return };
        // An attempt that takes long is not sent again, unless a probe shows that it was lost.
        if let Some(pending) = call.pending.as_mut().filter(|it| Some(it.leader) == self.leader) {
            pending.is_probed = true;
            self.outbox.probe(pending.leader.1, self.session.id(), pending.number);
            return self.calls.schedule(number, now + replica.election_timeout());
        }
        let Some((term, to)) = self.contacts.addressee(replica, call.change()) else {
            return self.calls.schedule(number, now + PAUSE);
        };
        if to != self.own && call.change().is_some_and(MemberChange::is_forced) {
            let refusal = MemberChangeError::NotLeader { leader: replica.leader().map(|it| it.1) };
            return self.refuse(now, number, CallError::Members(refusal));
        }
        if !self.knows_commits && matches!(call.work, Work::Unsent { .. }) {
            return self.calls.schedule(number, now + PAUSE);
        }
        if call.is_command() && replica.log_is_full_at(now, to) {
            if replica.snapshots_fail() {
                return self.refuse(now, number, CallError::LogFull);
            }
            call.objection = Some(CallError::LogFull);
            return self.calls.schedule(number, now + PAUSE);
        }
        let forwarded_bytes = if to == self.own { 0 } else { call.bytes };
        if call.is_command() && !self.in_flight.admit(now, number, forwarded_bytes) {
            call.objection = Some(CallError::Overloaded);
            return;
        }
        let retention = |is_pair| {
            let (expired, capacity) = (self.commit_times.expired(), replica.bounds().max_keys);
            Retention { is_pair, expired, capacity }
        };
        let since = (replica.commit_index(), self.key_refusals.late_since(now));
        let ask = call.attempt(self.session.lowest_live_serial(), since, retention);
        if to == self.own {
            let id = CallId { server: to, session: self.session.id(), number };
            if let Some(outcome) = self.served.begin(replica, now, id, ask) {
                self.conclude_own(replica, now, number, outcome);
            }
        } else {
            let due = now + call.pause(replica.election_timeout());
            self.forward((term, to), number, ask);
            self.calls.schedule(number, due);
        }
    }

    /// Sends an attempt to another server.
    fn forward(&mut self, (term, to): (Term, NodeId), number: u64, ask: Ask) {
        let sent_as = match ask {
            Ask::ChangeMember(_) => self.issued_tickets.issue(term, number),
            _ => number,
        };
        if let Some(call) = self.calls.get_mut(number).filter(|call| !call.is_read()) {
            call.pending = self.leader.filter(|it| *it == (term, to)).map(|leader| Pending {
                leader,
                number: sent_as,
                is_probed: false,
            });
        }
        self.outbox.request(to, self.session.id(), sent_as, ask);
    }

    /// Ends the calls that wait for a snapshot, because it was not stored.
    pub fn snapshot_failed(&mut self, reason: &str) {
        self.snapshots.fail(reason, &mut self.replies);
    }

    /// Returns the time at which [`advance`](Router::advance) must be called even if nothing happens.
    pub fn deadline(&self, replica: &R) -> Option<Duration> {
        let oldest = self.calls.all().first()?.1;
        if self.calls.has_new() || self.in_flight.has_next() {
            return Some(oldest.began);
        }
        let end = oldest.began.saturating_add(replica.bounds().request_timeout);
        Some(self.calls.next_scheduled().map_or(end, |(time, _)| end.min(time)))
    }

    /// Returns whether a command waits for its reply.
    pub fn has_commands(&self) -> bool {
        self.calls.all().values().any(OpenCall::is_command)
    }

    /// Returns the messages for other servers. Each fits into a frame.
    pub fn take_messages(&mut self) -> Vec<(NodeId, Forwarded)> {
        self.outbox.take()
    }

    /// Returns the replies that are ready. After that of a read, the state machine may be read.
    pub fn take_replies(&mut self, replica: &R) -> Vec<(T, Result<Reply, CallError>)> {
        let applied = replica.last_applied();
        while !replica.awaits_verdict()
            && let Some((index, number)) = self.reads.pop_ready(applied)
        {
            let differs = replica.differs().then_some(CallError::Differs);
            self.close(number, &differs.map_or(Ok(Reply::Index(index)), Err));
        }
        self.reads.prune(self.calls.all());
        std::mem::take(&mut self.replies)
    }
}

/// Returns whether the log of this server shows a promotion that is done. A server that has joined votes only then.
fn is_seen(replica: &impl Consensus, change: &MemberChange) -> bool {
    let MemberChange::Promote { server, .. } = change else { return true };
    replica.membership().is_voter(*server)
}
