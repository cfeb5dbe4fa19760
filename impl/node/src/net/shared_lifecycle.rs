//! The lifecycle of a running server, as its listener, its event loop and its rounds of inquiries share it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_core::NodeId;
use raft_node_core::decisions::lifecycle::handshake::Mismatch;
use raft_node_core::decisions::lifecycle::{Member, NodeView};
use raft_node_core::messages::inquiry::Profile;
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::{Alarm, Identity, MAX_VOTERS, Members, Overview};
use tokio::sync::watch;

use super::KnownPeers;
use super::SharedMonitor;

/// The time for which a server counts as seen. It is longer than a round of inquiries that waits for a silent address.
const SEEN: Duration = Duration::from_secs(7);

/// The maximum number of servers that are remembered as seen.
const MAX_SEEN: usize = 4 * MAX_VOTERS;

#[derive(Debug)]
pub(crate) struct SharedLifecycle {
    /// Only the rounds of inquiries change it.
    pub(crate) member: watch::Sender<Member>,
    pub(crate) identity: Identity,
    pub(crate) members: watch::Receiver<Members>,
    pub(crate) overview: watch::Receiver<Overview>,
    pub(crate) monitor: SharedMonitor,
    pub(crate) known_peers: Arc<KnownPeers>,
    /// The servers that have recently asked or answered this one, by their addresses.
    pub(crate) seen: Mutex<BTreeMap<String, (Instant, Profile)>>,
    /// The disks in the latest bootstrap request, until the next round of inquiries.
    pub(crate) bootstrap_request: Mutex<BTreeSet<u64>>,
}

impl SharedLifecycle {
    pub(crate) fn node(&self) -> NodeView {
        let members = self.members.borrow().clone();
        let last = self.monitor.lock().last_entry;
        let contacts = self.member.borrow().identity().contacts.clone();
        NodeView {
            contacts,
            has_leader: self.overview.borrow().leader.is_some(),
            known_disks: self.known_peers.disks(),
            advertised: self.known_peers.addresses(),
            ..NodeView::at_rest(&self.identity, members, last)
        }
    }

    /// Notes a server that has asked or answered this one.
    pub(crate) fn saw(&self, other: &Profile) {
        let (node, member) = (self.node(), self.member.borrow().clone());
        let mut seen = self.seen.locked();
        seen.retain(|_, (time, _)| time.elapsed() < SEEN);
        let earlier = seen.remove(&other.address).and_then(|(_, it)| member.alarm(&node, &it));
        if seen.len() >= MAX_SEEN {
            return;
        }
        seen.insert(other.address.clone(), (Instant::now(), other.clone()));
        let alarm = member.alarm(&node, other);
        if matches!(alarm, Some(Alarm::SplitBrain(_))) && alarm != earlier {
            tracing::error!(
                address = other.address,
                "possible split brain: a server of another cluster with this name is running. Decide \
                 which cluster to keep, and stop the other"
            );
        }
    }

    pub(crate) fn recently_seen(&self) -> Vec<Profile> {
        let seen = self.seen.locked();
        seen.values().filter(|(time, _)| time.elapsed() < SEEN).map(|(_, it)| it.clone()).collect()
    }

    pub(crate) fn alarms(&self) -> Vec<(NodeId, Alarm)> {
        let (node, member, own) = (self.node(), self.member.borrow().clone(), self.identity.node);
        let about = |other: Profile| Some((other.id, member.alarm(&node, &other)?));
        let fenced = member.obstacle().map(|reason| (own, Alarm::Fenced(reason)));
        fenced.into_iter().chain(self.recently_seen().into_iter().filter_map(about)).collect()
    }

    /// Checks the other end of a connection.
    pub(super) fn recognize(&self, other: &Profile) -> Result<(), Mismatch> {
        let node = self.node();
        self.member.borrow().recognize(&node, other)
    }
}
