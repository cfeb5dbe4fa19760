//! Whether two servers begin with the same state.
//!
//! Raft replicates commands, not the state before the first command. So a server with an empty log exchanges no messages
//! with a server that began with another state. The verdict is symmetric, because a majority of empty servers is no
//! evidence against the server that has the data.

use std::cmp::Ordering;

use raft_core::{Index, Log, NodeId};
use serde::{Deserialize, Serialize};

/// The digest of a state at index 0. It is stored and sent, so fields keep their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct InitialState {
    /// The schema version. Digests of different versions cannot be compared.
    pub version: u32,
    /// The length of the encoded state.
    pub length: u64,
    /// The checksum of the encoded state.
    pub checksum: u32,
}

/// How far a log is from the initial state. Variants keep their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LogStage {
    /// The log has no entry.
    Empty,
    /// The log begins with the first entry.
    FromFirstEntry,
    /// The log begins with a snapshot.
    FromSnapshot,
}

/// What a server tells its peers about the basis of its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Basis {
    /// The server's initial state.
    pub state: InitialState,
    /// Where its log begins.
    pub stage: LogStage,
}

impl InitialState {
    /// Returns whether two states differ, although they have the same version.
    pub fn contradicts(self, other: InitialState) -> bool {
        self.version == other.version && self != other
    }
}

impl LogStage {
    /// Returns the stage of a log.
    pub fn of(log: &Log) -> LogStage {
        match (log.base().index, log.last_index()) {
            (_, Index::ZERO) => LogStage::Empty,
            (Index::ZERO, _) => LogStage::FromFirstEntry,
            _ => LogStage::FromSnapshot,
        }
    }
}

impl Basis {
    /// Returns why server `own` must not send messages to server `peer`.
    pub fn objection(self, own: NodeId, peer: NodeId, other: Basis) -> Option<String> {
        let larger = match self.state.length.cmp(&other.state.length) {
            Ordering::Greater => format!(", and {own} has more data"),
            Ordering::Less => format!(", and {peer} has more data"),
            Ordering::Equal => String::new(),
        };
        (self.cannot_join(other) || other.cannot_join(self)).then(|| {
            format!(
                "{own} and {peer} have different initial states{larger}. To import existing data, \
                 create the cluster with `Service::import` at one server, and start the others \
                 empty. After a schema change, raise `VERSION`"
            )
        })
    }

    /// Only a server with an empty log is judged, so an upgrade never separates the members of a running cluster.
    fn cannot_join(self, other: Basis) -> bool {
        // A snapshot makes the states equal, but it must not overwrite an existing database.
        let may_be_replaced =
            other.stage == LogStage::FromSnapshot && self.state.length <= other.state.length;
        self.stage == LogStage::Empty && self.state.contradicts(other.state) && !may_be_replaced
    }
}
