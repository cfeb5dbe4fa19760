//! The configuration of a server.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{LeaderStability, Limits, NodeId};

use crate::decisions::lifecycle::{Member, Mode, NodeView, Record, Seat, Settings};
use crate::decisions::replica::timers::Timing;
use crate::net::{Connector, Naming, Security, Transport};
use crate::storage::ballast::Ballast;
use crate::types::{Bounds, MAX_CLUSTER_NAME, MAX_VOTERS};

/// A limit on election timeouts, so that their multiples can be added to a clock.
const LONGEST_ELECTION: Duration = Duration::from_hours(365 * 24);

/// How a server is set up. [`Options::new`] has defaults for everything that need not be said.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The name of the cluster; servers of other clusters are refused. At most
    /// [`MAX_CLUSTER_NAME`](crate::types::MAX_CLUSTER_NAME) bytes.
    pub cluster: String,
    /// This server.
    pub id: NodeId,
    /// The servers that form the cluster, with the addresses where their peers reach them; at most
    /// [`MAX_VOTERS`](crate::types::MAX_VOTERS). They vote until the members change. This server is one of
    /// them, or joins later. The ids belong to the data and never change, the addresses may.
    pub founders: BTreeMap<NodeId, String>,
    /// Where the other servers reach this one.
    pub address: String,
    /// Where this server listens for its peers.
    pub listen: SocketAddr,
    /// Where it keeps its data; made if it is not there.
    pub data: PathBuf,
    /// Election timeouts and heartbeats.
    pub timing: Timing,
    /// Pre-vote and check quorum. Servers of one cluster may differ in them.
    pub stability: LeaderStability,
    /// What may be under way to one follower.
    pub limits: Limits,
    /// Bounds on memory and disk.
    pub bounds: Bounds,
    /// TLS between servers. A server that listens beyond loopback needs it.
    pub security: Option<Security>,
    /// Lets it listen there without TLS all the same. Anyone who reaches the port can then read and change the state.
    pub insecure_plaintext: bool,
    /// Where to append a log of everything that the node was told and asked for.
    pub trace_log: Option<PathBuf>,
}

/// How a server of a service deals with the others, besides what [`Options`] says.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Network {
    /// The streams of the program, in the place of [`Options::listen`] and [`Options::security`].
    pub transport: Option<Transport>,
    /// Where its id comes from.
    pub mode: Mode,
    /// The addresses at which it looks for its cluster, if it uses discovery.
    pub seeds: BTreeSet<String>,
    /// The result of discovery, once there is one.
    pub seat: Option<Seat>,
    /// Whether a state that differs from the others' only raises an alarm.
    pub tolerates_divergence: bool,
}

/// How a server treats its data, besides what [`Options`] says.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Storage {
    /// See [`LogStore::set_strict`](crate::storage::log_store::LogStore::set_strict).
    pub is_strict: bool,
    /// The ballast that the node uses and refills, unless the program does that itself.
    pub ballast: Option<Arc<Ballast>>,
}

impl Network {
    pub(crate) fn settings(&self, options: &Options) -> Settings {
        if self.mode == Mode::FixedIds {
            return Settings::with_fixed_ids(&options.address, &options.founders, BTreeSet::new());
        }
        let (address, seeds) = (options.address.clone(), self.seeds.clone());
        Settings { address, seeds, mode: self.mode, without: BTreeSet::new() }
    }

    /// Returns the lifecycle of a server that starts with its data.
    pub(crate) fn member(
        &self,
        options: &Options,
        record: Option<Record>,
        node: &NodeView,
    ) -> Member {
        // Releases up to 0.2.0 have no record. With discovery the log has the address; with fixed ids it may name a gateway.
        let record = record.or_else(|| {
            let seat = self.seat.as_ref()?;
            let mut record = Record::at_first_address(seat);
            record.move_to(node.members.addresses(&seat.founders).get(&seat.id)?);
            Some(record)
        });
        let fixed = || Seat::with_fixed_id(options.id, &options.address, &options.founders);
        let seat = self.seat.clone().unwrap_or_else(fixed);
        Member::new(Arc::new(self.settings(options)), Arc::new(seat), record, node)
    }

    /// Returns why a server must not listen: it would admit every stranger on the network.
    pub fn exposure(&self, options: &Options) -> Option<String> {
        let Options { listen, security, insecure_plaintext, .. } = options;
        let is_closed = listen.ip().to_canonical().is_loopback() || security.is_some();
        (!is_closed && !insecure_plaintext && self.transport.is_none()).then(|| {
            format!(
                "{listen} is not a loopback address, so without TLS anyone who reaches it could \
                 read and change the state. Set `Config::tls_files`, or `insecure_plaintext` if \
                 only trusted hosts can reach it"
            )
        })
    }

    pub(crate) fn connector(&self, options: &Options) -> Connector {
        let naming = if self.mode == Mode::FixedIds { Naming::Id } else { Naming::Host };
        self.transport
            .clone()
            .map_or_else(|| Connector::Tcp(options.security.clone(), naming), Connector::Program)
    }
}

impl Options {
    /// Returns options with the default times and bounds, without TLS. A server that is not a founder is
    /// reached where it listens.
    pub fn new(
        cluster: &str,
        id: NodeId,
        founders: BTreeMap<NodeId, String>,
        listen: SocketAddr,
        data: PathBuf,
    ) -> Options {
        Options {
            cluster: cluster.to_owned(),
            id,
            address: founders.get(&id).cloned().unwrap_or_else(|| listen.to_string()),
            founders,
            listen,
            data,
            timing: Timing::default(),
            stability: LeaderStability::default(),
            limits: Limits { batch: 512, window: 8192, reads: 64 },
            bounds: Bounds::default(),
            security: None,
            insecure_plaintext: false,
            trace_log: None,
        }
    }

    /// Returns what is wrong with the first setting with which a server could not work.
    pub(crate) fn complaint(&self) -> Option<String> {
        let Options { cluster, founders, timing, limits, bounds, .. } = self;
        let zeros = [
            ("limits.batch", limits.batch == 0),
            ("limits.window", limits.window == 0),
            ("limits.reads", limits.reads == 0),
            ("bounds.snapshot_rate", bounds.snapshot_rate == 0),
            ("bounds.log_bytes", bounds.log_bytes == 0),
            ("bounds.unanswered", bounds.unanswered == 0),
            ("bounds.max_keys", bounds.max_keys == 0),
            ("bounds.request_timeout", bounds.request_timeout.is_zero()),
            ("bounds.disk_timeout", bounds.disk_timeout.is_zero()),
        ];
        Some(if cluster.is_empty() || cluster.len() > MAX_CLUSTER_NAME {
            format!("the cluster name must be 1 to {MAX_CLUSTER_NAME} bytes long")
        } else if !(1..=MAX_VOTERS).contains(&founders.len()) {
            format!("a cluster needs 1 to {MAX_VOTERS} initial members, not {}", founders.len())
        } else if timing.heartbeat.is_zero() || timing.heartbeat > timing.election_min / 2 {
            "the heartbeat must be above 0 and at most half of the shortest election timeout \
             (`timing.heartbeat`, `timing.election_min`)"
                .to_owned()
        } else if timing.election_min >= timing.election_max {
            "the longest election timeout must be above the shortest \
             (`timing.election_max`, `timing.election_min`)"
                .to_owned()
        } else if timing.election_max > LONGEST_ELECTION {
            "`timing.election_max` must be at most a year".to_owned()
        } else {
            let (name, _) = zeros.into_iter().find(|(_, is_zero)| *is_zero)?;
            format!("`{name}` must be above 0")
        })
    }
}
