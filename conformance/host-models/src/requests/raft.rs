//! The abstraction of Raft: a replica copies the leader's log in one step.
//!
//! Only the latest leader commits and confirms reads, which is what the proof shows of raft-core. A deposed leader goes
//! on accepting requests until it hears from a successor.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use raft_core::{Bytes, Entry, Index, Membership, NodeId, Payload, Term};
use raft_node_core::decisions::node_stepper::ProposalId;
use raft_node_core::decisions::replica::effect::{MemberChangeId, ReaderId, ReplicaEffect};
use raft_node_core::decisions::router::Consensus;
use raft_node_core::{
    Bounds, MemberChange, MemberChangeError, ProposeError, ReadError, StateMachine as _,
};

use super::action::{Kept, VOTERS};
use super::machine::{self, INTACT, Machine};
use crate::shared::{Shared, cached};

/// Longer than every pause of the router.
pub(super) const TICK: Duration = Duration::from_secs(1);

/// The request timeout. The ticks of a run never add up to it.
pub(super) const TIMEOUT: Duration = Duration::from_secs(100);

/// The lifetime of a key. The timeouts of a run add up to a negligible part of it.
pub(super) const KEY_LIFETIME: Duration = Duration::from_hours(100);

/// The capacity for keys of each kind.
pub(super) const MAX_KEYS: usize = 2;

/// What a server knows of the replicated log.
#[derive(Clone, Default, Hash)]
pub(super) struct Knowledge {
    pub(super) leader: Option<(Term, NodeId)>,
    pub(super) entries: Vec<Entry>,
    /// The number of committed entries.
    pub(super) committed: usize,
}

impl Knowledge {
    /// Returns the index of the latest configuration.
    fn configured(&self) -> usize {
        self.entries.iter().rposition(|it| it.membership().is_some()).map_or(0, |at| at + 1)
    }

    /// Drops the uncommitted commands at the end, which a follower's router cannot see.
    pub(super) fn trim(&mut self) {
        self.entries.truncate(self.committed.max(self.configured()));
    }

    /// Begins the next term, and commits its no-op entry behind the first `kept` entries.
    pub(super) fn elect(&mut self, id: NodeId, kept: usize) {
        let term = self.entries.last().map_or(Term::ZERO, |it| it.term).next();
        self.entries.truncate(kept);
        self.entries.push(Entry { term, payload: Payload::Noop });
        (self.leader, self.committed) = (Some((term, id)), self.entries.len());
    }
}

pub(super) fn membership_after(entries: &[Entry]) -> &Membership {
    static INITIAL: LazyLock<Membership> = LazyLock::new(|| Membership::of_voters(VOTERS.into()));
    entries.iter().rev().find_map(Entry::membership).map_or(&INITIAL, |it| it)
}

/// Returns the number of entries that a machine has applied.
pub(super) fn applied(machine: &Machine) -> usize {
    machine.applied().0.try_into().expect("a log of the model is short")
}

/// A request that a replica has accepted, with the term in which it did, and the index that it waits for.
#[derive(Clone, Hash)]
enum Waiting {
    Proposal(Term, usize),
    Read(Term, Index),
    Change(Term, usize),
    RefusedChange(MemberChangeError),
}

#[derive(Clone, Hash)]
pub(super) struct Replica {
    id: NodeId,
    pub(super) capacity: usize,
    pub(super) log: Shared<Knowledge>,
    pub(super) machine: Shared<Machine>,
    snapshot: Shared<Machine>,
    pub(super) wants_snapshot: bool,
    pub(super) is_overloaded: bool,
    waiting: BTreeMap<u64, Waiting>,
}

impl Replica {
    pub(super) fn new(id: NodeId, capacity: usize) -> Replica {
        let machine = Shared::new(machine::empty(capacity).expect(INTACT));
        Replica {
            id,
            capacity,
            log: Shared::new(Knowledge::default()),
            snapshot: machine.clone(),
            machine,
            wants_snapshot: false,
            is_overloaded: false,
            waiting: BTreeMap::new(),
        }
    }

