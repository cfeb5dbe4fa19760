//! Some servers, and the links between them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use itertools::Itertools;
use raft_chaos::{Link, Mode, Process};
use raft_kv::api::Status;
use raft_kv::client::{Client, Options};
use raft_testing::{Ports, assert_exit};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tokio::time::{MissedTickBehavior, interval};

use super::program::raftd;

/// The longest time that anything may take here before the test fails.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);

/// Election timeouts above [`PATIENCE`]. No stall causes an election, and a test that waits for one fails.
const ENDLESS_TIMEOUTS: &str = "[timing]\nelection_min = \"3m\"\nelection_max = \"4m\"\n";

pub(crate) const WITHOUT_CHECK_QUORUM: &str = "[stability]\ncheck_quorum = false\n";

/// The shortest time between two polls of the servers, which are other processes and notify the test of
/// nothing. Polls without a limit take a core from the servers. Nothing else depends on it.
const POLL: Duration = Duration::from_millis(10);

/// The ids of the servers of most clusters.
pub(crate) const IDS: [u64; 3] = [1, 2, 3];

/// Servers as processes, three in most clusters. Every connection between two servers, or from a client to a server,
/// goes through a [`Link`].
#[derive(Debug)]
pub(crate) struct Cluster {
    processes: BTreeMap<u64, Process>,
    /// The numbers of processes that were killed, and that were terminated.
    kills: u64,
    stops: u64,
    _reserved: Ports,
    /// The links from each server to each other one.
    links: BTreeMap<(u64, u64), Link>,
    /// The links from clients to each server.
    doors: Vec<Link>,
    /// The ports at which the servers serve clients. The doors lead to them.
    client_ports: Vec<u16>,
    /// The ports at which the servers listen for each other. The links lead to them.
    peer_ports: Vec<u16>,
    founders: Vec<u64>,
    members: Vec<u64>,
    pub(crate) runtime: Runtime,
    directory: TempDir,
}

impl Cluster {
    /// Starts three servers, with `extra` lines in each configuration, and waits for a leader.
    pub(crate) fn started(extra: &str) -> Cluster {
        Cluster::of(3, extra)
    }

    /// Starts some servers, with `extra` lines in each configuration, and waits for a leader.
    pub(crate) fn of(servers: u64, extra: &str) -> Cluster {
        Cluster::with_spares(servers, 0, extra)
    }

    /// Starts some servers, and waits until all follow a leader. Prepares `spares` more, with higher ids, which can
    /// [join](Cluster::join) them.
    pub(crate) fn with_spares(servers: u64, spares: u64, extra: &str) -> Cluster {
        Cluster::configured(servers, spares, extra, extra)
    }

    /// Starts three servers. Server 1 leads and does not check its quorum, and the others start no election.
    pub(crate) fn with_fixed_leader(spares: u64) -> Cluster {
        Cluster::configured(3, spares, WITHOUT_CHECK_QUORUM, ENDLESS_TIMEOUTS)
    }

    /// Starts three servers whose leader changes only by leadership transfer. This takes two elections.
    pub(crate) fn without_election_timeouts(spares: u64) -> Cluster {
        let mut cluster = Cluster::with_fixed_leader(spares);
        cluster.transfer(2);
        cluster.wait_until_even();
        cluster.restart_with(1, ENDLESS_TIMEOUTS);
        cluster.wait_until_even();
        cluster
    }

    /// Restarts all servers with the default timeouts, which also limit the shutdown of a leader without
    /// followers. This takes one election.
    pub(crate) fn restore_election_timeouts(&mut self) {
        for id in self.ids() {
            self.restart_with(id, "");
        }
    }

    /// Kills a server, and starts it with other `extra` lines in its configuration.
    pub(crate) fn restart_with(&mut self, id: u64, extra: &str) {
        self.kill(id);
        std::fs::write(self.file(id, "toml"), self.config(id, extra)).unwrap();
        self.start(id);
    }

