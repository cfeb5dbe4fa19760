//! The configuration of one server of a service.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

use raft_core::NodeId;
use raft_node::protocol::wire::MAX_CLUSTER_NAME;
use raft_node::{NodeError, Options};

/// Comes before the name of a service in that of its cluster. So a node without sessions neither opens its data nor
/// talks to its servers.
const PREFIX: &str = "service ";

/// Which server this is, who the others are, and where its data lives.
#[derive(Clone, Debug)]
pub struct Config {
    options: Options,
    listen: Option<SocketAddr>,
    pub(crate) folder: PathBuf,
    pub(crate) creates_data: bool,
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
        Config { options: Options { address, ..options }, listen: None, folder, creates_data: true }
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
        if address.is_empty() {
            let why = format!("{id} is no founder, so `Config::address` has to say where it is");
            return Err(NodeError::Config(why));
        }
        for address in self.options.founders.values().chain([address]) {
            if address.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_err()) {
                return Err(NodeError::Config(format!(
                    "the address {address:?} is not `host:port`"
                )));
            }
        }
        let resolved = || address.to_socket_addrs().ok()?.next();
        let listen = self.listen.or_else(resolved).ok_or_else(|| {
            NodeError::Config(format!("the host of {address:?} is not known; see `Config::listen`"))
        })?;
        Ok(Options { cluster: format!("{PREFIX}{cluster}"), listen, ..self.options.clone() })
    }
}
