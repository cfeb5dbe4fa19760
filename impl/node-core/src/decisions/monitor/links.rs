//! What the network knows of the other servers, as plain data for the monitor.

use std::collections::BTreeMap;

use raft_core::NodeId;

/// The state of the connections of a server.
#[derive(Clone, Debug, Default)]
pub struct Links {
    /// The members, and the other servers that it dials.
    pub peers: BTreeMap<NodeId, Link>,
}

/// The state of the connections to and from one server.
#[derive(Clone, Debug, Default)]
pub struct Link {
    /// The address at which it is dialled, if it is.
    pub address: Option<String>,
    /// The address at which it was found instead.
    pub reached_at: Option<String>,
    /// The address in its latest accepted handshake.
    pub announced: Option<String>,
    /// Whether the last attempt to connect has failed.
    pub fails: bool,
    /// Whether it is being sent a snapshot.
    pub receives_snapshot: bool,
    /// Whether messages wait behind a backlog that it is still reading.
    pub is_draining: bool,
    /// Why it has recently rejected this server's handshake.
    pub refuses: Option<String>,
    /// The handshake with its id that this server has recently rejected.
    pub refused: Option<Refused>,
}

/// A handshake that this server has rejected.
#[derive(Clone, Debug)]
pub struct Refused {
    /// Why.
    pub reason: String,
    /// Where it came from, for people.
    pub origin: String,
    /// The address that it claims.
    pub address: String,
    /// Whether it names the disk of the member with its id.
    pub has_known_disk: bool,
}

impl Links {
    pub(super) fn dialled(&self) -> impl Iterator<Item = NodeId> {
        self.peers.iter().filter(|(_, link)| link.address.is_some()).map(|(id, _)| *id)
    }

    /// Returns the servers that a slow link or a snapshot keeps busy.
    pub(super) fn receiving(&self) -> impl Iterator<Item = NodeId> {
        self.peers
            .iter()
            .filter(|(_, it)| it.receives_snapshot || it.is_draining)
            .map(|(id, _)| *id)
    }

    /// Returns the servers that were found at another address than their usual one.
    pub(super) fn reached(&self) -> impl Iterator<Item = (NodeId, &String)> {
        self.peers.iter().filter_map(|(id, link)| Some((*id, link.reached_at.as_ref()?)))
    }
}
