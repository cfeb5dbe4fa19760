//! The part of the event loop that monitors the other servers: health reports, consistency checks, new addresses, and
//! the status.

use std::time::{Duration, Instant};

use raft_core::{Entry, Index, Log, NodeId};

use super::EventLoop;
use crate::decisions::lifecycle::Fence;
use crate::decisions::monitor::{DIGEST_TIMEOUT, Monitor, consistency_check};
use crate::interface::handle::{Refusal, TICK};
use crate::messages::digest::{ComparisonId, Digest};
use crate::messages::server_health::SpeedHealth;
use crate::net::{By, DialContext};
use crate::storage::digest::digest;
use crate::threads::lock::Locked as _;
use crate::types::{
    Address, Alarm, MemberChange, NodeStatus, Overview, PeerStatus, Replication, Role,
    SnapshotView, log_bytes,
};

/// The time between two health reports.
const REPORT_INTERVAL: Duration = TICK;

/// The time for which a regular comparison waits for the end of snapshots, which read the whole state too.
const SNAPSHOT_PATIENCE: Duration = Duration::from_mins(1);

/// The bytes of entries that a subscriber reads from the log at a time.
const READ_AT_ONCE: u64 = 4 << 20;

impl EventLoop {
    /// Does what is due. This comes before the effects of the replica: a leader names the index of a comparison
    /// before it sends later entries, and a follower heeds it before it applies them.
    pub(super) fn monitor(&mut self) {
        let (shared, next_report) = (self.monitor.clone(), self.next_report);
        self.update(&mut shared.lock());
        if self.next_report != next_report {
            self.ticks.send_replace(self.refusal());
        }
    }

    fn update(&mut self, monitor: &mut Monitor) {
        let now = self.now();
        monitor.last_entry = self.replica.stepper().node().log.last();
        self.exchange_health(now, monitor);
        if std::mem::take(&mut monitor.wants_sync) {
            self.workers.machine.sync_anyway();
        }
        for (after, answer) in monitor.log_readers.drain(..) {
            // The send fails only if the subscriber no longer waits.
            let _ = answer.send(batch_after(&self.replica.stepper().node().log, after));
        }
        self.plan_regular_round(now, monitor);
        if let Some(round) = self.due_round(monitor) {
            (monitor.own.digest, monitor.is_urgent) = (Some((round, Digest::Pending)), true);
            self.round_began = now;
            self.workers.machine.view_for(round);
        }
        if std::mem::take(&mut monitor.is_urgent) || now >= self.next_report {
            self.report(now, monitor);
        }
        self.show_overview(monitor);
    }

    /// Draws the conclusions from the reports of the others, and sends its own.
    fn report(&mut self, now: Duration, monitor: &mut Monitor) {
        self.next_report = now + REPORT_INTERVAL;
        self.compare(monitor, now.saturating_sub(self.round_began));
        for server in self.replica.take_went_back() {
            monitor.stored_alarms.note_went_back(server);
        }
        monitor.announcements.retain(|id, _| !self.members.borrow().have_removed(*id));
        let node = self.replica.stepper().node();
        monitor.all_upgraded = monitor.program.is_some()
            && !node.membership.voters.is_empty()
            && node.peers().all(|id| monitor.announcements.get(&id) == monitor.program.as_ref());
        self.follow_moves(monitor);
        self.store_new_address(now, monitor);
        let DialContext { identity, refusals, .. } = &self.dial_context;
        let is_removed =
            refusals.is_removed() || self.fence.as_ref().is_some_and(Fence::is_removal);
        monitor.removed = is_removed.then_some(identity.node);
        monitor.own.copied_from = monitor.stored_alarms.copied_from;
        let health = self.replica.health(now);
        log_slowness(&monitor.own.health.replace(health).unwrap_or_default().speed, &health.speed);
        monitor.own.restores = self.replica.restores();
        for (_, peer) in self.peers.iter().filter(|(id, _)| monitor.wants_reports(**id)) {
            peer.link.send_report(monitor.own.clone());
        }
    }

