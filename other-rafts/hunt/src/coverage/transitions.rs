//! Transition coverage: counts how often each kind of step occurs, and keeps the cluster after a rare step as a seed.
//!
//! A step's *signature* hashes the server's abstract state, the kind of input, and the effect. It approximates a branch
//! in the Raft's code, which a driver does not expose. Bugs hide in the branches that few runs take.

use std::sync::Arc;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{Entry, HostInput, Input, Role, View};
use raft_view::obligations::whole_log::last;
use rustc_hash::FxHashMap;

use crate::breach::Check;
use crate::cluster::{Cluster, Stimulus};
use crate::fuzz_target::{Packet, Response, hash, kind};
use crate::safety_oracle::ghost_state::{agreement, end};
use crate::script::StepFault;

/// A transition that has occurred this many times is no longer rare.
const COMMON: u32 = 200;

const MAX_SIGNATURES: usize = 50_000;

/// Returns the signature of a server's state and its next input.
pub(crate) fn before(cluster: &Cluster, server: u64, stimulus: &Stimulus) -> u64 {
    let (ghost, view) = (&cluster.ghost, cluster.view(server));
    let (own, id) = (cluster.log(server), NodeId(server));
    let newest = ghost.tenures.iter().max_by_key(|tenure| tenure.term);
    let conflicts = newest.is_some_and(|tenure| agreement(own, &tenure.log) < end(own));
    let is_deposed = view.role == Role::Leader && ghost.decided_in(own) < ghost.decided();
    let members = ghost.latest(own);
    let input = match stimulus {
        Stimulus::Local(input) => hash(&std::mem::discriminant::<Input>(input)),
        Stimulus::Host(HostInput::Finish { job }) => kinds([job]),
        Stimulus::Host(input) => hash(&std::mem::discriminant(input)),
        Stimulus::Arrival(envelope) | Stimulus::Failure(envelope) => {
            let packet = cluster.network.packet(*envelope);
            hash(&(packet.kind, packet.term.cmp(&view.term), packet.to == server))
        }
    };
    let has_read =
        is_deposed && cluster.events.iter().any(|it| it.server == server && it.read().is_some());
    let state = (view.role, view.snapshot.index > 0, conflicts, is_deposed, has_read);
    let signature =
        hash(&(state, open_changes(view), members.is_joint(), members.is_voter(id), input));
    signature ^ kinds(&cluster.host(server).jobs)
}

/// Returns a signature of the majority `up` before an election: how its logs rank, and each server's view of the membership.
pub(crate) fn majority(cluster: &Cluster, up: &[u64]) -> u64 {
    let position = |id: u64| last(cluster.log(id));
    let signature = |&id: &u64| {
        let members = cluster.members(id);
        let ahead = up.iter().filter(|other| position(**other) > position(id)).count();
        let voters_up = up.iter().filter(|other| members.is_voter(NodeId(**other))).count();
        let role = (members.is_voter(NodeId(id)), members.learners.contains(&NodeId(id)));
        (ahead, role, voters_up, members.voters.len(), members.is_joint())
    };
    hash(&up.iter().map(signature).sorted_unstable().collect_vec())
}

/// Hashes the `kind` of each job or I/O operation name into a 64-bit set.
fn kinds<'n>(names: impl IntoIterator<Item = &'n String>) -> u64 {
    names.into_iter().fold(0, |all, name| all | 1 << (hash(&kind(name).collect::<String>()) % 64))
}

/// Counts the membership changes above a server's commit index, up to 2.
fn open_changes(view: &View) -> usize {
    let entries = (view.snapshot.index + 1..).zip(&view.log);
    entries.filter(|(index, entry)| *index > view.commit && entry.voters.is_some()).take(2).count()
}