    /// Ids are reused, so that states do not differ in a counter.
    fn accept(&mut self, request: Waiting) -> u64 {
        let id = self.waiting.last_key_value().map_or(0, |(last, _)| last + 1);
        self.waiting.insert(id, request);
        id
    }

    fn append(&mut self, term: Term, payload: Payload) {
        self.log = self.log.with(|log| log.entries.push(Entry { term, payload }));
    }

    fn begin_change(&mut self, change: &MemberChange) -> Result<Waiting, MemberChangeError> {
        let term = self.led_term().ok_or(MemberChangeError::NotLeader { leader: None })?;
        if let Some(wanted) = change.applied_to(self.membership())? {
            if self.log.configured() > self.log.committed {
                return Err(MemberChangeError::UnderWay);
            }
            self.append(term, Payload::Membership(wanted.into()));
        }
        Ok(Waiting::Change(term, self.log.configured()))
    }

    /// Ends the requests for which there is an answer.
    fn end(
        &mut self,
        answer: impl Fn(u64, &Waiting) -> Option<ReplicaEffect>,
    ) -> Vec<ReplicaEffect> {
        let mut effects = Vec::new();
        self.waiting
            .retain(|id, request| answer(*id, request).map(|it| effects.push(it)).is_none());
        effects
    }

    /// Applies the next committed entry, and answers the proposals that it decides.
    pub(super) fn apply_next(&mut self) -> Option<Vec<ReplicaEffect>> {
        let index = applied(&self.machine) + 1;
        let entry = self.log.entries[..self.log.committed].get(index - 1)?.clone();
        let (mut machine, entry_term) = (Machine::clone(&self.machine), entry.term);
        let answers = machine.apply(machine.applied().next(), &[entry]).expect(INTACT);
        self.machine = Shared::new(machine);
        Some(self.end(|id, request| {
            let result = match *request {
                Waiting::Proposal(term, at) if (term, at) == (entry_term, index) => {
                    Ok(answers[0].clone())
                }
                Waiting::Proposal(term, _) if term < entry_term => Err(ProposeError::Superseded),
                _ => return None,
            };
            Some(ReplicaEffect::AnswerProposal(ProposalId(id), result))
        }))
    }

    /// Answers the changes that are refused or committed, and the changes and reads of a term that has ended.
    pub(super) fn settle(&mut self) -> Vec<ReplicaEffect> {
        let (led, committed) = (self.led_term(), self.log.committed);
        self.end(|id, request| {
            let changed =
                |result| Some(ReplicaEffect::AnswerMemberChange(MemberChangeId(id), result));
            match request {
                Waiting::RefusedChange(error) => changed(Err(error.clone())),
                Waiting::Change(term, _) if led != Some(*term) => {
                    changed(Err(MemberChangeError::Unknown))
                }
                Waiting::Change(_, index) if *index <= committed => changed(Ok(())),
                Waiting::Read(term, _) if led != Some(*term) => {
                    let refusal = ReadError::NotLeader { leader: None };
                    Some(ReplicaEffect::AnswerRead(ReaderId(id), Err(refusal)))
                }
                _ => None,
            }
        })
    }

    pub(super) fn confirm_reads(&mut self) -> Vec<ReplicaEffect> {
        self.end(|id, request| match request {
            Waiting::Read(_, index) => Some(ReplicaEffect::AnswerRead(ReaderId(id), Ok(*index))),
            _ => None,
        })
    }

    /// Stops waiting for proposals and changes. Their entries stay in the log.
    pub(super) fn give_up(&mut self) -> Vec<ReplicaEffect> {
        use ReplicaEffect::{AnswerMemberChange, AnswerProposal};
        self.end(|id, request| match request {
            Waiting::Proposal(..) => {
                Some(AnswerProposal(ProposalId(id), Err(ProposeError::Unknown)))
            }
            Waiting::Change(..) => {
                Some(AnswerMemberChange(MemberChangeId(id), Err(MemberChangeError::Unknown)))
            }
            _ => None,
        })
    }

