//! Which members have moved, and when a leader stores a new address in the log.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::NodeId;

use super::links::Links;
use super::peer_reports::PeerReports;
use crate::decisions::replica::Replica;
use crate::decisions::replica::consensus::Consensus as _;
use crate::messages::health_report::HealthReport;
use crate::types::{Address, MemberChange, Members};

#[derive(Debug, Default)]
pub struct AddressChanges {
    /// This server's address, if it stores new addresses by itself. Otherwise that is left to an operator.
    own: Option<String>,
    /// The earliest time at which it stores the next one.
    next_change: Duration,
    /// Addresses of other servers that an operator has named.
    pub suggested: BTreeMap<NodeId, String>,
    /// The members that are elsewhere than the log says.
    moved: BTreeMap<NodeId, Address>,
}

impl AddressChanges {
    pub fn store_automatically(&mut self, own_address: String) {
        self.own = Some(own_address);
    }

    pub fn moved(&self) -> &BTreeMap<NodeId, Address> {
        &self.moved
    }

    /// Notes who was found elsewhere. A leader stores the address of one member that announces another address than the
    /// log has, and is reached only there.
    pub(super) fn advance(
        &mut self,
        now: Duration,
        replica: &mut Replica,
        members: &Members,
        own: &HealthReport,
        peers: &PeerReports,
        links: &Links,
    ) {
        let id = replica.id();
        let reached_at = peers.reached_by_others(id).next();
        replica.set_reached_at(reached_at.cloned());
        let with_client_address = |(server, peer): (NodeId, &String)| {
            let client =
                if server == id { own } else { peers.report(server)? }.client_address.clone()?;
            Some((server, Address { peer: peer.clone(), client }))
        };
        let moved = links.reached().chain(reached_at.map(|at| (id, at)));
        self.moved = moved.filter_map(with_client_address).collect();

        let is_due = replica.leads() && now >= self.next_change;
        let Some(own) = self.own.as_ref().filter(|_| is_due) else { return };
        let others =
            links.reached().filter(|(id, at)| links.peers[id].announced.as_ref() == Some(at));
        let itself = peers.reached_by_others(id).find(|at| *at == own).map(|at| (id, at));
        let change = others.chain(itself).find_map(|(server, peer)| {
            let stored = members.address(server).filter(|it| it.peer != *peer)?.clone();
            Some(MemberChange::Add { server, address: Address { peer: peer.clone(), ..stored } })
        });
        if let Some(change) = change {
            self.next_change = now + replica.election_timeout();
            // Nobody waits for the outcome. If it fails, the member still counts as moved.
            replica.change_member(now, change);
        }
    }
}
