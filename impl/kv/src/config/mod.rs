//! The configuration of one server, a TOML file:
//!
//! ```toml
//! cluster = "demo"
//! id = 1
//! data = "data/node-1"            # relative to the file
//!
//! [[members]]                     # who forms the cluster: the same ids on every server, forever
//! id = 1
//! peer = "127.0.0.1:7201"         # where the other servers reach it
//! client = "127.0.0.1:7101"       # where clients reach it
//! # .. and the others
//! ```
//!
//! [`KEYS`] describes every key. `raftd run --help` and the page `CONFIGURATION.md` are generated
//! from it. A new key needs a field in [`ServingConfig`] and a line in [`KEYS`].

mod addresses;
mod error;
mod host;
mod keys;
mod listeners;
mod serving;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::time::Duration;

use raft_core::{LeaderStability, NodeId};
use raft_node::{Bounds, Options};
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::messages::wire::MAX_CLUSTER_NAME;
use serde::{Deserialize, Serialize};
use toml::de::{DeTable, Deserializer};

use error::Source;
pub use error::{ConfigError, KeyError};
pub use host::Host;
use host::is_origin;
pub use keys::{IfAbsent, KEYS, Key, TABLES, Table, help, of_table, page};
pub use listeners::Listener;
pub use serving::ServingConfig;

/// What a file says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The server and its cluster.
    pub config: Config,
    /// The other keys.
    pub serving: ServingConfig,
}

/// What a file says about a server and its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The name of the cluster.
    pub cluster: String,
    /// Which server this is: one of the members, or one that joins their cluster.
    pub id: u64,
    /// Where it keeps its data.
    pub data: PathBuf,
    /// Where it listens for other servers, if not at its own `peer` address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen_peers: Option<String>,
    /// Where it listens for clients, if not at its own `client` address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen_clients: Option<String>,
    /// Where it serves `/livez`, `/readyz` and `/metrics`, besides the address for clients, which may
    /// have no room left. In the clear also if there are certificates. None by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listen_health: Option<String>,
    /// Under which further names or IP addresses clients reach it, without ports. Requests whose
    /// `Host` is another one are refused. The hosts of its own addresses need not be listed, nor
    /// `localhost` for clients on the same machine.
    #[serde(default)]
    pub names: Vec<String>,
    /// From which origins pages in browsers may send requests, such as `https://app.example`. None by
    /// default.
    #[serde(default)]
    pub allowed_origins: Vec<String>,
    /// The listeners that may go without TLS although they are not on loopback. None by default.
    #[serde(default)]
    pub insecure_plaintext: Vec<Listener>,
    /// How many threads serve clients; 2 by default.
    #[serde(default = "number::<2>")]
    pub threads: usize,
    /// How many connections of clients are open at once; for one more, the one that has been idle for
    /// longest is closed. 2,000 by default.
    #[serde(default = "number::<2000>")]
    pub max_connections: usize,
    /// How many of them one IPv4 address, or one IPv6 network of 64 bits, may have; half of
    /// `max_connections` by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_connections_per_address: Option<usize>,
    /// How much memory the key-value store may use as a cache, in MiB.
    #[serde(default = "number::<128>")]
    pub cache_mib: usize,
    /// How long a request may take before its outcome is reported as unknown.
    #[serde(default = "request_timeout", with = "humantime_serde")]
    pub request_timeout: Duration,
    /// Elections and heartbeats.
    #[serde(default)]
    pub timing: TimingConfig,
    /// What keeps a working leader in office.
    #[serde(default)]
    pub stability: StabilityConfig,
    /// When to take snapshots.
    #[serde(default)]
    pub snapshots: SnapshotConfig,
    /// Where a server is reached that joins a cluster of others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join: Option<JoinConfig>,
    /// The servers that form the cluster.
    pub members: Vec<Member>,
    /// Certificates. A server that listens beyond loopback needs them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<TlsConfig>,
}

/// The addresses of a server that joins a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinConfig {
    /// Where other servers reach it, `host:port`.
    pub peer: String,
    /// Where clients reach it, `host:port`.
    pub client: String,
}

/// One of the servers that form the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// Its number, at least 1.
    pub id: u64,
    /// Where other servers reach it, `host:port`.
    pub peer: String,
    /// Where clients reach it, `host:port`.
    pub client: String,
}

/// Elections and heartbeats (paper, sections 5.2 and 5.6).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TimingConfig {
    /// The shortest election timeout.
    #[serde(with = "humantime_serde")]
    pub election_min: Duration,
    /// The longest.
    #[serde(with = "humantime_serde")]
    pub election_max: Duration,
    /// How often a leader shows that it is alive.
    #[serde(with = "humantime_serde")]
    pub heartbeat: Duration,
}

