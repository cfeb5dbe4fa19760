//! The changes by which a server that has found its cluster becomes a voter, and replaces its former self.

use raft_core::NodeId;
use serde::{Deserialize, Serialize};

use super::address_book::Address;
use super::member_change::MemberChange;
use super::members::Members;
use crate::protocol::inquiry::Addresses;

/// The result of discovery: who a server is, and in which cluster. It is stored, so fields keep their order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    /// The id that it has drawn.
    pub id: NodeId,
    /// The address at which it has begun with an empty disk.
    pub first_address: String,
    /// The founders of its cluster.
    pub founders: Addresses,
    /// The members that it asks to add it.
    pub contacts: Addresses,
}

impl Seat {
    /// Returns the change that the server has to ask for next, by the members in its own log and its present address.
    /// Returns none when it votes, and no former self is a member.
    pub fn next_change(&self, address: &str, members: &Members) -> Option<MemberChange> {
        let (server, addresses) = (self.id, members.addresses(&self.founders));
        // An addition that is not committed can be lost with its leader.
        let is_in_doubt = members.are_changing && !members.membership.is_voter(server);
        if is_in_doubt || addresses.get(&server).is_none_or(|known| known != address) {
            let address = Address { peer: address.to_owned(), client: String::new() };
            return Some(MemberChange::Add { server, address });
        }
        // The leader has reached this server at the address, so no other member is there. But after a move, the other
        // one may just have moved too.
        let is_former = |id: &NodeId| {
            *id != server && addresses[id] == address && address == self.first_address
        };
        let mut former = addresses.keys().copied().filter(is_former);
        if members.membership.is_voter(server) {
            return former.next().map(|server| MemberChange::Remove { server });
        }
        // In one change, so that the quorum does not grow by a voter that will never answer.
        let replaces = former.find(|id| members.membership.is_voter(*id));
        Some(MemberChange::Promote { server, replaces })
    }
}
