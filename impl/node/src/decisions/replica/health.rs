//! The health of the servers, and what follows from it: who should lead, and whether the state may grow.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Index, Message, NodeId, Progress, Role};

use super::backlog::bytes_between;
use super::compaction::PAUSE;
use super::speeds::LEAST_GAIN;
use super::{Replica, Snapshotting};
use crate::decisions::monitor::Monitor;
use crate::interface::handle::NodeHandle;
use crate::messages::server_health::{Fitness, LogHealth, ServerHealth, UrgentHealth};
use crate::types::{Alarm, COST, Headroom, MAX_COMMAND, Space};

/// The time for which a reported health is valid.
const FRESH: Duration = Duration::from_secs(3);

/// The entries that wait for the state machine may take [`Bounds::log_bytes`](crate::Bounds::log_bytes), divided by
/// this.
const BACKLOG_SHARE: u64 = 8;

/// The space above the reserve that the largest command needs.
const ROOM_FOR_ANY_COMMAND: u64 = COST * MAX_COMMAND as u64;

/// A difference in space that is too small to choose a leader by.
const NEGLIGIBLE_SPACE: u64 = 1 << 20;

impl Replica {
    /// Returns whether this server has applied what the leader had committed when it was first heard after the
    /// start. That stays so.
    pub fn has_caught_up(&self) -> bool {
        self.backlog.has_caught_up
    }

    /// Brings up to date what a handle answers without a request: [`NodeHandle::has_caught_up`],
    /// [`NodeHandle::awaits_space`], [`NodeHandle::space`] and [`NodeHandle::claim_space`].
    pub fn inform(&self, now: Duration, handle: &NodeHandle) {
        self.publish(now, &mut handle.monitor.lock());
    }

    pub(crate) fn publish(&self, now: Duration, monitor: &mut Monitor) {
        let space = |id| Some((id, self.health_of(now, id)?.space?.0));
        let node = self.stepper.node();
        monitor.spaces = node.peers().chain([node.id()]).filter_map(space).collect();
        (monitor.leads, monitor.headroom) = (self.leads(), self.headroom(now));
        monitor.needed_space = self.needed_space();
        monitor.has_caught_up = self.has_caught_up();
        monitor.awaits_space = self.awaits_space();
    }

    /// Returns the health of this server, for the others.
    pub fn health(&self, now: Duration) -> ServerHealth {
        let UrgentHealth { fitness, refuses_entries, takes_snapshot, log, .. } =
            self.urgent_health(now);
        ServerHealth {
            fitness,
            applied: self.stepper.node().last_applied,
            backlog_bytes: self.backlog.bytes,
            refuses_entries,
            takes_snapshot,
            space: self.space,
            log,
            pace: self.pace(),
            speed: self.speed(now),
        }
    }

    pub(crate) fn urgent_health(&self, now: Duration) -> UrgentHealth {
        UrgentHealth {
            fitness: self.fitness(now),
            refuses_entries: self.refuses_entries(),
            takes_snapshot: self.snapshotting == Snapshotting::Taking,
            log: LogHealth {
                is_full: self.log_bytes >= self.bounds.log_bytes,
                awaits_entry: self.awaits_entry(),
            },
            syncs_vote: self.stepper.node().disk.unsynced_vote.is_some(),
        }
    }

    /// Returns whether a server says that its log has no room for commands.
    pub(crate) fn log_is_full_at(&self, now: Duration, server: NodeId) -> bool {
        if server == self.stepper.node().id() {
            return self.log_bytes >= self.bounds.log_bytes;
        }
        self.reported_by(now, server).is_some_and(|it| it.log.is_full)
    }

    /// Takes the health of another server. One that reports none is judged by its log alone.
    pub fn note_health(&mut self, now: Duration, from: NodeId, health: ServerHealth) {
        self.applying.note_applied_elsewhere(now, health.applied);
        // The entries that the latest one names may still be on their way.
        if let Some((_, former)) = self.peer_health.insert(from, (now, health)) {
            self.applied_elsewhere = self.applied_elsewhere.max(former.applied);
        }
    }

    pub(crate) fn health_of(&self, now: Duration, server: NodeId) -> Option<ServerHealth> {
        if server == self.stepper.node().id() {
            return Some(self.health(now));
        }
        self.reported_by(now, server).copied()
    }

    pub(super) fn reported_by(&self, now: Duration, server: NodeId) -> Option<&ServerHealth> {
        let (time, health) = self.peer_health.get(&server)?;
        (now.saturating_sub(*time) < FRESH).then_some(health)
    }

    /// Returns whether too many entries, or too many bytes, wait for the state machine.
    pub(super) fn is_backlogged(&self) -> bool {
        let node = self.stepper.node();
        self.is_long_backlog(node.commit_index.since(node.last_applied), self.backlog.bytes)
    }

    pub(super) fn is_long_backlog(&self, entries: u64, bytes: u64) -> bool {
        entries > self.bounds.apply_backlog || bytes > self.bounds.log_bytes / BACKLOG_SHARE
    }

