//! The configuration of a server.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{LeaderStability, Limits, NodeId, Variant};
use raft_node_core::decisions::lifecycle::{
    Member, MemberIdentity, Mode, NodeView, Record, Settings,
};
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::storage::ballast::Ballast;
use raft_node_core::storage::directory::Directory;
use raft_node_core::{Bounds, MAX_CLUSTER_NAME, MAX_VOTERS, RestoreChanges};

use crate::net::{Connector, Naming, Security, Transport};

/// A limit on election timeouts, so that their multiples can be added to a clock.
const LONGEST_ELECTION: Duration = Duration::from_hours(365 * 24);

/// How a server is set up. [`Options::new`] has defaults for everything that need not be said.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Options {
    /// The name of the cluster; servers of other clusters are refused. At most
    /// [`MAX_CLUSTER_NAME`](raft_node_core::MAX_CLUSTER_NAME) bytes.
    pub cluster: String,
    /// This server.
    pub id: NodeId,
    /// The servers that form the cluster, with the addresses where their peers reach them; at most
    /// [`MAX_VOTERS`](raft_node_core::MAX_VOTERS). They vote until the members change. This server is one of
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
    /// The settings of a variant of Raft. All servers of a cluster need the same ones.
    pub variant: Variant,
    /// The limits on data in flight to one follower.
    pub limits: Limits,
    /// Bounds on memory and disk.
    pub bounds: Bounds,
    /// TLS between servers. A server that listens beyond loopback needs it.
    pub security: Option<Security>,
    /// Lets it listen there without TLS all the same. Anyone who reaches the port can then read and change the state.
    pub insecure_plaintext: bool,
    /// Where to append a log of everything that the node was told and asked for.
    pub trace_log: Option<PathBuf>,
    /// Whether sessions wrap the state machine, which [`NodeHandle::submit`](crate::NodeHandle::submit) needs. Entries
    /// and snapshots then have another form, so all servers of a cluster need the same value from their first start on.
    pub sessions: bool,
    /// Whether a write waits for a second fsync, which lets a start detect the loss of an acknowledged transaction.
    pub strict_durability: bool,
    /// The streams of the program, in the place of [`listen`](Self::listen) and [`security`](Self::security).
    pub transport: Option<Transport>,
    /// Whether a state that differs from the others' only raises an alarm.
    pub tolerates_divergence: bool,
    /// The files of the server, in the place of those at [`data`](Self::data).
    #[doc(hidden)]
    pub directory: Option<Arc<dyn Directory>>,
    /// The ballast that the node uses and refills, unless the program does that itself.
    #[doc(hidden)]
    pub ballast: Option<Arc<Ballast>>,
    /// What the state machine was given in [`report_changes_to`](crate::StateMachine::report_changes_to).
    #[doc(hidden)]
    pub restore_changes: Option<Arc<RestoreChanges>>,
    /// The addresses at which it looks for its cluster, if it uses discovery.
    #[doc(hidden)]
    pub seeds: Option<BTreeSet<String>>,
    /// The result of discovery, once there is one.
    #[doc(hidden)]
    pub member_identity: Option<MemberIdentity>,
    /// How it compares its initial state with those of its peers, if it does.
    #[doc(hidden)]
    pub initial_state: Option<InitialStateCheck>,
}

/// How a server compares its initial state with those of its peers.
#[derive(Clone, Copy, Debug)]
pub struct InitialStateCheck {
    /// The schema version of the state.
    pub version: u32,
    /// Whether the initial state can change without an upgrade. Then each start is also compared with the previous start.
    pub has_context: bool,
}

impl Options {
    /// Returns options with the default times and bounds, without TLS. A server that is not an initial member is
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
            variant: Variant::default(),
            limits: Limits { batch: 512, window: 8192, reads: 64 },
            bounds: Bounds::default(),
            security: None,
            insecure_plaintext: false,
            trace_log: None,
            sessions: false,
            strict_durability: false,
            transport: None,
            tolerates_divergence: false,
            directory: None,
            ballast: None,
            restore_changes: None,
            seeds: None,
            member_identity: None,
            initial_state: None,
        }
    }

    pub(crate) fn settings(&self) -> Settings {
        let Some(seeds) = self.seeds.clone() else {
            return Settings::with_fixed_ids(&self.address, &self.founders, BTreeSet::new());
        };
        Settings {
            address: self.address.clone(),
            seeds,
            mode: Mode::Discovery,
            without: BTreeSet::new(),
        }
    }

    /// Returns the lifecycle of a server that starts with its data.
    pub(crate) fn member(&self, record: Option<Record>, node: &NodeView) -> Member {
        // The data of releases up to 0.2.0 has no record. With discovery the log has the address; with fixed ids it may name a gateway.
        let record = record.or_else(|| {
            let member_identity = self.member_identity.as_ref()?;
            let mut record = Record::at_first_address(member_identity);
            record.move_to(
                node.members.addresses(&member_identity.founders).get(&member_identity.id)?,
            );
            Some(record)
        });
        let fixed = || MemberIdentity::with_fixed_id(self.id, &self.address, &self.founders);
        let member_identity = self.member_identity.clone().unwrap_or_else(fixed);
        Member::new(Arc::new(self.settings()), Arc::new(member_identity), record, node)
    }

    /// Returns why a server must not listen: it would admit every stranger on the network.
    #[doc(hidden)]
    pub fn exposure(&self) -> Option<String> {
        let Options { listen, security, insecure_plaintext, .. } = self;
        let is_closed = listen.ip().to_canonical().is_loopback() || security.is_some();
        (!is_closed && !insecure_plaintext && self.transport.is_none()).then(|| {
            format!(
                "{listen} is not a loopback address, so without TLS anyone who reaches it could \
                 read and change the state. Set `Config::tls_files`, or `insecure_plaintext` if \
                 only trusted hosts can reach it"
            )
        })
    }

    pub(crate) fn connector(&self) -> Connector {
        let naming = if self.seeds.is_none() { Naming::Id } else { Naming::Host };
        self.transport
            .clone()
            .map_or_else(|| Connector::Tcp(self.security.clone(), naming), Connector::Program)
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
