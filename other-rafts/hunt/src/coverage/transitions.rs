//! The clusters from which long runs go on after a rare step.
//!
//! A *situation* is a step in outline: what the server was, the kind of its input, and what it did. It stands for a
//! path through the Raft's code, which a driver does not show. Mistakes hide on the paths that few runs take.

use std::sync::Arc;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{Entry, HostInput, Input, Role, View};
use raft_view::obligations::whole_log::last;
use rustc_hash::FxHashMap;

use crate::breach::Check;
use crate::cluster::{Cluster, Stimulus};
use crate::safety_oracle::ledger::{agreement, end};
use crate::script::Mishap;
use crate::target::packet::{Packet, kind};
use crate::target::path::hash;
use crate::target::response::Reaction;

/// A situation that has occurred so often is not rare.
const OFTEN: u32 = 200;

/// The most outlines that are counted.
const MOST_OUTLINES: usize = 50_000;

/// Returns the outline of a server and its stimulus.
pub(crate) fn before(cluster: &Cluster, server: u64, stimulus: &Stimulus) -> u64 {
    let (ledger, view) = (&cluster.ledger, cluster.view(server));
    let (own, id) = (cluster.log(server), NodeId(server));
    let newest = ledger.reigns.iter().max_by_key(|reign| reign.term);
    let conflicts = newest.is_some_and(|reign| agreement(own, &reign.log) < end(own));
    let is_deposed = view.role == Role::Leader && ledger.decided_in(own) < ledger.decided();
    let members = ledger.latest(own);
    let input = match stimulus {
        Stimulus::Local(input) => hash(&std::mem::discriminant::<Input>(input)),
        Stimulus::Host(HostInput::Finish { job }) => kinds([job]),
        Stimulus::Host(input) => hash(&std::mem::discriminant(input)),
        Stimulus::Arrival(letter) | Stimulus::Failure(letter) => {
            let packet = cluster.network.packet(*letter);
            hash(&(packet.kind, packet.term.cmp(&view.term), packet.to == server))
        }
    };
    let has_read =
        is_deposed && cluster.events.iter().any(|it| it.server == server && it.read().is_some());
    let state = (view.role, view.snapshot.index > 0, conflicts, is_deposed, has_read);
    let outline =
        hash(&(state, open_changes(view), members.is_joint(), members.is_voter(id), input));
    outline ^ kinds(&cluster.host(server).jobs)
}

/// Returns the outline of servers that have to elect a leader: whose log is ahead, and whom each takes for a voter.
pub(crate) fn majority(cluster: &Cluster, up: &[u64]) -> u64 {
    let position = |id: u64| last(cluster.log(id));
    let outline = |&id: &u64| {
        let members = cluster.members(id);
        let ahead = up.iter().filter(|other| position(**other) > position(id)).count();
        let voters_up = up.iter().filter(|other| members.is_voter(NodeId(**other))).count();
        let seat = (members.is_voter(NodeId(id)), members.learners.contains(&NodeId(id)));
        (ahead, seat, voters_up, members.voters.len(), members.is_joint())
    };
    hash(&up.iter().map(outline).sorted_unstable().collect_vec())
}

/// Returns the outline of some jobs or operations: 0 for none. Each kind counts once.
fn kinds<'n>(names: impl IntoIterator<Item = &'n String>) -> u64 {
    names.into_iter().fold(0, |all, name| all | 1 << (hash(&kind(name).collect::<String>()) % 64))
}

/// Returns the number of changes of the members that a server has, and does not know to be committed: 0, 1, or 2 for more.
fn open_changes(view: &View) -> usize {
    let entries = (view.snapshot.index + 1..).zip(&view.log);
    entries.filter(|(index, entry)| *index > view.commit && entry.voters.is_some()).take(2).count()
}

/// Returns the outline of what a server does.
pub(crate) fn reaction(before: &View, reaction: &Reaction) -> u64 {
    let Reaction::Done { view, sent, output, host } = reaction else { return 0 };
    // Each kind counts once, however many messages have it.
    let messages = sent.iter().fold(0_u64, |kinds, packet| kinds | 1 << (packet.kind % 64));
    let outline =
        hash(&(change(before, view), messages, output.reads.is_empty(), output.writes.min(3)));
    outline ^ kinds(&host.jobs) ^ u64::from(!host.refused.is_empty() || !host.unknown.is_empty())
}

/// Returns the entries that a server has had, and has no more. A snapshot replaces only those that it has applied.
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

/// Returns the outline of the difference between two views.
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

/// A step that a cluster has taken.
pub(crate) struct Step<'s> {
    pub(crate) server: u64,
    pub(crate) before: &'s View,
    /// What the server did, or would have done without a mishap.
    pub(crate) reaction: &'s Reaction,
    pub(crate) is_timeout: bool,
    pub(crate) mishap: Option<Mishap>,
}

