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
//! # Invariants
//!
//! `raftgate model requests` checks what callers can observe of these.
//!
//! - Every attempt of a command carries the same envelope, so the session table recognizes each copy.
//! - The floor in an envelope is not above any open command of this process, so the table keeps their answers.
//! - An error promises no effect only if every attempt was refused for good. That takes a refusal by this server's own
//!   replica, or of a ticket that expires. The refusal of a retry says nothing about the attempts before it.
//! - A read index is requested after all reads that share it have arrived.

mod contacts;
mod in_flight;
mod leader;
mod open_call;
mod snapshot_calls;
mod tickets;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use raft_core::{Bytes, Index, NodeId, Term};

use crate::decisions::lifecycle::Participation;
use crate::decisions::replica::Replica;
#[doc(hidden)]
pub use crate::decisions::replica::consensus::Consensus;
use crate::decisions::replica::effect::ReplicaEffect;
use crate::messages::envelope::Client;
use crate::messages::forwarded::{Ask, Forwarded, Outcome, Part};
use crate::messages::wire::BATCH_BYTES;
use crate::types::{
    Call, CallError, MAX_CALL, MAX_NAME, MemberChange, MemberChangeError, Name, QueueMap, Reply,
};
use contacts::Contacts;
use in_flight::InFlight;
use leader::{CallId, Served};
use open_call::{Caller, OpenCall, Pending, Work};
use snapshot_calls::SnapshotCalls;
use tickets::{TakenTickets, expires, is_ticket, ticket};

/// The pause after a refusal, and between two looks for a leader.
const PAUSE: Duration = Duration::from_millis(20);

/// The number of commands without a name that may follow the oldest one without a reply. The cluster remembers them all.
const WINDOW: u64 = 1 << 15;

/// The time within which reads count as having arrived together.
const TOGETHER: Duration = Duration::from_millis(1);

/// The calls at one server. `T` is what its caller needs to deliver a reply. Only the model checker sets `R`.
#[derive(Clone, Hash)]
pub struct Router<T, R = Replica> {
    own: NodeId,
    contacts: Contacts,
    session: u64,
    /// By their numbers, so the oldest is first.
    calls: QueueMap<OpenCall<T>>,
    last_number: u64,
    /// The calls with a higher number are new, and due without a plan.
    last_planned: u64,
    /// The callers of the open calls, and the bytes of their commands.
    callers: usize,
    bytes: usize,
    /// The serial numbers of the commands without a name among them.
    serials: QueueMap<()>,
    last_serial: u64,
    /// The next attempts, by their times.
    due: BTreeSet<(Duration, u64)>,
    /// The reads that have their index, and wait until it is applied.
    read_indexes: BTreeSet<(Index, u64)>,
    snapshots: SnapshotCalls<T>,
    in_flight: InFlight,
    /// The call of each ticket that has no outcome yet.
    tickets: BTreeMap<u64, u64>,
    last_ticket: u32,
    taken_tickets: TakenTickets,
    leader: Option<(Term, NodeId)>,
    /// Whether the commit index has reached a leader's term since the start. A command that names an older one could be
    /// taken for a late copy.
    knows_commits: bool,
    served: Served,
    /// The parts for each server, by the session that they concern.
    outbox: BTreeMap<(NodeId, u64), Vec<(u64, Part)>>,
    replies: Vec<(T, Result<Reply, CallError>)>,
    /// Generic methods would not accept a reference that only dereferences to a [`Replica`].
    replica: PhantomData<fn(&R)>,
}

impl<T: fmt::Debug, R> fmt::Debug for Router<T, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Router")
            .field("session", &self.session)
            .field("leader", &self.leader)
            .field("calls", &self.calls)
            .field("served", &self.served)
            .finish_non_exhaustive()
    }
}

