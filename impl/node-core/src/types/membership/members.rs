//! The members of the cluster as this server knows them, for the tasks that do not own the node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raft_core::{Membership, Node, NodeId};

use super::address_book::{Address, AddressBook};

/// Servers, each with the address at which the others reach it.
pub type Addresses = BTreeMap<NodeId, String>;

/// The latest configuration in the log of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Who votes, and who receives the log.
    pub membership: Arc<Membership>,
    /// The addresses and the servers that were removed.
    pub book: AddressBook,
    /// Whether a change is not complete, as far as the server knows.
    pub are_changing: bool,
}

impl Members {
    /// Returns the members that a node knows.
    pub fn of(node: &Node) -> Members {
        let membership = node.membership.clone();
        let book = AddressBook::of(&membership);
        Members { membership, book, are_changing: node.is_changing_members() }
    }

    /// Returns the members of a stored configuration.
    #[doc(hidden)]
    pub fn at_rest(membership: Arc<Membership>) -> Members {
        Members { book: AddressBook::of(&membership), membership, are_changing: false }
    }

    /// Returns whether a node knows the same members.
    #[doc(hidden)]
    pub fn are_those_of(&self, node: &Node) -> bool {
        // A configuration that is complete stays complete. So this looks through the log only meanwhile.
        self.membership == node.membership && (!self.are_changing || node.is_changing_members())
    }

    /// Returns the address of a server that joined later or has moved.
    pub fn address(&self, server: NodeId) -> Option<&Address> {
        self.book.addresses.get(&server)
    }

    /// Returns the addresses of all members.
    #[doc(hidden)]
    pub fn addresses(&self, founders: &Addresses) -> Addresses {
        let address = |id| self.address(id).map(|it| &it.peer).or(founders.get(&id)).cloned();
        self.membership.members().into_iter().filter_map(|id| Some((id, address(id)?))).collect()
    }

    /// Returns the names of the recoveries that led to this cluster.
    pub(crate) fn recoveries(&self) -> BTreeSet<u64> {
        self.book.recoveries(&self.membership)
    }

    /// Returns whether a server was removed for good. While a change is not complete, the cluster may still
    /// need that server.
    pub fn have_removed(&self, server: NodeId) -> bool {
        !self.are_changing && self.book.removed.contains(&server)
    }
}
