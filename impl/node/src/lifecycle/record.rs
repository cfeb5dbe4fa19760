//! What a server stores about its lifecycle. Fields and variants keep their order.

use std::collections::BTreeSet;

use raft_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::protocol::inquiry::Addresses;

/// The number of earlier addresses that a directory remembers.
const PAST_ADDRESSES: usize = 16;

/// Who a server is, and in which cluster. It never changes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Seat {
    /// The server's id.
    pub id: NodeId,
    /// The address at which it began with an empty disk.
    pub first_address: String,
    /// The initial members of its cluster.
    pub founders: Addresses,
    /// The members that it asks to add it.
    pub contacts: Addresses,
}

/// What a data directory remembers from one start to the next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record {
    /// The address at which the directory may take part in Raft.
    pub address: String,
    /// The addresses that it had before, the latest last.
    pub past_addresses: Vec<String>,
    /// The addresses of the members that its recovery removed.
    pub former_members: BTreeSet<String>,
    /// Why it must not take part in Raft.
    pub fence: Option<Fence>,
}

/// The reason why a server is fenced, with the address of the other server.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum Fence {
    /// Another directory has this server's id. Only a recovery lifts this fence.
    #[error(
        "this data directory and the one at {0:?} are copies of each other, and that one counts as \
         the member. Stop this server and empty its directory"
    )]
    Duplicate(String),
    /// The cluster was recovered from another server. Only a recovery lifts this fence.
    #[error(
        "this server's cluster was superseded by a recovery, which runs at {0:?}. Stop this server, \
         move its directory away, and add it as a new member"
    )]
    Superseded(String),
    /// This restored or recovered server found another cluster. Wiping the other server lifts the fence too.
    #[error(
        "this server was restored or recovered, but another cluster with this name runs at {0:?}. \
         Keep the data of one of them, and restart the other's servers with empty directories. If \
         the other cluster is gone for good, stop this server and recover it"
    )]
    Rival(String),
}

impl Seat {
    /// Returns the seat of a server that restores a backup. Its new id is the identity of a new cluster.
    pub fn of_sole_founder(id: NodeId, address: &str) -> Seat {
        let founders = [(id, address.to_owned())].into();
        Seat { id, first_address: address.to_owned(), founders, contacts: [].into() }
    }
}

impl Fence {
    /// Returns whether waiting cannot lift the fence.
    pub(crate) fn is_permanent(&self) -> bool {
        !matches!(self, Fence::Rival(_))
    }
}

impl Record {
    pub(super) fn move_to(&mut self, address: &str) {
        if self.address == address {
            return;
        }
        if self.past_addresses.len() >= PAST_ADDRESSES {
            self.past_addresses.remove(0);
        }
        self.past_addresses.push(std::mem::replace(&mut self.address, address.to_owned()));
    }
}
