//! The absence of one server: it is cut off in the middle of some work, the others go on, and it comes back.
//!
//! Many published bugs have this form. The server keeps something that the cluster has given up, or misses something
//! that a snapshot then hides. Random moves seldom put all stages in a row, so a [`Plot`] ties their choices together.

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{Input, Role, View};

use crate::cluster::capabilities::{Feature, Theme};
use crate::generator::scenarios::moves::MOST_MESSAGES;
use crate::generator::walk::{Group, Stop, Walk};
use Rate::{Half, Mostly, Seldom};

/// How often a stage of a plot is taken. Each run draws what the first and the last mean.
#[derive(Clone, Copy)]
enum Rate {
    Seldom,
    Half,
    Mostly,
}

/// How the absent server comes to disagree with the others.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Plot {
    /// It misses commands and changes.
    Missed,
    /// It leads, and its last entries are overwritten.
    Overwritten,
    /// It alone follows a leader whose last entries are overwritten. They mostly change its own seat.
    Misled,
    /// It leads, and its last entry reaches all. It hears of that only after the others have deposed it.
    Unheard,
}

impl Plot {
    fn cuts_off_leader(self) -> bool {
        matches!(self, Plot::Overwritten | Plot::Unheard)
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Absence {
    pub(crate) server: u64,
    /// A second server, which only the first one can reach; or else the first one again.
    companion: u64,
    plot: Plot,
    theme: Theme,
}

impl Absence {
    fn minority(self) -> Group {
        Group::of([self.server, self.companion])
    }
}

impl Walk<'_, '_> {
    /// Lets a cluster work, cuts a minority off, and lets the others go on without it. That needs a leader.
    /// The plot chooses the server, unless it is given as `absent`.
    pub(crate) fn absence(
        &mut self,
        theme: Theme,
        absent: Option<u64>,
    ) -> Result<Option<Absence>, Stop> {
        let all = self.cluster.ids().collect_vec();
        let Some(leader) = self.leader_among(&all, Group::ALL)? else { return Ok(None) };
        if self.cluster.roster.has_joiners() && self.happens(Mostly) {
            self.may_snapshot(leader, theme, Half)?;
            self.admit(leader)?;
            self.settle(leader, Group::ALL)?;
        }
        let plot = self.plot(theme, absent.map(|it| it == leader));
        let server = if plot.cuts_off_leader() {
            leader
        } else {
            absent.unwrap_or_else(|| self.other_than(leader))
        };
        let companion = match plot {
            Plot::Misled => leader,
            _ if all.len() == 5 && (plot == Plot::Unheard || self.happens(Mostly)) => {
                self.other_than(server)
            }
            _ => server,
        };
        let absence = Absence { server, companion, plot, theme };
        if self.happens(Seldom) {
            self.request(leader, theme, Half)?;
            self.settle(leader, Group::ALL)?;
        }
        self.cut_off(leader, absence)?;
        self.go_on_without(absence)?;
        self.may_snapshot(server, theme, Seldom)?;
        Ok(Some(absence))
    }

    fn happens(&mut self, rate: Rate) -> bool {
        self.chance(match rate {
            Seldom => self.mix.seldom,
            Half => 50,
            Mostly => self.mix.mostly,
        })
    }

    /// Draws a plot. `leads` says whether the absent server is the leader, if that is settled.
    fn plot(&mut self, theme: Theme, leads: Option<bool>) -> Plot {
        let size = self.cluster.size();
        let weights = [
            (Plot::Missed, 2, true),
            (Plot::Overwritten, 5, true),
            (Plot::Unheard, if size == 5 { 4 } else { 1 }, self.has(Feature::Reads)),
            (Plot::Misled, 4, size == 5 || (size == 4 && theme.members)),
        ];
        let possible = weights.into_iter().filter(|(plot, _, is_possible)| {
            *is_possible && leads.is_none_or(|it| it == plot.cuts_off_leader())
        });
        self.pick(&possible.flat_map(|(plot, weight, _)| vec![plot; weight]).collect_vec())
    }

    /// Takes the last steps before the absence.
    fn cut_off(&mut self, leader: u64, absence: Absence) -> Result<(), Stop> {
        let Absence { server, companion, plot, theme } = absence;
        match plot {
            Plot::Misled => self.mislead(leader, absence),
            Plot::Unheard => self.leave_unheard(absence),
            Plot::Overwritten => {
                if companion != server && self.happens(Half) {
                    self.request(leader, theme, Half)?;
                    self.exchange(leader, absence.minority(), MOST_MESSAGES)?;
                }
                self.leave_under_way(leader, server)?;
                (0..self.pick(&[0, 0, 1, 1, 2])).try_for_each(|_| self.propose(leader))?;
                if theme.members && self.happens(Seldom) {
                    self.change(leader, Some(leader))
                } else {
                    self.request(leader, theme, Mostly)
                }
            }
            Plot::Missed if self.rng.bool() => {
                self.leave_under_way(leader, server)?;
                self.request(leader, theme, Mostly)?;
                // Its answers stay under way.
                self.deliver_all(Group::ALL.only_to(server))
            }
            Plot::Missed => Ok(()),
        }
    }

    /// Lets a leader send entries to the server alone.
    fn mislead(&mut self, leader: u64, absence: Absence) -> Result<(), Stop> {
        let Absence { server, theme, .. } = absence;
        if theme.members && (self.cluster.size() == 4 || self.rng.bool()) {
            self.change(leader, Some(server))?;
            self.settle(leader, Group::ALL)?;
        }
        (0..self.pick(&[0, 1])).try_for_each(|_| self.propose(leader))?;
        if theme.members && self.happens(Mostly) {
            self.change(leader, Some(server))?;
        } else {
            self.request(leader, theme, Mostly)?;
        }
        self.settle(leader, absence.minority())
    }

    /// Lets a leader send an entry to all, and leaves the answers under way. A change mostly removes its companion.
    fn leave_unheard(&mut self, absence: Absence) -> Result<(), Stop> {
        let Absence { server, companion, theme, .. } = absence;
        if theme.members && companion != server {
            let about = self.happens(Mostly).then(|| self.other_than(server));
            let mut members = self.cluster.members(server).clone();
            members.voters.retain(|id| id.0 != companion && Some(id.0) != about);
            self.change_to(server, &members)?;
        } else {
            self.request(server, theme, Mostly)?;
        }
        let mut others = self.cluster.ids().filter(|id| *id != server);
        others.try_for_each(|id| self.deliver_all(Group::ALL.only_to(id)))
    }

    /// Lets a leader send some messages that carry no new entry.
    fn leave_under_way(&mut self, leader: u64, server: u64) -> Result<(), Stop> {
        if self.happens(Half) {
            self.give(leader, Input::Heartbeat)?;
        }
        if self.has(Feature::Reads) && self.happens(Half) {
            self.read(leader)?;
            let hearer = self.other_than(leader);
            self.talk(Group::ALL.only_to(hearer), 1, None)?;
        }
        if leader != server && self.has(Feature::Transfers) && self.happens(Mostly) {
            self.give(leader, Input::Transfer { to: server })?;
            self.lose_within(Group::of([leader, server]))?;
            self.give(leader, Input::EndTransfer)?;
        }
        Ok(())
    }

    fn go_on_without(&mut self, absence: Absence) -> Result<(), Stop> {
        let Absence { server, plot, theme, .. } = absence;
        let others = self.cluster.ids().filter(|id| !absence.minority().has(*id)).collect_vec();
        let is_mute = plot == Plot::Missed && self.happens(Seldom);
        let group = if is_mute { Group::ALL.with_mute(server) } else { Group::of(others.clone()) };
        let rounds = self.pick(if plot == Plot::Missed { &[1, 1, 2, 2, 3] } else { &[1, 1, 1, 2] });
        for _ in 0..rounds {
            let Some(leader) = self.leader_among(&others, group)? else { break };
            let members = self.cluster.members(leader);
            let outsiders = self.cluster.ids().filter(|id| !members.is_voter(NodeId(*id)));
            match (plot, &outsiders.sorted_by_key(|id| *id == server).collect_vec()[..]) {
                (Plot::Misled, [.., last]) => self.promote(leader, *last)?,
                (Plot::Overwritten | Plot::Unheard, _) => {
                    self.request_within(leader, &others, theme, Half)?;
                }
                _ => self.request_within(leader, &others, theme, Mostly)?,
            }
            self.settle(leader, group)?;
            self.may_snapshot(leader, theme, Mostly)?;
        }
        Ok(())
    }

    /// Lets the leader bring the absent server up to date, or a part of the way. That may be torn by a crash.
    /// Returns whether the server may be stuck: it has not got as far as it was meant to.
    pub(crate) fn return_of(&mut self, absence: Absence) -> Result<bool, Stop> {
        let Absence { server, theme, .. } = absence;
        let leader = self.newest_leader(Group::ALL).filter(|leader| *leader != server);
        let Some(leader) = leader else { return Ok(false) };
        if !self.cluster.members(leader).members().contains(&NodeId(server)) {
            if self.rng.bool() {
                return Ok(false);
            }
            self.promote(leader, server)?;
        }
        let (pair, mix) = (Group::of([leader, server]), self.mix);
        if self.happens(Mostly) {
            self.lose_within(pair)?;
        }
        if self.happens(Seldom) {
            // A snapshot may come in several parts.
            let messages = self.pick(&[1, 2, 3, 4, 6]);
            self.exchange(leader, pair, messages)?;
            self.restart(server)?;
        }
        self.mix.torn = self.pick(&[0, 0, 60]);
        self.mix.tears_rare_steps = true;
        let is_stuck = if self.happens(Seldom) {
            let end = |it: &View| (it.snapshot, it.log.len(), it.log.last().cloned());
            !self.exchange_until(leader, pair, server, end)?
        } else {
            let commit = self.cluster.view(leader).commit;
            self.cluster.view(server).commit < commit
                && !self.exchange_until(leader, pair, server, |it| it.commit >= commit)?
        };
        self.mix = mix;
        self.may_snapshot(server, theme, Seldom)?;
        Ok(is_stuck)
    }

    /// Lets the messages arrive that the absence has held up, between restarts and snapshots of the server.
    pub(crate) fn aftermath(&mut self, absence: Absence) -> Result<(), Stop> {
        let server = absence.server;
        self.deliver_all(absence.minority())?;
        self.barrage(server)?;
        let campaigns = self.cluster.view(server).role == Role::Candidate;
        self.talk(Group::ALL, if campaigns { MOST_MESSAGES } else { 6 }, Some(server))
    }

    /// Lets the whole cluster work on. Then the server meets its past again: in old messages, or on its disk.
    pub(crate) fn sequel(&mut self, absence: Absence) -> Result<(), Stop> {
        let Absence { server, theme, .. } = absence;
        for _ in 0..self.pick(&[1, 1, 2]) {
            let Some(leader) = self.newest_leader(Group::ALL) else { break };
            let members = self.cluster.members(leader).members();
            let gone = self.cluster.ids().find(|id| !members.contains(&NodeId(*id)));
            match gone.filter(|_| self.happens(Half)) {
                Some(gone) => self.promote(leader, gone)?,
                None => self.request(leader, theme, Half)?,
            }
            self.settle(leader, Group::ALL)?;
        }
        if self.cluster.network.is_ordered || self.happens(Seldom) {
            self.may_snapshot(server, theme, Mostly)?;
            return self.restart(server);
        }
        if self.happens(Seldom) {
            self.restart(server)?;
        }
        (0..4).try_for_each(|_| self.deliver_late(Some(server)))
    }

    /// Lets the server take over, perhaps after a restart, and use what it believes. Returns whether it has failed
    /// to, although it votes and has got the leader's latest entry.
    pub(crate) fn takeover(&mut self, absence: Absence) -> Result<bool, Stop> {
        let server = absence.server;
        let leader =
            self.newest_leader(Group::ALL).filter(|it| *it != server && self.happens(Half));
        let is_heir = leader.map_or(Ok(false), |leader| self.make_heir(leader, server))?;
        if self.happens(if is_heir { Seldom } else { Half }) {
            self.restart(server)?;
        }
        let mut group = self.election_of(server)?;
        if !self.cluster.leads(server) || self.happens(Seldom) {
            group = Group::ALL;
            self.talk(group, 8, Some(server))?;
        }
        let has_failed = is_heir && !self.cluster.leads(server);
        if self.cluster.leads(server) {
            self.exchange(server, group, MOST_MESSAGES)?;
            self.request(server, absence.theme, Mostly)?;
            self.exchange(server, group, MOST_MESSAGES)?;
        }
        Ok(has_failed)
    }

    /// Lets a leader send a new entry to one server alone. Returns whether that has got it, and votes.
    fn make_heir(&mut self, leader: u64, server: u64) -> Result<bool, Stop> {
        self.propose(leader)?;
        let end = |it: &View| (it.last_index(), it.log.last().map(|entry| entry.term));
        let last = end(self.cluster.view(leader));
        let has_all = end(self.cluster.view(server)) == last
            || self.exchange_until(leader, Group::of([leader, server]), server, |it| {
                end(it) == last
            })?;
        Ok(has_all && self.cluster.members(server).is_voter(NodeId(server)))
    }

    /// Returns the leader of some servers. If they have none, they try to elect one.
    pub(crate) fn leader_among(
        &mut self,
        servers: &[u64],
        group: Group,
    ) -> Result<Option<u64>, Stop> {
        let among = Group::of(servers.iter().copied());
        let mut candidates = servers.to_vec();
        // At first, all servers are alike.
        if !self.cluster.events.is_empty() {
            self.rng.shuffle(&mut candidates);
        }
        for candidate in candidates.into_iter().take(2) {
            if self.newest_leader(among).is_none() {
                self.campaign(candidate, group, 3)?;
                self.exchange(candidate, group, MOST_MESSAGES)?;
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

    /// Gives a leader a change at this rate, in a run with changes, and otherwise a command.
    fn request(&mut self, leader: u64, theme: Theme, rate: Rate) -> Result<(), Stop> {
        let changes = theme.members && self.happens(rate);
        if changes { self.change(leader, None) } else { self.propose(leader) }
    }

    /// Lets all servers commit a command or a change. The leader may compact its log then.
    pub(crate) fn commit_request(&mut self, leader: u64, theme: Theme) -> Result<(), Stop> {
        self.request(leader, theme, Half)?;
        self.settle(leader, Group::ALL)?;
        self.may_snapshot(leader, theme, Half)
    }

    /// Like [`Walk::request`], but a change is mostly one that some servers can commit alone.
    fn request_within(
        &mut self,
        leader: u64,
        servers: &[u64],
        theme: Theme,
        rate: Rate,
    ) -> Result<(), Stop> {
        if !(theme.members && self.happens(rate)) {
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

    fn may_snapshot(&mut self, server: u64, theme: Theme, rate: Rate) -> Result<(), Stop> {
        let takes = theme.snapshots && self.happens(rate);
        if takes { self.give(server, Input::Snapshot) } else { Ok(()) }
    }

    /// Lets a group commit what its leader has, and mostly learn of that.
    pub(crate) fn settle(&mut self, leader: u64, group: Group) -> Result<(), Stop> {
        (0..self.pick(&[1, 2, 2])).try_for_each(|_| self.exchange(leader, group, MOST_MESSAGES))
    }

    /// Lets a leader talk to a group until something about one server has changed. Returns whether it has.
    fn exchange_until<T: PartialEq>(
        &mut self,
        leader: u64,
        group: Group,
        server: u64,
        what: impl Fn(&View) -> T,
    ) -> Result<bool, Stop> {
        let (before, mut heartbeats) = (what(self.cluster.view(server)), 0);
        for _ in 0..MOST_MESSAGES {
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
