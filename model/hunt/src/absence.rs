//! The absence of one server: it is cut off in the middle of some work, the others go on, and it comes back.
//!
//! Many published bugs have this form. The server keeps something that the cluster has given up, or misses something
//! that a snapshot then hides. Random moves seldom put all stages in a row, so a [`Plot`] ties their choices together.

use itertools::Itertools as _;
use raft_core::NodeId;
use raft_driver::{Input, Role, View};

use crate::capabilities::Feature;
use crate::mix::Theme;
use crate::moves::MOST_MESSAGES;
use crate::walk::{Group, Stop, Walk};

/// How the absent server comes to disagree with the others.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Plot {
    /// It misses commands and changes.
    Missed,
    /// It leads, and its last entries are overwritten.
    Overwritten,
    /// It sees that a server loses its vote, and misses that the server gets it back.
    Undone,
    /// It comes back in the middle of a change.
    Midway,
    /// It is cut off only from a message, which may arrive late, when the members have changed.
    Outdated,
}

#[derive(Clone, Copy)]
pub(crate) struct Absence {
    pub(crate) server: u64,
    /// A second server of a cluster of five, which only the first one can reach; or else the first one again.
    companion: u64,
    plot: Plot,
    theme: Theme,
}

impl Absence {
    fn minority(self) -> Group {
        Group::of([self.server, self.companion])
    }

    /// Returns whether the server is likely to hinder the others before it has caught up.
    pub(crate) fn has_stale_members(self) -> bool {
        self.plot == Plot::Undone
    }
}

impl Walk<'_, '_> {
    /// Lets a cluster work, cuts a minority off, and lets the others go on without it. That needs a leader.
    pub(crate) fn absence(&mut self, theme: Theme) -> Result<Option<Absence>, Stop> {
        use Plot::{Midway, Missed, Outdated, Overwritten, Undone};
        let all = self.cluster.ids().collect_vec();
        let Some(leader) = self.leader_among(&all, Group::ALL)? else { return Ok(None) };
        let plots = [Overwritten, Missed, Overwritten, Undone, Undone, Midway, Outdated];
        let plot = self.pick(if theme.members { &plots } else { &plots[..3] });
        let server = if plot == Overwritten { leader } else { self.other_than(leader) };
        let has_companion = all.len() == 5 && self.chance(75);
        let companion = if has_companion { self.other_than(server) } else { server };
        let absence = Absence { server, companion, plot, theme };
        if self.chance(20) {
            self.request(leader, theme, 50)?;
            self.settle(leader, Group::ALL)?;
        }
        self.cut_off(leader, absence)?;
        if plot != Outdated {
            self.go_on_without(absence)?;
        }
        self.may_snapshot(server, theme, 30)?;
        if self.capabilities.has(Feature::Reads) && self.chance(80) {
            self.stale_read(server)?;
        }
        Ok(Some(absence))
    }

    /// Takes the last steps before the absence.
    fn cut_off(&mut self, leader: u64, absence: Absence) -> Result<(), Stop> {
        let Absence { server, companion, plot, theme } = absence;
        match plot {
            Plot::Undone => {
                for _ in 0..self.pick(&[1, 1, 2]) {
                    let about = self.other_than(leader);
                    self.change(leader, Some(about))?;
                    self.settle(leader, Group::ALL)?;
                }
                Ok(())
            }
            Plot::Outdated => {
                self.leave_under_way(leader, server)?;
                self.lose_within(Group::ALL)?;
                self.change(leader, Some(server))?;
                self.settle(leader, Group::ALL)
            }
            Plot::Overwritten => {
                if companion != server && self.chance(60) {
                    self.request(leader, theme, 50)?;
                    self.exchange(leader, absence.minority(), MOST_MESSAGES)?;
                }
                self.leave_under_way(leader, server)?;
                (0..self.pick(&[0, 0, 1])).try_for_each(|_| self.propose(leader))?;
                self.request(leader, theme, 80)
            }
            Plot::Missed if self.rng.bool() => {
                self.leave_under_way(leader, server)?;
                self.request(leader, theme, 70)?;
                // Its answers stay under way.
                self.talk(Group::ALL.only_to(server), MOST_MESSAGES, None)
            }
            Plot::Missed | Plot::Midway => Ok(()),
        }
    }

    /// Lets a leader send some messages that carry no new entry.
    fn leave_under_way(&mut self, leader: u64, server: u64) -> Result<(), Stop> {
        if self.chance(40) {
            self.give(leader, Input::Heartbeat)?;
        }
        if self.capabilities.has(Feature::Reads) && self.chance(40) {
            self.read(leader)?;
            let hearer = self.other_than(leader);
            self.talk(Group::ALL.only_to(hearer), 1, None)?;
        }
        if leader != server && self.capabilities.has(Feature::Transfers) && self.chance(70) {
            self.give(leader, Input::Transfer { to: server })?;
            self.lose_within(Group::of([leader, server]))?;
            self.give(leader, Input::EndTransfer)?;
        }
        Ok(())
    }