impl Default for TimingConfig {
    fn default() -> TimingConfig {
        let Timing { election_min, election_max, heartbeat } = Timing::default();
        TimingConfig { election_min, election_max, heartbeat }
    }
}

/// What keeps a working leader in office, and only a working one (thesis, sections 4.2.3, 6.2 and 9.6).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct StabilityConfig {
    /// Whether a server asks for pre-votes before it starts an election.
    pub pre_vote: bool,
    /// Whether a leader without a majority steps down, and a server in contact with its leader grants
    /// no vote.
    pub check_quorum: bool,
}

impl Default for StabilityConfig {
    fn default() -> StabilityConfig {
        let LeaderStability { pre_vote, check_quorum } = LeaderStability::default();
        StabilityConfig { pre_vote, check_quorum }
    }
}

/// When to take snapshots, and how fast to write them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SnapshotConfig {
    /// How long the log may grow, in MiB (or a quarter of the last snapshot, if that is more).
    pub log_mib: u64,
    /// How many MiB per second are written.
    pub mib_per_second: u64,
}

impl Default for SnapshotConfig {
    fn default() -> SnapshotConfig {
        let bounds = Bounds::default();
        SnapshotConfig {
            log_mib: bounds.snapshot_log_bytes >> 20,
            mib_per_second: bounds.snapshot_rate >> 20,
        }
    }
}

/// Certificates, as PEM files; relative to the configuration file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsConfig {
    /// Who signs the certificates of servers, and of clients.
    pub authority: PathBuf,
    /// This server's certificate; it must name `node-<id>` and the host that clients use.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// Whether clients need a certificate too. They do by default.
    #[serde(default = "yes")]
    pub clients_need_certificates: bool,
}

/// The maximum value of `snapshots.log_mib`.
const MAX_LOG_MIB: u64 = 256;

/// The maximum value of all other sizes and rates in MiB: 1 TiB.
const MAX_MIB: u64 = 1 << 20;

impl TimingConfig {
    /// Refuses times that work, but are so long that their unit is probably wrong.
    pub(crate) fn check_units(&self) -> Result<(), KeyError> {
        for (key, time, max) in [
            ("timing.heartbeat", self.heartbeat, 5),
            ("timing.election_min", self.election_min, 30),
            ("timing.election_max", self.election_max, 60),
        ] {
            if time > Duration::from_secs(max) {
                let (seconds, outage) = (time.as_secs_f64(), self.election_max.as_secs());
                let message = format!(
                    "{seconds} seconds exceeds the limit of {max}: a leader failure would \
                     block clients for up to {outage} seconds. For milliseconds, write \
                     \"{seconds}ms\""
                );
                return KeyError::refuse(key, message);
            }
        }
        Ok(())
    }

    fn check(&self) -> Result<(), KeyError> {
        let TimingConfig { election_min, election_max, heartbeat } = self;
        let text = |time: &Duration| humantime::format_duration(*time).to_string();
        if heartbeat.is_zero() {
            return KeyError::refuse("timing.heartbeat", "must be above 0");
        }
        if heartbeat.saturating_mul(2) > *election_min {
            let (heartbeat, election_min) = (text(heartbeat), text(election_min));
            let message = format!(
                "{heartbeat} must be at most half of the shortest election timeout, \
                 timing.election_min, which is {election_min}"
            );
            return KeyError::refuse("timing.heartbeat", message);
        }
        if election_min >= election_max {
            let (shortest, longest) = (text(election_min), text(election_max));
            let message =
                format!("{longest} must be above timing.election_min, which is {shortest}");
            return KeyError::refuse("timing.election_max", message);
        }
        Ok(())
    }
}

/// Serde takes a default only from a function.
fn number<const N: usize>() -> usize {
    N
}

fn yes() -> bool {
    true
}

fn request_timeout() -> Duration {
    Duration::from_secs(5)
}

impl From<Config> for Settings {
    fn from(config: Config) -> Settings {
        Settings { config, serving: ServingConfig::default() }
    }
}