impl Step<'_> {
    /// Returns its situation: the outline of its input and its reaction, with all that is odd about it.
    pub(crate) fn situation(&self, cluster: &Cluster, outline: u64) -> Situation {
        let (before, after) = (self.before, &**cluster.view(self.server));
        let Reaction::Done { view: meant, sent, .. } = self.reaction else {
            return Situation { outline, is_risky: false };
        };
        let inherits_vote = after.term > before.term
            && after.voted_for.is_some()
            && after.voted_for != meant.voted_for;
        let campaigns_oddly = self.is_timeout && campaigns_oddly(cluster, self.server, sent);
        let fault = cluster.violations.of_last_step.as_ref().map(Check::name);
        let is_odd = inherits_vote || campaigns_oddly || fault.is_some();
        let torn = self.mishap.as_ref().map(|mishap| match mishap {
            Mishap::Crash(writes) => (*writes, change(before, after)),
            Mishap::Error(operation) => (!kinds([operation]), change(before, after)),
        });
        let goes_on_after_error =
            matches!(self.mishap, Some(Mishap::Error(_))) && after.role != Role::Stopped;
        // Where a server has to undo or replace a part of its state, Rafts forget something.
        let installs = after.snapshot.index > before.snapshot.index.max(before.commit);
        let undoes =
            installs || lost(before, after).next().is_some() || forgets_vote(before, after);
        let whole = || hash(&(outline, torn, inherits_vote, campaigns_oddly, fault));
        Situation {
            outline: if is_odd || torn.is_some() { whole() } else { outline },
            is_risky: is_odd || undoes || goes_on_after_error,
        }
    }
}

/// Returns whether a server campaigns otherwise than the members in its log call for. It may use stale members.
fn campaigns_oddly(cluster: &Cluster, server: u64, sent: &[Arc<Packet>]) -> bool {
    let members = cluster.members(server);
    let votes = |id: u64| members.is_voter(NodeId(id));
    let is_asked = |id: u64| id == server || sent.iter().any(|packet| packet.to == id);
    !sent.is_empty() && cluster.ids().any(|id| is_asked(id) != votes(id))
}

#[derive(Clone, Copy)]
pub(crate) struct Situation {
    pub(crate) outline: u64,
    /// Whether mistakes are likelier here, so that more runs should go on from it.
    pub(crate) is_risky: bool,
}

struct Example {
    cluster: Cluster,
    /// The server that has taken the step.
    server: u64,
    situation: Situation,
    chosen: u32,
}

/// The situations that runs have met, with a cluster after each rare one.
pub(crate) struct Situations {
    room: usize,
    /// How often each has occurred, and the place of its example.
    seen: FxHashMap<u64, (u32, Option<usize>)>,
    examples: Vec<Example>,
}

impl Situations {
    pub(crate) fn new(room: usize) -> Situations {
        Situations { room, seen: FxHashMap::default(), examples: Vec::new() }
    }

    pub(crate) fn occurrences(&self, situation: u64) -> u32 {
        self.seen.get(&situation).map_or(0, |(count, _)| *count)
    }

    /// Counts an outline. Returns how often it has occurred now.
    pub(crate) fn count(&mut self, outline: u64) -> u32 {
        // The words of opaque messages could make up new outlines without end.
        if self.seen.len() > MOST_OUTLINES && !self.seen.contains_key(&outline) {
            return OFTEN;
        }
        let (count, _) = self.seen.entry(outline).or_default();
        *count = count.saturating_add(1);
        *count
    }

    /// Counts a situation, and keeps the cluster after it if it is rare.
    pub(crate) fn note(
        &mut self,
        situation: Situation,
        cluster: &Cluster,
        server: u64,
        rng: &mut Rng,
    ) {
        let count = self.count(situation.outline);
        if count >= OFTEN {
            return;
        }
        if let Some(known) = self.seen[&situation.outline].1.map(|place| &mut self.examples[place])
        {
            if rng.u32(..count) < 2 && cluster.steps <= known.cluster.steps + 20 {
                (known.cluster, known.server) = (cluster.clone(), server);
            }
            return;
        }
        let example = Example { cluster: cluster.clone(), server, situation, chosen: 0 };
        let worst = self.some(rng).max_by_key(|it| self.wear(*it));
        let place =
            worst.filter(|_| self.examples.len() >= self.room).unwrap_or(self.examples.len());
        if let Some(former) = self.examples.get_mut(place) {
            let former = std::mem::replace(former, example).situation;
            self.seen.entry(former.outline).or_default().1 = None;
        } else {
            self.examples.push(example);
        }
        self.seen.entry(situation.outline).or_default().1 = Some(place);
    }

    /// Returns a cluster after a rare step, the server that has taken it, and how often it was chosen before.
    pub(crate) fn choose(&mut self, rng: &mut Rng) -> Option<(Cluster, u64, u32)> {
        let place = self.some(rng).min_by_key(|it| self.wear(*it))?;
        let example = &mut self.examples[place];
        example.chosen += 1;
        Some((example.cluster.clone(), example.server, example.chosen - 1))
    }

    fn some(&self, rng: &mut Rng) -> impl Iterator<Item = usize> + use<> {
        let all = self.examples.len();
        [(); 16].map(|()| (all > 0).then(|| rng.usize(..all))).into_iter().flatten()
    }

    fn wear(&self, place: usize) -> u64 {
        let Example { situation, chosen, .. } = self.examples[place];
        let rarity = u64::from(1 + self.occurrences(situation.outline).isqrt());
        u64::from(chosen + 1) * rarity * if situation.is_risky { 1 } else { 4 }
    }
}
