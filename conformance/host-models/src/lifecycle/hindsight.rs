//! What a server could have known when it made a decision, whatever the protocol did with that chance.
//!
//! Silence proves nothing, and a server must not wait for all others. So no protocol prevents a split brain if an operator
//! errs and the other side cannot be heard. This file decides when that was the case, from the true state of the world.

use raft_node_core::decisions::lifecycle::{Fence, Participation};

use super::action::Fault;
use super::pod::{Data, place_of};
use super::world::{Cause, Fact, World};

/// The servers that a round could hear, if they run and no partition is in the way.
#[derive(Clone, Copy)]
pub(super) enum Earshot {
    /// All of them, because the server can wait for their inquiries.
    All,
    /// A round with a fault misses those inquiries. It hears its seeds and members, but for the fault at one of them.
    Asked(Option<(Fault, usize)>),
}

impl World {
    /// Records whether a server that is being admitted has a conflict that it cannot hear of.
    pub(super) fn note_blindness(&mut self, place: usize, earshot: Earshot, before: Participation) {
        let own = self.pods[place].data().filter(|it| it.is_voter());
        let Some(own) = own.filter(|_| self.knows(Fact::OperatorError)) else { return };
        let known = own.addresses().into_values().chain(self.settings(place).seeds.iter().cloned());
        let known: Vec<usize> = known.map(|it| place_of(&it)).collect();
        let is_in_earshot = |it: usize| match earshot {
            // It has to dial back, which a private address behind NAT does not allow.
            Earshot::All => {
                known.contains(&it) || self.network.routes(place, &self.settings(it).address)
            }
            // A server that is about to create a cluster can wait for a late answer. One that merely restarts must not.
            Earshot::Asked(Some((fault, to))) if to == it => {
                fault != Fault::Lost && before == Participation::None
            }
            Earshot::Asked(_) => known.contains(&it),
        };
        let runs = |it: usize| self.pods[it].runs();
        // A new cluster can wait while a handshake fails. One that has run must not.
        let is_warned = self.has_missed_rotation
            && own.log.gaps > 0
            && !self.knows(Fact::Established(own.log.cluster));
        let notices = |it| self.reaches(place, it) || is_warned && known.contains(&it);
        let is_heard = |it| runs(it) && notices(it) && is_in_earshot(it);
        // A bootstrap needs only a majority, so a cluster that never had this initial member must not stop it.
        let knows_id =
            |it: &Data| own.log.cluster != 0 || it.identity.founders.contains_key(&own.identity.id);
        let is_heeded = |it| is_heard(it) && self.pods[it].data().is_none_or(knows_id);
        let causes: [(_, &dyn Fn(usize) -> bool); 3] =
            [(Cause::Down, &runs), (Cause::CutOff, &is_heard), (Cause::Stranger, &is_heeded)];
        let cause = causes.into_iter().find(|(_, hears)| self.is_blind(place, own, hears));
        // One excuse stands for a whole side.
        let is_new = !self.blind_admissions().any(|(at, _)| self.is_same_side(at, place));
        let has_twin = self.conflicts(place).any(|(_, it)| it.disk == own.disk);
        let is_established = own.log.gaps > 0
            && own.log.membership.voters.len() == 1
            && self.pods[place].participation() != Participation::None;
        let facts = [
            cause.filter(|_| is_new).map(|(it, _)| Fact::Blind(place, it)),
            cause.filter(|_| has_twin).map(|_| Fact::BlindTwin),
            is_established.then_some(Fact::Established(own.log.cluster)),
        ];
        self.history.facts.extend(facts.into_iter().flatten());
    }

