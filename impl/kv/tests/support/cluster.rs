//! Servers as processes, on ports that are reserved for them as long as the test runs.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft_kv::api::{Status, Written};
use raft_kv::client::{Client, Error, Options};
pub(crate) use raft_testing::Ports;
use raft_testing::send_signal;
use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::programs::{assert_exit, assert_failure, raftctl, raftd};

/// The hang guard for each step of these tests. It is below the default `keep_alive`, which a test relies on.
pub(crate) const STEP_TIMEOUT: Duration = Duration::from_secs(70);

/// Long election timeouts, with which the leader does not change even on a busy machine.
pub(crate) const CALM: &str = "timing = { election_min = \"2s\", election_max = \"4s\" }\n";

pub(crate) struct Cluster {
    directory: TempDir,
    pub(crate) peer_ports: Vec<u16>,
    pub(crate) client_ports: Vec<u16>,
    pub(crate) health_ports: Vec<u16>,
    ports: Ports,
    servers: Vec<Option<Child>>,
    pub(crate) runtime: Runtime,
    extra: String,
}

impl Cluster {
    /// Configures three servers and creates their data, without starting them. The configurations contain
    /// the lines `extra`.
    pub(crate) fn new(extra: &str) -> Cluster {
        Cluster::of(3, extra)
    }

    /// The same for one server.
    pub(crate) fn single(extra: &str) -> Cluster {
        Cluster::of(1, extra)
    }

    fn of(servers: u16, extra: &str) -> Cluster {
        let ports = Ports::reserve();
        let cluster = Cluster {
            directory: tempfile::tempdir().unwrap(),
            peer_ports: ports.several(0, servers),
            client_ports: ports.several(3, servers),
            health_ports: ports.several(6, servers),
            ports,
            servers: vec![None, None, None],
            runtime: Runtime::new().unwrap(),
            extra: extra.to_owned(),
        };
        for id in 1..=servers.into() {
            std::fs::write(cluster.config(id), cluster.config_text(id, "test")).unwrap();
            init(&cluster.config(id));
        }
        cluster
    }

    /// Starts three servers and waits until all of them follow a leader.
    pub(crate) fn started(extra: &str) -> Cluster {
        let mut cluster = Cluster::new(extra);
        (1..=3).for_each(|id| cluster.start(id));
        cluster.leader();
        // Two servers are enough for a leader. The third may still look for the cluster, and ignores handshakes then.
        cluster.wait_for_first_commit();
        cluster
    }

    /// Starts three servers, of which server 1 stays the leader however long any of them stalls: it does not check
    /// its quorum, and the election timers of the others never expire.
    pub(crate) fn with_fixed_leader(extra: &str) -> Cluster {
        let leader = "stability = { check_quorum = false }";
        let follower = "timing = { election_min = \"1h\", election_max = \"2h\" }";
        let mut cluster = Cluster::new(extra);
        for (id, line) in [(1, leader), (2, follower), (3, follower)] {
            let text = format!("{line}\n{}", cluster.config_text(id, "test"));
            std::fs::write(cluster.config(id), text).unwrap();
            cluster.start(id);
        }
        cluster.wait_for_first_commit();
        cluster
    }

    fn wait_for_first_commit(&self) {
        for id in 1..=3 {
            wait_for("a commit", || self.status(id).filter(|status| status.applied_index > 0));
        }
    }

    pub(crate) fn config_text(&self, id: u64, name: &str) -> String {
        let mut text =
            format!("cluster = \"{name}\"\nid = {id}\ndata = \"node-{id}\"\n{}\n", self.extra);
        if let Some(port) = self.health_ports.get(Cluster::place(id)) {
            writeln!(text, "listen_health = \"127.0.0.1:{port}\"").unwrap();
        }
        for (number, (peer, client)) in self.peer_ports.iter().zip(&self.client_ports).enumerate() {
            let id = number + 1;
            write!(
                text,
                "[[members]]\nid = {id}\npeer = \"127.0.0.1:{peer}\"\nclient = \"127.0.0.1:{client}\"\n"
            )
            .unwrap();
        }
        text
    }

    /// Returns ports that the three servers do not use.
    pub(crate) fn spare_ports(&self) -> [u16; 4] {
        [9, 10, 11, 12].map(|number| self.ports.at(number))
    }

