//! The overlap scenario: of a [`Pair`] of activities, such as a read and an election, the second begins during the first.

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{HostInput, Input};

use crate::cluster::Feature;
use crate::coverage::{Activity, Pair};
use crate::generator::scenarios::moves::MAX_MESSAGES;
use crate::generator::walk::{Group, Stop, Walk};
use crate::script::Event;

const MAX_HEARTBEATS: usize = 20;

impl Walk<'_, '_> {
    /// Elects and returns a leader. Also creates a non-voter, if the pair needs one.
    pub(crate) fn prepare(&mut self, pair: Pair) -> Result<Option<u64>, Stop> {
        let all = self.cluster.ids().collect_vec();
        let Some(leader) = self.leader_among(&all, Group::ALL)? else { return Ok(None) };
        if !self.has(Feature::BlankEntries) || self.chance(25) {
            self.propose(leader)?;
            self.exchange(leader, Group::ALL, MAX_MESSAGES)?;
        }
        if [pair.first, pair.second].contains(&Activity::Promotion)
            || self.cluster.topology.has_new_members()
        {
            let id = NodeId(self.non_voter(leader).unwrap_or_else(|| self.other_than(leader)));
            let mut members = self.cluster.members(leader).clone();
            members.voters.remove(&id);
            if self.has(Feature::Learners) && self.chance(75) {
                members.learners.insert(id);
            }
            if members != *self.cluster.members(leader) {
                self.change_to(leader, &members)?;
                self.settle(leader, Group::ALL)?;
            }
        }
        Ok(Some(leader))
    }

    /// Starts both activities. Half of the time, they involve the same server.
    pub(crate) fn overlap(&mut self, leader: u64, pair: Pair) -> Result<(), Stop> {
        let mut server = self.other_than(leader);
        for activity in [pair.first, pair.second] {
            let leader = self.newest_leader(Group::ALL).unwrap_or(leader);
            self.begin(activity, leader, server)?;
            self.deliver_some(leader)?;
            if self.rng.bool() {
                server = self.other_than(server);
            }
        }
        Ok(())
    }

    /// Chooses the servers to cut off from a leader: all others, or a smallest set that is a quorum for one of its members.
    pub(crate) fn cut_off_from(&mut self, leader: u64) -> Group {
        let mut others = self.cluster.ids().filter(|id| *id != leader).collect_vec();
        self.rng.shuffle(&mut others);
        let is_quorum = |ids: &Vec<u64>| {
            ids.iter().any(|it| self.cluster.members(*it).has_majority(|id| ids.contains(&id.0)))
        };
        let quorum = others.iter().copied().powerset().find(is_quorum);
        Group::of(quorum.filter(|_| self.rng.bool()).unwrap_or(others))
    }

    /// Elects and returns a new leader among `others`, while the old leader receives nothing.
    pub(crate) fn replace(&mut self, leader: u64, others: Group) -> Result<Option<u64>, Stop> {
        let group = if self.chance(30) { Group::ALL.with_deaf(leader) } else { others };
        for _ in 0..MAX_MESSAGES {
            if self.newest_leader(others).is_some() || !self.deliver(group)? {
                break;
            }
        }
        let mut candidates = self.cluster.ids().filter(|id| others.has(*id)).collect_vec();
        self.rng.shuffle(&mut candidates);
        candidates.sort_by_key(|id| !self.cluster.members(*id).is_voter(NodeId(*id)));
        for candidate in candidates.into_iter().take(2) {
            if self.newest_leader(others).is_none() {
                self.campaign(candidate, others, 2)?;
            }
        }
        Ok(self.newest_leader(others))
    }

    fn all_but(&self, server: u64) -> Group {
        Group::of(self.cluster.ids().filter(|id| *id != server))
    }

    fn begin(&mut self, activity: Activity, leader: u64, server: u64) -> Result<(), Stop> {
        let either = self.pick(&[leader, server, server]);
        match activity {
            Activity::Command => self.propose(leader),
            Activity::Read => self.read(leader),
            Activity::Transfer => self.give(leader, Input::Transfer { to: server }),
            Activity::Promotion => {
                self.non_voter(leader).map_or(Ok(()), |id| self.promote(leader, id))
            }
            Activity::Change if self.rng.bool() => self.change(leader, Some(either)),
            Activity::Change => {
                let mut members = self.cluster.members(leader).clone();
                members.voters =
                    self.cluster.ids().filter(|_| self.rng.bool()).map(NodeId).collect();
                members.learners.retain(|id| !members.voters.contains(id));
                self.change_to(leader, &members)
            }
            Activity::Snapshot => self.give(either, Input::Snapshot),
            Activity::Election => self.replace(leader, self.all_but(leader)).map(drop),
            Activity::Restart => self.restart(either),
            Activity::LateMessage => (0..3).try_for_each(|_| self.deliver_late(None)),
            Activity::SlowJob => {
                let kind = self.rng.choice(&self.capabilities.offers.jobs).cloned();
                kind.map_or(Ok(()), |kind| self.give(either, HostInput::Hold { kind }))
            }
            Activity::Partition => {
                let group = self.pick(&[self.all_but(server), Group::of([leader, server])]);
                self.partition(leader, group)
            }
        }
    }

    /// Delivers messages to no server, to one, or to all but one. In a timed run, time may pass first.
    fn deliver_some(&mut self, leader: u64) -> Result<(), Stop> {
        if self.features.is_timed && self.chance(25) {
            self.pass_time(leader)?;
        }
        let server = self.other_than(leader);
        let group = match self.rng.u8(..8) {
            0 => Group::ALL.only_to(server),
            1 => Group::ALL.with_deaf(leader),
            2 => self.all_but(server),
            _ => return Ok(()),
        };
        self.deliver_all(group)
    }

    /// Lets a leader communicate only within a group for one election timeout. All other messages stay in flight.
    fn partition(&mut self, leader: u64, group: Group) -> Result<(), Stop> {
        self.meet(Activity::Partition);
        let Some(clocks) = self.cluster.clocks.filter(|_| self.features.is_timed) else {
            self.exchange(leader, group, MAX_MESSAGES)?;
            let mut others = self.cluster.ids().filter(|id| !group.has(*id));
            others.try_for_each(|id| self.give(id, Input::ElectionTimeout))?;
            return self.give(leader, Input::EndTransfer);
        };
        let began = self.cluster.events.len();
        for _ in 0..MAX_HEARTBEATS {
            let own = self.cluster.events[began..].iter().filter(|it| it.server == leader);
            if own.filter_map(Event::wait).sum::<u64>() > clocks.timeout() {
                break;
            }
            self.exchange(leader, group, MAX_MESSAGES)?;
        }
        Ok(())
    }

    fn non_voter(&self, leader: u64) -> Option<u64> {
        self.cluster.ids().find(|id| !self.cluster.members(leader).is_voter(NodeId(*id)))
    }
}
