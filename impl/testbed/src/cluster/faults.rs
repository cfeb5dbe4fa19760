//! A flipped bit in the log of a server, a damaged snapshot, a disk that goes back, and the checks of each
//! server by itself after all faults have ended.

use raft_core::NodeId;
use raft_node_core::storage::snapshot_store::SnapshotName;
use raft_node_core::storage::{ACKNOWLEDGED_FILE, LOG_FILES, SNAPSHOT_DIRECTORY};
use rand::RngExt;
use rand::seq::IndexedRandom as _;

use super::Cluster;
use super::checks::Checks;
use super::host::{Host, Survives};
use super::network::place;
use crate::application::Application;
use crate::disk::{Disk, Moment};
use crate::failure::Failure;
use crate::server::open_log;

impl<A: Application> Cluster<A> {
    /// Kills a server, flips a bit in a copy of its log, and opens the copy like a start would. The
    /// start must fail, or have the same state. Does nothing if a transaction is on its way to the
    /// disk, because a flipped bit could then look like the end of an incomplete transaction.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn flip_bit(&mut self, id: NodeId) -> Result<(), Failure> {
        let host = &self.hosts[place(id)];
        if host.running.is_none() || host.volatile.committing > 0 {
            return Ok(());
        }
        self.crash(id, Survives::All)?;
        let names = [LOG_FILES[0], LOG_FILES[1], ACKNOWLEDGED_FILE];
        let name = names.choose(&mut self.random).copied().unwrap_or(ACKNOWLEDGED_FILE);
        let host = &self.hosts[place(id)];
        let disk = host.disk.moment().after_kill();
        let file = disk.root().directory("node")?.open(name)?;
        let mut bytes = vec![0; usize::try_from(file.len()?)?];
        file.read(0, &mut bytes)?;
        // Most of a file may be empty space for later records.
        let used: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at] != 0).collect();
        let Some(at) = used.choose(&mut self.random).copied() else { return Ok(()) };
        let flipped = bytes[at] ^ (1 << self.random.random_range(0..8));
        file.write(at as u64, &[flipped])?;
        drop(file);
        if let Ok((_, state)) = open_log(&disk, &host.setup)
            && state != host.left
        {
            let what = format!(
                "{id} starts with {state:?} after a bit at {at} of {name} flipped; it was {:?}",
                host.left
            );
            self.checks().complain("disk-is-fact", what);
        }
        Ok(())
    }

    /// Flips a bit in each snapshot of a running server, truncates it, or removes it. Spares one that the server still
    /// has to restore. Returns the number of damaged files. The server cannot restart before it has replaced them.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    #[doc(hidden)]
    pub fn damage_snapshots(&mut self, id: NodeId) -> Result<usize, Failure> {
        let Some(running) = self.running(id) else { return Ok(0) };
        let applied = running.replica.stepper().node().last_applied;
        let directory =
            self.host(id).disk.root().directory("node")?.directory(SNAPSHOT_DIRECTORY)?;
        let mut names = directory.list()?;
        names.retain(|it| {
            it.parse().is_ok_and(|it: SnapshotName| it.last_included.index <= applied)
        });
        for name in &names {
            let file = directory.open(name)?;
            let length = file.len()?;
            let (at, mut byte) = (self.random.random_range(0..length.max(1)), [0]);
            match self.random.random_range(0..4) {
                0 | 1 if at < length => {
                    file.read(at, &mut byte)?;
                    file.write(at, &[byte[0] ^ 1 << self.random.random_range(0..8)])?;
                }
                2 => file.set_len(at)?,
                _ => directory.remove(name)?,
            }
            file.sync_data()?;
        }
        directory.sync()?;
        Ok(names.len())
    }

    /// Kills a server, and puts its disk back to an earlier moment. Raft does not allow for this: if an election
    /// comes before the server has caught up, properties can break.
    ///
    /// # Errors
    ///
    /// Fails if the simulation itself fails.
    pub fn put_disk_back(&mut self, id: NodeId, copy: &Moment) -> Result<(), Failure> {
        self.crash(id, Survives::All)?;
        let host = &mut self.hosts[place(id)];
        host.disk = copy.after_kill();
        host.left = open_log(&copy.after_kill(), &host.setup)?.1;
        host.durable = host.left.clone();
        Ok(())
    }

    /// Starts a server from a disk that an operator has recovered or restored, and judges the run anew from that state on.
    /// All servers with a part of the former history have to be down, and stay so.
    ///
    /// # Errors
    ///
    /// The server does not start.
    #[doc(hidden)]
    pub fn begin_new_history(&mut self, id: NodeId, disk: Disk) -> Result<(), Failure> {
        let host = &mut self.hosts[place(id)];
        host.disk = disk;
        // The first start may change the log, so the second one is the one that is checked.
        host.start(&mut self.application, self.now, self.random.random(), self.checks.clone())?;
        let first = host.running.take().ok_or("the server has not started")?;
        (host.left, host.durable) = (first.state.clone(), first.state.clone());
        *self.checks() = Checks::resumed(first.replica.stepper().node());
        drop(first);
        self.start(id)
    }

    /// Returns whether a client waits for the replica of a server that is up.
    pub fn owes_answers(&self) -> bool {
        self.hosts.iter().any(Host::owes_answers)
    }

    /// Compares each server's state machine with the state after the entries that it has applied.
    pub fn check_states(&self) {
        for what in self.hosts.iter().filter_map(|host| host.compare_state().err()) {
            self.checks().complain("state-machine-safety", what);
        }
    }

    /// Checks that servers draw a new election timeout each time (paper, section 5.2).
    pub fn check_timeouts(&self) {
        for what in self.hosts.iter().filter_map(|host| host.timeouts_vary().err()) {
            self.checks().complain("timeouts-vary", what);
        }
    }
}
