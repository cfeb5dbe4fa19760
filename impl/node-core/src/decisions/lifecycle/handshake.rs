//! The verdict on a handshake: whether two servers may exchange Raft messages.
//!
//! The receiver checks the [`Hello`] with [`verdict`]. Each end checks the other's profile with
//! [`Member::recognize`](super::Member::recognize).

use std::collections::BTreeSet;

use raft_core::NodeId;

use crate::messages::wire::Hello;
use crate::types::{Identity, SnapshotName, ids};

/// The reason why the sender of a handshake is not a peer of its receiver.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain the variants and their fields")]
pub enum Mismatch {
    #[error("cluster name mismatch: this is cluster \"{here}\", not \"{there}\"")]
    OtherCluster { here: String, there: String },
    #[error(
        "server id mismatch: this is {here}, not {wanted}; check the addresses, or remove {wanted} if it is gone for good"
    )]
    WrongAddress { here: NodeId, wanted: NodeId },
    #[error("duplicate server id: another server is also {0}; give each server its own id")]
    SameId(NodeId),
    #[error("the initial members differ: {from} has {}, {here} has {}", ids(theirs), ids(ours))]
    OtherFounders { from: NodeId, theirs: BTreeSet<NodeId>, here: NodeId, ours: BTreeSet<NodeId> },
    #[error(
        "the initial members were restored from different backups: {from} from {}, {here} from \
         {}. Restore all of them from the same backup",
        or_none(*theirs), or_none(*ours)
    )]
    OtherBackup {
        from: NodeId,
        theirs: Option<SnapshotName>,
        here: NodeId,
        ours: Option<SnapshotName>,
    },
    #[error(
        "{0} was removed from the cluster. Stop it. To reuse its machine, give the server a new \
         id and an empty data directory"
    )]
    Removed(NodeId),
    #[error(
        "cluster identity mismatch: {here}, has met {there}. If an IP address was reused, this ends \
         when the name is updated; otherwise correct the address, or stop the server that is left of a former cluster"
    )]
    OtherIdentity { here: String, there: String },
    #[error(
        "{here}, cannot tell yet that {there}, belongs to the same cluster. If this lasts, list the \
         initial members at the same addresses in both configurations"
    )]
    Unconfirmed { here: String, there: String },
    #[error(
        "{0} previously connected with a different data directory: either two servers share an \
         id, or {0} has lost its data and could vote twice. Replace it with a server that has a \
         new id"
    )]
    OtherDisk(NodeId),
}

impl Mismatch {
    /// Returns a label for metrics.
    pub fn label(&self) -> &'static str {
        match self {
            Mismatch::OtherCluster { .. } => "other_cluster",
            Mismatch::WrongAddress { .. } => "wrong_address",
            Mismatch::SameId(_) => "same_id",
            Mismatch::OtherFounders { .. } => "other_founders",
            Mismatch::OtherBackup { .. } => "other_backup",
            Mismatch::Removed(_) => "removed",
            Mismatch::OtherIdentity { .. } | Mismatch::Unconfirmed { .. } => "other_identity",
            Mismatch::OtherDisk(_) => "other_disk",
        }
    }
}

/// Checks that the sender is configured as another server of the receiver's cluster, and wants to reach the receiver. It
/// need not be a member: it may have joined, or may lead, before the receiver learns of it (paper, section 6).
///
/// # Errors
///
/// The handshake has to be refused.
pub fn verdict(receiver: &Identity, hello: &Hello) -> Result<(), Mismatch> {
    let Identity { cluster, node: here, founders, backup, .. } = receiver;
    let from = hello.from;
    if hello.cluster != *cluster {
        let (here, there) = (cluster.clone(), hello.cluster.clone());
        return Err(Mismatch::OtherCluster { here, there });
    }
    if hello.to != *here {
        return Err(Mismatch::WrongAddress { here: *here, wanted: hello.to });
    }
    if from == *here {
        return Err(Mismatch::SameId(from));
    }
    if hello.founders != *founders {
        let (theirs, ours) = (hello.founders.clone(), founders.clone());
        return Err(Mismatch::OtherFounders { from, theirs, here: *here, ours });
    }
    // A server that joins begins empty, and gets the state of the others.
    let are_founders = founders.contains(&from) && founders.contains(here);
    if are_founders && hello.backup != *backup {
        let (theirs, ours) = (hello.backup, *backup);
        return Err(Mismatch::OtherBackup { from, theirs, here: *here, ours });
    }
    Ok(())
}

fn or_none(backup: Option<SnapshotName>) -> String {
    backup.map_or_else(|| "none".to_owned(), |name| name.to_string())
}
