//! The configuration of one server of a service.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use raft_core::NodeId;
use raft_node::internal::HostPort;
use raft_node::{Bounds, NodeError, Options, Transport};
use raft_node_core::messages::wire::{MAX_ADDRESS, MAX_CLUSTER_NAME, MAX_VOTERS};

/// Comes before the name of a service in that of its cluster. So a node without sessions neither opens its data nor
/// talks to its servers.
const PREFIX: &str = "service ";

/// The name of the directory that the state gets, inside the server's directory.
pub(crate) const STATE_DIRECTORY: &str = "state";

/// The time between two lookups of the server's own name.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(1);

/// The configuration of one server: its identity, its peers and its data directory.
#[derive(Clone, Debug)]
pub struct Config {
    options: Options,
    listen: Option<SocketAddr>,
    memory_budget: Option<u64>,
    folder: PathBuf,
    /// The working directory at the first use of this configuration or a clone of it.
    base: Arc<OnceLock<PathBuf>>,
    pub(crate) heals: bool,
    #[cfg(feature = "tls")]
    pub(crate) tls: crate::tls::Tls,
    pub(crate) discovery_timeout: Duration,
}

impl Config {
    /// Creates the configuration for server `id` of the service `name`.
    ///
    /// `founders` lists the initial members, each with the `host:port` at which its peers reach it. Their ids must be
    /// the same on every server and must never change; their addresses may. `folder` is this server's data directory,
    /// and must not be shared. A relative path is resolved when this configuration or a clone of it is first used, so the
    /// working directory may change afterwards.
    ///
    /// An initial member without data waits until [`Service::bootstrap`](crate::Service::bootstrap) creates the cluster.
    pub fn new<A: Into<String>>(
        name: &str,
        id: u64,
        folder: impl Into<PathBuf>,
        founders: impl IntoIterator<Item = (u64, A)>,
    ) -> Config {
        let founders: BTreeMap<NodeId, String> =
            founders.into_iter().map(|(id, address)| (NodeId(id), address.into())).collect();
        let (id, folder, nowhere) = (NodeId(id), folder.into(), (Ipv4Addr::LOCALHOST, 0).into());
        let address = founders.get(&id).cloned().unwrap_or_default();
        let mut options = Options::new(name, id, founders, nowhere, folder.join("raft"));
        (options.address, options.sessions) = (address, true);
        Config {
            options,
            listen: None,
            memory_budget: None,
            folder,
            base: Arc::default(),
            heals: false,
            #[cfg(feature = "tls")]
            tls: crate::tls::Tls::default(),
            discovery_timeout: Duration::from_mins(5),
        }
    }

    /// Creates the configuration for a server that generates its own id and discovers its cluster through `seeds`.
    /// Peers reach it at `address`. Use the same configuration for every start:
    ///
    /// - If the data directory `folder` contains data, the server resumes from it. It keeps asking the seeds, to notice a
    ///   second cluster.
    /// - Otherwise it joins the cluster of any seed that knows a leader, replacing a member that had the same address.
    /// - If no cluster exists, it waits until [`Service::bootstrap`](crate::Service::bootstrap) creates one. The seeds are
    ///   then the initial members.
    ///
    /// Call [`Service::join`](crate::Service::join) after every start.
    pub fn discover(
        name: &str,
        address: impl Into<String>,
        folder: impl Into<PathBuf>,
        seeds: impl IntoIterator<Item = impl Into<String>>,
    ) -> Config {
        // Discovery replaces this id and this initial member.
        let mut config = Config::new(name, 0, folder, [(0, address)]);
        config.options.seeds = Some(seeds.into_iter().map(Into::into).collect());
        config
    }

    /// Makes a server that uses [discovery](Config::discover) replace itself if it finds its data damaged at startup. It
    /// moves the data to `damaged-1` inside its directory, and [joins](crate::Service::join) under a new id.
    ///
    /// It first waits for a quorum of the other members, for up to the [discovery timeout](Config::discovery_timeout). It
    /// heals at most three times, and never deletes data. Each start reads the log
    /// and the snapshot once more.
    pub fn self_healing(self) -> Config {
        Config { heals: true, ..self }
    }

    /// Adds a second fsync to each log write, so that a start detects damage to any acknowledged entry.
    ///
    /// A power loss alone never loses an acknowledged entry. But by default, if the disk also damages what was written in
    /// the last second before the power loss, that looks like a torn write and is discarded.
    pub fn strict_durability(mut self) -> Config {
        self.options.strict_durability = true;
        self
    }

    /// Keeps this server in service if the consistency check finds that its state [differs](crate::Alarm::Differs) from the
    /// others'. The alarm is still raised, but the server answers queries, leads and sends snapshots as usual.
    ///
    /// A real divergence then reaches clients, and can spread. If you can, leave only the harmless field out of the check.
    pub fn consistency_alarm_only(mut self) -> Config {
        self.options.tolerates_divergence = true;
        self
    }

