//! The question by which a server without data looks for its cluster, and the answer.
//!
//! An inquiry takes the place of the greeting, and the connection ends after the answer. Earlier releases end it at once.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::wire;

/// The first byte of both bodies. No [`Frame`](wire::Frame) begins with it.
const TAG: u8 = 0x7b;

/// The maximum length of the body of an answer, in bytes. It has two lists of addresses.
pub(crate) const MAX_ANSWER: usize = 32 << 10;

/// Servers, each with the address at which the others reach it.
pub type Addresses = BTreeMap<NodeId, String>;

/// Asks a server for its [`Standing`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Inquiry {
    pub(crate) cluster: String,
}

/// Whether a server belongs to a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// It has no log, and looks for the cluster too.
    Empty {
        /// The id that it has drawn and stored.
        id: NodeId,
        /// Its address, by its own configuration.
        address: String,
        /// The seeds in its configuration.
        seeds: BTreeSet<String>,
    },
    /// It has a log.
    InCluster {
        /// The founders, which tell one cluster from another.
        founders: Addresses,
        /// The members in its log, if it is one of them and knows a leader. Otherwise none.
        members: Addresses,
    },
}

/// Appends an inquiry or its answer to `out`, as a frame.
pub(crate) fn encode(value: &impl Serialize, out: &mut Vec<u8>) {
    wire::encode_body(&(TAG, value), out);
}

/// Reads the body of a frame. Later releases may add fields at the end.
pub(crate) fn decode<T: DeserializeOwned>(body: &[u8]) -> Option<T> {
    postcard::from_bytes(body.strip_prefix(&[TAG])?).ok()
}
