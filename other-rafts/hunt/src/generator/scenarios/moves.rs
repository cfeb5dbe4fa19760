//! Moves: sequences of steps, such as a whole election or a round of replication within a group of servers.
//!
//! Single random steps rarely reach a third leader with entries of its own. A few moves do.

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{Input, Role};

use crate::cluster::Feature;
use crate::generator::walk::{Group, Stop, Walk};

/// The maximum number of deliveries in one exchange of messages, since some Rafts never stop sending.
pub(crate) const MAX_MESSAGES: usize = 40;

impl Walk<'_, '_> {
    pub(crate) fn any_move(&mut self) -> Result<(), Stop> {
        let leaders = self.cluster.ids().filter(|id| self.cluster.leads(*id));
        let leaders = leaders.sorted_by_key(|id| self.cluster.view(*id).term).collect_vec();
        let decided = self.cluster.ghost.decided().0;
        let stale = leaders.iter().find(|id| self.cluster.view(**id).commit < decided);
        if let Some(&stale) =
            stale.filter(|_| self.has(Feature::Reads) && self.chance(10 + self.rates.read))
        {
            self.stale_read(stale)?;
        }
        match (self.rng.u8(..100), leaders.last()) {
            (0..8, _) => (0..self.rng.u8(4..30)).try_for_each(|_| self.single_step()),
            (8..12, _) | (50..70, None) => self.split_vote(),
            (12..38, _) | (_, None) => self.election(leaders.last().copied()),
            (38..50, _) => {
                let leader = self.pick(&leaders);
                self.replicate(leader)
            }
            (_, Some(&newest)) => self.replicate(newest),
        }
    }

    /// Makes a move that exercises `server`, to expose any corruption from its last step.
    pub(crate) fn move_after(&mut self, server: u64) -> Result<(), Stop> {
        match self.rng.u8(..15) {
            0..3 => {
                let group = self.group(server, |walk, most| walk.pick(&[2, most, 5]));
                self.deliver_all(group)
            }
            3..7 if self.cluster.leads(server) => self.replicate(server),
            3..7 => self.election_of(server).map(drop),
            7 | 8 => {
                self.restart(server)?;
                self.election_of(server).map(drop)
            }
            9 | 10 => self.stress(server),
            13 => self.restart(server),
            11 | 12 => self.rival_of(server),
            _ => Ok(()),
        }
    }

    /// Makes another server request the vote of `server` in its current term, to provoke a double vote.
    pub(crate) fn rival_of(&mut self, server: u64) -> Result<(), Stop> {
        let (term, vote) = (self.cluster.view(server).term, self.cluster.view(server).voted_for);
        let rival = vote.filter(|_| self.rng.bool()).unwrap_or_else(|| self.any_server());
        let behind = term.saturating_sub(self.cluster.view(rival).term);
        if behind > 0 {
            self.depose(rival, Group::of([rival]))?;
        }
        (0..behind.clamp(1, 3)).try_for_each(|_| self.give(rival, Input::ElectionTimeout))?;
        self.deliver_all(Group::of([server, rival]))
    }

    /// Restarts `server` and tries to provoke a double vote, to check that an earlier I/O error has not lost its vote.
    pub(crate) fn rival_after_restart(&mut self, server: u64) -> Result<(), Stop> {
        self.restart(server)?;
        self.rival_of(server)
    }

    pub(crate) fn newest_leader(&self, group: Group) -> Option<u64> {
        let leaders = self.cluster.ids().filter(|id| group.has(*id) && self.cluster.leads(*id));
        leaders.max_by_key(|id| self.cluster.view(*id).term)
    }

    /// Reads at a deposed leader, which can reach only the servers that have not seen a later term.
    pub(crate) fn stale_read(&mut self, leader: u64) -> Result<(), Stop> {
        if !self.cluster.leads(leader) {
            return Ok(());
        }
        self.read(leader)?;
        let term = self.cluster.view(leader).term;
        let loyal = Group::of(self.cluster.ids().filter(|id| self.cluster.view(*id).term <= term));
        if self.rng.bool() {
            // An acknowledgement may still be in flight from a server that has since moved to a later term.
            self.deliver_all(Group::ALL.only_to(leader))?;
        }
        (0..self.pick(&[0, 2, 2])).try_for_each(|_| self.exchange(leader, loyal, MAX_MESSAGES))?;
        let late = if self.cluster.network.is_ordered { 0 } else { self.pick(&[0, 6, 6]) };
        (0..late).try_for_each(|_| self.deliver_late(Some(leader)))
    }

