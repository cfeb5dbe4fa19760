//! The latest consistency check, as clients see it.

use raft_node::NodeHandle;
use raft_node_core::messages::digest::Digest;

use crate::api::{Comparison, StateDigest};

/// Returns the latest consistency check, for clients.
pub(super) fn latest(node: &NodeHandle) -> Option<Comparison> {
    let latest = node.comparison()?;
    let differing = latest.differing();
    let servers = latest.digests.iter().map(|(id, digest)| StateDigest {
        id: id.0,
        digest: match digest {
            Digest::Known { length, checksum } => Some(format!("{length}-{checksum:08x}")),
            Digest::Pending | Digest::Missing => None,
        },
        differs: differing.contains(id),
    });
    Some(Comparison {
        index: latest.index.0,
        complete: latest.is_complete(),
        servers: servers.collect(),
    })
}
