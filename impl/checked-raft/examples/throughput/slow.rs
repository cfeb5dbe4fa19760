//! Runs a scenario of `benchmark/scenarios.py`, as `benchmark/peers/slow.go` does for the other libraries.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use checked_raft::{Config, InMemory, Index, Role, Service, StateWithContext};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::cluster::Outcome;

const DEADLINE: Duration = Duration::from_secs(5);
const BACKOFF: Duration = Duration::from_millis(250);
const ELECTION: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(20);

#[derive(Deserialize)]
pub(crate) struct Scenario {
    /// A server's port is this plus its id.
    ports: u64,
    command_bytes: usize,
    healthy: Phase,
    faulty: Phase,
}

#[derive(Deserialize)]
struct Phase {
    seconds: u64,
    clients: u32,
    fsync_ms: [u64; 3],
    apply_ms: [u64; 3],
}

#[derive(Debug, Serialize, Deserialize)]
struct Sleeper;

impl StateWithContext for Sleeper {
    /// The milliseconds that a command takes.
    type Context = Arc<AtomicU64>;
    type Command = String;
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn new(_: &Self::Context) -> Sleeper {
        Sleeper
    }

    fn apply(&mut self, apply_ms: &Self::Context, _: Index, _: String) {
        std::thread::sleep(Duration::from_millis(apply_ms.load(Relaxed)));
    }

    fn query(&self, _: &Self::Context, (): ()) {}
}

struct Server {
    service: Service<InMemory<Sleeper>>,
    config: Config,
    disk: PathBuf,
    apply_ms: Arc<AtomicU64>,
}

impl Server {
    async fn start(folder: &Path, ports: u64, id: u64) -> Outcome<Server> {
        let (disk, apply_ms) = (folder.join(id.to_string()), Arc::new(AtomicU64::new(0)));
        let members = (1..=3).map(|id| (id, format!("127.0.0.1:{}", ports + id)));
        let config = Config::new("bench", id, disk.join("data"), members).tune(|it| {
            (it.timing.election_min, it.timing.election_max) = (ELECTION, 2 * ELECTION);
            it.timing.heartbeat = ELECTION / 10;
            // A slow follower is to reach these limits within seconds.
            it.bounds.snapshot_log_bytes = 512 << 10;
            it.bounds.compaction_patience = 1 << 20;
            it.bounds.log_bytes = 4 << 20;
        });
        let service = Service::open_with(config.clone(), apply_ms.clone()).await?;
        Ok(Server { service, config, disk, apply_ms })
    }

    fn set_delays(&self, fsync_ms: u64, apply_ms: u64) -> std::io::Result<()> {
        self.apply_ms.store(apply_ms, Relaxed);
        // `benchmark/slow_fsync.c` may read the file at any moment.
        fs::write(self.disk.join("next"), fsync_ms.to_string())?;
        fs::rename(self.disk.join("next"), self.disk.join("fsync-ms"))
    }
}

/// Returns the term and the position of the newest leader.
fn leader(servers: &[Server]) -> Option<(u64, usize)> {
    let states = servers.iter().map(|it| it.service.watch().now()).zip(0..);
    states.filter(|(it, _)| it.role == Role::Leader).map(|(it, place)| (it.term.0, place)).max()
}

async fn next_leader(servers: &[Server], after_term: u64) -> (u64, usize) {
    loop {
        match leader(servers) {
            Some((term, place)) if term > after_term => return (term, place),
            _ => sleep(POLL).await,
        }
    }
}

async fn count_leader_changes(servers: Arc<[Server]>, mut term: u64, changes: Arc<AtomicU64>) {
    loop {
        (term, _) = next_leader(&servers, term).await;
        changes.fetch_add(1, Relaxed);
    }
}

async fn client(servers: Arc<[Server]>, bytes: usize, delay: Duration, answers: Arc<AtomicU64>) {
    sleep(delay).await;
    loop {
        if let Some((_, place)) = leader(&servers)
            && let Ok(Ok(())) =
                timeout(DEADLINE, servers[place].service.submit("x".repeat(bytes))).await
        {
            answers.fetch_add(1, Relaxed);
        } else {
            sleep(BACKOFF).await;
        }
    }
}

/// Prints a line for each phase, with the successful commands of each second.
pub(crate) async fn measure(folder: &Path, scenario: Scenario) -> Outcome<()> {
    let start = |id| Server::start(folder, scenario.ports, id);
    let servers: Arc<[Server]> = Arc::new([start(1).await?, start(2).await?, start(3).await?]);
    Service::<InMemory<Sleeper>>::bootstrap(servers[0].config.clone()).await?;
    let (term, first) = next_leader(&servers, 0).await;
    let [answers, changes]: [Arc<AtomicU64>; 2] = Default::default();
    tokio::spawn(count_leader_changes(servers.clone(), term, changes.clone()));
    let mut clients = 0;
    for phase in [scenario.healthy, scenario.faulty] {
        for place in 0..3 {
            servers[(first + place) % 3]
                .set_delays(phase.fsync_ms[place], phase.apply_ms[place])?;
        }
        for number in clients..phase.clients {
            // Clients arrive over a second, so that they do not retry in lockstep.
            let delay = Duration::from_secs(1) * number / phase.clients;
            tokio::spawn(client(servers.clone(), scenario.command_bytes, delay, answers.clone()));
        }
        clients = phase.clients;
        let (began, mut rates, mut leaderless) = (Instant::now(), Vec::new(), 0);
        for second in 1..=phase.seconds {
            sleep_until(began + Duration::from_secs(second)).await;
            rates.push(answers.swap(0, Relaxed));
            leaderless += u32::from(leader(&servers).is_none());
        }
        let changes = changes.swap(0, Relaxed);
        println!(
            "{}",
            json!({ "rates": rates, "leader_changes": changes, "leaderless": leaderless })
        );
    }
    // A clean shutdown would wait for the slow servers.
    std::process::exit(0)
}
