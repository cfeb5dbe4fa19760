//! The periodic consistency check: a leader compares the servers' states from time to time.

use std::time::{Duration, Instant};

use raft_node::{Digest, NodeHandle};
use tokio::time::sleep;

use crate::api::{Comparison, StateDigest};

/// The pause after a comparison, as a multiple of the time that reading the state takes, and its limits.
const PAUSE_FACTOR: u32 = 100;
const SHORTEST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(20_000);

/// The time between two looks at a comparison.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Compares the states from time to time, while this server leads. Never returns.
pub(super) async fn repeat(node: &NodeHandle) {
    let mut pause = SHORTEST_PAUSE;
    loop {
        sleep(pause).await;
        let began = Instant::now();
        if let Some(own) = leading(node).await {
            node.compare_states();
            let reads = || {
                node.comparison()
                    .is_none_or(|latest| latest.digests.get(&own) == Some(&Digest::Pending))
            };
            while reads() && leading(node).await.is_some() {
                sleep(POLL_INTERVAL).await;
            }
        }
        pause = (began.elapsed().saturating_sub(POLL_INTERVAL) * PAUSE_FACTOR)
            .clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
    }
}

/// Returns the id of this server, if it leads.
async fn leading(node: &NodeHandle) -> Option<raft_core::NodeId> {
    node.status().await.filter(|status| status.role == "leader")?.leader
}

/// Returns the latest comparison, for clients.
pub(super) fn latest(node: &NodeHandle) -> Option<Comparison> {
    let latest = node.comparison()?;
    let differing = latest.differing();
    let servers = latest.digests.iter().map(|(id, digest)| StateDigest {
        id: id.0,
        digest: match digest {
            Digest::Known { length, checksum } => Some(format!("{length}-{checksum:08x}")),
            Digest::Pending | Digest::Missing => None,
        },
        differs: differing.contains(id),
    });
    Some(Comparison {
        index: latest.index.0,
        complete: latest.is_complete(),
        servers: servers.collect(),
    })
}