    /// Changes a configuration so that a second server can listen while a server of the cluster
    /// runs.
    pub(crate) fn on_any_ports(&self, config: &str) -> String {
        let config = self.health_ports.iter().fold(config.to_owned(), |text, port| {
            text.replace(&format!("listen_health = \"127.0.0.1:{port}\""), "")
        });
        format!("listen_clients = \"127.0.0.1:0\"\nlisten_peers = \"127.0.0.1:0\"\n{config}")
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn config(&self, id: u64) -> PathBuf {
        self.path(&format!("node-{id}.toml"))
    }

    fn place(id: u64) -> usize {
        usize::try_from(id - 1).unwrap()
    }

    pub(crate) fn start(&mut self, id: u64) {
        let log = std::fs::OpenOptions::new()
            .append(true)
            .create(true)
            .open(self.path(&format!("node-{id}.log")))
            .unwrap();
        self.start_as(id, server(&self.config(id)).stderr(log));
    }

    pub(crate) fn start_as(&mut self, id: u64, command: &mut Command) {
        self.servers[Cluster::place(id)] = Some(command.spawn().unwrap());
    }

    /// Starts a single server, and waits until it serves. Returns its port for clients too.
    pub(crate) fn ready(mut self) -> (Cluster, u16) {
        self.start(1);
        self.runtime.block_on(self.client().get(b"anything")).unwrap();
        let port = self.client_ports[0];
        (self, port)
    }

    /// Returns the log of a server.
    pub(crate) fn log(&self, id: u64) -> String {
        std::fs::read_to_string(self.path(&format!("node-{id}.log"))).unwrap_or_default()
    }

    /// Kills a server with SIGKILL.
    pub(crate) fn kill(&mut self, id: u64) {
        let mut child = self.servers[Cluster::place(id)].take().expect("it runs");
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Stops a server with SIGTERM. Returns its exit code.
    pub(crate) fn terminate(&mut self, id: u64) -> Option<i32> {
        let mut child = self.servers[Cluster::place(id)].take().expect("it runs");
        send_signal(&child, "TERM");
        child.wait().unwrap().code()
    }

    pub(crate) fn pid(&self, id: u64) -> u32 {
        self.servers[Cluster::place(id)].as_ref().expect("it runs").id()
    }

    pub(crate) fn signal(&self, id: u64, name: &str) {
        send_signal(self.servers[Cluster::place(id)].as_ref().expect("it runs"), name);
    }

    /// Sends SIGSTOP, and returns when the server has stopped. Until then some of its threads still answer.
    pub(crate) fn pause(&self, id: u64) {
        let child = self.servers[Cluster::place(id)].as_ref().expect("it runs");
        send_signal(child, "STOP");
        waitid(WaitId::Pid(Pid::from_child(child)), WaitIdOptions::STOPPED).unwrap();
    }

    pub(crate) fn is_running(&mut self, id: u64) -> bool {
        let child = self.servers[Cluster::place(id)].as_mut();
        child.is_some_and(|child| child.try_wait().unwrap().is_none())
    }

    pub(crate) fn addresses(&self) -> Vec<raft_kv::client::Address> {
        self.client_ports
            .iter()
            .map(|port| format!("http://127.0.0.1:{port}").parse().unwrap())
            .collect()
    }

    /// Runs `raftctl` with the addresses of the servers.
    pub(crate) fn raftctl(&self, arguments: &[&str]) -> Output {
        let servers: Vec<_> = self.addresses().iter().map(ToString::to_string).collect();
        raftctl(&["--servers", &servers.join(",")]).args(arguments).output().unwrap()
    }

    /// Returns a client that waits for a slow disk.
    pub(crate) fn client(&self) -> Client {
        let request_timeout = STEP_TIMEOUT / 2;
        let options = Options { request_timeout, deadline: STEP_TIMEOUT, ..Options::default() };
        Client::new(self.addresses(), options).unwrap()
    }

    /// Writes a key. Retries if the outcome is unknown, because a stall can cause an election at any time.
    pub(crate) fn put(&self, client: &mut Client, key: &[u8], value: impl Into<Bytes>) -> Written {
        let value: Bytes = value.into();
        wait_for("a write", || match self.runtime.block_on(client.put(key, value.clone())) {
            Err(Error::Unknown { .. }) => None,
            result => Some(result.unwrap()),
        })
    }

    pub(crate) fn status(&self, id: u64) -> Option<Status> {
        let address = self.addresses().swap_remove(Cluster::place(id));
        let options = Options {
            request_timeout: STEP_TIMEOUT,
            deadline: Duration::ZERO,
            ..Options::default()
        };
        let mut client = Client::new(vec![address], options).unwrap();
        self.runtime.block_on(client.status()).ok()
    }

    /// Waits for a leader that at least one other server follows. Returns its id.
    pub(crate) fn leader(&self) -> u64 {
        let found = || {
            let status: Vec<Status> = (1..=3).filter_map(|id| self.status(id)).collect();
            let leads = |leader: &&Status| {
                leader.role == "leader"
                    && status.iter().any(|other| {
                        other.id != leader.id
                            && other.leader == Some(leader.id)
                            && other.term == leader.term
                    })
            };
            status.iter().find(leads).map(|leader| leader.id)
        };
        wait_for("a leader", found)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for child in self.servers.iter_mut().flatten() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Creates the data of a new server.
pub(crate) fn init(config: &Path) {
    assert_exit(&raftd(&["init", "--config"]).arg(config).output().unwrap(), 0);
}

/// Returns the command that runs a server.
pub(crate) fn server(config: &Path) -> Command {
    let mut command = raftd(&["run", "--config"]);
    command.arg(config).stdout(Stdio::null());
    command
}

/// Starts a server that is not one of the first three.
pub(crate) fn start(cluster: &Cluster, id: u64) -> Child {
    let log = std::fs::File::create(cluster.path(&format!("node-{id}.log"))).unwrap();
    server(&cluster.config(id)).stderr(log).spawn().unwrap()
}

/// Servers that are killed at the end of the test.
pub(crate) struct Processes(pub(crate) Vec<Child>);

impl Drop for Processes {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Runs a server that has to refuse to start, with this exit code and these phrases.
#[track_caller]
pub(crate) fn refuses(config: &Path, code: i32, phrases: &[&str]) {
    assert_failure(&failing(config), code, phrases);
}

/// Runs a server that is expected not to start.
pub(crate) fn failing(config: &Path) -> Output {
    let mut child = server(config).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("its end", || child.try_wait().unwrap());
    child.wait_with_output().unwrap()
}

/// The time between two polls of the servers, which are other processes and notify the test of nothing. It grows
/// during a long wait, because each poll costs the servers CPU time. Nothing else depends on it.
const MIN_POLL: Duration = Duration::from_millis(20);
const MAX_POLL: Duration = Duration::from_millis(100);

/// Calls `found` until it returns a value.
pub(crate) fn wait_for<T>(what: &str, mut found: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = found() {
            return found;
        }
        assert!(began.elapsed() < STEP_TIMEOUT, "{what}: not within {STEP_TIMEOUT:?}");
        std::thread::sleep((began.elapsed() / 2).clamp(MIN_POLL, MAX_POLL));
    }
}
