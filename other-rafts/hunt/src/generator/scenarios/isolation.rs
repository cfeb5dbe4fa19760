//! The isolation scenario: a server is partitioned away in the middle of some work, the others continue, and it returns.
//!
//! Many published bugs have this form: the server keeps state that the cluster has abandoned, or misses entries that are
//! then compacted. Random moves rarely produce the whole sequence, so a [`Variant`] coordinates the choices along the way.

use Odds::{Half, Mostly, Seldom};
use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{Input, Role, View};

use crate::cluster::Feature;
use crate::generator::scenarios::moves::MAX_MESSAGES;
use crate::generator::walk::{Group, Stop, Walk};

/// The probability of an optional part of the scenario. Each run draws its own percentages for `Seldom` and `Mostly`.
#[derive(Clone, Copy)]
enum Odds {
    Seldom,
    Half,
    Mostly,
}

/// How the isolated server diverges from the others.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Variant {
    /// The server is a follower, and misses commands and membership changes.
    Missed,
    /// The server is the leader, and its last entries are later overwritten.
    Overwritten,
    /// The server alone gets the leader's last entries, which are later overwritten. They often change its own membership.
    Misled,
    /// The server is the leader and replicates an entry to all, but gets the acknowledgements only after it was deposed.
    Unheard,
}