    /// Transfers the leadership. Retries, because a transfer can time out on a busy machine.
    pub(crate) fn transfer(&mut self, to: u64) {
        let transferred = self.wait_for("a leadership transfer", |cluster| {
            cluster.runtime.block_on(cluster.client_of(to).transfer(Some(to))).ok()
        });
        assert_eq!(transferred.leader, to);
    }

    /// Starts a cluster with the lines `first` in the configuration of server 1, and `rest` in the others.
    fn configured(servers: u64, spares: u64, first: &str, rest: &str) -> Cluster {
        let runtime = Runtime::new().expect("the system has threads");
        let ids: Vec<u64> = (1..=servers + spares).collect();
        let founders: Vec<u64> = (1..=servers).collect();
        let reserved = Ports::reserve();
        let ports = reserved.several(0, u16::try_from(2 * ids.len()).unwrap());
        let (peer_ports, client_ports) = ports.split_at(ids.len());
        let at = |port| ([127, 0, 0, 1], port).into();
        let link = |target: &u16| Link::new(runtime.handle(), at(0), at(*target)).unwrap();
        let doors: Vec<Link> = client_ports.iter().map(link).collect();
        let pairs = ids.iter().copied().cartesian_product(ids.iter().copied());
        let links = pairs
            .filter(|(from, to)| from != to)
            .map(|(from, to)| ((from, to), link(&peer_ports[place(to)])));
        let links = links.collect();
        let directory = tempfile::Builder::new().prefix("processes-").tempdir_in(ROOT);
        let mut cluster = Cluster {
            processes: BTreeMap::new(),
            kills: 0,
            stops: 0,
            _reserved: reserved,
            links,
            doors,
            client_ports: client_ports.to_vec(),
            peer_ports: peer_ports.to_vec(),
            members: founders.clone(),
            founders,
            runtime,
            directory: directory.expect("there is room for a directory"),
        };
        for id in ids {
            let config = cluster.config(id, if id == 1 { first } else { rest });
            let path = cluster.file(id, "toml");
            std::fs::write(&path, config).unwrap();
            let init = Command::new(raftd()).args(["init", "--config"]).arg(path).output();
            assert_exit(&init.unwrap(), 0);
        }
        for id in cluster.ids() {
            cluster.start(id);
        }
        cluster.leader();
        // A majority elects a leader while another server still starts.
        cluster.wait_until_even();
        cluster
    }

    fn config(&self, id: u64, extra: &str) -> String {
        let (client_port, peer_port) = (self.client_ports[place(id)], self.peer_ports[place(id)]);
        let member = |other: u64| {
            // A server does not connect to itself.
            let peer = if other == id { peer_port } else { self.link(id, other).port };
            let client = self.doors[place(other)].port;
            format!(
                "[[members]]\nid = {other}\npeer = \"127.0.0.1:{peer}\"\n\
                 client = \"127.0.0.1:{client}\"\n"
            )
        };
        let members: String = self.founders.iter().copied().map(member).collect();
        let [peer, client] = self.addresses(id);
        let join = if self.founders.contains(&id) {
            String::new()
        } else {
            format!("[join]\npeer = \"{peer}\"\nclient = \"{client}\"\n")
        };
        format!(
            "cluster = \"processes\"\nid = {id}\ndata = \"n{id}\"\n\
             listen_clients = \"127.0.0.1:{client_port}\"\n{extra}\n{members}{join}"
        )
    }

    /// Returns the addresses at which a server that joins is reached, by other servers and by clients.
    pub(crate) fn addresses(&self, id: u64) -> [String; 2] {
        let ports = [self.peer_ports[place(id)], self.doors[place(id)].port];
        ports.map(|port| format!("127.0.0.1:{port}"))
    }

    /// Starts a spare server, which from now on counts as one of the servers.
    pub(crate) fn join(&mut self, id: u64) {
        self.members.push(id);
        self.start(id);
    }

