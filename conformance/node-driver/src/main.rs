//! The production node as a driver: `raftcheck hunt node-driver`.
//!
//! The [testbed](raft_testbed) runs the node step by step, on a simulated disk. This program lets a hunt choose the
//! steps: which message arrives, which job ends, which operation fails, and how much time passes.

mod commands;
mod jobs;
mod messages;
mod server;
#[cfg(test)]
mod tests;
mod view;

use std::io::Write as _;
use std::time::Duration;

use raft_core::{LeaderStability, Limits, NodeId};
use raft_driver::{About, Offers, Raft};
use raft_node_core::Bounds;
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::messages::wire::BATCH_BYTES;
use raft_testbed::server::{SMALL_FILES, Setup};

use server::NodeServer;

/// Ten times the defaults. Then the fixed delays of the node, which the driver skips, are short beside them.
const TIMING: Timing = Timing {
    election_min: Duration::from_millis(1500),
    election_max: Duration::from_secs(3),
    heartbeat: Duration::from_millis(500),
};

/// After a slow write, a server without a leader waits up to 4 s longer than [`TIMING`] says.
const LONGEST_ELECTION_TIMEOUT_MS: u32 = 7000;

const LIMITS: [&str; 6] = [
    "no threads, sockets or health reports",
    "a snapshot travels in one message",
    "a crash tears no write, and a start does not fail",
    "a leader changes the members without asking whether they answer, unless the call was forwarded",
    "a follower applies at once, and every server compacts its log at once",
    "the view lacks timers and open calls, so a search proves nothing",
];

const HELP: &str = "\
The production node as a driver. It speaks the driver protocol on standard input and output.

Usage: raftcheck hunt node-driver";

/// The node of `raftd` and `checked-raft`, with sessions and a router.
struct ProductionNode;

impl Raft for ProductionNode {
    type Server = NodeServer;

    fn start(&self, id: u64, servers: &[u64]) -> NodeServer {
        NodeServer::new(Setup {
            id: NodeId(id),
            founders: servers.iter().copied().map(NodeId).collect(),
            // The few entries of a run reach these limits.
            limits: Limits { batch: 2, window: 4, reads: 2 },
            stability: LeaderStability::default(),
            timing: TIMING,
            bounds: Bounds {
                compaction_patience: 0,
                disk_timeout: TIMING.election_max,
                ..Bounds::default()
            },
            batch: BATCH_BYTES,
            log_sizes: SMALL_FILES,
            variant: raft_core::Variant::default(),
        })
    }

    fn about(&self) -> About {
        let name = concat!("raft-node ", env!("CARGO_PKG_VERSION")).to_owned();
        About { name, limits: LIMITS.map(String::from).into() }
    }

    fn offers(&self) -> Offers {
        let mut offers = Offers::default();
        offers.jobs = jobs::Job::ALL.map(|job| job.kind().to_owned()).into();
        offers.errors = true;
        offers.joining = true;
        offers.learners_campaign = true;
        offers.outcomes = true;
        offers.retries = true;
        offers.any_server = true;
        offers.clock = Some(raft_driver::Timing::new(LONGEST_ELECTION_TIMEOUT_MS));
        offers
    }
}

fn main() -> std::io::Result<()> {
    if std::env::args_os().any(|it| it == "--help" || it == "-h") {
        return writeln!(std::io::stdout(), "{HELP}");
    }
    raft_driver::serve(&ProductionNode)
}
