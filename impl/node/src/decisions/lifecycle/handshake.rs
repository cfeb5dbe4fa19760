//! The verdict on a handshake: whether two servers may exchange Raft messages.

use std::collections::BTreeSet;

use raft_core::NodeId;

use crate::messages::wire::Hello;
use crate::types::{Identity, Members, SnapshotName, ids};

/// The reason why the sender of a handshake is not a peer of its receiver.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Mismatch {
    #[error("cluster name mismatch: this is cluster \"{here}\", not \"{there}\"")]
    OtherCluster { here: String, there: String },
    #[error("server id mismatch: this is {here}, not {wanted}; check the addresses")]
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
}

impl Mismatch {
    /// Returns a label for metrics.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Mismatch::OtherCluster { .. } => "other_cluster",
            Mismatch::WrongAddress { .. } => "wrong_address",
            Mismatch::SameId(_) => "same_id",
            Mismatch::OtherFounders { .. } => "other_founders",
            Mismatch::OtherBackup { .. } => "other_backup",
            Mismatch::Removed(_) => "removed",
        }
    }
}

/// Checks that the sender is another server of the receiver's cluster, and wants to reach the receiver. It need not be
/// one of the receiver's `members`: it may have joined, or may lead, before the receiver learns of it (paper, section 6).
///
/// # Errors
///
/// The handshake has to be refused.
pub fn verdict(receiver: &Identity, members: &Members, hello: &Hello) -> Result<(), Mismatch> {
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
    if members.have_removed(from) {
        return Err(Mismatch::Removed(from));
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
