//! The configuration of one server of a service.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::time::Duration;

use raft_core::NodeId;
use raft_node::protocol::wire::{MAX_ADDRESS, MAX_CLUSTER_NAME, MAX_VOTERS};
use raft_node::{NodeError, Options, Transport};

/// Comes before the name of a service in that of its cluster. So a node without sessions neither opens its data nor
/// talks to its servers.
const PREFIX: &str = "service ";

/// Which server this is, who the others are, and where its data lives.
#[derive(Clone, Debug)]
pub struct Config {
    options: Options,
    listen: Option<SocketAddr>,
    folder: PathBuf,
    pub(crate) creates_data: bool,
    pub(crate) transport: Option<Transport>,
    /// With seeds, discovery replaces the id and the founders in `options`.
    pub(crate) seeds: Option<BTreeSet<String>>,
    pub(crate) discovery_timeout: Duration,
}

impl Config {
    /// Returns the configuration of server `id` of the service `name`.
    ///
    /// `founders` are the servers with which the service begins, each with the `host:port` at which the others reach it.
    /// All servers need the same ids there, for ever; the addresses may change. `folder` is for this server alone.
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
        let options = Options::new(name, id, founders, nowhere, folder.join("raft"));
        Config {
            options: Options { address, ..options },
            listen: None,
            folder,
            creates_data: true,
            transport: None,
            seeds: None,
            discovery_timeout: Duration::from_mins(5),
        }
    }

    /// Returns the configuration of a server that draws its own id, and finds its cluster by asking the `seeds`. The others
    /// reach it at `address`. The same configuration serves every start:
    ///
    /// - With data in `folder`, the server goes on, and asks nobody.
    /// - Without, it joins the cluster of any seed that knows a leader. It replaces a member that had its address.
    /// - If `address` is one of the seeds, these are the initial members. They found the cluster when all of them answer,
    ///   are empty, and have the same seeds.
    ///
    /// Call [`Service::join`](crate::Service::join) after every start.
    pub fn discover(
        name: &str,
        address: impl Into<String>,
        folder: impl Into<PathBuf>,
        seeds: impl IntoIterator<Item = impl Into<String>>,
    ) -> Config {
        let seeds = Some(seeds.into_iter().map(Into::into).collect());
        Config { seeds, ..Config::new(name, 0, folder, [(0, address)]) }
    }

    /// Sets how long a server without data [looks for its cluster](Config::discover) before its start fails. The default is
    /// five minutes.
    pub fn discovery_timeout(self, discovery_timeout: Duration) -> Config {
        Config { discovery_timeout, ..self }
    }

    /// Uses the program's streams, and opens no port. An address is then any text that the transport can dial.
    pub fn transport(self, transport: &Transport) -> Config {
        Config { transport: Some(transport.clone()), ..self }
    }

    /// Says where the others reach this server. One that is no founder needs this.
    pub fn address(mut self, address: impl Into<String>) -> Config {
        self.options.address = address.into();
        self
    }

    /// Listens elsewhere than at the address at which the others reach this server, such as at `0.0.0.0:7301`.
    pub fn listen(self, address: SocketAddr) -> Config {
        Config { listen: Some(address), ..self }
    }

    /// Refuses to start if the folder has no data. Use this from the second start on.
    ///
    /// A server that has lost its data has forgotten its votes and its log, and needs a new id. Without this, it begins
    /// empty, and only servers that have met it before refuse it.
    pub fn existing_data_only(self) -> Config {
        Config { creates_data: false, ..self }
    }

    /// Uses TLS between the servers. Without it, whoever reaches their ports can change the state.
    ///
    /// A certificate names `node-ID`, or with [discovery](Config::discover) the host in the address of its server.
    #[cfg(feature = "tls")]
    pub fn tls(mut self, security: raft_node::Security) -> Config {
        self.options.security = Some(security);
        self
    }

    /// Changes the timeouts and the limits of the node, such as `options.bounds.request_timeout`.
    pub fn tune(mut self, change: impl FnOnce(&mut Options)) -> Config {
        change(&mut self.options);
        self
    }

    pub(crate) fn options(&self) -> Result<Options, NodeError> {
        let Options { cluster, id, address, .. } = &self.options;
        let longest = MAX_CLUSTER_NAME - PREFIX.len();
        if !(1..=longest).contains(&cluster.len()) {
            return Err(NodeError::Config(format!("the name must have 1 to {longest} bytes")));
        }
        if address.is_empty() && self.seeds.is_none() {
            let why = format!("{id} is no founder, so `Config::address` has to say where it is");
            return Err(NodeError::Config(why));
        }
        if let Some(why) = self.complaint() {
            return Err(NodeError::Config(why));
        }
        let resolved = || match self.transport {
            Some(_) => Some(self.options.listen),
            None => address.to_socket_addrs().ok()?.next(),
        };
        let listen = self.listen.or_else(resolved).ok_or_else(|| {
            NodeError::Config(format!("the host of {address:?} is not known; see `Config::listen`"))
        })?;
        Ok(Options { cluster: format!("{PREFIX}{cluster}"), listen, ..self.options.clone() })
    }

    /// Says what is wrong with the addresses, or with the way to them.
    fn complaint(&self) -> Option<String> {
        let Options { founders, address, security, .. } = &self.options;
        if self.seeds.as_ref().is_some_and(|it| !(1..=MAX_VOTERS).contains(&it.len())) {
            return Some(format!("discovery needs 1 to {MAX_VOTERS} seeds"));
        }
        if security.is_some() && self.transport.is_some() {
            let why = "`Config::tls` is for a port of its own; a `Transport` brings its own TLS";
            return Some(why.to_owned());
        }
        let mut addresses = founders.values().chain([address]).chain(self.seeds.iter().flatten());
        addresses.find_map(|address| {
            let has_port =
                address.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
            if !has_port && self.transport.is_none() {
                return Some(format!("the address {address:?} is not `host:port`"));
            }
            (!(1..=MAX_ADDRESS).contains(&address.len()) || address.contains(char::is_control))
                .then(|| {
                    format!(
                        "the address {address:?} must be printable, with 1 to {MAX_ADDRESS} bytes"
                    )
                })
        })
    }

    /// Returns the directory that the state gets.
    pub(crate) fn state_folder(&self) -> PathBuf {
        self.folder.join("state")
    }
}
