//! How long writes take while servers change as planned.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use raft_kv::client::Client;
use tokio::task::JoinHandle;

use super::cluster::Cluster;

const WRITERS: u64 = 16;

/// Lines of a configuration with election timeouts that are long enough to tell a write that waits for one from
/// a write on a busy machine.
pub(crate) const LONG_ELECTION_TIMEOUTS: &str =
    "[timing]\nelection_min = \"1500ms\"\nelection_max = \"2s\"\n";

/// A write that takes longer has waited for one of the [`LONG_ELECTION_TIMEOUTS`].
const LONGEST: Duration = Duration::from_secs(1);

/// Clients that write all the time, and measure how long each write takes.
pub(crate) struct Writers {
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<Duration>>,
}

impl Writers {
    /// Starts clients of a cluster with [`LONG_ELECTION_TIMEOUTS`].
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
        assert!(longest < LONGEST, "a write took {longest:?}, as long as an election");
    }
}

/// Returns the longest time until a write was done.
async fn write_all_the_time(mut client: Client, number: u64, stop: Arc<AtomicBool>) -> Duration {
    let (key, mut longest, mut began) =
        (format!("writer-{number}"), Duration::ZERO, Instant::now());
    while !stop.load(Ordering::Relaxed) {
        // A connection that breaks in the middle of a write leaves its outcome unknown, and a client gives up
        // before an election is over. So a write is repeated until it succeeds.
        let written = client.put(key.as_bytes(), "value").await;
        longest = longest.max(began.elapsed());
        if written.is_ok() {
            began = Instant::now();
        }
    }
    longest
}