    pub(super) fn store_snapshot(&mut self) {
        (self.snapshot, self.wants_snapshot) = (self.machine.clone(), false);
    }

    pub(super) fn install(&mut self, snapshot: &Shared<Machine>) -> Vec<ReplicaEffect> {
        self.machine = self.machine.with(|it| machine::restore(it, snapshot).expect(INTACT));
        self.snapshot = snapshot.clone();
        self.give_up()
    }

    pub(super) fn restart(&mut self, kept: Kept) {
        let Replica { capacity, machine, snapshot, log, .. } = &*self;
        let entries = &log.entries[applied(snapshot)..];
        self.machine = cached(("restart", machine, kept, snapshot, entries), || {
            machine
                .with(|it| machine::restart(it, kept, *capacity, snapshot, entries).expect(INTACT))
        });
        self.log =
            self.log.with(|log| (log.leader, log.committed) = (None, applied(&self.machine)));
        (self.wants_snapshot, self.is_overloaded) = (false, false);
        self.waiting.clear();
    }
}

impl Consensus for Replica {
    fn id(&self) -> NodeId {
        self.id
    }

    fn leader(&self) -> Option<(Term, NodeId)> {
        self.log.leader
    }

    fn led_term(&self) -> Option<Term> {
        self.leader().and_then(|(term, leader)| (leader == self.id).then_some(term))
    }

    fn membership(&self) -> &Membership {
        membership_after(&self.log.entries)
    }

    fn commit_index(&self) -> Index {
        Index::ZERO.plus(self.log.committed)
    }

    fn has_committed_in(&self, term: Term) -> bool {
        self.log.entries[..self.log.committed].last().is_some_and(|it| it.term == term)
    }

    fn last_applied(&self) -> Index {
        self.machine.applied()
    }

    fn bounds(&self) -> &Bounds {
        static BOUNDS: LazyLock<Bounds> = LazyLock::new(|| Bounds {
            request_timeout: TIMEOUT,
            key_lifetime: KEY_LIFETIME,
            max_keys: MAX_KEYS,
            ..Bounds::default()
        });
        &BOUNDS
    }

    /// As long as the router's pause after a refusal, so that fewer states differ only in a timer.
    fn election_timeout(&self) -> Duration {
        Duration::from_millis(20)
    }

    fn is_stopping(&self) -> bool {
        false
    }

    fn differs(&self) -> bool {
        false
    }

    fn log_is_full_at(&self, _: Duration, _: NodeId) -> bool {
        false
    }

    fn propose(&mut self, _: Duration, command: Bytes) -> Result<ProposalId, ProposeError> {
        if std::mem::take(&mut self.is_overloaded) {
            return Err(ProposeError::Overloaded);
        }
        let term = self.led_term().ok_or(ProposeError::NotLeader { leader: None })?;
        self.append(term, Payload::Command(command));
        Ok(ProposalId(self.accept(Waiting::Proposal(term, self.log.entries.len()))))
    }

    fn read(&mut self, _: Duration) -> ReaderId {
        let term = self.led_term().unwrap_or(Term::ZERO);
        ReaderId(self.accept(Waiting::Read(term, self.commit_index())))
    }

    fn change_member(&mut self, _: Duration, change: MemberChange) -> MemberChangeId {
        let request = self.begin_change(&change).unwrap_or_else(Waiting::RefusedChange);
        MemberChangeId(self.accept(request))
    }

    fn apply_without_delay(&mut self, _: Index) {}

    fn take_snapshot(&mut self) {
        self.wants_snapshot = true;
    }

    fn stored_snapshot(&self) -> Option<Index> {
        Some(self.snapshot.applied())
    }

    fn snapshots_fail(&self) -> bool {
        false
    }

    fn scrub_since(&mut self, _: Duration) -> bool {
        true
    }

    fn awaits_entry(&self) -> bool {
        false
    }
}