    /// Terminates a server, which from now on does not count any more.
    pub(crate) fn leave(&mut self, id: u64) {
        // A process that has just started does not catch the signal yet.
        self.wait_for("the server to answer", |cluster| cluster.status(id).map(drop));
        self.members.retain(|member| *member != id);
        self.terminate(id);
    }

    /// Returns the ids of the servers that should run.
    pub(crate) fn ids(&self) -> Vec<u64> {
        self.members.clone()
    }

    /// Returns the addresses of all servers for clients, as an argument of `raftctl`.
    pub(crate) fn all_doors(&self) -> String {
        self.doors.iter().map(|door| format!("http://127.0.0.1:{}", door.port)).join(",")
    }

    /// Returns the directory of the servers' files.
    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Returns the ids of all servers, including spares and those that have left.
    pub(crate) fn all_ids(&self) -> impl Iterator<Item = u64> {
        (1..).take(self.doors.len())
    }

    /// Returns a server's configuration (`toml`), trace log (`jsonl`) or log (`stderr`).
    pub(crate) fn file(&self, id: u64, extension: &str) -> PathBuf {
        self.directory().join(format!("n{id}.{extension}"))
    }

    /// Starts a server, unless it is up.
    pub(crate) fn start(&mut self, id: u64) {
        let (mut run, log) = (Command::new(raftd()), self.file(id, "stderr"));
        run.arg("run").arg(self.file(id, "toml")).arg("--trace-log").arg(self.file(id, "jsonl"));
        self.processes.entry(id).or_insert_with(|| Process::spawn(&mut run, &log).unwrap());
    }

    pub(crate) fn kill(&mut self, id: u64) {
        self.assert_none_has_exited();
        self.kills += u64::from(self.processes.remove(&id).is_some());
    }

    /// Sends SIGTERM to a server, unless it is down. It must exit with code 0.
    pub(crate) fn terminate(&mut self, id: u64) {
        self.assert_none_has_exited();
        let Some(mut process) = self.processes.remove(&id) else { return };
        process.terminate();
        let status = raft_testing::wait_for("its exit", || process.exit_status());
        assert_eq!(status.code(), Some(0), "n{id}:\n{}", process.log());
        self.stops += 1;
    }

    fn assert_none_has_exited(&mut self) {
        for (id, process) in &mut self.processes {
            assert_eq!(process.exit_status(), None, "n{id} has exited:\n{}", process.log());
        }
    }

    /// Returns the number of processes that were killed.
    pub(crate) fn kills(&self) -> u64 {
        self.kills
    }

    /// Returns the number of processes that were terminated.
    pub(crate) fn stops(&self) -> u64 {
        self.stops
    }

    /// Returns the link from one server to another.
    pub(crate) fn link(&self, from: u64, to: u64) -> &Link {
        self.links.get(&(from, to)).expect("they are two servers")
    }

    /// Sets the mode of both links between two servers.
    pub(crate) fn set_link(&self, one: u64, other: u64, mode: Mode) {
        self.link(one, other).set(mode);
        self.link(other, one).set(mode);
    }

    /// Opens every link, and lets every server run.
    pub(crate) fn heal(&mut self) {
        self.links.values().chain(&self.doors).for_each(|link| link.set(Mode::Open));
        self.ids().into_iter().for_each(|id| self.start(id));
    }

    /// Returns the number of connections that links have reset.
    pub(crate) fn resets(&self) -> u64 {
        self.links.values().chain(&self.doors).map(Link::resets).sum()
    }

    /// Creates a client that knows all servers. Its number determines the server that it asks
    /// first.
    pub(crate) fn client(&self, number: u64) -> Client {
        let first = usize::try_from(number).unwrap_or(0) % self.doors.len();
        let (before, after) = self.doors.split_at(first);
        let ports = after.iter().chain(before).map(|door| door.port);
        // Short timeouts, so that many calls fail and clients soon try another server.
        client(ports, Duration::from_millis(700), Duration::from_secs(3))
    }

