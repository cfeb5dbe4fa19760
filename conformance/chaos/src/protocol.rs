//! The one interface through which the test drives both a `Service` and raftd.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use std::time::Duration;

use raft_kv::api::AlarmKind;
use raft_linearizability::{Answer, Operation};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

use crate::feature::{Feature, Features, Target};

/// The usual value of [`Settings::election_timeout`].
pub(crate) const ELECTION_TIMEOUT: Duration = Duration::from_millis(250);
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(80);
/// The time after which a server gives a request up.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_millis(1500);
/// The time after which a client gives a server up.
pub(crate) const CLIENT_TIMEOUT: Duration = Duration::from_millis(2500);

/// Paths in a server's directory.
pub(crate) const VOLUME: &str = "volume";
pub(crate) const DATA: &str = "volume/data";
pub(crate) const OWN_DATABASE: &str = "volume/data/state.redb";
pub(crate) const PEM_FILES: [&str; 3] = ["ca.pem", "server.pem", "server.key"];

/// The first key of the state, and its value in a diverged state. The right value has the same length.
pub(crate) const CANARY_KEY: &str = "canary";
pub(crate) const DIVERGED_VALUE: &str = "wrong";
/// A service panics at a command for this key.
pub(crate) const POISON_KEY: &str = "poison";
/// A service cannot write a snapshot while it has this key.
pub(crate) const UNENCODABLE_KEY: &str = "unencodable";

/// The exit code of a command that has failed, or of a server that cannot use its data.
pub(crate) const EXIT_REFUSED: u8 = 3;
/// The exit code of a service that had started and then failed.
pub(crate) const EXIT_FAILED: u8 = 10;
/// The exit code of a service that has stopped, and still shows itself as the leader.
pub(crate) const EXIT_AS_LEADER: u8 = 11;

/// A machine, which is a loopback address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Host(pub(crate) Ipv4Addr);

impl Host {
    pub(crate) fn for_clients(self) -> SocketAddrV4 {
        SocketAddrV4::new(self.0, 11_300)
    }

    /// Returns the proxy for the requests that other servers forward to this host.
    pub(crate) fn for_forwarding(self) -> SocketAddrV4 {
        SocketAddrV4::new(self.0, 11_301)
    }

    pub(crate) fn for_peers(self) -> SocketAddrV4 {
        SocketAddrV4::new(self.0, 11_400)
    }

    /// Returns the address at which other sites reach this host through NAT.
    fn public(self) -> SocketAddrV4 {
        SocketAddrV4::new(self.0, 11_399)
    }

    /// Returns the port at which every other host has its proxy for connections from this host.
    pub(crate) fn proxy_port(self) -> u16 {
        self.for_peers().port() + u16::from(self.0.octets()[3])
    }

    pub(crate) fn of(address: &str) -> Option<Host> {
        address.parse().ok().map(|it: SocketAddrV4| Host(*it.ip()))
    }
}

/// The addresses that a server's configuration has for the other initial members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Routing {
    /// The addresses that they advertise.
    Direct,
    /// Even and odd ids are two sites. A server has the private addresses of its own site, and the public ones of the other.
    Nat,
    /// The addresses of gateways that no other server uses.
    Gateways,
}

/// The configuration of one server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) target: Target,
    pub(crate) features: Features,
    /// With discovery, the id that the server has last reported.
    pub(crate) id: u64,
    pub(crate) host: Host,
    pub(crate) founders: BTreeMap<u64, Host>,
    pub(crate) routing: Routing,
    /// The servers that the operator runs: the seeds of discovery, or raftd's fallback addresses.
    pub(crate) seeds: Vec<(u64, Host)>,
    pub(crate) is_upgraded: bool,
    /// The program applies the poison commands up to this index.
    pub(crate) poison_fixed_through: u64,
    /// How long self-healing waits for a quorum, if it is on.
    pub(crate) healing_timeout: Option<Duration>,
    /// The shortest election timeout. The longest is twice that.
    pub(crate) election_timeout: Duration,
    pub(crate) log_limit: Option<u64>,
    pub(crate) limits: Limits,
}

/// The internal limits of a `Service` in one run. Each is tiny in half of the runs, so that a light load reaches it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Limits {
    pub(crate) batch: Option<usize>,
    pub(crate) window: Option<usize>,
    pub(crate) reads: Option<usize>,
    pub(crate) unanswered: Option<usize>,
    pub(crate) apply_backlog: Option<u64>,
    /// The limits of the queues and of the feed's buffer follow from this one.
    pub(crate) log_bytes: Option<u64>,
}

impl Limits {
    pub(crate) fn draw(random: &mut SmallRng) -> Limits {
        let mut tiny =
            |min: u16, max| random.random::<bool>().then(|| random.random_range(min..=max));
        Limits {
            batch: tiny(1, 4).map(usize::from),
            window: tiny(4, 16).map(usize::from),
            reads: tiny(1, 2).map(usize::from),
            unanswered: tiny(4, 8).map(usize::from),
            // A server that catches up may take only this many in each round of heartbeats. With fewer, it would not gain on
            // the clients of a busy machine.
            apply_backlog: tiny(48, 96).map(u64::from),
            log_bytes: tiny(2, 3).map(|mib| u64::from(mib) << 20),
        }
    }
}

