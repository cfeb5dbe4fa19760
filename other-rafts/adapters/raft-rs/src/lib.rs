//! The crate `raft` (raft-rs) as a driver: a host in memory, and the flags that say what it does.

mod clients;
mod clock;
mod disk;
mod host;
mod jobs;
mod words;

use std::num::NonZeroU16;

use raft::{Config, ReadOnlyOption};
use raft_driver::{About, Offers, Timing};

pub use disk::Disk;
pub use host::Host;

/// Runs servers of the `raft` crate for `raftcheck check --driver`.
#[derive(Clone, Debug, Default, clap::Parser)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub struct RaftRs {
    /// A server asks whether it would get votes before it enters a new term.
    #[arg(long)]
    pub pre_vote: bool,
    /// A leader steps down if it hears no majority.
    #[arg(long)]
    pub check_quorum: bool,
    /// The priorities of the servers in elections, such as 1,2,3.
    #[arg(long, value_delimiter = ',')]
    pub priorities: Vec<i64>,
    /// How many appends may be under way to a follower; 1 by default.
    #[arg(long)]
    pub window: Option<NonZeroU16>,
    /// The term in which servers start.
    #[arg(long, default_value_t)]
    pub first_term: u8,
    /// Servers take the snapshots that the bounds allow.
    #[arg(long)]
    pub snapshots: bool,
    /// The most bytes of an append, of a leader's uncommitted commands, and of the committed entries of a Ready.
    #[arg(long)]
    pub max_bytes: Option<u64>,
    /// A leader joins the appends of one Ready for a follower.
    #[arg(long)]
    pub batch_append: bool,
    /// Readies are stored and applied in the background. A hunt can hold both kinds of jobs.
    #[arg(long)]
    pub jobs: bool,
    /// A write can fail. The host then stops.
    #[arg(long, requires = "jobs")]
    pub errors: bool,
    /// Servers can start outside the cluster. They know its founders.
    #[arg(long)]
    pub joining: bool,
    /// The host says what became of each proposal.
    #[arg(long)]
    pub outcomes: bool,
    /// Followers forward reads and transfers to their leader.
    #[arg(long)]
    pub forwarding: bool,
    /// Time can pass. The host ticks every 100 ms.
    #[arg(long)]
    pub clock: bool,
    /// A leader answers reads without asking anybody (`ReadOnlyOption::LeaseBased`).
    #[arg(long, requires_all = ["clock", "check_quorum"])]
    pub lease_reads: bool,
}

impl raft_driver::Raft for RaftRs {
    type Server = Host;

    fn start(&self, id: u64, servers: &[u64]) -> Host {
        let mut config =
            Config { max_size_per_msg: u64::MAX, heartbeat_tick: 1, ..Config::new(id) };
        (config.pre_vote, config.check_quorum) = (self.pre_vote, self.check_quorum);
        config.max_inflight_msgs = self.window.map_or(1, NonZeroU16::get).into();
        config.priority = (1..).zip(&self.priorities).find(|p| p.0 == id).map_or(0, |p| *p.1);
        config.batch_append = self.batch_append;
        if let Some(bytes) = self.max_bytes {
            (config.max_size_per_msg, config.max_uncommitted_size) = (bytes, bytes);
            config.max_committed_size_per_ready = bytes;
        }
        if self.lease_reads {
            config.read_only_option = ReadOnlyOption::LeaseBased;
        }
        let mut disk = Disk::default();
        disk.state.term = self.first_term.into();
        disk.snapshot.mut_metadata().mut_conf_state().voters = servers.to_vec();
        Host::start(config, self.clone(), disk)
    }

    fn about(&self) -> About {
        let window = format!("a window of {}", self.window.map_or(1, NonZeroU16::get));
        let applied = if self.jobs { "" } else { ", and is applied at once" };
        let mut limits = vec![window, format!("a Ready is one atomic write{applied}")];
        limits.extend((!self.snapshots).then(|| "no snapshots".into()));
        About { name: "raft-rs 0.7.0".into(), limits }
    }

    fn offers(&self) -> Offers {
        let mut offers = Offers::default();
        if self.jobs {
            offers.jobs = [jobs::WRITE, jobs::APPLY].map(String::from).into();
        }
        (offers.errors, offers.joining) = (self.errors, self.joining);
        (offers.outcomes, offers.any_server) = (self.outcomes, self.forwarding);
        offers.clock = self.clock.then(|| {
            let mut timing = Timing::new(clock::LONGEST_TIMEOUT_MS);
            // The crate allows for no drift.
            timing.drift = self.lease_reads.then_some(0);
            timing
        });
        offers
    }
}
