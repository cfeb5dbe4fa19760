//! Servers with speeds of their own, and the memory that piles up between a fast part and a slow one.

use raft_core::{Entry, NodeId, Payload};
use raft_node_core::decisions::node_stepper::Task;

use super::Cluster;
use super::host::Speeds;
use super::network::place;
use crate::application::Application;

impl<A: Application> Cluster<A> {
    /// Sets the speeds of a server, which outlast its process.
    #[doc(hidden)]
    pub fn set_speeds(&mut self, id: NodeId, speeds: Speeds) {
        self.hosts[place(id)].troubles.speeds = speeds;
        self.network.links[place(id)] = speeds.link;
    }

    /// Returns the bytes of the commands in a server's log, of those that have left the log and still wait for the state
    /// machine, and of all that waits to be sent.
    #[doc(hidden)]
    pub fn queued_bytes(&self, id: NodeId) -> usize {
        let Some(running) = self.running(id) else { return 0 };
        let (stepper, base) =
            (running.replica.stepper(), running.replica.stepper().node().log.base());
        let superseded = stepper.queues().tasks.into_iter().map(|(_, task)| match task {
            Task::Apply { first, entries } if *first <= base.index => command_bytes(entries),
            _ => 0,
        });
        command_bytes(stepper.node().log.entries())
            + superseded.sum::<usize>()
            + self.connections.queued_bytes(id)
    }
}

fn command_bytes(entries: &[Entry]) -> usize {
    let bytes = |entry: &Entry| match &entry.payload {
        Payload::Command(command) => command.as_slice().len(),
        Payload::Noop | Payload::Membership(_) => 0,
    };
    entries.iter().map(bytes).sum()
}
