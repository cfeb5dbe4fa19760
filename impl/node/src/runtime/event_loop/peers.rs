//! The part of the event loop that keeps the connections to the other servers, and sends on them.

use std::sync::Arc;

use raft_core::NodeId;

use super::{EventLoop, Peer, Workers};
use crate::decisions::lifecycle::Participation;
use crate::decisions::replica::effect::MemberChangeId;
use crate::messages::peer_message::PeerMessage;
use crate::messages::wire::Purpose;
use crate::net::{Dialler, Link, SnapshotLink};
use crate::runtime::error::NodeError;
use crate::runtime::workers::WorkerEvent;
use crate::types::{AddressBook, Addresses, Members};

impl EventLoop {
    /// Connects to all members, each at its latest address, and ends the connections to servers that were
    /// removed.
    pub(super) fn connect_members(&mut self) {
        let members = self.members.borrow().clone();
        self.peers.retain(|id, peer| {
            let moved = members.address(*id).is_some_and(|address| address.peer != peer.address);
            !moved && !members.have_removed(*id)
        });
        let mut others: Vec<NodeId> = self.replica.stepper().node().peers().collect();
        if members.membership.voters.is_empty() {
            // With a connection to one contact alone, its refusal would pass for that of all.
            others.extend(self.contacts.iter().flatten().map(|(id, _)| id));
        }
        for id in others {
            self.peer(id);
        }
    }

    /// Makes a joining server ask other members to add it. The refusals at the former addresses then no longer count.
    pub(super) fn switch_contacts(&mut self, contacts: &Addresses) {
        if self.router.replace_contacts(contacts.keys().copied().collect()) {
            self.peers.retain(|id, _| contacts.contains_key(id));
            for id in contacts.keys() {
                self.peer(*id);
            }
        }
    }

    /// Returns the connections to a server, which are opened if there are none yet. Returns none if this
    /// server knows no address of the other one, or takes no part in Raft.
    pub(super) fn peer(&mut self, id: NodeId) -> Option<&Peer> {
        if !self.peers.contains_key(&id) && self.participation != Participation::None {
            let joined = self.members.borrow().address(id).map(|address| address.peer.clone());
            let address = joined
                .or_else(|| self.decisions.borrow().new_contacts()?.get(&id).cloned())
                .or_else(|| self.contacts.as_ref()?.get(&id).cloned())
                .or_else(|| self.founders.get(&id).cloned())
                .or_else(|| self.known_peers.address(id))?;
            let fallbacks = Arc::default();
            let dialler = |purpose| Dialler {
                fallbacks: Arc::clone(&fallbacks),
                ..self.dial_context.dialler(id, &address, purpose)
            };
            let limit =
                self.replica.bounds().link_bytes(self.replica.stepper().node().peers().count());
            let link = Link::start(dialler(Purpose::Messages), limit, &self.workers.supervisor);
            let (dialler, snapshot) = (dialler(Purpose::Snapshot), SnapshotLink::default());
            self.peers.insert(id, Peer { address, dialler, link, snapshot });
        }
        self.peers.get(&id)
    }

    /// Tells the other tasks about new members, and connects to them.
    pub(super) fn follow_members(&mut self) -> Result<(), NodeError> {
        let node = self.replica.stepper().node();
        self.dial_context.refusals.follow_log(&node.log);
        if self.members.borrow().are_those_of(node) {
            return Ok(());
        }
        AddressBook::read(&node.membership).ok_or(NodeError::UnknownMembers)?;
        self.members.send_replace(Members::of(node));
        self.connect_members();
        Ok(())
    }

    pub(super) fn send(&mut self, to: NodeId, messages: Vec<PeerMessage>) {
        let Some(peer) = self.peer(to) else { return };
        for message in messages {
            peer.link.send(message);
        }
    }

    /// Sends the batches for followers whose delay is over.
    pub(super) fn send_due(&mut self) {
        while let Some((to, messages)) = self.batching.take_due(self.now()) {
            self.send(to, messages);
        }
    }

    /// Greets a member at another address, in the background. The connection is for a snapshot, because one for
    /// messages would take the place of the one that is in use.
    pub(super) fn check_address(&self, change: MemberChangeId, server: NodeId, address: &str) {
        let dialler = self.dial_context.dialler(server, address, Purpose::Snapshot);
        let Workers { supervisor, events, .. } = &self.workers;
        let events = events.clone();
        supervisor.task("raft-address-check", async move {
            let found = dialler.greets().await;
            // The send fails only if the node has stopped.
            let _ = events.send(WorkerEvent::AddressChecked(change, found)).await;
        });
    }
}
