//! The addresses of servers that joined after the cluster was formed. They travel with the members, in
//! the context of each configuration (`Membership::context`).
//!
//! Every server knows the initial members' addresses from its own configuration file, and files may differ: a
//! server behind a gateway has another address for each side. An address in the book comes first, so an initial member
//! that has moved gets one too.
//!
//! An id is used once. A server whose data is gone has forgotten its votes and its acknowledgements, and
//! could elect a second leader together with servers that do not know yet that they were removed. So the
//! book names the servers that were removed.
//!
//! Each recovery leaves an empty address under a random number that is no member's id. These numbers tell a recovered
//! cluster from its predecessor. Earlier releases reject a book with another field, but they carry such an entry along.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::{Bytes, Membership, NodeId};
use serde::{Deserialize, Serialize};

/// The number of recoveries that a book remembers, so that their names fit into an inquiry.
const MAX_RECOVERIES: usize = 128;

/// The addresses of a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Address {
    /// Where the other servers reach it, `host:port`.
    pub peer: String,
    /// Where clients reach it. The node does not use this address.
    pub client: String,
}

/// What a configuration says about servers besides who votes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressBook {
    /// The members that joined later, or that have moved. An entry without a member marks a recovery.
    pub addresses: BTreeMap<NodeId, Address>,
    /// The servers that were members.
    pub removed: BTreeSet<NodeId>,
}

impl AddressBook {
    /// Returns the book in a configuration of a running node, which has [read](AddressBook::read) it before.
    /// A book that cannot be read counts as empty here. That would bring back the servers that were removed, so
    /// a configuration from anywhere else needs `read`.
    pub fn of(membership: &Membership) -> AddressBook {
        AddressBook::read(membership).unwrap_or_default()
    }

    /// Reads the book in a configuration. A configuration that nobody has changed has an empty one. Returns
    /// none if the book has a format that this program does not know.
    pub fn read(membership: &Membership) -> Option<AddressBook> {
        match membership.context.as_slice() {
            [] => Some(AddressBook::default()),
            context => match postcard::take_from_bytes(context) {
                Ok((book, [])) => Some(book),
                _ => None,
            },
        }
    }

    /// Returns the names of the recoveries in the book of a configuration.
    pub(crate) fn recoveries(&self, membership: &Membership) -> BTreeSet<u64> {
        let unaddressed = self.addresses.iter().filter(|(_, address)| address.peer.is_empty());
        unaddressed
            .filter(|(id, _)| !membership.members().contains(id))
            .map(|(id, _)| id.0)
            .collect()
    }

    pub(crate) fn note_recoveries(&mut self, earlier: &BTreeSet<u64>, latest: u64) {
        let names = earlier.iter().copied().take(MAX_RECOVERIES - 1).chain([latest]);
        let nowhere = Address { peer: String::new(), client: String::new() };
        self.addresses.extend(names.map(|name| (NodeId(name), nowhere.clone())));
    }

    /// Returns the book as the context of a configuration.
    ///
    /// # Panics
    ///
    /// Never: text, numbers and lists can always be encoded.
    pub fn encode(&self) -> Bytes {
        let bytes = postcard::to_vec(self);
        Bytes::from(bytes.expect("text, numbers and lists can always be encoded"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_book_of_another_format_is_not_taken_for_an_empty_or_a_shorter_one() {
        let read = |context: &[u8]| {
            let context = Bytes::from(context.to_vec());
            AddressBook::read(&Membership { context, ..Membership::default() })
        };
        let book = AddressBook { removed: [NodeId(4)].into(), ..AddressBook::default() };
        let bytes = book.encode();
        let bytes = bytes.as_slice();
        assert_eq!(read(&[]), Some(AddressBook::default()), "nobody has changed the members");
        assert_eq!(read(bytes), Some(book));
        assert_eq!(read(&bytes[..bytes.len() - 1]), None, "a field is missing");
        assert_eq!(read(&[bytes, &[0]].concat()), None, "there is one more field");
    }

    #[test]
    fn a_book_of_another_format_causes_no_panic() {
        let membership = Membership { context: Bytes::from("later"), ..Membership::default() };
        assert_eq!(AddressBook::of(&membership), AddressBook::default());
    }
}