/// Returns the signature of a step's effects.
pub(crate) fn response(before: &View, response: &Response) -> u64 {
    let Response::Done { view, sent, output, host } = response else { return 0 };
    let messages = sent.iter().fold(0_u64, |kinds, packet| kinds | 1 << (packet.kind % 64));
    let signature =
        hash(&(change(before, view), messages, output.reads.is_empty(), output.writes.min(3)));
    signature ^ kinds(&host.jobs) ^ u64::from(!host.refused.is_empty() || !host.unknown.is_empty())
}

/// Returns the entries that a step removed from the log. Compacting committed entries does not count.
fn lost<'v>(before: &'v View, after: &View) -> impl Iterator<Item = &'v Entry> {
    let is_kept = |index: u64, entry: &Entry| match index.checked_sub(after.snapshot.index + 1) {
        Some(place) => {
            usize::try_from(place).is_ok_and(|place| after.log.get(place) == Some(entry))
        }
        None => index <= before.commit,
    };
    let entries = (before.snapshot.index + 1..).zip(&before.log);
    entries.filter(move |(index, entry)| !is_kept(*index, entry)).map(|(_, entry)| entry)
}

fn forgets_vote(before: &View, after: &View) -> bool {
    before.term == after.term && before.voted_for.is_some() && after.voted_for.is_none()
}

/// Returns the signature of the difference between two views.
fn change(before: &View, after: &View) -> u64 {
    let numbers = [
        after.term.cmp(&before.term),
        after.last_index().cmp(&before.last_index()),
        after.snapshot.index.cmp(&before.snapshot.index),
        after.commit.cmp(&before.commit),
    ];
    let loss = lost(before, after).map(|entry| entry.voters.is_some()).max();
    let gains_change = after.last_index() > before.last_index()
        && after.log.last().is_some_and(|entry| entry.voters.is_some());
    let changes = (open_changes(after), gains_change);
    hash(&(after.role, numbers, loss, changes, forgets_vote(before, after)))
}

pub(crate) struct Step<'s> {
    pub(crate) server: u64,
    pub(crate) before: &'s View,
    /// The server's response without the injected fault.
    pub(crate) response: &'s Response,
    pub(crate) is_timeout: bool,
    pub(crate) fault: Option<StepFault>,
}

impl Step<'_> {
    /// Mixes any injected fault and any suspicious behaviour into `signature`, which covers the step's input and response.
    pub(crate) fn transition(&self, cluster: &Cluster, signature: u64) -> Transition {
        let (before, after) = (self.before, &**cluster.view(self.server));
        let Response::Done { view: intended, sent, .. } = self.response else {
            return Transition { signature, is_risky: false };
        };
        let inherits_vote = after.term > before.term
            && after.voted_for.is_some()
            && after.voted_for != intended.voted_for;
        let campaigns_oddly = self.is_timeout && campaigns_oddly(cluster, self.server, sent);
        let violated = cluster.violations.of_last_step.as_ref().map(Check::name);
        let is_odd = inherits_vote || campaigns_oddly || violated.is_some();
        let torn = self.fault.as_ref().map(|fault| match fault {
            StepFault::Crash(writes) => (*writes, change(before, after)),
            StepFault::Error(operation) => (!kinds([operation]), change(before, after)),
        });
        let goes_on_after_error =
            matches!(self.fault, Some(StepFault::Error(_))) && after.role != Role::Stopped;
        // Bugs are common where a server must undo or replace part of its state.
        let installs = after.snapshot.index > before.snapshot.index.max(before.commit);
        let undoes =
            installs || lost(before, after).next().is_some() || forgets_vote(before, after);
        let whole = || hash(&(signature, torn, inherits_vote, campaigns_oddly, violated));
        Transition {
            signature: if is_odd || torn.is_some() { whole() } else { signature },
            is_risky: is_odd || undoes || goes_on_after_error,
        }
    }
}