    /// Passes the free space and the health of other servers to the replica, and its conclusions to the monitor.
    fn exchange_health(&mut self, now: Duration, monitor: &mut Monitor) {
        for (from, health) in std::mem::take(&mut monitor.peer_health) {
            self.replica.note_health(now, from, health);
        }
        let measured = monitor.measured.take();
        if let Some((space, applied)) = measured {
            self.replica.space_measured(space, applied);
        }
        let applied = self.replica.stepper().node().last_applied;
        self.replica.note_restore(self.workers.snapshots.progress.beyond(applied));
        monitor.own.applied = applied;
        monitor.is_urgent |= monitor
            .own
            .health
            .as_ref()
            .is_none_or(|it| it.urgent() != self.replica.urgent_health(now))
            || monitor.has_caught_up != self.replica.has_caught_up()
            || monitor.leads != self.replica.leads();
        if measured.is_some() || monitor.is_urgent || now >= self.next_report {
            self.replica.publish(now, monitor);
            self.workers.snapshots.set_needed_rate(self.replica.needed_snapshot_rate(now));
        }
    }

    fn show_overview(&self, monitor: &Monitor) {
        let node = self.replica.stepper().node();
        let is_removed = monitor.removed.is_some() || self.members.borrow().have_removed(node.id());
        let restore = self.replica.restore_progress();
        let mut new =
            Overview { is_removed, restore, differs: self.replica.differs(), ..Overview::of(node) };
        if let Some(fence) = &self.fence {
            (new.role, new.leader, new.is_fenced) = (Role::Follower, None, fence.needs_operator());
        }
        new.all_upgraded = monitor.all_upgraded;
        self.overview.send_if_modified(|shown| {
            let is_news = *shown != new;
            *shown = new;
            is_news
        });
    }

    /// Withdraws the claim to leadership from all that outlives the node: the watch, the handles and the metrics.
    pub(super) fn show_stopped(&self) {
        self.replica.metrics.publish_stopped();
        self.monitor.lock().leads = false;
        self.overview.send_modify(|shown| (shown.role, shown.leader) = (Role::Follower, None));
    }

    /// Asks for a comparison if a regular one is due. The longer the state takes to read, the rarer they are.
    fn plan_regular_round(&mut self, now: Duration, monitor: &mut Monitor) {
        if matches!(monitor.own.digest, Some((_, Digest::Pending))) {
            let reading = now.saturating_sub(self.round_began);
            self.next_round = now + consistency_check::pause_after(reading);
        } else if !self.replica.leads() || self.regular_round_is_due(now) {
            monitor.wants_comparison |= self.replica.leads() && monitor.compares_regularly;
            self.next_round =
                self.next_round.max(now + consistency_check::pause_after(Duration::ZERO));
        }
    }

    fn regular_round_is_due(&self, now: Duration) -> bool {
        now >= self.next_round
            && (!self.replica.anyone_takes_snapshot(now)
                || now >= self.next_round + SNAPSHOT_PATIENCE)
    }

    /// Returns the comparison that begins now, if one does.
    fn due_round(&self, monitor: &mut Monitor) -> Option<ComparisonId> {
        let node = self.replica.stepper().node();
        if node.is_leader() {
            let is_busy = matches!(monitor.own.digest, Some((_, Digest::Pending)));
            let begins = !is_busy && std::mem::take(&mut monitor.wants_comparison);
            return begins
                .then(|| ComparisonId { index: node.log.last_index(), id: rand::random() });
        }
        if std::mem::take(&mut monitor.wants_comparison) {
            // An earlier result must not pass for the one that was asked for.
            (monitor.own.digest, monitor.comparison) = (None, None);
        }
        let (round, _) = monitor.report(node.known_leader()?)?.digest?;
        monitor.own.digest.is_none_or(|(own, _)| own != round).then_some(round)
    }

    fn compare(&mut self, monitor: &mut Monitor, age: Duration) {
        if age >= DIGEST_TIMEOUT
            && let Some(round) = self.workers.machine.give_up_view()
        {
            monitor.digested(round, Digest::Missing, None);
        }
        let node = self.replica.stepper().node();
        monitor.compare(node.id(), &node.membership, age);
        self.replica.set_verdict(
            monitor
                .stored_alarms
                .differing
                .get(&node.id())
                .filter(|_| !monitor.tolerates_divergence),
        );
    }

    /// Computes the digest of a view on a new thread, which ends early if another comparison begins.
    pub(super) fn digest(&self, round: ComparisonId, view: Option<Box<dyn SnapshotView>>) {
        let (monitor, rate) = (self.monitor.clone(), self.snapshot_rate);
        let thread = view.map(|view| {
            self.workers.supervisor.thread("raft-digest", move || {
                let digest = digest(&*view, rate, &|| monitor.lock().awaits(round));
                let order = (digest != Digest::Missing).then(|| view.order());
                monitor.lock().digested(round, digest, order);
            })
        });
        if !matches!(thread, Some(Ok(()))) {
            self.monitor.lock().digested(round, Digest::Missing, None);
        }
    }

