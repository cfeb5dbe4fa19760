//! What a server stores about its lifecycle. Fields and variants keep their order.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core::{Membership, NodeId};
use serde::{Deserialize, Serialize};

use crate::messages::inquiry::Disks;
use crate::types::Addresses;

/// The number of earlier addresses that a directory remembers.
const PAST_ADDRESSES: usize = 16;

/// Returns an id for a random number: above those that people choose, and below 2^53, which JSON keeps exact.
pub fn drawn_id(random: u64) -> NodeId {
    NodeId(random >> 12 | 1 << 52)
}

/// Returns whether an id was drawn. Such an id belongs to one disk, whereas a fixed id can be used again.
pub fn is_drawn(id: NodeId) -> bool {
    id.0 >> 52 == 1
}

/// A server's id and the cluster that it belongs to. It never changes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct MemberIdentity {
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
    /// Release 0.3.0 has written none, and ignores it. So it is encoded after the rest, and may be absent.
    #[serde(skip)]
    pub cluster: KnownCluster,
    /// Whether an initial member has created this directory by itself, and has neither been asked to bootstrap nor found
    /// its cluster. It is encoded last, and may be absent.
    #[serde(skip)]
    pub awaits_bootstrap: bool,
}

/// What a directory knows of its cluster without reading the log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KnownCluster {
    /// The latest configuration with which the server has taken part in Raft.
    pub membership: Option<Arc<Membership>>,
    /// The disks of the initial members, once another member has named them.
    pub founder_disks: Option<Disks>,
    /// The addresses that initial members advertise, where the configuration has others, as it does behind NAT. Releases up
    /// to 0.5.0 have written none, and ignore them. So they are encoded last, and may be absent.
    #[serde(skip)]
    pub aliases: Addresses,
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
    /// The server believes that it is a member, but its cluster has removed it. This fence raises no alarm, because it is
    /// the ordinary end of a server that did not receive its own removal.
    #[error(
        "this server was removed from its cluster, which runs at {0:?}. Stop it. To reuse its \
         machine, give the server a new id and an empty data directory"
    )]
    Removed(String),
    /// An empty directory has the id of an initial member of a cluster that exists already.
    #[error(
        "this data directory is empty, but the cluster at {witness:?} {}. This server could vote \
         twice, or form a second cluster. Give it a new id and an empty directory, and add it as a \
         new member. To create a new cluster instead, stop and wipe all servers first, or use \
         another cluster name",
        if *was_removed { "has removed its id" } else { "knows its id with a different data directory" }
    )]
    ReusedId {
        /// The address of the server that says so.
        witness: String,
        /// Whether the id is no longer a member.
        was_removed: bool,
    },
    /// An empty or restored initial member has heard at this seed that its id is taken. The server there advertises another
    /// address, so it may be this server's own cluster behind NAT, or a neighbour behind a stale name.
    #[error(
        "this data directory is empty or was just restored, but the server at {0:?} knows its id with \
         a different data directory, or has removed it. If that server belongs to this cluster, give \
         this one a new id and an empty directory, and add it as a new member. If it belongs to \
         another deployment, correct the address or wait for DNS: the fence ends when every initial \
         member answers at the address that it advertises. To create or restore a cluster all the \
         same, stop that server, and begin again with empty directories"
    )]
    ContestedId(String),
}

impl MemberIdentity {
    /// Returns the identity of a server whose configuration names its id. A new member asks the initial members to add
    /// it.
    pub fn with_fixed_id(id: NodeId, address: &str, founders: &Addresses) -> MemberIdentity {
        let contacts = if founders.contains_key(&id) { Addresses::new() } else { founders.clone() };
        MemberIdentity {
            id,
            first_address: address.to_owned(),
            founders: founders.clone(),
            contacts,
        }
    }

    /// Returns the identity of a server that restores a backup. Its new id also identifies the new cluster.
    pub fn of_sole_founder(id: NodeId, address: &str) -> MemberIdentity {
        let founders = [(id, address.to_owned())].into();
        MemberIdentity { id, first_address: address.to_owned(), founders, contacts: [].into() }
    }
}

impl Fence {
    /// Returns whether waiting cannot lift the fence.
    pub fn is_permanent(&self) -> bool {
        !matches!(self, Fence::Rival(_) | Fence::ContestedId(_))
    }

    /// Returns whether the fence means that the server's id is no longer a member.
    pub fn is_removal(&self) -> bool {
        matches!(
            self,
            Fence::Superseded(_) | Fence::Removed(_) | Fence::ReusedId { was_removed: true, .. }
        )
    }

    /// Returns whether the fence raises an alarm.
    pub fn needs_operator(&self) -> bool {
        !matches!(self, Fence::Removed(_))
    }
}

impl Record {
    /// Returns the record of a directory that has none yet.
    pub fn at_first_address(identity: &MemberIdentity) -> Record {
        Record { address: identity.first_address.clone(), ..Record::default() }
    }

    /// Returns the record with which a server with a fixed id begins, if it has found its directory empty.
    pub fn of_empty_directory(identity: &MemberIdentity) -> Record {
        let awaits_bootstrap = identity.founders.contains_key(&identity.id);
        Record { awaits_bootstrap, ..Record::at_first_address(identity) }
    }

    /// Records this server's own address.
    pub fn move_to(&mut self, address: &str) {
        if self.address == address {
            return;
        }
        if self.past_addresses.len() >= PAST_ADDRESSES {
            self.past_addresses.remove(0);
        }
        self.past_addresses.push(std::mem::replace(&mut self.address, address.to_owned()));
    }
}
