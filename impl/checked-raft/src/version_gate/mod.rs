//! The version gate: a command that some member cannot read is rejected before it enters the log.
//!
//! Each server announces its `VERSION` and the [schema](schema::Schema) of its commands. While all members announce the same, the gate costs one
//! comparison. It goes by what a member announced last, so one that is down blocks only what it could not read.
//!
//! The schema comes from the type's serde code: [`derive`](mod@derive) walks the type, and asks the [`inspector`] about each [`place`], which
//! runs [probes](probe). Samples then show the [write-only](write_only) parts.
//! Whatever serde hides is a [blind spot](blind_spot), about which each start and `check` warn.

mod announcement;
mod blind_spot;
mod derive;
mod inspector;
mod place;
mod probe;
mod schema;
#[cfg(test)]
mod tests;
mod value;
mod write_only;

use std::any::type_name;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_core::{Bytes, NodeId};
use raft_node::{CallError, NodeHandle, Release};
use raft_node_core::messages::release::Announcement;
use raft_node_core::metrics::ServiceScope;
use raft_node_core::threads::large_stack;

use crate::encoding::decode_known_fields;
use crate::replicated::Replicated;
use announcement::{Announced, announce};
use value::Value;

/// The number of the node's ticks, about a second, within which a member that has just started announces itself.
const MAX_ANNOUNCEMENT_TICKS: usize = 5;

/// A `Deserialize` may panic at an invented value, and that must not end the process.
const MAY_INVENT: bool = cfg!(panic = "unwind");

/// What the gate knows about a program's command type.
pub(crate) struct Inspection {
    announcement: Bytes,
    /// One for each place where the gate can miss a change, with the remedy.
    pub(crate) warnings: Vec<String>,
}

impl Inspection {
    pub(crate) fn of<S: Replicated>() -> Inspection {
        let inspect = || announce::<S::Command>(Announcement::MAX_SCHEMA, MAY_INVENT);
        let (announcement, blind_spots) = large_stack::run(inspect).unwrap_or_else(|_| inspect());
        Inspection { announcement, warnings: blind_spots.warnings(type_name::<S::Command>()) }
    }
}

pub(crate) struct VersionGate {
    own: Announced,
    /// Whether the log says that a member describes its commands in less detail.
    has_warned: AtomicBool,
    /// Whether every member is known, or has had the time to announce itself since this server started.
    has_listened: AtomicBool,
    /// The gate runs on the threads of callers, whose log lines do not name the service by themselves.
    scope: ServiceScope,
}

impl VersionGate {
    /// Announces this program to the other servers.
    pub(crate) fn new<S: Replicated>(node: &NodeHandle, inspection: Inspection) -> VersionGate {
        let Inspection { announcement, warnings } = inspection;
        for warning in warnings {
            tracing::warn!("{warning}");
        }
        let own = Announced::decode(announcement.as_slice(), MAY_INVENT);
        let release =
            Release { version: env!("CARGO_PKG_VERSION").to_owned(), commands: S::VERSION };
        node.announce_program(release, announcement);
        VersionGate {
            own,
            has_warned: AtomicBool::new(false),
            has_listened: AtomicBool::new(false),
            scope: ServiceScope::current(),
        }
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
        let mut ticks_left = 0..MAX_ANNOUNCEMENT_TICKS;
        while let Some((member, lacks)) = self.objection(node, version, command) {
            // A member that is not connected may have been upgraded a moment ago.
            if node.release_of(member).is_some() || ticks_left.next().is_none() {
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
        others.first()?;
        let search = || {
            let value = decode_known_fields::<Value>(command.as_slice()).ok()?;
            Some(
                others
                    .iter()
                    .find_map(|(member, it)| Some((*member, self.lacks(*member, it, &value)?))),
            )
        };
        // A command that could be encoded can still be too deep to read on the caller's stack.
        search().or_else(|| large_stack::run(search).ok()?)?
    }

    fn lacks(
        &self,
        member: NodeId,
        announcement: &Announcement,
        command: &Value,
    ) -> Option<String> {
        let theirs = Announced::decode(announcement.schema.as_slice(), MAY_INVENT);
        if theirs.says_less_than(&self.own) && !self.has_warned.swap(true, Ordering::Relaxed) {
            self.scope.clone().run(|| {
                tracing::warn!(
                    %member,
                    "a member describes its commands in less detail than this server, as a build \
                     with `panic = \"abort\"` does. The version gate can miss a change, so declare \
                     new commands with `command_version`"
                );
            });
        }
        theirs.lacks(command, &self.own)
    }
}

/// Gives the members that this server has never heard from the time to announce themselves.
async fn listen(node: &NodeHandle) -> Result<(), CallError> {
    if !node.knows_all_programs() {
        // This waits for a leader, and fails as the command would.
        match node.follower_read_barrier().await {
            Ok(_) | Err(CallError::Differs | CallError::Unconfirmed) => {}
            Err(error) => return Err(error),
        }
    }
    for _ in (0..2).take_while(|_| !node.knows_all_programs()) {
        node.next_tick().await?;
    }
    Ok(())
}