    /// Tells the diallers where else to look for their servers, and notes who was found elsewhere.
    fn follow_moves(&mut self, monitor: &mut Monitor) {
        let members = self.members.borrow();
        let reached_by_others = |id: NodeId| {
            self.peers.keys().find_map(|other| monitor.report(*other)?.reached.get(&id).cloned())
        };
        for (id, peer) in &self.peers {
            let mut others = vec![monitor.suggested.get(id).cloned()];
            // An address in the log cannot be changed without a majority. One in the file can, and is obeyed.
            let is_configured = self.contacts.is_none() && self.founders.contains_key(id);
            if members.address(*id).is_some() || !is_configured {
                others.extend([
                    self.known_peers.address(*id),
                    self.decisions.borrow().found_elsewhere(*id).cloned(),
                    self.founders.get(id).cloned(),
                    reached_by_others(*id),
                ]);
            }
            others.retain(Option::is_some);
            others.dedup();
            *peer.dialler.fallbacks.offered.locked() = others.into_iter().flatten().collect();
        }
        let own = self.dial_context.identity.node;
        self.replica.reached_at = reached_by_others(own);
        let own =
            reached_by_others(own).map(|peer| (own, peer, monitor.own.client_address.clone()));
        let reached = || {
            self.peers.iter().filter_map(|(id, peer)| {
                Some((*id, peer.dialler.fallbacks.taken.locked().clone()?))
            })
        };
        let client = |id| monitor.report(id)?.client_address.clone();
        let moved = reached().map(|(id, peer)| (id, peer, client(id))).chain(own);
        monitor.moved = moved
            .filter_map(|(id, peer, client)| Some((id, Address { peer, client: client? })))
            .collect();
        monitor.own.reached = reached().collect();
    }

    /// Writes the address of one member into the log, if this server leads and that member has moved: it names another
    /// address than the log, and is reached only there.
    fn store_new_address(&mut self, now: Duration, monitor: &Monitor) {
        if !self.replica.leads() || self.next_move.is_none_or(|time| now < time) {
            return;
        }
        let DialContext { identity, address: own, .. } = &self.dial_context;
        let others = monitor.own.reached.iter();
        let others = others.filter(|(id, at)| self.known_peers.address(**id).as_ref() == Some(at));
        let reports = self.peers.keys().filter_map(|id| monitor.report(*id));
        let itself = reports.filter_map(|report| report.reached.get_key_value(&identity.node));
        let change =
            others.chain(itself.filter(|(_, at)| *at == own)).find_map(|(&server, peer)| {
                let stored =
                    self.members.borrow().address(server).filter(|it| it.peer != *peer)?.clone();
                Some(MemberChange::Add {
                    server,
                    address: Address { peer: peer.clone(), ..stored },
                })
            });
        if let Some(change) = change {
            self.next_move = Some(now + self.replica.timing().election_max);
            // Nobody waits for the outcome. If it fails, the member still counts as moved.
            self.replica.change_member(now, change);
        }
    }

    /// Returns why another server refuses this one, unless some server accepts it.
    fn refusal(&self) -> Option<Refusal> {
        let reason = |id: &NodeId| self.dial_context.refusals.lately(*id, By::Them, Instant::now());
        let reasons: Vec<String> = self.peers.keys().filter_map(reason).collect();
        let refusal = Refusal {
            reason: reasons.first()?.clone(),
            is_final: reasons.len() == self.peers.len() && !self.lifecycle.may_be_outdated(),
        };
        self.peers.values().all(|peer| peer.link.fails()).then_some(refusal)
    }

