//! The recent refusals of handshakes, by this server and by its peers: for `status`.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use raft_core::{Log, NodeId};
use raft_node_core::messages::initial_state::{Basis, LogStage};
use raft_node_core::threads::lock::Locked as _;

/// The time for which a refusal counts as recent. A refused server tries again about twice a
/// second.
const LATELY: Duration = Duration::from_secs(5);

/// The maximum number of characters of a reason that are kept. The text comes from other servers.
const LONGEST: usize = 300;

/// The side that refused a handshake of the other side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum By {
    /// This server refused a handshake of the peer.
    Us,
    /// The peer refused a handshake of this server.
    Them,
    /// Some server at the peer's address refused a handshake of this server.
    Stranger,
}

/// The sender of a handshake that this server has refused.
#[derive(Clone, Debug)]
pub(crate) struct Origin {
    /// The address at which it says that it is reached.
    pub(crate) address: String,
    /// The address from which it has connected, unless it came through the program.
    pub(crate) ip: Option<IpAddr>,
    pub(crate) disk: u64,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = printable(&self.address);
        match self.ip.filter(|ip| !address.starts_with(&format!("{ip}:"))) {
            None => write!(f, "{address}"),
            Some(ip) => write!(f, "{address} (from {ip})"),
        }
    }
}

pub(crate) fn printable(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control()).take(LONGEST).collect()
}

/// The last refusals between this server and each of its peers.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    reasons: Mutex<BTreeMap<(NodeId, By), (Instant, String)>>,
    origins: Mutex<BTreeMap<NodeId, Origin>>,
    /// What peers are compared with. Without it, no peer is refused for its initial state.
    basis: Option<Mutex<Basis>>,
}

impl Refusals {
    pub(crate) fn with_basis(basis: Option<Basis>) -> Refusals {
        Refusals { basis: basis.map(Mutex::new), ..Refusals::default() }
    }

    pub(super) fn basis(&self) -> Option<Basis> {
        self.basis.as_ref().map(|it| *it.locked())
    }

    pub(crate) fn follow_log(&self, log: &Log) {
        if let Some(basis) = &self.basis {
            basis.locked().stage = LogStage::of(log);
        }
    }

    /// Records a refusal. `peer` must be a server of the cluster, as far as this server can verify.
    /// If a sender fails to prove the id that it claims, its refusal must not be recorded.
    pub(crate) fn note(&self, peer: NodeId, by: By, now: Instant, reason: &str) {
        self.reasons.locked().insert((peer, by), (now, printable(reason)));
    }

    /// Records who has sent the handshake that this server has refused last under the id of a peer.
    pub(crate) fn note_origin(&self, peer: NodeId, origin: Origin) {
        self.origins.locked().insert(peer, origin);
    }

    pub(crate) fn origin(&self, peer: NodeId) -> Option<Origin> {
        self.origins.locked().get(&peer).cloned()
    }

    /// Forgets a peer's refusal after it has accepted a later handshake. Our own refusals only expire: if two
    /// servers use one id, this server accepts one of them while it still refuses the other.
    pub(crate) fn note_welcome(&self, peer: NodeId) {
        self.reasons.locked().retain(|(id, by), _| *id != peer || *by == By::Us);
    }

    /// Returns why a handshake with a peer was refused lately, whoever has answered at its address.
    pub(crate) fn at_address_of(&self, peer: NodeId, now: Instant) -> Option<String> {
        self.lately(peer, By::Them, now).or_else(|| self.lately(peer, By::Stranger, now))
    }

    /// Returns the reason of a recent refusal between this server and a peer, if there is one.
    pub(crate) fn lately(&self, peer: NodeId, by: By, now: Instant) -> Option<String> {
        let noted = self.reasons.locked();
        let (when, reason) = noted.get(&(peer, by))?;
        (now.saturating_duration_since(*when) < LATELY).then(|| reason.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_counts_for_a_while_and_its_reason_is_cut_to_what_can_be_printed() {
        let (refusals, now, peer) = (Refusals::default(), Instant::now(), NodeId(3));
        refusals.note(peer, By::Us, now, &format!("why\x1b[2J\n{}", "!".repeat(1000)));
        let reason = refusals.lately(peer, By::Us, now).expect("it was refused");
        assert!(reason.starts_with("why[2J!!") && reason.len() == LONGEST, "{reason}");
        assert_eq!(refusals.lately(peer, By::Them, now), None);
        assert_eq!(refusals.lately(NodeId(2), By::Us, now), None);
        assert_eq!(refusals.lately(peer, By::Us, now + LATELY), None);
    }
}