    /// Creates a client of one server. Its requests do not go through a link.
    pub(crate) fn client_of(&self, id: u64) -> Client {
        let port = self.client_ports[place(id)];
        client([port].into_iter(), PATIENCE, PATIENCE)
    }

    /// Returns the status that a server reports, if it answers. The request does not go through a
    /// link.
    pub(crate) fn status(&self, id: u64) -> Option<Status> {
        self.processes.get(&id)?;
        let port = self.client_ports[place(id)];
        let mut client = client([port].into_iter(), PATIENCE, Duration::ZERO);
        self.runtime.block_on(client.status()).ok()
    }

    /// Waits for a leader that some other server follows.
    pub(crate) fn leader(&mut self) -> u64 {
        self.leader_among(&self.ids())
    }

    /// Waits for a leader among some servers that another one of them follows.
    pub(crate) fn leader_among(&mut self, ids: &[u64]) -> u64 {
        self.wait_for("a leader", |cluster| {
            let status = ids.iter().filter_map(|id| cluster.status(*id)).collect_vec();
            let follows = |other: &Status, leader: &Status| {
                other.id != leader.id
                    && (other.leader, other.term) == (Some(leader.id), leader.term)
            };
            let leads = |leader: &&Status| {
                leader.role == "leader" && status.iter().any(|other| follows(other, leader))
            };
            status.iter().find(leads).map(|leader| leader.id)
        })
    }

    /// Waits until all servers have applied everything that any of them has.
    pub(crate) fn wait_until_even(&mut self) {
        self.wait_for("all servers to catch up", |cluster| {
            let ids = cluster.ids();
            let status = ids.iter().filter_map(|id| cluster.status(*id)).collect_vec();
            let last = status.iter().map(|status| status.last_index).max()?;
            let even = status.iter().filter(|status| status.applied_index == last).count();
            (even == ids.len()).then_some(())
        });
    }

    /// Calls `found`, at most once in [`POLL`], until it returns a result.
    pub(crate) fn wait_for<T>(
        &mut self,
        what: &str,
        mut found: impl FnMut(&Cluster) -> Option<T>,
    ) -> T {
        let began = Instant::now();
        let mut polls = self.runtime.block_on(async { interval(POLL) });
        polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            self.runtime.block_on(polls.tick());
            self.assert_none_has_exited();
            if let Some(found) = found(self) {
                return found;
            }
            assert!(began.elapsed() < PATIENCE, "{what}: not within {PATIENCE:?}\n{self:#?}");
        }
    }
}

impl Drop for Cluster {
    /// Keeps the files after a failure.
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.directory.disable_cleanup(true);
            let directory = self.directory.path().display();
            eprintln!("\nThe servers' files and the history of the clients are in {directory}.");
            eprintln!("Held to the model:   raftgate validate {directory}/n?.jsonl");
            eprintln!("In columns:          raftgate log {directory}/n?.jsonl");
            eprintln!("What servers said:   {directory}/n?.stderr");
        }
    }
}

/// The parent of the servers' directory, on the disk of the build. A file system in memory would
/// have no syncs to wait for.
const ROOT: &str = env!("CARGO_TARGET_TMPDIR");

fn place(id: u64) -> usize {
    usize::try_from(id - 1).expect("a small number")
}

/// Returns the other servers of three.
pub(crate) fn others(id: u64) -> impl Iterator<Item = u64> {
    IDS.into_iter().filter(move |other| *other != id)
}

fn client(
    ports: impl Iterator<Item = u16>,
    request_timeout: Duration,
    deadline: Duration,
) -> Client {
    let address = |port| format!("http://127.0.0.1:{port}").parse().expect("an address");
    let options = Options { request_timeout, deadline, ..Options::default() };
    Client::new(ports.map(address).collect(), options).expect("it knows somebody")
}