    /// Returns the status, and leaves its alarms in the monitor.
    pub(super) fn status(&self) -> NodeStatus {
        let mut status = self.replica.status(self.now());
        if self.fence.is_some() {
            (status.role, status.leader) = ("follower", None);
        }
        let of_lifecycle = self.lifecycle.alarms();
        let mut monitor = self.monitor.lock();
        let due = self.replica.due_index().min(status.commit_index);
        let mut alarms = Vec::from_iter(monitor.stored_alarms.differing.clone());
        alarms.extend(monitor.reordered.clone());
        alarms
            .extend(monitor.moved.iter().map(|(id, address)| (*id, Alarm::Moved(address.clone()))));
        alarms.extend(self.shortages(&monitor));
        alarms.extend(self.replica.speed_alarms(self.now()));
        let own = self.dial_context.identity.node;
        alarms.extend(self.snapshot_failure.clone().map(|why| (own, Alarm::SnapshotFailed(why))));
        let damage = self.replica.snapshot_damage(self.now());
        alarms.extend(damage.map(|what| (own, Alarm::SnapshotDamaged(what))));
        alarms.extend(monitor.disk_damage().map(|what| (own, Alarm::DiskDamaged(what))));
        for (&id, peer) in &mut status.peers {
            if monitor.stored_alarms.went_back(id) {
                alarms.push((id, Alarm::WentBack));
            }
            alarms.extend(self.add_refusals(&monitor, id, peer).map(|alarm| (id, alarm)));
            let failing =
                self.peers.get(&id).filter(|it| it.link.fails() && peer.refuses.is_none());
            alarms.extend(failing.map(|it| (id, Alarm::NotReached(it.address.clone()))));
            peer.receives_snapshot =
                self.peers.get(&id).is_some_and(|link| link.snapshot.is_receiving());
            let has_state =
                monitor.has_applied(id, due) && !monitor.stored_alarms.differing.contains_key(&id);
            peer.replication = peer.replication.map(|by_answers| match by_answers {
                _ if peer.refused.is_some() || peer.refuses.is_some() => Replication::Refused,
                _ if peer.receives_snapshot => Replication::Snapshot,
                Replication::Current if !monitor.is_connected(id) => Replication::Silent,
                Replication::Current if !has_state => Replication::Behind,
                by_answers => by_answers,
            });
        }
        alarms.extend(of_lifecycle);
        monitor.alarms = alarms;
        status
    }

    /// Returns the members that lack space or will soon, whose state machines do not keep up, or whose logs are full.
    fn shortages(&self, monitor: &Monitor) -> Vec<(NodeId, Alarm)> {
        let low = monitor.spaces.iter().filter(|(_, space)| space.free / 2 <= space.reserve);
        let is_slow = |id: &&NodeId| self.replica.refuses_entries_at(self.now(), **id);
        let slow = self.peers.keys().filter(is_slow).map(|id| (*id, Alarm::Slow));
        let servers = self.peers.keys().copied().chain([self.dial_context.identity.node]);
        let full = servers.filter(|id| self.replica.log_is_full_at(self.now(), *id));
        let low = low.map(|(id, space)| (*id, Alarm::LowSpace(*space)));
        low.chain(slow).chain(full.map(|id| (id, Alarm::LogFull))).collect()
    }

    /// Adds the refusals to the status of a member. A server with its id is not that member if the member is
    /// connected meanwhile, or if it has other data and another address.
    fn add_refusals(&self, monitor: &Monitor, id: NodeId, peer: &mut PeerStatus) -> Option<Alarm> {
        let (refusals, now) = (&self.dial_context.refusals, Instant::now());
        peer.refuses = refusals.lately(id, By::Them, now);
        let (reason, origin) = (refusals.lately(id, By::Us, now)?, refusals.origin(id)?);
        let works = monitor.is_connected(id) && peer.replication != Some(Replication::Silent);
        let has_its_data = self.known_peers.disk(id) == Some(origin.disk);
        let addresses =
            [self.peers.get(&id).map(|peer| peer.address.clone()), self.known_peers.address(id)];
        let has_its_address = addresses.iter().flatten().any(|address| *address == origin.address);
        if !has_its_data && (works || !has_its_address) {
            return Some(Alarm::Stranger { origin: origin.to_string(), reason });
        }
        peer.refused = Some(reason);
        Some(Alarm::Refused(origin.to_string()))
    }
}

/// Returns the next entries after an index, or none if they are compacted.
fn batch_after(log: &Log, after: Index) -> Vec<Entry> {
    let rest =
        if after < log.base().index { &[] } else { log.entries_from(after.next(), usize::MAX) };
    let mut bytes = 0;
    let fits = |entry: &&[Entry]| {
        bytes += log_bytes(entry);
        bytes <= READ_AT_ONCE
    };
    rest.chunks(1).take_while(fits).flatten().cloned().collect()
}

/// Logs the alarms about this server's speed when they begin.
fn log_slowness(former: &SpeedHealth, speed: &SpeedHealth) {
    if let (None, Some(time)) = (former.disk.alarm, speed.disk.alarm) {
        tracing::warn!("{}", Alarm::SlowDisk(time));
    }
    if let (None, Some(time)) = (former.machine.alarm, speed.machine.alarm) {
        tracing::warn!("{}", Alarm::SlowStateMachine(time));
    }
}