    /// Limits the memory that the server uses besides its state, in bytes: the log, idempotency keys, and every queue and buffer. The default
    /// is 2 GiB, and the minimum is 128 MiB. Give the process half as much again, for the allocator.
    ///
    /// A smaller budget rejects bursts of large commands or of new keys sooner, and makes a lagging follower need a snapshot sooner.
    pub fn memory_budget(mut self, bytes: u64) -> Config {
        self.options.bounds.set_memory_budget(bytes);
        Config { memory_budget: Some(bytes), ..self }
    }

    /// Sets how long a server without data tries to [discover](Config::discover) its cluster before startup fails. The
    /// default is five minutes. A server that has data or uses discovery waits as long for its own host name to resolve.
    pub fn discovery_timeout(self, discovery_timeout: Duration) -> Config {
        Config { discovery_timeout, ..self }
    }

    /// Uses the application's transport instead of opening a port. An address is then any string that the transport can
    /// dial.
    pub fn transport(mut self, transport: &Transport) -> Config {
        self.options.transport = Some(transport.clone());
        self
    }

    /// Sets the advertised address, at which peers reach this server. Required unless it is an initial member.
    pub fn address(mut self, address: impl Into<String>) -> Config {
        self.options.address = address.into();
        self
    }

    /// Sets a listen address that differs from the advertised address, such as `0.0.0.0:7301`.
    pub fn listen(self, address: SocketAddr) -> Config {
        Config { listen: Some(address), ..self }
    }

    /// Lets the server listen beyond loopback without TLS. **Anyone who can reach its port can then read
    /// and change the state**, so use it only where a firewall or a service mesh admits nobody but the servers.
    pub fn insecure_plaintext(mut self) -> Config {
        self.options.insecure_plaintext = true;
        self
    }

