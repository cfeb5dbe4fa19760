//! The version gate: a command that some member cannot read is rejected before it enters the log.
//!
//! Each server announces its `VERSION` and the [`Schema`] of its commands. While all members announce the same, the gate costs one
//! comparison. It goes by what a member announced last, so one that is down blocks only what it could not read.

mod probe;
mod schema;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, Ordering};

use raft_core::{Bytes, NodeId};
use raft_node::{Announcement, CallError, NodeHandle, Release};

use crate::encoding::{decode_known_fields, encode};
use crate::replicated::Replicated;
use schema::{Schema, Value};

/// The number of the node's ticks, about a second, within which a member that has just started announces itself.
const PATIENCE: usize = 5;

pub(crate) struct VersionGate {
    own: Schema,
    /// Whether every member is known, or has had the time to announce itself since this server started.
    has_listened: AtomicBool,
}

impl VersionGate {
    /// Announces this program to the other servers.
    pub(crate) fn new<S: Replicated>(node: &NodeHandle) -> VersionGate {
        let own = probe::schema_of::<S::Command>(Announcement::MAX_SCHEMA - 8);
        let release =
            Release { version: env!("CARGO_PKG_VERSION").to_owned(), commands: S::VERSION };
        node.announce_program(release, encode(&own).expect("a schema is plain data"));
        VersionGate { own, has_listened: AtomicBool::new(false) }
    }

    /// Returns whether every command may pass, because all members run the same program.
    pub(crate) fn is_open(&self, node: &NodeHandle) -> bool {
        self.has_listened.load(Ordering::Relaxed) && node.members_with_other_programs().is_empty()
    }

    /// Rejects an encoded command, which declares that it needs `version`, if a member cannot read it.
    pub(crate) async fn admit(
        &self,
        node: &NodeHandle,
        version: u32,
        command: &Bytes,
    ) -> Result<(), CallError> {
        if !self.has_listened.load(Ordering::Relaxed) {
            listen(node).await?;
            self.has_listened.store(true, Ordering::Relaxed);
        }
        let mut patience = 0..PATIENCE;
        while let Some((member, lacks)) = self.objection(node, version, command) {
            // A member that is not connected may have been upgraded a moment ago.
            if node.release_of(member).is_some() || patience.next().is_none() {
                return Err(CallError::NotUpgraded { member, lacks });
            }
            node.next_tick().await?;
        }
        Ok(())
    }

    fn objection(
        &self,
        node: &NodeHandle,
        version: u32,
        command: &Bytes,
    ) -> Option<(NodeId, String)> {
        let others = node.members_with_other_programs();
        if let Some((member, _)) = others.iter().find(|(_, it)| it.version < version) {
            return Some((*member, format!("version {version}")));
        }
        let schema = |(member, it): &(NodeId, Announcement)| {
            Some((*member, decode_known_fields::<Schema>(it.schema.as_slice()).ok()?))
        };
        let mut schemas = others.iter().filter_map(schema).peekable();
        schemas.peek()?;
        let value = decode_known_fields::<Value>(command.as_slice()).ok()?;
        // Serde reads some names that it does not list, such as the tag of a struct.
        let unlisted = self.own.unknown_names(&value);
        schemas.find_map(|(member, it)| {
            Some((member, it.unknown_names(&value).difference(&unlisted).next()?.clone()))
        })
    }
}

/// Gives the members that this server has never heard from the time to announce themselves.
async fn listen(node: &NodeHandle) -> Result<(), CallError> {
    if !node.knows_all_programs() {
        // This waits for a leader, and fails as the command would.
        node.follower_read_barrier()
            .await
            .map(drop)
            .or_else(|error| if error == CallError::Differs { Ok(()) } else { Err(error) })?;
    }
    for _ in (0..2).take_while(|_| !node.knows_all_programs()) {
        node.next_tick().await?;
    }
    Ok(())
}
