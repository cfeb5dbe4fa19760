//! When and where faults strike.

use std::time::{Duration, Instant};

use itertools::Itertools as _;
use rand::RngExt as _;
use rand::seq::IteratorRandom as _;

use super::Cluster;
use crate::faults::Fault;
use crate::feature::{Feature, Kind};
use crate::protocol::Request;
use crate::violation::Checked;

/// A command of several fragments, which needs more disk space than the workload's.
const LARGE_COMMAND: usize = 700 << 10;

impl Cluster<'_> {
    /// Schedules up to three different faults for the next moments. Together they may stop the cluster for a while.
    pub(crate) fn schedule_faults(&mut self) -> Checked {
        self.calm()?;
        let faults = self.shared.features.iter().copied().filter(|it| it.kind() == Kind::Fault);
        let count = self.random.random_range(1..=3);
        for feature in faults.sample(&mut self.random, count) {
            let delay = Duration::from_millis(self.random.random_range(0..500));
            self.scheduled.push((Instant::now() + delay, feature));
        }
        Ok(())
    }

    /// Waits until all scheduled faults have come and gone.
    pub(crate) fn calm(&mut self) -> Checked {
        self.wait_until("the end of the faults", |it| {
            it.scheduled.is_empty() && it.active.is_empty()
        })
    }

    /// Holds one fault at one server, until it has had an effect and the others have served clients in spite of it.
    pub(crate) fn tolerate(&mut self, feature: Feature) -> Checked {
        let victim =
            if self.random.random_ratio(2, 3) { self.leader()?.0 } else { self.any_server() };
        self.servers[victim].failure = None;
        self.begin_fault(feature, victim, None)?;
        if matches!(feature, Feature::NoDescriptors | Feature::FullDisk | Feature::CrashAtFsync) {
            // A snapshot needs new files.
            let _ = self.servers[victim].ask(&Request::Snapshot);
        }
        self.wait_for(&format!("an effect of {feature}"), |it| {
            let server = &mut it.servers[victim];
            let has_struck = it.active[0].1.has_struck(server, &it.network)?;
            // A server must not go on after a failed fsync.
            Ok((server.failure.is_some() || has_struck && feature != Feature::FailingDisk)
                .then_some(()))
        })?;
        // A leader without descriptors keeps its peers, and raftd's clients need a new connection to it.
        let blocks_clients = feature == Feature::NoDescriptors && !self.target.is_service();
        if feature != Feature::KillAll && !blocks_clients {
            self.await_writes(20)?;
            self.wait_until(&format!("a large command in spite of {feature}"), |it| {
                let other = it.any_voter_except(&[victim]);
                it.servers[other].ask(&Request::Padding(LARGE_COMMAND)).is_ok()
            })?;
        }
        self.end_faults(|_, _| true)?;
        self.await_snapshot(victim)
    }

    pub(super) fn advance_faults(&mut self) -> Checked {
        let now = Instant::now();
        self.end_faults(|end, _| end.is_some_and(|it| it <= now))?;
        for (_, feature) in self.scheduled.extract_if(.., |it| it.0 <= now).collect_vec() {
            let (victim, length) = (self.any_server(), self.random.random_range(50..900));
            self.begin_fault(feature, victim, Some(now + Duration::from_millis(length)))?;
        }
        Ok(())
    }

    fn begin_fault(&mut self, feature: Feature, victim: usize, end: Option<Instant>) -> Checked {
        self.suspects.insert(feature);
        let victims =
            if feature == Feature::KillAll { 0..self.servers.len() } else { victim..victim + 1 };
        for at in victims {
            let mut peers = self.servers.iter().map(|it| it.settings.host).collect_vec();
            peers.remove(at);
            let fault = Fault::begin(
                feature,
                end.is_none(),
                &mut self.servers[at],
                &peers,
                &self.network,
                &mut self.random,
            )?;
            self.active.push((end, fault));
        }
        Ok(())
    }

    pub(super) fn end_faults(
        &mut self,
        is_due: impl Fn(Option<Instant>, &Fault) -> bool,
    ) -> Checked {
        for (_, mut fault) in self.active.extract_if(.., |it| is_due(it.0, &it.1)) {
            let server = self.servers.iter_mut().find(|it| it.name == fault.victim);
            let server = server.expect("a server's faults end when it retires");
            if fault.has_struck(server, &self.network)? {
                self.shared.journal.count(fault.feature);
            }
            fault.end(server, &self.network)?;
        }
        Ok(())
    }
}