    fn go_on_without(&mut self, absence: Absence) -> Result<(), Stop> {
        let Absence { server, plot, theme, .. } = absence;
        let others = self.cluster.ids().filter(|id| !absence.minority().has(*id)).collect_vec();
        let is_mute = plot == Plot::Missed && self.chance(30);
        let group = if is_mute { Group::ALL.with_mute(server) } else { Group::of(others.clone()) };
        let rounds = match plot {
            Plot::Midway => 1,
            Plot::Undone => 2,
            _ => self.pick(&[1, 1, 2, 2, 3]),
        };
        for _ in 0..rounds {
            let Some(leader) = self.leader_among(&others, group)? else { break };
            let members = self.cluster.members(leader);
            let outsiders = self.cluster.ids().filter(|id| !members.is_voter(NodeId(*id)));
            match (plot, &outsiders.sorted_by_key(|id| *id == server).collect_vec()[..]) {
                (Plot::Undone, []) => break,
                (Plot::Undone, [first, ..]) => self.promote(leader, *first)?,
                (Plot::Midway, _) => {
                    let about = if self.rng.bool() { leader } else { self.other_than(server) };
                    self.change(leader, Some(about))?;
                }
                (Plot::Overwritten, _) => self.request(leader, theme, 40)?,
                _ => self.request(leader, theme, 80)?,
            }
            if plot == Plot::Midway {
                self.exchange_until(leader, group, leader, |it| it.commit)?;
            } else {
                self.settle(leader, group)?;
            }
            self.may_snapshot(leader, theme, 70)?;
        }
        Ok(())
    }

    /// Lets the leader bring the absent server up to date, or a part of the way. That may be torn by a crash.
    pub(crate) fn return_of(&mut self, absence: Absence) -> Result<(), Stop> {
        let Absence { server, plot, theme, .. } = absence;
        let leader = self.newest_leader(Group::ALL).filter(|leader| *leader != server);
        let hears = |it: &u64| self.cluster.members(*it).members().contains(&NodeId(server));
        let Some(leader) = leader.filter(hears) else { return Ok(()) };
        let (pair, mix) = (Group::of([leader, server]), self.mix);
        if self.chance(80) {
            self.lose_within(pair)?;
        }
        self.mix.torn = self.pick(&[0, 0, 60]);
        if self.chance(if plot == Plot::Midway { 80 } else { 25 }) {
            let end = |it: &View| (it.snapshot, it.log.len(), it.log.last().cloned());
            self.exchange_until(leader, pair, server, end)?;
        } else {
            let commit = self.cluster.view(leader).commit;
            self.exchange_until(leader, pair, server, |it| it.commit >= commit)?;
        }
        self.mix = mix;
        self.may_snapshot(server, theme, 25)
    }

    /// Lets the messages arrive that the absence has held up.
    pub(crate) fn aftermath(&mut self, absence: Absence) -> Result<(), Stop> {
        let server = absence.server;
        self.talk(absence.minority(), MOST_MESSAGES, None)?;
        if !self.cluster.network.is_ordered {
            if self.chance(20) {
                self.give(server, Input::Restart { writes: None })?;
            }
            (0..4).try_for_each(|_| self.deliver_late(Some(server)))?;
        }
        let campaigns = self.cluster.view(server).role == Role::Candidate;
        self.talk(Group::ALL, if campaigns { MOST_MESSAGES } else { 6 }, Some(server))
    }

    /// Lets the server take over, perhaps after a restart, and use what it believes.
    pub(crate) fn takeover(&mut self, absence: Absence) -> Result<(), Stop> {
        let server = absence.server;
        if self.chance(30) {
            self.give(server, Input::Restart { writes: None })?;
        }
        let mut group = self.election_of(server)?;
        if !self.cluster.leads(server) || self.chance(30) {
            group = Group::ALL;
            self.talk(group, 8, Some(server))?;
        }
        if self.cluster.leads(server) {
            self.exchange(server, group, MOST_MESSAGES)?;
            self.request(server, absence.theme, 70)?;
            self.exchange(server, group, MOST_MESSAGES)?;
        }
        Ok(())
    }

    /// Returns the leader of some servers. If they have none, they try to elect one.
    fn leader_among(&mut self, servers: &[u64], group: Group) -> Result<Option<u64>, Stop> {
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
    fn other_than(&mut self, server: u64) -> u64 {
        self.rng
            .choice(self.cluster.ids().filter(|id| *id != server).collect_vec())
            .unwrap_or(server)
    }

    /// Gives a leader a change in so many percent of the runs with changes, and otherwise a command.
    fn request(&mut self, leader: u64, theme: Theme, percent: u8) -> Result<(), Stop> {
        let changes = theme.members && self.chance(percent);
        if changes { self.change(leader, None) } else { self.propose(leader) }
    }

    fn promote(&mut self, leader: u64, server: u64) -> Result<(), Stop> {
        let mut members = self.cluster.members(leader).clone();
        members.learners.remove(&NodeId(server));
        members.voters.insert(NodeId(server));
        self.change_to(leader, &members)
    }

    fn may_snapshot(&mut self, server: u64, theme: Theme, percent: u8) -> Result<(), Stop> {
        let takes = theme.snapshots && self.chance(percent);
        if takes { self.give(server, Input::Snapshot) } else { Ok(()) }
    }

    /// Lets a group commit what its leader has, and mostly learn of that.
    fn settle(&mut self, leader: u64, group: Group) -> Result<(), Stop> {
        (0..self.pick(&[1, 2, 2])).try_for_each(|_| self.exchange(leader, group, MOST_MESSAGES))
    }

    /// Lets a leader talk to a group until something about one server has changed.
    fn exchange_until<T: PartialEq>(
        &mut self,
        leader: u64,
        group: Group,
        server: u64,
        what: impl Fn(&View) -> T,
    ) -> Result<(), Stop> {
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
        Ok(())
    }
}