    /// Returns whether the disk or the state machine is too far behind for more entries from the leader. While the latter restores
    /// a snapshot, which can take long, only the size of the log counts: a follower that accepted no entries
    /// would not count for any majority.
    pub(super) fn refuses_entries(&self) -> bool {
        if self.unwritten_bytes > 2 * self.bounds.client_bytes() as u64 {
            return true;
        }
        let log_is_full = self.log_bytes + self.replaced_bytes >= self.bounds.log_bytes;
        if self.restores() {
            return log_is_full;
        }
        // Without a snapshot, a full log may need the next entry before any of it is committed.
        (self.is_backlogged() && !self.backlog.has_credit())
            || (log_is_full && self.snapshotting == Snapshotting::Taking)
    }

    /// Returns whether a follower would drop this message. It would get all that it lacks after each heartbeat.
    pub(super) fn is_unwanted(&self, now: Duration, to: NodeId, message: &Message) -> bool {
        matches!(message, Message::AppendEntries(request) if !request.entries.is_empty())
            && self.refuses_entries_at(now, to)
    }

    pub(crate) fn refuses_entries_at(&self, now: Duration, server: NodeId) -> bool {
        self.reported_by(now, server).is_some_and(|it| it.refuses_entries)
    }

    /// Takes the alarm of the consistency check about this server. One that differs from the majority does not lead.
    pub(crate) fn set_verdict(&mut self, alarm: Option<&Alarm>) {
        self.differs = matches!(alarm, Some(Alarm::Differs(_)));
        self.is_disputed = matches!(alarm, Some(Alarm::Disputed(_)));
    }

    /// Returns whether its snapshots may be sent to other servers.
    pub(crate) fn may_share_state(&self) -> bool {
        !self.differs && !self.is_disputed
    }

    /// Says whether an election timeout may start an election.
    pub(crate) fn allow_elections(&mut self, may_campaign: bool) {
        self.may_campaign = may_campaign;
    }

    pub(crate) fn differs(&self) -> bool {
        self.differs
    }

    fn cannot_serve(&self, now: Duration) -> bool {
        self.differs || self.restores() || self.disk_hangs(now)
    }

    pub(super) fn fitness(&self, now: Duration) -> Fitness {
        // A burst of large commands fills the backlog of any leader, so that alone starts no transfer.
        self.fitness_if(now, self.machine_hangs(now) || self.is_backlogged())
    }

    fn fitness_if(&self, now: Duration, machine_lags: bool) -> Fitness {
        if self.cannot_serve(now)
            || machine_lags
            || self.backlog_time() > self.bounds.request_timeout
        {
            Fitness::Unable
        } else if self.draining {
            Fitness::Drains
        } else if self.is_short_of_space() {
            Fitness::ShortOfSpace
        } else {
            Fitness::Fit
        }
    }

    /// Returns whether a voter that follows this leader says that it could answer no client.
    pub(super) fn is_unable_successor(&self, now: Duration, server: NodeId) -> bool {
        let node = self.stepper.node();
        node.is_leader()
            && server != node.id()
            && node.membership.is_voter(server)
            && self.health_of(now, server).is_some_and(|it| it.fitness == Fitness::Unable)
    }

    pub(super) fn has_answered(&self, follower: NodeId, now: Duration, within: Duration) -> bool {
        self.answered.get(&follower).is_some_and(|time| now.saturating_sub(*time) <= within)
    }

    /// Returns the voter that should take over: the fittest that answers, then the one with space for the largest commands,
    /// then the fastest, and then the one that has least to fetch and to apply.
    pub(super) fn successor(&self, now: Duration) -> Option<(NodeId, Fitness)> {
        let node = self.stepper.node();
        let Role::Leader(leadership) = &node.role else { return None };
        let rank = |(id, progress): (&NodeId, &Progress)| {
            let (matched, told) = (progress.match_index, self.health_of(now, *id));
            let has = told.map_or(matched, |it| it.applied.min(matched));
            let seen = if matched < node.log.base().index {
                Fitness::Unable
            } else if has < self.due_index().min(node.commit_index) {
                Fitness::Behind
            } else {
                Fitness::Fit
            };
            let ServerHealth { fitness, backlog_bytes, speed, space, .. } =
                told.unwrap_or_default();
            let room = space.map_or(u64::MAX, |(it, _)| it.free.saturating_sub(it.reserve));
            let tightness = ROOM_FOR_ANY_COMMAND.saturating_sub(room) / NEGLIGIBLE_SPACE;
            let speed = if speed.is_known { speed } else { self.speed(now) };
            let slowness = (speed.latency().as_micros() / LEAST_GAIN.as_micros() + 1).ilog2();
            let lacks = bytes_between(&node.log, matched, node.log.last_index());
            let work = lacks.saturating_add(backlog_bytes);
            (Reverse(fitness.min(seen)), tightness, slowness, work, *id)
        };
        let within = self.timers.longest_election();
        let can = |id| node.membership.voters.contains(&id) && self.has_answered(id, now, within);
        let (Reverse(fitness), .., id) =
            leadership.followers.iter().filter(|(id, _)| can(**id)).map(rank).min()?;
        (fitness > Fitness::Unable).then_some((id, fitness))
    }

