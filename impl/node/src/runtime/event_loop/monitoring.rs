//! The part of the event loop that runs the [monitor](raft_node_core::decisions::monitor), and shows the status.

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use raft_node_core::decisions::monitor::MonitorEffect;
use raft_node_core::decisions::replica::consensus::Consensus as _;
use raft_node_core::messages::digest::{ComparisonId, Digest};
use raft_node_core::metrics::publish_alarms;
use raft_node_core::storage::digest::paced_digest;
use raft_node_core::storage::rate_limit::RateLimit;
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::{NodeStatus, Role, SnapshotView};

use super::EventLoop;
use crate::interface::handle::Refusal;
use crate::net::By;

/// The time between two updates of the alarms' gauges, and of the series that have not changed.
const ALARM_INTERVAL: Duration = Duration::from_secs(1);

impl EventLoop {
    /// Advances the monitor, and executes its effects.
    pub(super) fn monitor(&mut self, now: Duration) {
        let applied = self.replica.last_applied();
        self.replica.note_restore(now, self.workers.snapshots.progress.beyond(applied));
        let mut monitor = self.lifecycle.monitor.lock();
        let effects = monitor.advance(now, &mut self.replica, |replica| self.peers.links(replica));
        let overview = monitor.overview(&self.replica, &self.members.borrow());
        drop(monitor);
        self.overview.send_if_modified(|shown| std::mem::replace(shown, overview) != *shown);
        for effect in effects {
            match effect {
                MonitorEffect::Digest(round) => {
                    self.replica.digest_requested();
                    self.workers.machine.view_for(round);
                }
                MonitorEffect::GiveUpDigest => {
                    if let Some(round) = self.workers.machine.give_up_view() {
                        self.digest(round, None);
                    }
                }
                MonitorEffect::SyncState => self.workers.machine.sync_anyway(),
                MonitorEffect::Report(receivers, report) => {
                    for peer in receivers.iter().filter_map(|id| self.peers.all.get(id)) {
                        peer.link.send_report((*report).clone());
                    }
                    self.tick(now);
                }
            }
        }
    }

    /// Does the work that follows each health report.
    fn tick(&mut self, now: Duration) {
        self.workers.snapshots.set_needed_rate(self.replica.needed_snapshot_rate(now));
        self.idle_rate.store(self.replica.idle_rate().unwrap_or(0), Relaxed);
        self.exchange_commit_ages(now);
        self.peers.forget_removed();
        self.peers.offer_fallbacks();
        self.ticks.send_replace(self.refusal());
        if cfg!(feature = "metrics") && now >= self.next_alarms {
            self.next_alarms = now + ALARM_INTERVAL;
            self.status();
            self.replica.metrics.keep_alive();
            self.peers.all.values().for_each(|peer| peer.link.keep_metrics_alive());
        }
    }

    /// At the start, this server's own ages are those in its file.
    fn exchange_commit_ages(&mut self, now: Duration) {
        if self.has_sessions {
            let mut monitor = self.lifecycle.monitor.lock();
            let heard = monitor.peers.reports().chain([&monitor.own]).map(|it| &it.commit_ages);
            monitor.own.commit_ages = self.router.exchange_ages(&self.replica, now, heard);
        }
    }

    /// Withdraws the claim to leadership from all that outlives the node: the watch, the handles and the metrics.
    pub(super) fn show_stopped(&self) {
        self.replica.metrics.publish_stopped();
        self.lifecycle.monitor.lock().summary.leads = false;
        self.overview.send_modify(|shown| (shown.role, shown.leader) = (Role::Follower, None));
    }

    /// Computes the digest of a view on a new thread, which ends early if another consistency check begins.
    pub(super) fn digest(&mut self, round: ComparisonId, view: Option<Box<dyn SnapshotView>>) {
        self.replica.digest_captured(self.now(), view.is_some());
        let (monitor, rate) = (self.lifecycle.monitor.clone(), self.replica.bounds().snapshot_rate);
        let limit = RateLimit::at_least(rate, self.idle_rate.clone());
        let thread = view.map(|view| {
            self.workers.supervisor.thread("raft-digest", move || {
                let digest =
                    paced_digest(&*view, limit, &|| monitor.lock().consistency.awaits(round));
                let order = (digest != Digest::Missing).then(|| view.order());
                monitor.lock().digested(round, digest, order);
            })
        });
        if !matches!(thread, Some(Ok(()))) {
            self.lifecycle.monitor.lock().digested(round, Digest::Missing, None);
        }
    }

    /// Returns why another server refuses this one, unless some server accepts it.
    fn refusal(&self) -> Option<Refusal> {
        let (refusals, now) = (&self.peers.dial.refusals, Instant::now());
        let mut peers = self.peers.all.keys();
        let refusal = Refusal {
            reason: peers.clone().find_map(|id| refusals.at_address_of(*id, now))?,
            // An address may lead to the right server in a moment.
            is_final: peers.all(|id| refusals.lately(*id, By::Them, now).is_some()),
        };
        self.peers.all.values().all(|peer| peer.link.fails()).then_some(refusal)
    }

    /// Returns the status, and publishes the alarms.
    pub(super) fn status(&self) -> NodeStatus {
        let (own, links) = (self.replica.id(), self.peers.links(&self.replica));
        let (status, mut alarms) =
            self.lifecycle.monitor.lock().status(self.now(), &self.replica, &links);
        alarms.extend(self.lifecycle.alarms());
        alarms.extend(self.router.alarm(self.now()).map(|alarm| (own, alarm)));
        let source = self.hooks.locked().alarm_source.clone();
        alarms.extend(source.iter().flat_map(|source| source()).map(|alarm| (own, alarm)));
        publish_alarms(own, &alarms);
        self.hooks.locked().alarms = alarms;
        status
    }
}