    /// Returns a random group of `server` and others, usually voters first. `size` maps the majority size to the group size.
    fn group(&mut self, server: u64, size: impl FnOnce(&mut Self, usize) -> usize) -> Group {
        let members = self.cluster.members(server);
        let mut others = self.cluster.ids().filter(|id| *id != server).collect_vec();
        // Initially all servers are symmetric, so shuffling adds nothing.
        if !self.cluster.events.is_empty() {
            self.rng.shuffle(&mut others);
        }
        if self.rng.u8(..4) > 0 {
            others.sort_by_key(|id| !members.is_voter(NodeId(*id)));
        }
        let is_enough = |size: &usize| {
            members.has_majority(|id| id.0 == server || others[..size - 1].contains(&id.0))
        };
        let majority = (1..=others.len()).find(is_enough).unwrap_or(others.len() + 1);
        let size = size(self, majority);
        Group::of(others.into_iter().take(size.saturating_sub(1)).chain([server]))
    }

    pub(crate) fn deliver_all(&mut self, group: Group) -> Result<(), Stop> {
        self.deliver_up_to(group, MAX_MESSAGES, None)
    }

    /// Delivers up to `most` messages within a group, with faults in between. Stops early if the server `until` leads.
    pub(crate) fn deliver_up_to(
        &mut self,
        group: Group,
        most: usize,
        until: Option<u64>,
    ) -> Result<(), Stop> {
        for _ in 0..most {
            if until.is_some_and(|id| self.cluster.leads(id)) || !self.deliver(group)? {
                break;
            }
            self.inject_faults()?;
        }
        Ok(())
    }

    /// Delivers the messages in flight. Usually those to candidates go first, along with some lost or duplicated ones.
    pub(crate) fn flush(&mut self) -> Result<(), Stop> {
        for id in self.cluster.ids() {
            if self.cluster.view(id).role == Role::Candidate && self.chance(80) {
                self.deliver_up_to(Group::ALL.only_to(id), MAX_MESSAGES, Some(id))?;
                if !self.cluster.network.is_ordered {
                    (0..3).try_for_each(|_| self.deliver_late(Some(id)))?;
                }
            }
        }
        self.deliver_all(Group::ALL)
    }

    fn election(&mut self, leader: Option<u64>) -> Result<(), Stop> {
        let mut candidate = if self.cluster.events.is_empty() { 1 } else { self.any_server() };
        if Some(candidate) == leader {
            candidate = self.any_server();
        }
        self.election_of(candidate).map(drop)
    }

    /// Lets two servers ask for votes in one term. A voter may restart between their requests.
    ///
    /// With pre-vote, both must become candidates before any voter learns the new term. Random steps seldom manage that.
    fn split_vote(&mut self) -> Result<(), Stop> {
        let mut servers = self.cluster.ids().collect_vec();
        self.rng.shuffle(&mut servers);
        let term = self.cluster.view(servers[0]).term;
        servers.sort_by_key(|id| self.cluster.view(*id).term != term);
        let [first, second, ..] = servers[..] else { return self.election(None) };
        self.lose_within(Group::ALL)?;
        for &server in &servers {
            self.depose(server, Group::ALL)?;
            self.let_vote(server)?;
        }
        [first, second].into_iter().try_for_each(|id| self.give(id, Input::ElectionTimeout))?;
        for _ in 0..MAX_MESSAGES {
            let network = &self.cluster.network;
            let next = network.in_flight().find(|it| {
                network.packet(*it).candidate.is_none() && network.head_of_connection(*it) == *it
            });
            match next {
                Some(envelope) => self.deliver_one(envelope)?,
                None if self.finish_job(Group::ALL)? => {}
                None => break,
            }
        }
        for &voter in servers[2..].iter().chain([&first]) {
            self.deliver_all(Group::of([first]).only_to(voter))?;
            if self.chance(if voter == first { 25 } else { 60 }) {
                self.restart(voter)?;
                self.let_vote(voter)?;
            }
            self.deliver_all(Group::of([second]).only_to(voter))?;
        }
        self.deliver_all(Group::ALL)
    }

    /// Runs an election within a random group, and returns the group.
    pub(crate) fn election_of(&mut self, candidate: u64) -> Result<Group, Stop> {
        // A candidate that uses a stale membership could win with the votes of removed servers.
        let members = self.cluster.members(candidate);
        let is_outsider = |id: &u64| *id != candidate && !members.is_voter(NodeId(*id));
        let outsiders = self.cluster.ids().filter(is_outsider).collect_vec();
        if !outsiders.is_empty() && self.chance(60) {
            let group = Group::of(outsiders.into_iter().chain([candidate]));
            self.campaign(candidate, group, 1)?;
            if self.cluster.leads(candidate) {
                return Ok(group);
            }
        }
        let group = self
            .group(candidate, |walk, most| walk.pick(&[most, most, most, most, most, 5, most - 1]));
        // A server that lacks a committed entry cannot win in a correct Raft, so spend fewer timeouts on it.
        let ghost = &self.cluster.ghost;
        let lacks = ghost.decided_in(self.cluster.log(candidate)) < ghost.decided();
        let timeouts = self.pick(if lacks { &[1, 1, 2, 3] } else { &[1, 3, 3, 4] });
        self.campaign(candidate, group, timeouts)?;
        if self.cluster.leads(candidate) && self.chance(self.rates.late) {
            (0..4).try_for_each(|_| self.deliver_late(Some(candidate)))?;
        }
        Ok(group)
    }

