//! Runs each server's monitor: health reports, consistency checks and alarms. Also has the troubles that those reveal.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{Index, NodeId};
use raft_node_core::decisions::lifecycle::{Fence, Participation};
use raft_node_core::decisions::monitor::{ComparisonId, Link, Links, Monitor, MonitorEffect};
use raft_node_core::messages::digest::Digest;
use raft_node_core::{Alarm, Space};

use super::Cluster;
use super::network::place;
use crate::application::Application;
use crate::failure::Failure;
use crate::server::Running;

const RESERVE: u64 = 1 << 20;

/// The monitor of a process, and what its host has told it.
#[derive(Default)]
pub(super) struct Monitoring {
    pub(super) monitor: Monitor,
    connected: BTreeSet<NodeId>,
    /// The consistency check whose index the state has not reached yet.
    awaited: Option<ComparisonId>,
}

impl Monitoring {
    /// Starts the monitor of a new process. The stored alarms of the former process survive.
    pub(super) fn restart<M>(&mut self, running: &Running<M>, seed: u64) {
        let (node, stored) =
            (running.replica.stepper().node(), self.monitor.stored_alarms().clone());
        *self = Monitoring {
            monitor: Monitor::new(node, seed, Duration::ZERO, stored),
            ..Self::default()
        };
    }

    /// Returns how many entries from `first` on may be applied before the state is needed for a digest.
    pub(super) fn entries_before_digest(&self, first: Index) -> usize {
        let ahead = self.awaited.filter(|round| round.index >= first);
        ahead
            .and_then(|round| round.index.since(first.prev()).try_into().ok())
            .unwrap_or(usize::MAX)
    }

    /// Reports the digest of a state that has reached the awaited index, and none for one that has passed it.
    fn digest_if_due<M>(&mut self, running: &Running<M>) -> Result<(), Failure> {
        let applied = running.replica.stepper().node().last_applied;
        let Some(round) = self.awaited.take_if(|round| round.index <= applied) else {
            return Ok(());
        };
        if round.index < applied {
            self.monitor.digested(round, Digest::Missing, None);
        } else {
            let view = running.view()?;
            let digest = raft_node_core::storage::digest::digest(&*view);
            self.monitor.digested(round, digest, Some(view.order()));
        }
        Ok(())
    }
}

impl<A: Application> Cluster<A> {
    /// Fills a server's disk, or gives it space again. The reserve that is left takes the writes of the log and of the
    /// state machine, and no snapshot.
    pub fn set_disk_full(&mut self, id: NodeId, full: bool) {
        self.set_free_space(id, full.then_some(RESERVE));
    }

    /// Keeps this many bytes free on a server's disk, whatever it writes. None stands for a disk without limit.
    pub fn set_free_space(&mut self, id: NodeId, bytes: Option<u64>) {
        self.hosts[place(id)].troubles.free_space = bytes;
    }

    /// Makes a server's state machine stall in its next task, or lets it go on.
    pub fn set_machine_stalls(&mut self, id: NodeId, stalls: bool) {
        let host = &mut self.hosts[place(id)];
        host.troubles.machine_stalls = stalls;
        if let Some(event) = host.stalled.take_if(|_| !stalls) {
            self.events.push(self.now, event);
        }
    }

    /// Makes all servers run regular consistency checks, also after a restart.
    #[doc(hidden)]
    pub fn compare_states_regularly(&mut self) {
        self.compares_states = true;
    }

    /// Gives a running server a decision of its lifecycle. A restart lifts it.
    #[doc(hidden)]
    pub fn set_participation(&mut self, id: NodeId, it: Participation, fence: Option<Fence>) {
        if let Some(running) = &mut self.hosts[place(id)].running {
            running.replica.set_participation(it, fence);
        }
    }

    /// Returns the active alarms of a server, or none if it is down.
    #[doc(hidden)]
    pub fn alarms(&self, id: NodeId) -> Vec<(NodeId, Alarm)> {
        let (host, Some(running)) = (self.host(id), self.running(id)) else { return Vec::new() };
        host.monitoring.monitor.status(host.clock(self.now), &running.replica, &self.links(id)).1
    }

    fn has_connection(&self, from: NodeId, to: NodeId) -> bool {
        from != to && self.is_up(from) && self.is_up(to) && self.network.connects(from, to)
    }

    fn links(&self, id: NodeId) -> Links {
        let link = |to: NodeId| {
            let fails = !self.has_connection(id, to);
            (to, Link { address: Some(to.to_string()), fails, ..Link::default() })
        };
        let peers = self.running(id).into_iter().flat_map(|it| it.replica.stepper().node().peers());
        Links { peers: peers.filter(|to| to.0 <= self.options.servers).map(link).collect() }
    }

    /// Tells a server's monitor whether another server is connected to it.
    fn follow_connection(&mut self, from: NodeId, to: NodeId) -> bool {
        let is_open = self.has_connection(from, to);
        let Monitoring { monitor, connected, .. } = &mut self.hosts[place(to)].monitoring;
        if is_open && connected.insert(from) {
            monitor.set_connected(from, true);
        } else if !is_open && connected.remove(&from) {
            monitor.set_connected(from, false);
        }
        is_open
    }

    /// Lets a server measure its disk, advances its monitor, and executes the monitor's effects.
    pub(super) fn monitor(&mut self, id: NodeId) -> Result<(), Failure> {
        for other in self.ids() {
            self.follow_connection(other, id);
        }
        let host = &mut self.hosts[place(id)];
        let clock = host.clock(self.now);
        let Some(running) = &mut host.running else { return Ok(()) };
        let free = host.troubles.free_space.unwrap_or(RESERVE + (1 << 40));
        let applied = running.replica.stepper().node().last_applied;
        running.snapshots.allow(free.saturating_sub(RESERVE));
        running.replica.space_measured(Space { free, reserve: RESERVE }, applied);
        host.monitoring.digest_if_due(running)?;
        let Monitoring { monitor, connected, awaited } = &mut host.monitoring;
        if self.compares_states {
            monitor.compare_regularly();
        }
        let link = |to: &NodeId| (*to, Link { address: Some(String::new()), ..Link::default() });
        let links = |_: &_| Links { peers: connected.iter().map(link).collect() };
        let mut reports = None;
        for effect in monitor.advance(clock, &mut running.replica, links) {
            match effect {
                MonitorEffect::Report(receivers, report) => reports = Some((receivers, report)),
                MonitorEffect::Digest(round) => *awaited = Some(round),
                MonitorEffect::GiveUpDigest => {
                    awaited.take().inspect(|round| monitor.digested(*round, Digest::Missing, None));
                }
                MonitorEffect::SyncState => running.sync_machine()?,
            }
        }
        let Some((receivers, report)) = reports else { return Ok(()) };
        for to in receivers {
            if self.follow_connection(id, to) && !self.host(to).paused {
                self.hosts[place(to)].monitoring.monitor.receive_report(id, (*report).clone());
            }
        }
        Ok(())
    }
}