/// Returns whether a candidate and the servers it asks for votes differ from its log's voters: a sign of a stale membership.
fn campaigns_oddly(cluster: &Cluster, server: u64, sent: &[Arc<Packet>]) -> bool {
    let members = cluster.members(server);
    let votes = |id: u64| members.is_voter(NodeId(id));
    let is_asked = |id: u64| id == server || sent.iter().any(|packet| packet.to == id);
    !sent.is_empty() && cluster.ids().any(|id| is_asked(id) != votes(id))
}

#[derive(Clone, Copy)]
pub(crate) struct Transition {
    pub(crate) signature: u64,
    /// Whether bugs are more likely after this step, so that its seed should be chosen more often.
    pub(crate) is_risky: bool,
}

struct Seed {
    cluster: Cluster,
    /// The server that took the rare step.
    server: u64,
    transition: Transition,
    chosen: u32,
}

pub(crate) struct TransitionCorpus {
    capacity: usize,
    /// For each signature, its hit count and the index of its seed.
    seen: FxHashMap<u64, (u32, Option<usize>)>,
    seeds: Vec<Seed>,
}

impl TransitionCorpus {
    pub(crate) fn new(capacity: usize) -> TransitionCorpus {
        TransitionCorpus { capacity, seen: FxHashMap::default(), seeds: Vec::new() }
    }

    pub(crate) fn occurrences(&self, transition: u64) -> u32 {
        self.seen.get(&transition).map_or(0, |(count, _)| *count)
    }

    /// Increments the hit count of a signature, and returns it.
    pub(crate) fn count(&mut self, signature: u64) -> u32 {
        // Signatures depend on message text, which the driver chooses, so cap their number. Treat the excess as common.
        if self.seen.len() > MAX_SIGNATURES && !self.seen.contains_key(&signature) {
            return COMMON;
        }
        let (count, _) = self.seen.entry(signature).or_default();
        *count = count.saturating_add(1);
        *count
    }

    /// Counts a transition, and keeps the resulting cluster as a seed if the transition is rare.
    pub(crate) fn note(&mut self, step: Transition, cluster: &Cluster, server: u64, rng: &mut Rng) {
        let count = self.count(step.signature);
        if count >= COMMON {
            return;
        }
        if let Some(known) = self.seen[&step.signature].1.map(|place| &mut self.seeds[place]) {
            if rng.u32(..count) < 2 && cluster.steps <= known.cluster.steps + 20 {
                (known.cluster, known.server) = (cluster.clone(), server);
            }
            return;
        }
        let seed = Seed { cluster: cluster.clone(), server, transition: step, chosen: 0 };
        let worst = self.some(rng).max_by_key(|it| self.cost(*it));
        let place = worst.filter(|_| self.seeds.len() >= self.capacity).unwrap_or(self.seeds.len());
        if let Some(former) = self.seeds.get_mut(place) {
            let former = std::mem::replace(former, seed).transition;
            self.seen.entry(former.signature).or_default().1 = None;
        } else {
            self.seeds.push(seed);
        }
        self.seen.entry(step.signature).or_default().1 = Some(place);
    }

    /// Chooses a seed. Returns its cluster, the server that took the rare step, and how often it was chosen before.
    pub(crate) fn choose(&mut self, rng: &mut Rng) -> Option<(Cluster, u64, u32)> {
        let place = self.some(rng).min_by_key(|it| self.cost(*it))?;
        let seed = &mut self.seeds[place];
        seed.chosen += 1;
        Some((seed.cluster.clone(), seed.server, seed.chosen - 1))
    }

    fn some(&self, rng: &mut Rng) -> impl Iterator<Item = usize> + use<> {
        let all = self.seeds.len();
        [(); 16].map(|()| (all > 0).then(|| rng.usize(..all))).into_iter().flatten()
    }

    fn cost(&self, place: usize) -> u64 {
        let Seed { transition, chosen, .. } = self.seeds[place];
        let rarity = u64::from(1 + self.occurrences(transition.signature).isqrt());
        u64::from(chosen + 1) * rarity * if transition.is_risky { 1 } else { 4 }
    }
}