impl Settings {
    /// Reads a configuration file, as [`Config::read`] describes.
    ///
    /// # Errors
    ///
    /// The file cannot be read, or its content cannot be used.
    pub fn read(path: &Path) -> Result<Settings, ConfigError> {
        let text = raft_cli::text::read_settings(path)
            .map_err(|error| ConfigError::Read { path: path.to_owned(), error })?;
        let source = Source { path, text: &text };
        let parsed = DeTable::parse(&text).and_then(|mut file| {
            Ok((ServingConfig::take(&mut file)?, Config::deserialize(Deserializer::from(file))?))
        });
        let (serving, mut config) = parsed.map_err(|error| source.syntax(&error))?;
        config.check().and(serving.check()).map_err(|error| source.locate(&error))?;
        let base = path.parent().filter(|_| path.is_file()).unwrap_or(Path::new(""));
        config.data = base.join(&config.data);
        if let Some(tls) = &mut config.tls {
            for file in [&mut tls.authority, &mut tls.certificate, &mut tls.key] {
                *file = base.join(&*file);
            }
        }
        Ok(Settings { config, serving })
    }
}

impl Config {
    /// Reads a configuration file; `-` is standard input. Relative paths in it are resolved against the
    /// directory of the file, or against the current one if it is a pipe.
    ///
    /// # Errors
    ///
    /// The file cannot be read, or its content cannot be used.
    pub fn read(path: &Path) -> Result<Config, ConfigError> {
        Ok(Settings::read(path)?.config)
    }

    /// Checks the ranges of values, and the rules that relate several keys.
    fn check(&self) -> Result<(), KeyError> {
        if !(1..=MAX_CLUSTER_NAME).contains(&self.cluster.len()) {
            return KeyError::refuse(
                "cluster",
                format!("must be 1 to {MAX_CLUSTER_NAME} bytes long"),
            );
        }
        self.check_members()?;
        self.check_addresses()?;
        let above_0 = [
            ("threads", self.threads as u64),
            ("max_connections", self.max_connections as u64),
            ("max_connections_per_address", self.connections_per_address() as u64),
            ("snapshots.log_mib", self.snapshots.log_mib),
            ("snapshots.mib_per_second", self.snapshots.mib_per_second),
        ];
        for (key, value) in above_0 {
            if value == 0 {
                return KeyError::refuse(key, "must be above 0");
            }
        }
        if let Some(name) = self.names.iter().find(|name| Host::parse(name).is_none()) {
            let message = format!(
                "invalid name \"{name}\"; expected a host name or IP address without a port"
            );
            return KeyError::refuse("names", message);
        }
        if let Some(origin) = self.allowed_origins.iter().find(|text| !is_origin(text)) {
            let message = format!("\"{origin}\" is not an origin like https://app.example");
            return KeyError::refuse("allowed_origins", message);
        }
        if self.request_timeout.is_zero() {
            return KeyError::refuse("request_timeout", "must be above 0");
        }
        if self.snapshots.log_mib > MAX_LOG_MIB {
            let message = format!("must be at most {MAX_LOG_MIB}: the log is kept in memory");
            return KeyError::refuse("snapshots.log_mib", message);
        }
        if self.snapshots.mib_per_second > MAX_MIB {
            return KeyError::refuse(
                "snapshots.mib_per_second",
                format!("must be at most {MAX_MIB}"),
            );
        }
        if self.cache_mib as u64 > MAX_MIB {
            return KeyError::refuse("cache_mib", format!("must be at most {MAX_MIB}"));
        }
        self.timing.check()
    }

    fn check_members(&self) -> Result<(), KeyError> {
        let (mut ids, mut addresses) = (BTreeSet::new(), BTreeSet::new());
        for (number, member) in (1..).zip(&self.members) {
            let key = |name| format!("members[{number}].{name}");
            if member.id == 0 {
                return KeyError::refuse(key("id"), "must be at least 1");
            }
            if !ids.insert(member.id) {
                return KeyError::refuse(key("id"), format!("two members have id {}", member.id));
            }
            for (name, address) in [("peer", &member.peer), ("client", &member.client)] {
                if !addresses.insert(address) {
                    return KeyError::refuse(key(name), format!("duplicate address {address}"));
                }
            }
        }
        match (&self.join, ids.contains(&self.id)) {
            (None, true) | (Some(_), false) => Ok(()),
            (Some(_), true) => {
                let message = format!(
                    "{} is an initial member in [[members]]; [join] is only for new members",
                    self.id
                );
                KeyError::refuse("join", message)
            }
            (None, false) => {
                let ids: Vec<u64> = ids.into_iter().collect();
                let message = format!(
                    "{} is not among the members {ids:?}. To join an existing cluster, add a \
                     [join] table",
                    self.id
                );
                KeyError::refuse("id", message)
            }
        }
    }