impl Settings {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Returns the address by which this server knows an initial member.
    pub(crate) fn address_of(&self, id: u64, host: Host) -> SocketAddrV4 {
        match self.routing {
            Routing::Nat if id % 2 != self.id % 2 => host.public(),
            Routing::Gateways if id != self.id => SocketAddrV4::new(host.0, self.host.proxy_port()),
            _ => host.for_peers(),
        }
    }

    /// Returns the ports that this server dials, each with the port of the proxy that `preload.c` puts in its place.
    pub(crate) fn redirects(&self) -> Vec<(u16, u16)> {
        let host = self.host;
        let mut ports =
            [host.for_peers(), host.public()].map(|it| (it.port(), host.proxy_port())).to_vec();
        if self.has(Feature::StreamedWrites) {
            ports.push((host.for_clients().port(), host.for_forwarding().port()));
        }
        ports
    }
}

/// What a process does. All but `Serve` are offline procedures.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Task {
    Serve,
    /// `raftd init`, or `Service::bootstrap`.
    Init,
    LastEntry,
    Recover,
    RecoverWithout(u64),
    SalvagePreview,
    Salvage,
    Restore(PathBuf),
    /// Imports a JSON object of keys and values.
    Import(PathBuf),
    ConfirmMove,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct IdempotencyKey {
    pub(crate) session: u64,
    pub(crate) serial: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Call {
        key: String,
        operation: Operation,
        idempotency_key: Option<IdempotencyKey>,
    },
    /// Fills the capacity for request bodies with uploads that trickle, and writes beside them.
    WriteBesideTrickles,
    /// An append with a chunked body. A follower of raftd forwards it, instead of redirecting the client.
    StreamedAppend {
        key: String,
        token: String,
        idempotency_key: Option<IdempotencyKey>,
    },
    /// A read that reflects at least this index.
    ReadAfter {
        key: String,
        index: u64,
    },
    /// A command of this many bytes that changes nothing.
    Padding(usize),
    /// Each kind of command that only the upgraded program knows. The reply is `Gated`.
    NewCommands,
    OpenSession,
    Subscribe {
        after: u64,
    },
    Backup {
        directory: PathBuf,
    },
    Status,
    Snapshot,
    CompareStates,
    Transfer {
        to: u64,
    },
    Drain {
        id: u64,
    },
    /// The reply is the server's status when `join` has returned.
    Join,
    AddLearner {
        id: u64,
        host: Host,
    },
    Promote {
        id: u64,
        host: Host,
        replaces: Option<u64>,
    },
    Remove {
        id: u64,
    },
    /// Makes a service write [`DIVERGED_VALUE`] along with its next command.
    Diverge,
}

impl Request {
    pub(crate) fn call(key: &str, operation: Operation) -> Request {
        Request::Call { key: key.to_owned(), operation, idempotency_key: None }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Done,
    Answer(Answer),
    Gated { accepted: Vec<String>, rejected: usize },
    Session(u64),
    Feed(Feed),
    Backup(Backup),
    Status(Status),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Error {
    NotDone(String),
    Unknown(String),
    LogFull,
    NoSpace,
    NotUpgraded,
    AnswerLost,
    /// The answer names another command or index.
    WrongAnswer(String),
    /// A power loss has damaged a backup that was reported as written.
    NotDurable(String),
    /// The test itself has failed.
    Incomplete(String),
}

pub(crate) type Response = Result<Reply, Error>;

/// What one subscription has delivered.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Feed {
    pub(crate) after: u64,
    pub(crate) events: Vec<(u64, Event)>,
    /// The subscriber has waited for the events up to this index, which the server had applied before.
    pub(crate) due: u64,
    /// The last index that the server had compacted when the subscription ended.
    pub(crate) compacted: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Event {
    Append { key: String, token: String },
    OtherCommand,
    Gap,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Backup {
    pub(crate) index: u64,
    pub(crate) path: PathBuf,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Status {
    pub(crate) id: u64,
    pub(crate) term: u64,
    pub(crate) leader: Option<u64>,
    pub(crate) applied: u64,
    pub(crate) compacted: u64,
    pub(crate) members: BTreeMap<u64, Member>,
    pub(crate) alarms: Vec<(u64, AlarmKind)>,
    /// The index of the latest consistency check, if every member had the same state.
    pub(crate) equal_at: Option<u64>,
    /// Whether every other member is connected, and has announced its program.
    pub(crate) hears_all: bool,
    /// The term and the applied index when the task of `while_leader` last began.
    pub(crate) leader_task: Option<(u64, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) host: Option<Host>,
    pub(crate) is_voter: bool,
}

impl Status {
    pub(crate) fn is_leader(&self) -> bool {
        self.leader == Some(self.id)
    }

    /// Returns whether the server has this alarm about itself.
    pub(crate) fn raises(&self, alarm: AlarmKind) -> bool {
        self.alarms.contains(&(self.id, alarm))
    }
}