impl<T> Router<T> {
    /// Creates the router of a server that starts. While it is no member, it asks its `contacts` to add it, such as the
    /// founders. `session` is a fresh random number.
    pub fn new(own: NodeId, contacts: BTreeSet<NodeId>, session: u64) -> Router<T> {
        Router::for_any_replica(own, contacts, session)
    }

    /// Asks other servers from now on. Returns whether they differ from the former contacts.
    pub(crate) fn replace_contacts(&mut self, contacts: BTreeSet<NodeId>) -> bool {
        self.contacts.replace(contacts)
    }
}

impl<T, R: Consensus> Router<T, R> {
    #[doc(hidden)]
    pub fn for_any_replica(own: NodeId, contacts: BTreeSet<NodeId>, session: u64) -> Self {
        Router {
            own,
            contacts: Contacts::new(contacts),
            session,
            calls: QueueMap::default(),
            last_number: 0,
            last_planned: 0,
            callers: 0,
            bytes: 0,
            serials: QueueMap::default(),
            last_serial: 0,
            due: BTreeSet::new(),
            read_indexes: BTreeSet::new(),
            snapshots: SnapshotCalls::new(),
            in_flight: InFlight::default(),
            tickets: BTreeMap::new(),
            last_ticket: 0,
            taken_tickets: TakenTickets::default(),
            leader: None,
            knows_commits: false,
            served: Served::default(),
            outbox: BTreeMap::new(),
            replies: Vec::new(),
            replica: PhantomData,
        }
    }

    /// Accepts a call. Its reply comes within [`Bounds::request_timeout`](crate::Bounds::request_timeout), except that
    /// of a snapshot. A command needs [sessions](crate::runtime::startup::start_with_sessions) on all servers.
    pub fn call(&mut self, replica: &R, now: Duration, call: Call, caller: T) {
        if let Some(error) = self.refusal(replica, &call) {
            return self.replies.push((caller, Err(error)));
        }
        let wants_index = matches!(call, Call::IndexedCommand(..));
        let ask = match call {
            Call::Command(name, command) | Call::IndexedCommand(name, command) => {
                return self.open_command(now, name, command, wants_index, caller);
            }
            Call::Snapshot => return self.snapshots.add(replica, now, caller),
            Call::Read => {
                // The read index must be one from after the read has arrived, so a read that was sent is closed.
                let is_joinable = |last: &&mut OpenCall<T>| {
                    last.is_read()
                        && !last.wants_index_only
                        && last.attempts == 0
                        && now < last.began + TOGETHER
                };
                if let Some(last) = self.calls.last_mut().filter(is_joinable) {
                    self.callers += 1;
                    return last.other_callers.push(Caller::Program(caller));
                }
                Ask::Read
            }
            Call::ReadIndex => {
                let read = OpenCall::new(now, Work::Sent(Ask::Read), Caller::Program(caller));
                return self.open(OpenCall { wants_index_only: true, ..read });
            }
            Call::ChangeMember(change) => Ask::ChangeMember(change),
        };
        self.open(OpenCall::new(now, Work::Sent(ask), Caller::Program(caller)));
    }