    /// Enables mutual TLS between servers. A server that listens beyond loopback does not start without it.
    ///
    /// A server's certificate must be issued for `node-ID` or, with [discovery](Config::discover), for the host in its
    /// address. `authority` has the trusted CA certificates, `certificate` this server's chain, and `key` its private
    /// key, all in PEM.
    ///
    /// The files are read now, and again within a second of a change. Unusable files never replace working ones. They
    /// raise an [alarm](crate::Service::alarms), and so does a certificate that is [about to expire](crate::Alarm::CertificateExpires).
    ///
    /// # Errors
    ///
    /// Fails if a file cannot be read or parsed, or if the key does not match the certificate.
    #[cfg(feature = "tls")]
    pub fn tls_files(
        mut self,
        authority: impl Into<PathBuf>,
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Result<Config, NodeError> {
        let (authority, certificate, key) = (authority.into(), certificate.into(), key.into());
        let files = raft_node::internal::certificates::PemFiles { authority, certificate, key };
        self.tls = crate::tls::Tls::from_files(&files, &mut self.options)?;
        Ok(self)
    }

    /// Like [`tls_files`](Config::tls_files), with your own rustls configurations. Reloading is then up to you.
    #[cfg(feature = "tls")]
    pub fn tls(mut self, security: raft_node::Security) -> Config {
        self.options.security = Some(security);
        Config { tls: crate::tls::Tls::default(), ..self }
    }

    /// Adjusts the node's timeouts and limits, such as `options.bounds.request_timeout`.
    pub fn tune(mut self, change: impl FnOnce(&mut Options)) -> Config {
        change(&mut self.options);
        self
    }

    pub(crate) fn name(&self) -> &str {
        &self.options.cluster
    }

    pub(crate) fn options(&self) -> Result<Options, NodeError> {
        let Options { cluster, id, address, .. } = &self.options;
        let longest = MAX_CLUSTER_NAME - PREFIX.len();
        if !(1..=longest).contains(&cluster.len()) {
            return Err(NodeError::Config(format!(
                "the service name must be 1 to {longest} bytes long"
            )));
        }
        if address.is_empty() && self.options.seeds.is_none() {
            let why = format!(
                "{id} is not an initial member, so its address must be set with `Config::address`"
            );
            return Err(NodeError::Config(why));
        }
        if let Some(bytes) = self.memory_budget.filter(|it| *it < Bounds::LEAST_MEMORY_BUDGET) {
            let least = Bounds::LEAST_MEMORY_BUDGET >> 20;
            let why = format!(
                "`memory_budget` is {bytes} bytes, and must be at least {least} MiB (`{least} << 20`)"
            );
            return Err(NodeError::Config(why));
        }
        if let Some(why) = self.complaint() {
            return Err(NodeError::Config(why));
        }
        let listen = self.listen_address()?;
        let data = self.resolve(&self.options.data);
        let trace_log = self.options.trace_log.as_deref().map(|path| self.resolve(path));
        let mut options = self.options.clone();
        (options.cluster, options.listen) = (format!("{PREFIX}{cluster}"), listen);
        (options.data, options.trace_log) = (data, trace_log);
        Ok(options)
    }

    fn listen_address(&self) -> Result<SocketAddr, NodeError> {
        let address = &self.options.address;
        if let Some(listen) =
            self.listen.or(self.options.transport.as_ref().map(|_| self.options.listen))
        {
            return Ok(listen);
        }
        HostPort::parse(address).map_err(|error| NodeError::Config(error.to_string()))?;
        address.to_socket_addrs().ok().and_then(|mut all| all.next()).ok_or_else(|| {
            NodeError::Config(format!(
                "cannot resolve the host of {address:?}; correct the address, or set \
                 `Config::listen`"
            ))
        })
    }

    /// Returns this configuration with the address to listen on, and warns of suspect addresses.
    ///
    /// The server's name may resolve only a while after its machine has started, so this waits for it. Only at the first start with
    /// fixed ids is a typo more likely.
    pub(crate) fn resolved(&self, is_cancelled: &dyn Fn() -> bool) -> Result<Config, NodeError> {
        // No other error is worth a wait.
        self.clone().listen(self.options.listen).options()?;
        let (own, began) = (HostPort::parse(&self.options.address), Instant::now());
        let may_wait = own.is_ok() && (self.options.seeds.is_some() || self.has_data());
        let listen = loop {
            match self.listen_address() {
                Err(error)
                    if may_wait && began.elapsed() < self.discovery_timeout && !is_cancelled() =>
                {
                    tracing::warn!("{error}. Retrying");
                    std::thread::sleep(LOOKUP_INTERVAL);
                }
                listen => break listen?,
            }
        };
        if self.options.transport.is_none() {
            let warning = |it| {
                HostPort::parse(it).map_or_else(|error| Some(error.to_string()), HostPort::warning)
            };
            let of_loopback = own
                .ok()
                .filter(|_| self.listen.is_none())
                .and_then(|it| it.loopback_warning(listen, self.addresses()));
            let of_loopback =
                of_loopback.map(|it| it + ". Correct the address, or set `Config::listen`");
            for warning in self
                .addresses()
                .into_iter()
                .map(String::as_str)
                .filter_map(warning)
                .chain(of_loopback)
            {
                tracing::warn!("{warning}");
            }
        }
        let resolved = self.clone().listen(listen);
        // The node checks this too, but only after the data was created or moved aside.
        let exposure = resolved.options()?.exposure();
        exposure.map_or(Ok(resolved), |why| Err(NodeError::Config(why)))
    }

    fn addresses(&self) -> BTreeSet<&String> {
        let Options { founders, address, .. } = &self.options;
        founders.values().chain([address]).chain(self.options.seeds.iter().flatten()).collect()
    }

    fn has_data(&self) -> bool {
        self.resolve(&self.options.data).is_dir()
    }

    /// Says what is wrong with the addresses, or with the way to them.
    fn complaint(&self) -> Option<String> {
        if self.options.seeds.as_ref().is_some_and(|it| !(1..=MAX_VOTERS).contains(&it.len())) {
            return Some(format!("discovery needs 1 to {MAX_VOTERS} seeds"));
        }
        if self.options.seeds.is_none() && self.heals {
            return Some(
                "`self_healing` needs `Config::discover`, because a healed server takes a new id"
                    .to_owned(),
            );
        }
        if self.options.security.is_some() && self.options.transport.is_some() {
            let why = "`Config::tls` and `tls_files` apply only to the built-in listener; a `Transport` \
                 provides its own TLS. Remove one of the two";
            return Some(why.to_owned());
        }
        self.addresses().into_iter().find_map(|address| {
            if let (Err(error), None) = (HostPort::parse(address), &self.options.transport)
                && !(error.was_tolerated() && self.has_data())
            {
                return Some(error.to_string());
            }
            (!(1..=MAX_ADDRESS).contains(&address.len()) || address.contains(char::is_control))
                .then(|| {
                    format!(
                        "the address {address:?} must be printable, with 1 to {MAX_ADDRESS} bytes"
                    )
                })
        })
    }

    fn resolve(&self, path: &Path) -> PathBuf {
        self.base.get_or_init(|| std::env::current_dir().unwrap_or_default()).join(path)
    }

    /// Returns the server's directory.
    pub(crate) fn folder(&self) -> PathBuf {
        self.resolve(&self.folder)
    }

    /// Returns the directory that the state gets.
    pub(crate) fn state_folder(&self) -> PathBuf {
        self.folder().join(STATE_DIRECTORY)
    }
}
