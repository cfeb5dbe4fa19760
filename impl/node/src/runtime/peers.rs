//! The connections that a server dials, and the addresses at which it looks for the other servers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use raft_core::NodeId;
use raft_node_core::Addresses;
use raft_node_core::decisions::lifecycle::Participation;
use raft_node_core::decisions::monitor::{self, Links, Refused};
use raft_node_core::decisions::replica::Replica;
use raft_node_core::decisions::replica::consensus::Consensus as _;
use raft_node_core::messages::wire::Purpose;
use raft_node_core::threads::lock::Locked as _;

use crate::net::{By, DialContext, Dialler, Link, SharedLifecycle, SnapshotLink};
use crate::threads::panic_supervisor::Supervisor;

/// The connections to another server, for messages and for snapshots.
pub(super) struct Peer {
    address: String,
    pub(super) dialler: Dialler,
    pub(super) link: Link,
    pub(super) snapshot: SnapshotLink,
}

pub(super) struct Peers {
    pub(super) all: BTreeMap<NodeId, Peer>,
    pub(super) dial: DialContext,
    /// The addresses of the initial members, according to this server's configuration.
    pub(super) founders: Addresses,
    /// The servers that it asks to add it, if it uses discovery. Otherwise it asks the initial members.
    pub(super) contacts: Option<Addresses>,
    pub(super) lifecycle: Arc<SharedLifecycle>,
    pub(super) supervisor: Supervisor,
}

impl Peers {
    /// Connects to all members, each at its latest address, and ends the connections to servers that were
    /// removed.
    pub(super) fn connect_members(&mut self, replica: &Replica) {
        let members = self.lifecycle.members.borrow().clone();
        self.all.retain(|id, peer| {
            let moved = members.address(*id).is_some_and(|address| address.peer != peer.address);
            !moved && !members.have_removed(*id)
        });
        let mut others: Vec<NodeId> = replica.stepper().node().peers().collect();
        if members.membership.voters.is_empty() {
            // With a connection to one contact alone, its refusal would pass for that of all.
            others.extend(self.contacts.iter().flatten().map(|(id, _)| id));
        }
        for id in others {
            self.connect(replica, id);
        }
    }

    /// Returns the connections to a server, which are opened if there are none yet. Returns none if this
    /// server knows no address of the other one, or takes no part in Raft.
    pub(super) fn connect(&mut self, replica: &Replica, id: NodeId) -> Option<&mut Peer> {
        if !self.all.contains_key(&id) && replica.participation() != Participation::None {
            let SharedLifecycle { members, member, known_peers, .. } = &*self.lifecycle;
            let joined = members.borrow().address(id).map(|address| address.peer.clone());
            let address = joined
                .or_else(|| member.borrow().new_contacts()?.get(&id).cloned())
                .or_else(|| self.contacts.as_ref()?.get(&id).cloned())
                .or_else(|| self.founders.get(&id).cloned())
                .or_else(|| known_peers.address(id))?;
            let fallbacks = Arc::default();
            let dialler = |purpose| Dialler {
                fallbacks: Arc::clone(&fallbacks),
                ..self.dial.dialler(id, &address, purpose)
            };
            let limit = replica.bounds().link_bytes(replica.stepper().node().peers().count());
            let link = Link::start(dialler(Purpose::Messages), limit, &self.supervisor);
            let (dialler, snapshot) = (dialler(Purpose::Snapshot), SnapshotLink::default());
            self.all.insert(id, Peer { address, dialler, link, snapshot });
        }
        self.all.get_mut(&id)
    }

    /// Stops dialling the removed servers that are gone. One that had asked for its own removal was dialled for the reply.
    pub(super) fn forget_removed(&mut self) {
        let members = self.lifecycle.members.borrow();
        self.all.retain(|id, peer| !(peer.link.fails() && members.have_removed(*id)));
    }

    /// Tells the diallers where else to look for their servers.
    pub(super) fn offer_fallbacks(&self) {
        let SharedLifecycle { members, member, known_peers, monitor, .. } = &*self.lifecycle;
        let monitor = monitor.lock();
        for (&id, peer) in &self.all {
            let mut others = vec![monitor.addresses.suggested.get(&id).cloned()];
            // An address in the log cannot be changed without a majority. One in the file can, and is obeyed.
            let is_configured = self.contacts.is_none() && self.founders.contains_key(&id);
            if members.borrow().address(id).is_some() || !is_configured {
                others.extend([
                    known_peers.address(id),
                    member.borrow().found_elsewhere(id).cloned(),
                    self.founders.get(&id).cloned(),
                    monitor.peers.reached_by_others(id).next().cloned(),
                ]);
            }
            others.retain(Option::is_some);
            others.dedup();
            *peer.dialler.fallbacks.offered.locked() = others.into_iter().flatten().collect();
        }
    }

    /// Describes the connections for the monitor.
    pub(super) fn links(&self, replica: &Replica) -> Links {
        let (refusals, known, now) =
            (&self.dial.refusals, &self.lifecycle.known_peers, Instant::now());
        let link = |id| {
            let (peer, refused) = (self.all.get(&id), refusals.lately(id, By::Us, now));
            monitor::Link {
                address: peer.map(|it| it.address.clone()),
                reached_at: peer.and_then(|it| it.dialler.fallbacks.taken.locked().clone()),
                announced: known.address(id),
                fails: peer.is_some_and(|it| it.link.fails()),
                receives_snapshot: peer.is_some_and(|it| it.snapshot.is_receiving()),
                is_draining: peer.is_some_and(|it| it.link.is_draining()),
                refuses: refusals.at_address_of(id, now),
                refused: refused.zip(refusals.origin(id)).map(|(reason, origin)| Refused {
                    reason,
                    origin: origin.to_string(),
                    has_known_disk: known.disk(id) == Some(origin.disk),
                    address: origin.address,
                }),
            }
        };
        let servers = replica.stepper().node().peers().chain(self.all.keys().copied());
        Links { peers: servers.map(|id| (id, link(id))).collect() }
    }
}
