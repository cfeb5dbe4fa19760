//! What a handle knows of the programs that the members run, for a version gate.

use raft_core::{Bytes, NodeId};
use raft_node_core::messages::release::{Announcement, Release};

use super::NodeHandle;

impl NodeHandle {
    /// Tells the other servers which release this one runs.
    pub fn announce_release(&self, release: Release) {
        self.monitor.lock().own.release = Some(release);
    }

    /// Returns the release of another server, if it is connected and has announced one.
    pub fn release_of(&self, server: NodeId) -> Option<Release> {
        self.monitor.lock().peers.report(server)?.release.clone()
    }

    /// Returns a member other than `own` that may not know the [commands](Release::commands) of a level. Such a
    /// command must not be proposed then. Learners count, and so does a member that is down: it may come back with
    /// an earlier release.
    pub fn member_below(&self, level: u32, own: NodeId) -> Option<NodeId> {
        if level == 0 {
            return None;
        }
        let is_below = |id| self.release_of(id).is_none_or(|release| release.commands < level);
        self.members().membership.members().into_iter().find(|id| *id != own && is_below(*id))
    }

    /// Does what [`announce_release`](NodeHandle::announce_release) does, with the [schema](Announcement::schema) of the commands.
    #[doc(hidden)]
    pub fn announce_program(&self, release: Release, schema: Bytes) {
        let mut monitor = self.monitor.lock();
        monitor.program = Some(Announcement::new(release.commands, schema.clone()));
        (monitor.own.release, monitor.own.schema, monitor.is_urgent) =
            (Some(release), Some(schema), true);
    }

    /// Returns the members whose latest announcement differs from this server's, whether they are up or not.
    #[doc(hidden)]
    pub fn members_with_other_programs(&self) -> Vec<(NodeId, Announcement)> {
        let monitor = self.monitor.lock();
        let others =
            monitor.announcements.iter().filter(|(_, it)| monitor.program.as_ref() != Some(it));
        let mut others: Vec<_> = others.map(|(id, it)| (*id, it.clone())).collect();
        drop(monitor);
        others.retain(|(id, _)| self.members.borrow().membership.members().contains(id));
        others
    }

    /// Returns whether this server knows its cluster, and every other member has announced its program at some time.
    #[doc(hidden)]
    pub fn knows_all_programs(&self) -> bool {
        let members = self.members().membership.members();
        let monitor = self.monitor.lock();
        // The one is this server.
        members.iter().filter(|id| !monitor.announcements.contains_key(id)).count() == 1
    }
}