    /// Returns whether the clients gain if this leader hands over now.
    pub(super) fn has_better_successor(&self, now: Duration) -> bool {
        let is_at_least = |least| self.successor(now).is_some_and(|(_, fitness)| fitness >= least);
        match self.fitness_if(now, self.is_machine_outrun(now)) {
            _ if self.cannot_serve(now) => is_at_least(Fitness::Drains),
            // Under a load that is too much for all, another leader would do no better.
            Fitness::Unable | Fitness::Drains | Fitness::Behind => {
                is_at_least(Fitness::ShortOfSpace)
            }
            Fitness::ShortOfSpace => {
                is_at_least(Fitness::Fit)
                    && self.headroom_of_majority(now).is_some_and(|it| it.bytes > 0)
            }
            Fitness::Fit if self.has_successor_with_more_space(now) => true,
            Fitness::Fit => {
                // The followers with the faster state machines may have the slower disks.
                let is_faster = |(id, _)| {
                    self.speed_of(now, id)
                        .is_some_and(|it| it.latency() < self.speed(now).latency())
                };
                self.leader_speed.is_too_slow()
                    && is_at_least(Fitness::Behind)
                    && self.successor(now).is_some_and(is_faster)
            }
        }
    }

    /// Returns whether this leader refuses large commands that its successor would accept. The successor needs twice the
    /// room, so that disks which fill up together cause no transfers.
    fn has_successor_with_more_space(&self, now: Duration) -> bool {
        let Some((own, _)) = self.space.filter(|_| self.is_tight_on_space()) else { return false };
        let Some((successor, Fitness::Fit)) = self.successor(now) else { return false };
        let wanted = 2 * own.free.saturating_sub(own.reserve) + NEGLIGIBLE_SPACE;
        self.headroom_of(now, successor).bytes >= wanted
            && self.headroom_of_majority(now).is_some_and(|it| it.bytes >= wanted)
    }

    /// Reports the space on the disk, as it was after the entries up to `applied` were applied.
    pub fn space_measured(&mut self, space: Space, applied: Index) {
        let Space { free, reserve } = space;
        match (self.is_short_of_space(), space.is_short()) {
            (false, true) => tracing::warn!(
                free,
                reserve,
                "the disk is nearly full; delete data, or enlarge the disk"
            ),
            (true, false) => {
                tracing::info!(free, reserve, "the disk has space again");
                self.next_snapshot = self.next_snapshot.min(self.last_housekeeping + PAUSE);
            }
            _ => {}
        }
        self.space = Some((space, applied));
    }

    pub(super) fn is_short_of_space(&self) -> bool {
        self.space.is_some_and(|(space, _)| space.is_short())
    }

    /// Returns whether the largest command would be refused, which happens a little above the reserve.
    pub(super) fn is_tight_on_space(&self) -> bool {
        self.space.is_some_and(|(space, _)| {
            space.free.saturating_sub(space.reserve) < ROOM_FOR_ANY_COMMAND
        })
    }

    /// Returns the space for the last snapshot, for the next one, which is longer by the log at most, and for the
    /// copy of the log that a compaction makes.
    pub fn needed_space(&self) -> u64 {
        2 * (self.metrics.snapshot_bytes + self.log_bytes)
    }

    /// Returns the space that the leader has for further commands, on its own disk and on those of a majority. So one
    /// full disk of three stops no client.
    fn headroom(&self, now: Duration) -> Option<Headroom> {
        let own = self.headroom_of(now, self.stepper.node().known_leader()?);
        Some(self.headroom_of_majority(now).filter(|it| it.bytes < own.bytes).unwrap_or(own))
    }

    fn headroom_of_majority(&self, now: Duration) -> Option<Headroom> {
        let node = self.stepper.node();
        let is_up = |id| {
            if self.leads() {
                self.has_answered(id, now, FRESH)
            } else {
                self.health_of(now, id).is_some()
            }
        };
        let answering = node.peers().filter(|id| is_up(*id));
        let all: BTreeMap<NodeId, Headroom> =
            answering.chain([node.id()]).map(|id| (id, self.headroom_of(now, id))).collect();
        let is_common = |least: &&Headroom| {
            node.membership
                .has_majority(|id| all.get(&id).is_some_and(|it| it.bytes >= least.bytes))
        };
        all.values().filter(is_common).max_by_key(|it| it.bytes).copied()
    }

    fn headroom_of(&self, now: Duration, server: NodeId) -> Headroom {
        let log = &self.stepper.node().log;
        let unlimited = (Space { free: u64::MAX, reserve: 0 }, log.last_index());
        let (space, applied) =
            self.health_of(now, server).and_then(|it| it.space).unwrap_or(unlimited);
        let since = COST * bytes_between(log, applied, log.last_index());
        Headroom {
            bytes: space.free.saturating_sub(space.reserve).saturating_sub(since),
            server,
            space,
        }
    }
}