    /// Ends the excuses of servers whose conflict is over, because one side is fenced or wiped. A server that has seen its
    /// rival gets no excuse later.
    pub(super) fn end_excuses(&mut self) {
        for pod in &self.pods {
            if let (Some(own), Some(Fence::Rival(at))) = (pod.data(), pod.fence())
                && let Some(other) = self.pods[place_of(at)].data()
            {
                let (own, place, rival) = (own.log.cluster, place_of(at), other.log.cluster);
                // It has not seen a cluster that comes to this address while it is fenced.
                let is_earlier = |it: &Fact| matches!(*it, Fact::SawRival { own: a, place: b, .. } if (a, b) == (own, place));
                if !self.history.facts.iter().any(is_earlier) {
                    self.history.facts.insert(Fact::SawRival { own, place, rival });
                }
            }
        }
        let ended: Vec<_> = self
            .blind_admissions()
            .filter(|(at, _)| self.conflicts(*at).next().is_none())
            .collect();
        for (place, cause) in ended {
            self.history.facts.remove(&Fact::Blind(place, cause));
        }
    }

    fn unfenced(&self, place: usize) -> Option<&Data> {
        self.pods[place].data().filter(|_| self.pods[place].fence().is_none())
    }

    fn is_same_side(&self, one: usize, other: usize) -> bool {
        let both = self.unfenced(one).zip(self.unfenced(other));
        one == other
            || both.is_some_and(|(a, b)| a.log.cluster == b.log.cluster && a.disk != b.disk)
    }

    /// Returns the voters of other clusters, and the copies of the disk at a pod. An empty initial member is in no cluster.
    fn conflicts(&self, place: usize) -> impl Iterator<Item = (usize, &Data)> {
        let others = self
            .places()
            .filter(move |it| self.unfenced(place).is_some() && !self.is_same_side(*it, place));
        // It lacks the writes of a fenced server too.
        let is_empty = self.unfenced(place).is_some_and(|it| it.log.cluster == 0);
        let data = move |at: usize| if is_empty { self.pods[at].data() } else { self.unfenced(at) };
        let others = others.filter_map(move |at| Some((at, data(at)?)));
        // A restore or recovery has given up the writes of a cluster that can never commit again.
        let matters = move |other: &Data| {
            let is_member = |id| {
                self.places()
                    .filter_map(|it| self.unfenced(it))
                    .any(|it| (it.identity.id, it.log.cluster) == (id, other.log.cluster))
            };
            self.unfenced(place).is_some_and(|own| own.log.gaps == 0)
                || other.log.membership.has_majority(is_member)
        };
        others.filter(move |(_, it)| it.is_voter() && it.log.cluster != 0 && matters(it))
    }

    /// Returns whether the server at a pod has a conflict, and none of those that it `hears` could tell it.
    fn is_blind(&self, place: usize, own: &Data, hears: &dyn Fn(usize) -> bool) -> bool {
        let has_seen = |(place, other): (usize, &Data)| {
            self.knows(Fact::SawRival { own: own.log.cluster, place, rival: other.log.cluster })
        };
        !self.conflicts(place).any(has_seen)
            && self.conflicts(place).any(|(at, other)| {
                if other.log.cluster == own.log.cluster {
                    !hears(at) && self.is_twin_a_risk(place, at)
                } else {
                    self.is_cluster_hidden(place, own, (at, other), hears)
                }
            })
    }

    /// A copy looks like a move while its original is silent. The original is at risk only from a copy that was admitted.
    fn is_twin_a_risk(&self, place: usize, twin: usize) -> bool {
        let record = self.pods[twin].data().and_then(|it| it.record.as_ref());
        self.knows(Fact::Copy(place)) || record.is_some_and(|it| place_of(&it.address) == twin)
    }