    fn refusal(&self, replica: &R, call: &Call) -> Option<CallError> {
        // A removed server that does not lead cannot serve a call anyway, and its errors are the usual ones.
        if let Some(fence) = replica.fence().filter(|it| it.needs_operator() || replica.leads()) {
            return Some(CallError::Fenced(fence.to_string()));
        }
        let is_full = match call {
            _ if replica.is_stopping() => return Some(CallError::Stopped),
            Call::Command(name, command) | Call::IndexedCommand(name, command) => {
                let bytes = command.as_slice().len();
                if bytes > MAX_CALL || name.as_ref().is_some_and(|it| it.client.len() > MAX_NAME) {
                    return Some(CallError::TooLarge);
                }
                self.bytes + bytes > replica.bounds().client_bytes()
                    || self.last_serial >= self.floor() + WINDOW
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
        (is_full || self.callers >= replica.bounds().unanswered).then_some(CallError::Overloaded)
    }

    fn open_command(
        &mut self,
        now: Duration,
        name: Option<Name>,
        command: Bytes,
        wants_index: bool,
        caller: T,
    ) {
        let own_serial = name.is_none().then(|| {
            self.last_serial += 1;
            self.serials.insert(self.last_serial, ());
            self.last_serial
        });
        let (client, serial) = match name {
            Some(Name { client, serial }) => (Client::Named(client), serial),
            None => (Client::Server(self.session), self.last_serial),
        };
        let (bytes, work) =
            (command.as_slice().len(), Work::Unsent { client, serial, command, wants_index });
        self.open(OpenCall {
            own_serial,
            bytes,
            ..OpenCall::new(now, work, Caller::Program(caller))
        });
    }

    fn open(&mut self, call: OpenCall<T>) {
        self.last_number += 1;
        (self.callers, self.bytes) = (self.callers + 1, self.bytes + call.bytes);
        self.calls.insert(self.last_number, call);
    }

    /// Returns the lowest serial number that this server waits for.
    fn floor(&self) -> u64 {
        self.serials.first().map_or(self.last_serial, |(serial, ())| serial)
    }

    /// Plans the next attempt of a call, in the place of the one that was planned.
    fn plan(&mut self, number: u64, time: Duration) {
        let Some(call) = self.calls.get_mut(number) else { return };
        if let Some(former) = call.due.replace(time) {
            self.due.remove(&(former, number));
        }
        self.due.insert((time, number));
    }

    /// Ends a call with an error that promises no effect, as far as that is true.
    fn refuse(&mut self, now: Duration, number: u64, error: CallError) {
        let Some(call) = self.calls.get(number) else { return };
        self.in_flight.remove(now, number);
        self.close(number, &Err(call.refusal(error)));
    }

    fn close(&mut self, number: u64, result: &Result<Reply, CallError>) {
        let Some(call) = self.calls.remove(number) else { return };
        if call.change().is_some() {
            self.tickets.retain(|_, of| *of != number);
        }
        (self.callers, self.bytes) =
            (self.callers - 1 - call.other_callers.len(), self.bytes - call.bytes);
        if let Some(serial) = call.own_serial {
            self.serials.remove(serial);
        }
        if let Some(time) = call.due {
            self.due.remove(&(time, number));
        }
        for caller in std::iter::once(call.caller).chain(call.other_callers) {
            match (caller, result) {
                (Caller::Program(caller), _) => self.replies.push((caller, result.clone())),
                (Caller::Newcomer(id), Ok(_)) => self.tell(id, Outcome::Changed(Ok(()))),
                (Caller::Newcomer(id), Err(CallError::Members(error))) => {
                    self.tell(id, Outcome::Changed(Err(error.clone())));
                }
                (Caller::Newcomer(id), Err(_)) => self.tell(id, Outcome::Unknown),
            }
        }
    }

    fn tell(&mut self, call: CallId, outcome: Outcome) {
        let parts = self.outbox.entry((call.server, call.session)).or_default();
        parts.push((call.number, Part::Outcome(outcome)));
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
                        self.tell(call, Outcome::Unknown);
                    }
                }
                Part::Ask(ask @ Ask::ChangeMember(_)) if self.speaks_for(replica, from) => {
                    self.open(OpenCall::new(now, Work::Sent(ask), Caller::Newcomer(call)));
                }
                Part::Ask(ask) => {
                    if let Some(outcome) = self.served.begin(replica, now, call, ask) {
                        self.tell(call, outcome);
                    }
                }
                Part::Outcome(outcome) if it.session == self.session => {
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
            && self.callers < replica.bounds().unanswered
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
            Ok((call, outcome)) => self.tell(call, outcome),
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
        let number = self.tickets.get(&sent_as).copied().unwrap_or(sent_as);
        let Some(call) = self.calls.get_mut(number) else { return };
        let pending = call.pending.filter(|pending| pending.number == sent_as);
        match &outcome {
            Outcome::Changed(_) => {
                self.tickets.remove(&sent_as);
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
            Outcome::Applied(answer) => {
                let reply = call.reply(answer);
                self.in_flight.remove(now, number);
                self.close(number, &reply);
            }
            Outcome::ReadIndex(_) if !call.is_read() => self.plan(number, now),
            Outcome::ReadIndex(index) if call.wants_index_only => {
                self.close(number, &Ok(Reply::Index(index)));
            }
            Outcome::ReadIndex(index) => {
                replica.apply_without_delay(index);
                self.read_indexes.insert((index, number));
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
                self.plan(number, now + PAUSE);
            }
            Outcome::Refused | Outcome::Unknown => {
                let pause = call.pause(PAUSE);
                self.plan(number, now + pause);
            }
        }
    }

    /// Does what is due: ends the calls whose time is over, makes attempts, and asks for snapshots.
    pub fn advance(&mut self, replica: &mut R, now: Duration) {
        let timeout = replica.bounds().request_timeout;
        while let Some((number, oldest)) = self.calls.first()
            && now >= oldest.began.saturating_add(timeout)
        {
            self.refuse(now, number, oldest.objection.clone().unwrap_or(CallError::Unavailable));
        }
        let leader = replica.leader();
        self.knows_commits |= leader.is_some_and(|(term, _)| replica.has_committed_in(term));
        if std::mem::replace(&mut self.leader, leader) != leader && leader.is_some() {
            self.last_planned = self.last_number;
            for number in self.calls.iter().map(|(number, _)| number).collect::<Vec<_>>() {
                self.plan(number, now);
            }
        }
        self.in_flight.adapt(replica.baseline(), timeout);
        while let Some(number) = self.in_flight.next() {
            let end = self.calls.get(number).map(|call| call.began.saturating_add(timeout));
            if end < Some(now + self.in_flight.needed_time()) {
                self.refuse(now, number, CallError::Overloaded);
            } else {
                self.attempt(replica, now, number);
            }
        }
        while let Some(&(time, number)) = self.due.first()
            && time <= now
        {
            self.due.pop_first();
            self.attempt(replica, now, number);
        }
        for number in
            std::mem::replace(&mut self.last_planned, self.last_number) + 1..=self.last_number
        {
            self.attempt(replica, now, number);
        }
        self.snapshots.advance(replica, now, &mut self.replies);
    }

    fn attempt(&mut self, replica: &mut R, now: Duration, number: u64) {
        let floor = self.floor();
        let Some(call) = self.calls.get_mut(number) else { return };
        if let Some(time) = call.due.take() {
            self.due.remove(&(time, number));
        }
        // An attempt that takes long is not sent again, unless a probe shows that it was lost.
        if let Some(pending) = call.pending.as_mut().filter(|it| Some(it.leader) == self.leader) {
            pending.is_probed = true;
            let parts = self.outbox.entry((pending.leader.1, self.session)).or_default();
            parts.push((pending.number, Part::Ask(Ask::Read)));
            return self.plan(number, now + replica.election_timeout());
        }
        let Some((term, to)) = self.contacts.addressee(replica, call.change()) else {
            return self.plan(number, now + PAUSE);
        };
        if to != self.own && call.change().is_some_and(MemberChange::is_forced) {
            let refusal = MemberChangeError::NotLeader { leader: replica.leader().map(|it| it.1) };
            return self.refuse(now, number, CallError::Members(refusal));
        }
        if !self.knows_commits && matches!(call.work, Work::Unsent { .. }) {
            return self.plan(number, now + PAUSE);
        }
        if call.is_command() && replica.log_is_full_at(now, to) {
            if replica.snapshots_fail() {
                return self.refuse(now, number, CallError::LogFull);
            }
            call.objection = Some(CallError::LogFull);
            return self.plan(number, now + PAUSE);
        }
        let forwarded_bytes = if to == self.own { 0 } else { call.bytes };
        if call.is_command() && !self.in_flight.admit(now, number, forwarded_bytes) {
            call.objection = Some(CallError::Overloaded);
            return;
        }
        let ask = call.attempt(floor, replica.commit_index());
        if to == self.own {
            let id = CallId { server: to, session: self.session, number };
            if let Some(outcome) = self.served.begin(replica, now, id, ask) {
                self.conclude_own(replica, now, number, outcome);
            }
        } else {
            let due = now + call.pause(replica.election_timeout());
            self.forward((term, to), number, ask);
            self.plan(number, due);
        }
    }

    /// Sends an attempt to another server.
    fn forward(&mut self, (term, to): (Term, NodeId), number: u64, ask: Ask) {
        let mut sent_as = number;
        if let Ask::ChangeMember(_) = ask {
            self.last_ticket = self.last_ticket.wrapping_add(1);
            sent_as = ticket(term, self.last_ticket);
            self.tickets.insert(sent_as, number);
        }
        if let Some(call) = self.calls.get_mut(number).filter(|call| !call.is_read()) {
            call.pending = self.leader.filter(|it| *it == (term, to)).map(|leader| Pending {
                leader,
                number: sent_as,
                is_probed: false,
            });
        }
        self.outbox.entry((to, self.session)).or_default().push((sent_as, Part::Ask(ask)));
    }

    /// Ends the calls that wait for a snapshot, because it was not stored.
    pub fn snapshot_failed(&mut self, reason: &str) {
        self.snapshots.fail(reason, &mut self.replies);
    }

    /// Returns the time at which [`advance`](Router::advance) must be called even if nothing happens.
    pub fn deadline(&self, replica: &R) -> Option<Duration> {
        let oldest = self.calls.first()?.1;
        if self.last_planned < self.last_number || self.in_flight.has_next() {
            return Some(oldest.began);
        }
        let end = oldest.began.saturating_add(replica.bounds().request_timeout);
        Some(self.due.first().map_or(end, |(time, _)| end.min(*time)))
    }

    /// Returns whether a command waits for its reply.
    pub(crate) fn has_commands(&self) -> bool {
        self.calls.values().any(OpenCall::is_command)
    }

    /// Returns the messages for other servers. Each fits into a frame.
    pub fn take_messages(&mut self) -> Vec<(NodeId, Forwarded)> {
        let mut messages = Vec::new();
        for ((to, session), all) in std::mem::take(&mut self.outbox) {
            let mut all = all.into_iter().peekable();
            while all.peek().is_some() {
                let (mut parts, mut bytes) = (Vec::new(), 0);
                while let Some((number, part)) = all.next_if(|_| bytes < BATCH_BYTES) {
                    bytes += part.bytes();
                    parts.push((number, part));
                }
                messages.push((to, Forwarded { session, parts }));
            }
        }
        messages
    }

    /// Returns the replies that are ready. After that of a read, the state machine may be read.
    pub fn take_replies(&mut self, replica: &R) -> Vec<(T, Result<Reply, CallError>)> {
        let applied = replica.last_applied();
        while let Some(&(index, number)) = self.read_indexes.first()
            && index <= applied
        {
            self.read_indexes.pop_first();
            let differs = replica.differs().then_some(CallError::Differs);
            self.close(number, &differs.map_or(Ok(Reply::Index(index)), Err));
        }
        // A server that is far behind would collect the reads that it has given up.
        if self.read_indexes.len() > 2 * self.calls.len() {
            self.read_indexes.retain(|(_, number)| self.calls.get(*number).is_some());
        }
        std::mem::take(&mut self.replies)
    }
}

/// Returns whether the log of this server shows a promotion that is done. A server that has joined votes only then.
fn is_seen(replica: &impl Consensus, change: &MemberChange) -> bool {
    let MemberChange::Promote { server, .. } = change else { return true };
    replica.membership().is_voter(*server)
}