impl Variant {
    fn cuts_off_leader(self) -> bool {
        matches!(self, Variant::Overwritten | Variant::Unheard)
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Isolation {
    pub(crate) server: u64,
    /// A second server on the minority side of the partition. Equal to `server` if there is none.
    companion: u64,
    variant: Variant,
}

impl Isolation {
    fn minority(self) -> Group {
        Group::of([self.server, self.companion])
    }
}

impl Walk<'_, '_> {
    /// Partitions a minority away, and lets the majority continue. `absent` is the server to isolate, or `None` for a random
    /// one. Returns `None` if no leader can be elected first.
    pub(crate) fn isolation(&mut self, absent: Option<u64>) -> Result<Option<Isolation>, Stop> {
        let all = self.cluster.ids().collect_vec();
        let Some(leader) = self.leader_among(&all, Group::ALL)? else { return Ok(None) };
        if self.cluster.topology.has_new_members() && self.happens(Mostly) {
            self.may_snapshot(leader, Half)?;
            self.admit(leader)?;
            self.settle(leader, Group::ALL)?;
        }
        let variant = self.variant(absent.map(|it| it == leader));
        let server = if variant.cuts_off_leader() {
            leader
        } else {
            absent.unwrap_or_else(|| self.other_than(leader))
        };
        let companion = match variant {
            Variant::Misled => leader,
            _ if all.len() == 5 && (variant == Variant::Unheard || self.happens(Mostly)) => {
                self.other_than(server)
            }
            _ => server,
        };
        let isolation = Isolation { server, companion, variant };
        if self.happens(Seldom) {
            self.request(leader, Half)?;
            self.settle(leader, Group::ALL)?;
        }
        self.cut_off(leader, isolation)?;
        self.continue_without(isolation)?;
        self.may_snapshot(server, Seldom)?;
        Ok(Some(isolation))
    }

    fn happens(&mut self, rate: Odds) -> bool {
        self.chance(match rate {
            Seldom => self.rates.seldom,
            Half => 50,
            Mostly => self.rates.mostly,
        })
    }

    /// Chooses a variant. `leads` says whether the isolated server is the leader, if the server is already chosen.
    fn variant(&mut self, leads: Option<bool>) -> Variant {
        let size = self.cluster.size();
        let weights = [
            (Variant::Missed, 2, true),
            (Variant::Overwritten, 5, true),
            (Variant::Unheard, if size == 5 { 4 } else { 1 }, self.has(Feature::Reads)),
            (Variant::Misled, 4, size == 5 || (size == 4 && self.features.members)),
        ];
        let possible = weights.into_iter().filter(|(variant, _, is_possible)| {
            *is_possible && leads.is_none_or(|it| it == variant.cuts_off_leader())
        });
        self.pick(&possible.flat_map(|(variant, weight, _)| vec![variant; weight]).collect_vec())
    }

    /// Starts the work that the partition will interrupt.
    fn cut_off(&mut self, leader: u64, isolation: Isolation) -> Result<(), Stop> {
        let Isolation { server, companion, variant } = isolation;
        match variant {
            Variant::Misled => self.mislead(leader, isolation),
            Variant::Unheard => self.leave_unheard(isolation),
            Variant::Overwritten => {
                if companion != server && self.happens(Half) {
                    self.request(leader, Half)?;
                    self.exchange(leader, isolation.minority(), MAX_MESSAGES)?;
                }
                self.leave_in_flight(leader, server)?;
                (0..self.pick(&[0, 0, 1, 1, 2])).try_for_each(|_| self.propose(leader))?;
                if self.features.members && self.happens(Seldom) {
                    self.change(leader, Some(leader))
                } else {
                    self.request(leader, Mostly)
                }
            }
            Variant::Missed if self.rng.bool() => {
                self.leave_in_flight(leader, server)?;
                self.request(leader, Mostly)?;
                // The server's responses stay in flight.
                self.deliver_all(Group::ALL.only_to(server))
            }
            Variant::Missed => Ok(()),
        }
    }

    /// Replicates new entries to the isolated server only.
    fn mislead(&mut self, leader: u64, isolation: Isolation) -> Result<(), Stop> {
        let server = isolation.server;
        if self.features.members && (self.cluster.size() == 4 || self.rng.bool()) {
            self.change(leader, Some(server))?;
            self.settle(leader, Group::ALL)?;
        }
        (0..self.pick(&[0, 1])).try_for_each(|_| self.propose(leader))?;
        if self.features.members && self.happens(Mostly) {
            self.change(leader, Some(server))?;
        } else {
            self.request(leader, Mostly)?;
        }
        self.settle(leader, isolation.minority())
    }

    /// Replicates an entry to all servers, and leaves their responses in flight. If there is a companion and the membership
    /// can change, the entry removes the companion from the voters.
    fn leave_unheard(&mut self, isolation: Isolation) -> Result<(), Stop> {
        let Isolation { server, companion, .. } = isolation;
        if self.features.members && companion != server {
            let about = self.happens(Mostly).then(|| self.other_than(server));
            let mut members = self.cluster.members(server).clone();
            members.voters.retain(|id| id.0 != companion && Some(id.0) != about);
            self.change_to(server, &members)?;
        } else {
            self.request(server, Mostly)?;
        }
        let mut others = self.cluster.ids().filter(|id| *id != server);
        others.try_for_each(|id| self.deliver_all(Group::ALL.only_to(id)))
    }

    /// Starts heartbeats, reads or a leadership transfer, and leaves them unfinished.
    fn leave_in_flight(&mut self, leader: u64, server: u64) -> Result<(), Stop> {
        if self.happens(Half) {
            self.give(leader, Input::Heartbeat)?;
        }
        if self.has(Feature::Reads) && self.happens(Half) {
            self.read(leader)?;
            let hearer = self.other_than(leader);
            self.deliver_up_to(Group::ALL.only_to(hearer), 1, None)?;
        }
        if leader != server && self.has(Feature::Transfers) && self.happens(Mostly) {
            self.give(leader, Input::Transfer { to: server })?;
            self.lose_within(Group::of([leader, server]))?;
            self.give(leader, Input::EndTransfer)?;
        }
        Ok(())
    }

    fn continue_without(&mut self, isolation: Isolation) -> Result<(), Stop> {
        let Isolation { server, variant, .. } = isolation;
        let others = self.cluster.ids().filter(|id| !isolation.minority().has(*id)).collect_vec();
        let is_mute = variant == Variant::Missed && self.happens(Seldom);
        let group = if is_mute { Group::ALL.with_mute(server) } else { Group::of(others.clone()) };
        let rounds =
            self.pick(if variant == Variant::Missed { &[1, 1, 2, 2, 3] } else { &[1, 1, 1, 2] });
        for _ in 0..rounds {
            let Some(leader) = self.leader_among(&others, group)? else { break };
            let members = self.cluster.members(leader);
            let outsiders = self.cluster.ids().filter(|id| !members.is_voter(NodeId(*id)));
            match (variant, &outsiders.sorted_by_key(|id| *id == server).collect_vec()[..]) {
                (Variant::Misled, [.., last]) => self.promote(leader, *last)?,
                (Variant::Overwritten | Variant::Unheard, _) => {
                    self.request_within(leader, &others, Half)?;
                }
                _ => self.request_within(leader, &others, Mostly)?,
            }
            self.settle(leader, group)?;
            self.may_snapshot(leader, Mostly)?;
        }
        Ok(())
    }

    /// Lets the isolated server catch up, fully or partly, perhaps with crashes. Returns whether it seems stuck.
    pub(crate) fn reconnect(&mut self, isolation: Isolation) -> Result<bool, Stop> {
        let server = isolation.server;
        let leader = self.newest_leader(Group::ALL).filter(|leader| *leader != server);
        let Some(leader) = leader else { return Ok(false) };
        if !self.cluster.members(leader).members().contains(&NodeId(server)) {
            if self.rng.bool() {
                return Ok(false);
            }
            self.promote(leader, server)?;
        }
        let (pair, rates) = (Group::of([leader, server]), self.rates);
        if self.happens(Mostly) {
            self.lose_within(pair)?;
        }
        if self.happens(Seldom) {
            // Crash between the chunks of a snapshot.
            let messages = self.pick(&[1, 2, 3, 4, 6]);
            self.exchange(leader, pair, messages)?;
            self.restart(server)?;
        }
        self.rates.torn = self.pick(&[0, 0, 60]);
        self.rates.tears_rare_steps = true;
        let is_stuck = if self.happens(Seldom) {
            let end = |it: &View| (it.snapshot, it.log.len(), it.log.last().cloned());
            !self.exchange_until(leader, pair, server, end)?
        } else {
            let commit = self.cluster.view(leader).commit;
            self.cluster.view(server).commit < commit
                && !self.exchange_until(leader, pair, server, |it| it.commit >= commit)?
        };
        self.rates = rates;
        self.may_snapshot(server, Seldom)?;
        Ok(is_stuck)
    }

    /// Delivers the messages that the partition delayed, mixed with restarts and snapshots of the isolated server.
    pub(crate) fn deliver_delayed(&mut self, isolation: Isolation) -> Result<(), Stop> {
        let server = isolation.server;
        self.deliver_all(isolation.minority())?;
        self.stress(server)?;
        let campaigns = self.cluster.view(server).role == Role::Candidate;
        self.deliver_up_to(Group::ALL, if campaigns { MAX_MESSAGES } else { 6 }, Some(server))
    }

    /// Commits more entries, then exposes the reconnected server to old state: by late messages, or by a restart.
    pub(crate) fn revisit_old_state(&mut self, isolation: Isolation) -> Result<(), Stop> {
        let server = isolation.server;
        for _ in 0..self.pick(&[1, 1, 2]) {
            let Some(leader) = self.newest_leader(Group::ALL) else { break };
            let members = self.cluster.members(leader).members();
            let gone = self.cluster.ids().find(|id| !members.contains(&NodeId(*id)));
            match gone.filter(|_| self.happens(Half)) {
                Some(gone) => self.promote(leader, gone)?,
                None => self.request(leader, Half)?,
            }
            self.settle(leader, Group::ALL)?;
        }
        if self.cluster.network.is_ordered || self.happens(Seldom) {
            self.may_snapshot(server, Mostly)?;
            return self.restart(server);
        }
        if self.happens(Seldom) {
            self.restart(server)?;
        }
        (0..4).try_for_each(|_| self.deliver_late(Some(server)))
    }

    /// Tries to elect the reconnected server, which exposes any stale state. Returns whether it lost the election
    /// despite being a voter with the longest log.
    pub(crate) fn takeover(&mut self, isolation: Isolation) -> Result<bool, Stop> {
        let server = isolation.server;
        let leader =
            self.newest_leader(Group::ALL).filter(|it| *it != server && self.happens(Half));
        let is_successor =
            leader.map_or(Ok(false), |leader| self.make_successor(leader, server))?;
        if self.happens(if is_successor { Seldom } else { Half }) {
            self.restart(server)?;
        }
        let mut group = self.election_of(server)?;
        if !self.cluster.leads(server) || self.happens(Seldom) {
            group = Group::ALL;
            self.deliver_up_to(group, 8, Some(server))?;
        }
        let has_failed = is_successor && !self.cluster.leads(server);
        if self.cluster.leads(server) {
            self.exchange(server, group, MAX_MESSAGES)?;
            self.request(server, Mostly)?;
            self.exchange(server, group, MAX_MESSAGES)?;
        }
        Ok(has_failed)
    }

    /// Replicates a new entry to `server` only. Returns whether it got the entry and is a voter.
    fn make_successor(&mut self, leader: u64, server: u64) -> Result<bool, Stop> {
        self.propose(leader)?;
        let end = |it: &View| (it.last_index(), it.log.last().map(|entry| entry.term));
        let last = end(self.cluster.view(leader));
        let has_all = end(self.cluster.view(server)) == last
            || self.exchange_until(leader, Group::of([leader, server]), server, |it| {
                end(it) == last
            })?;
        Ok(has_all && self.cluster.members(server).is_voter(NodeId(server)))
    }

    /// Returns the leader among `servers`, after trying to elect one if there is none.
    pub(crate) fn leader_among(
        &mut self,
        servers: &[u64],
        group: Group,
    ) -> Result<Option<u64>, Stop> {
        let among = Group::of(servers.iter().copied());
        let mut candidates = servers.to_vec();
        // Initially all servers are symmetric, so shuffling adds nothing.
        if !self.cluster.events.is_empty() {
            self.rng.shuffle(&mut candidates);
        }
        for candidate in candidates.into_iter().take(2) {
            if self.newest_leader(among).is_none() {
                self.campaign(candidate, group, 3)?;
                self.exchange(candidate, group, MAX_MESSAGES)?;
            }
        }
        Ok(self.newest_leader(among))
    }

    /// Returns another server, if there is one.
    pub(crate) fn other_than(&mut self, server: u64) -> u64 {
        self.rng
            .choice(self.cluster.ids().filter(|id| *id != server).collect_vec())
            .unwrap_or(server)
    }

    /// Proposes a membership change with probability `rate` if the run allows changes. Otherwise proposes a command.
    fn request(&mut self, leader: u64, rate: Odds) -> Result<(), Stop> {
        let changes = self.features.members && self.happens(rate);
        if changes { self.change(leader, None) } else { self.propose(leader) }
    }

    /// Commits a command or a membership change on all servers. The leader may then take a snapshot.
    pub(crate) fn commit_request(&mut self, leader: u64) -> Result<(), Stop> {
        self.request(leader, Half)?;
        self.settle(leader, Group::ALL)?;
        self.may_snapshot(leader, Half)
    }

    /// Like [`Walk::request`], but prefers a membership in which `servers` are a majority.
    fn request_within(&mut self, leader: u64, servers: &[u64], rate: Odds) -> Result<(), Stop> {
        if !(self.features.members && self.happens(rate)) {
            return self.propose(leader);
        }
        let mut choices = [(); 3].map(|()| self.changed_members(leader, None));
        choices.sort_by_key(|it| !it.has_majority(|id| servers.contains(&id.0)));
        self.change_to(leader, &choices[0])
    }

    pub(crate) fn promote(&mut self, leader: u64, server: u64) -> Result<(), Stop> {
        let mut members = self.cluster.members(leader).clone();
        members.learners.remove(&NodeId(server));
        members.voters.insert(NodeId(server));
        self.change_to(leader, &members)
    }

    fn may_snapshot(&mut self, server: u64, rate: Odds) -> Result<(), Stop> {
        let takes = self.features.snapshots && self.happens(rate);
        if takes { self.give(server, Input::Snapshot) } else { Ok(()) }
    }

    /// Runs one round of replication to commit new entries, and usually a second to spread the commit index.
    pub(crate) fn settle(&mut self, leader: u64, group: Group) -> Result<(), Stop> {
        (0..self.pick(&[1, 2, 2])).try_for_each(|_| self.exchange(leader, group, MAX_MESSAGES))
    }

    /// Replicates within a group until the value that `what` reads from `server`'s view changes. Returns whether it did.
    fn exchange_until<T: PartialEq>(
        &mut self,
        leader: u64,
        group: Group,
        server: u64,
        what: impl Fn(&View) -> T,
    ) -> Result<bool, Stop> {
        let (before, mut heartbeats) = (what(self.cluster.view(server)), 0);
        for _ in 0..MAX_MESSAGES {
            if what(self.cluster.view(server)) != before || heartbeats > 3 {
                break;
            }
            if !self.deliver(group)? {
                self.exchange(leader, group, 0)?;
                heartbeats += 1;
            }
        }
        Ok(what(self.cluster.view(server)) != before)
    }
}
