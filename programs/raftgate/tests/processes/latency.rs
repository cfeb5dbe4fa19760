//! How long writes take while servers change as planned.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use raft_kv::client::Client;
use tokio::task::JoinHandle;

use super::cluster::{Cluster, PATIENCE};

const WRITERS: u64 = 16;

/// Clients that write all the time, and measure how long each write takes.
pub(crate) struct Writers {
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<Duration>>,
}

impl Writers {
    /// Starts clients of a [`Cluster::without_election_timeouts`], in which a write that waits for an election hangs.
    pub(crate) fn start(cluster: &Cluster) -> Writers {
        let stop = Arc::new(AtomicBool::new(false));
        let write = |number: u64| {
            let client = cluster.client(number);
            cluster.runtime.spawn(write_all_the_time(client, number, stop.clone()))
        };
        Writers { tasks: (0..WRITERS).map(write).collect(), stop }
    }

    /// Stops the clients, and asserts that none of their writes waited for an election timeout.
    pub(crate) fn assert_no_write_waited_for_an_election(self, cluster: &Cluster) {
        self.stop.store(true, Ordering::Relaxed);
        let ends = self.tasks.into_iter().map(|task| cluster.runtime.block_on(task));
        let longest = ends.map(|end| end.expect("writers do not panic")).max();
        let longest = longest.expect("there are writers");
        println!("The longest write took {longest:?}.");
        assert!(longest < PATIENCE, "a write took {longest:?}, as long as an election");
    }
}

/// Returns the longest time until a write was done.
async fn write_all_the_time(mut client: Client, number: u64, stop: Arc<AtomicBool>) -> Duration {
    let (key, mut longest, mut began) =
        (format!("writer-{number}"), Duration::ZERO, Instant::now());
    while longest < PATIENCE {
        // A connection that breaks in the middle of a write leaves its outcome unknown, and a client gives up
        // before an election is over. So a write is repeated until it succeeds.
        let written = client.put(key.as_bytes(), "value").await;
        longest = longest.max(began.elapsed());
        if written.is_ok() {
            if stop.load(Ordering::Relaxed) {
                break;
            }
            began = Instant::now();
        }
    }
    longest
}
