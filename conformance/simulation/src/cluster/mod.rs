//! A whole cluster of key-value servers in one thread: the [testbed](raft_testbed::cluster) with `raftd`'s store and
//! routes.

pub mod http;
mod key_value;

pub use key_value::KeyValue;
pub use raft_testbed::cluster::{Counters, Network, Options, PerMille, Span, checks, network};

/// A simulated cluster.
pub type Cluster = raft_testbed::cluster::Cluster<KeyValue>;

/// A server's answer to a client.
pub type Answered = raft_testbed::cluster::Answered<http::HttpResponse>;

/// A machine of a simulated cluster: a disk, a clock, and at times a process.
pub mod host {
    pub use raft_testbed::cluster::host::Survives;

    /// A machine of the cluster.
    pub type Host = raft_testbed::cluster::host::Host<super::KeyValue>;
}