    /// Runs elections within a group until the candidate wins, at most `tries` times.
    pub(crate) fn campaign(&mut self, candidate: u64, group: Group, tries: u8) -> Result<(), Stop> {
        if !self.chance(self.rates.delay) {
            self.lose_within(group)?;
        }
        self.depose(candidate, group)?;
        for _ in 0..tries {
            if self.cluster.leads(candidate) {
                break;
            }
            if self.has(Feature::LeaderSilent) {
                let voters = self.cluster.ids().filter(|id| group.has(*id) && *id != candidate);
                voters.collect_vec().into_iter().try_for_each(|id| self.let_vote(id))?;
            }
            self.give(candidate, Input::ElectionTimeout)?;
            if self.chance(self.rates.rival) {
                let rival = self.any_server();
                self.give(rival, Input::ElectionTimeout)?;
                let all = Group::of(self.cluster.ids().filter(|id| group.has(*id)).chain([rival]));
                self.deliver_all(all)?;
            }
            self.deliver_up_to(group, MAX_MESSAGES, Some(candidate))?;
        }
        Ok(())
    }

    /// Expires a voter's contact with its leader. Otherwise it would reject vote requests.
    pub(crate) fn let_vote(&mut self, voter: u64) -> Result<(), Stop> {
        self.give(voter, Input::LeaderSilent)?;
        if self.has(Feature::CheckQuorum) {
            (0..2).try_for_each(|_| self.give(voter, Input::CheckQuorum))?;
        }
        Ok(())
    }

    /// Makes a leader step down, preferably by showing it a newer term: a restart would hide stale volatile state.
    pub(crate) fn depose(&mut self, server: u64, group: Group) -> Result<(), Stop> {
        let term = self.cluster.view(server).term;
        let newer =
            self.cluster.ids().find(|id| group.has(*id) && self.cluster.view(*id).term > term);
        if let Some(newer) = newer.filter(|_| self.cluster.leads(server) && self.rng.u8(..5) > 0) {
            let pair = Group::of([server, newer]);
            self.fail_calls(server, pair)?;
            let speaker = if self.cluster.leads(newer) && self.chance(50) { newer } else { server };
            self.give(speaker, Input::Heartbeat)?;
            let most = self.pick(&[2, MAX_MESSAGES]);
            self.deliver_up_to(pair, most, None)?;
        }
        if matches!(self.cluster.view(server).role, Role::Leader | Role::Stopped) {
            self.restart(server)?;
        }
        Ok(())
    }

    /// Sends a leader random client requests, and lets it replicate them within a random group.
    fn replicate(&mut self, leader: u64) -> Result<(), Stop> {
        if self.chance(20) {
            self.give(leader, Input::Heartbeat)?;
        }
        self.work(leader)?;
        let group = if self.chance(self.rates.mute) {
            let mute = self.any_server();
            if mute == leader { Group::ALL } else { Group::ALL.with_mute(mute) }
        } else {
            self.group(leader, |walk, most| walk.pick(&[1, 2, 2, most, most, most, 5]))
        };
        if !self.chance(self.rates.delay) && self.chance(25) {
            self.lose_within(group)?;
        }
        for _ in 0..self.pick(&[1, 1, 2, 3]) {
            let most = self.pick(&[1, 2, 4, 8, MAX_MESSAGES, MAX_MESSAGES]);
            self.exchange(leader, group, most)?;
        }
        self.inject_faults()
    }

    /// Gives a leader random commands, reads, membership changes and transfers.
    fn work(&mut self, leader: u64) -> Result<(), Stop> {
        if self.cluster.topology.has_new_members() && self.chance(30) {
            self.admit(leader)?;
        }
        let changes_first = self.rng.bool();
        if changes_first && self.chance(self.rates.change) {
            self.change(leader, None)?;
        }
        (0..self.pick(&[0, 0, 0, 1, 1, 2])).try_for_each(|_| self.propose(leader))?;
        if !changes_first && self.chance(self.rates.change) {
            self.change(leader, None)?;
        }
        if self.chance(self.rates.read) {
            self.read(leader)?;
        }
        if self.chance(self.rates.transfer) { self.transfer(leader) } else { Ok(()) }
    }

    /// Delivers up to `most` messages within a group. If none are in flight, the leader sends heartbeats first.
    pub(crate) fn exchange(&mut self, leader: u64, group: Group, most: usize) -> Result<(), Stop> {
        let is_quiet = self.within(group).is_empty();
        if self.chance(if is_quiet { 90 } else { 20 }) {
            self.fail_calls(leader, group)?;
        }
        if self.within(group).is_empty() || self.chance(15) {
            self.give(leader, Input::Heartbeat)?;
        }
        self.deliver_up_to(group, most, None)
    }
}
