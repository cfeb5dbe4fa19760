//! The version gate of a rolling upgrade: a leader proposes only commands that all members know.

use std::collections::BTreeMap;

use hyper::StatusCode;
use raft_core::NodeId;
use raft_node::{NodeHandle, Release};

use super::reply::Refusal;
use crate::api::Status;
use crate::command::Operation;

pub(crate) fn own() -> Release {
    Release { version: env!("CARGO_PKG_VERSION").to_owned(), commands: Operation::LEVEL }
}

/// Refuses an operation that would stop a member.
pub(crate) fn admit(node: &NodeHandle, own: NodeId, operation: &Operation) -> Result<(), Refusal> {
    let Some(member) = node.member_below(operation.level(), own) else { return Ok(()) };
    let message = format!(
        "{member} is down, or its release does not support this request; start or upgrade it"
    );
    Err(Refusal::new(StatusCode::CONFLICT, "not_upgraded", message))
}

/// Returns the versions of the members that have named one.
pub(crate) fn versions(node: &NodeHandle, status: &Status) -> BTreeMap<String, Vec<u64>> {
    let mut versions = BTreeMap::<_, Vec<u64>>::new();
    for id in status.members.iter().map(|member| member.id) {
        if let Some(release) =
            if id == status.id { Some(own()) } else { node.release_of(NodeId(id)) }
        {
            versions.entry(release.version).or_default().push(id);
        }
    }
    versions
}