    /// Returns the addresses of this server, and the table of the file in which they stand.
    pub(crate) fn own(&self) -> Result<(JoinConfig, String), KeyError> {
        if let Some(join) = &self.join {
            return Ok((join.clone(), "join".to_owned()));
        }
        let mut members = (1..).zip(&self.members);
        let own = members.find(|(_, member)| member.id == self.id);
        let (number, Member { peer, client, .. }) =
            own.ok_or_else(|| KeyError::new("id", format!("{} is not a member", self.id)))?;
        let addresses = JoinConfig { peer: peer.clone(), client: client.clone() };
        Ok((addresses, format!("members[{number}]")))
    }

    /// Returns the founding member with this id.
    pub fn member(&self, id: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id.0)
    }

    /// Returns the address on which to listen for clients.
    ///
    /// # Errors
    ///
    /// The address cannot be resolved.
    pub fn client_address(&self) -> Result<SocketAddr, KeyError> {
        if let Some(address) = &self.listen_clients {
            return resolve("listen_clients", address);
        }
        let (own, table) = self.own()?;
        resolve(&format!("{table}.client"), &own.client)
    }

    /// Returns the additional address for `/livez`, `/readyz` and `/metrics`, if there is one.
    ///
    /// # Errors
    ///
    /// The address cannot be resolved.
    pub fn health_address(&self) -> Result<Option<SocketAddr>, KeyError> {
        let address = self.listen_health.as_deref();
        address.map(|address| resolve("listen_health", address)).transpose()
    }

    /// Returns the maximum number of connections of one client address.
    pub fn connections_per_address(&self) -> usize {
        self.max_connections_per_address.unwrap_or(self.max_connections.div_ceil(2))
    }

    /// Returns the hosts under which clients on any machine can reach this server.
    pub fn hosts(&self) -> BTreeSet<Host> {
        let own = self.own().map(|(own, _)| own.client).ok();
        let addresses =
            [own.as_deref(), self.listen_clients.as_deref(), self.listen_health.as_deref()];
        let hosts = addresses.into_iter().flatten().filter_map(Host::of_authority);
        // An unspecified address such as 0.0.0.0 means all addresses of this machine, and is not a
        // host.
        let hosts = hosts.filter(|host| !matches!(host, Host::Ip(ip) if ip.is_unspecified()));
        hosts.chain(self.names.iter().filter_map(|name| Host::parse(name))).collect()
    }

    /// Returns the address on which to listen for other servers.
    ///
    /// # Errors
    ///
    /// The address cannot be resolved.
    pub fn peer_address(&self) -> Result<SocketAddr, KeyError> {
        if let Some(address) = &self.listen_peers {
            return resolve("listen_peers", address);
        }
        let (own, table) = self.own()?;
        resolve(&format!("{table}.peer"), &own.peer)
    }

    /// Resolves the addresses of all members.
    ///
    /// # Errors
    ///
    /// One of them cannot be resolved.
    pub fn resolve_members(&self) -> Result<(), KeyError> {
        for (number, member) in (1..).zip(&self.members) {
            resolve(&format!("members[{number}].peer"), &member.peer)?;
            resolve(&format!("members[{number}].client"), &member.client)?;
        }
        Ok(())
    }

    /// Returns the options for the node.
    ///
    /// # Errors
    ///
    /// The address to listen on cannot be resolved.
    pub fn node_options(&self) -> Result<Options, KeyError> {
        let listen = self.peer_address()?;
        let founders: BTreeMap<NodeId, String> =
            self.members.iter().map(|member| (NodeId(member.id), member.peer.clone())).collect();
        let data = self.data.clone();
        let mut options = Options::new(&self.cluster, NodeId(self.id), founders, listen, data);
        options.address = self.own()?.0.peer;
        options.insecure_plaintext = self.insecure_plaintext.contains(&Listener::Peers);
        let TimingConfig { election_min, election_max, heartbeat } = self.timing;
        options.timing = Timing { election_min, election_max, heartbeat };
        let StabilityConfig { pre_vote, check_quorum } = self.stability;
        options.stability = LeaderStability { pre_vote, check_quorum };
        options.bounds.request_timeout = self.request_timeout;
        options.bounds.snapshot_log_bytes = self.snapshots.log_mib << 20;
        options.bounds.compaction_patience = self.snapshots.log_mib << 21;
        options.bounds.snapshot_rate = self.snapshots.mib_per_second << 20;
        Ok(options)
    }
}

fn resolve(key: &str, address: &str) -> Result<SocketAddr, KeyError> {
    let unknown = |why: &dyn std::fmt::Display| {
        KeyError::new(key, format!("cannot resolve \"{address}\": {why}"))
    };
    let mut found = address.to_socket_addrs().map_err(|error| unknown(&error))?;
    found.next().ok_or_else(|| unknown(&"no IP address found"))
}