    fn is_cluster_hidden(
        &self,
        place: usize,
        own: &Data,
        (at, other): (usize, &Data),
        hears: &dyn Fn(usize) -> bool,
    ) -> bool {
        let is_related = other.log.origin() == own.log.origin();
        if other.log.membership.voters.len() == 1 && other.log.gaps > 0 && own.log.cluster != 0 {
            // A restored or recovered server checks for itself when it starts. An unrelated one needs a seed to be found.
            let has_seed = self.settings(place).seeds.iter().any(|it| hears(place_of(it)));
            if self.pods[at].runs() {
                return !(hears(at) && (is_related || has_seed));
            }
            // Once it has led, it asks only the addresses that it knows, or else a stranger could stop it.
            let knows =
                |from: usize, to| self.settings(from).seeds.iter().any(|it| place_of(it) == to);
            return self.knows(Fact::Established(other.log.cluster))
                && !(knows(at, place) && knows(place, at));
        }
        let of_cluster = |it: &usize| {
            self.pods[*it].data().is_some_and(|it| it.log.cluster == other.log.cluster)
        };
        let servers = self.places().filter(of_cluster);
        let has_majority = |counts: &dyn Fn(usize) -> bool| {
            let is_counted =
                |id| servers.clone().any(|it| self.pods[it].id() == Some(id) && counts(it));
            other.log.membership.has_majority(is_counted)
        };
        // A cluster without a quorum looks like the remains of a lost one.
        let shows_quorum = servers.clone().any(|it| hears(it) && self.leader_of(it).is_some());
        let was_removed = own.log.ancestors.contains(&other.log.cluster)
            && other.members().have_removed(own.identity.id);
        if own.log.gaps == 0 || was_removed || other.log.ancestors.contains(&own.log.cluster) {
            !servers.clone().any(hears)
        } else if own.log.ancestors.contains(&other.log.cluster) {
            // Old members that are down have to find the recovered server when they return.
            has_majority(&|it| self.pods[it].runs()) && !shows_quorum && !has_majority(hears)
        } else {
            !shows_quorum
        }
    }

    /// Returns why some servers could not hear of a conflict that still lasts.
    pub(super) fn excuses(&self) -> impl Iterator<Item = Cause> {
        self.blind_admissions().map(|(_, cause)| cause)
    }

    fn blind_admissions(&self) -> impl Iterator<Item = (usize, Cause)> {
        self.history.facts.iter().filter_map(|it| match it {
            Fact::Blind(place, cause) => Some((*place, *cause)),
            _ => None,
        })
    }

    /// Records whether the seed that an empty initial member asks has met its id with another disk.
    pub(super) fn note_warning(&mut self, place: usize, address: &str) {
        if !self.knows(Fact::ReusedId(place)) || !self.settings(place).seeds.contains(address) {
            return;
        }
        let seed = place_of(address);
        let both = self.pods[place].data().zip(self.pods[seed].data());
        let objects = both.is_some_and(|(own, other)| {
            own.log.cluster == 0
                && own.identity.founders.keys().eq(other.identity.founders.keys())
                && other.known_disks.get(&own.identity.id).is_some_and(|it| *it != own.disk)
        });
        if objects && self.pods[seed].runs() && self.reaches(place, seed) {
            self.note(Fact::Warned(place));
        }
    }

    /// Records which servers one that begins a round has a chance to see.
    pub(super) fn note_who_is_seen(&mut self, place: usize, faulty: Option<usize>) {
        let pod = self.pods[place].clone();
        let Some(data) = pod.data() else { return };
        for other in self.places().filter(|it| *it != place) {
            let Some(id) = self.pods[other].id() else { continue };
            let answers =
                self.pods[other].runs() && self.reaches(place, other) && faulty != Some(other);
            // After a blind admission, it is too late.
            if id == data.identity.id
                && answers
                && self.knows(Fact::Copy(place))
                && !self.knows(Fact::BlindTwin)
            {
                self.note(Fact::SeenBesideOriginal(place));
            }
            if self.knows(Fact::Moved) && !data.is_voter() {
                let was_here =
                    self.disks().any(|it| it.addresses().get(&id) == Some(&pod.settings.address));
                let is_found =
                    answers && pod.settings.seeds.contains(&self.settings(other).address);
                if was_here && !is_found {
                    self.note(Fact::Vacated(id));
                }
            }
        }
    }
}
