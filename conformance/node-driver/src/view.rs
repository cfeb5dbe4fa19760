//! A node as a hunt sees it.

use raft_driver::View;
use raft_driver::parts::view_of_node;
use raft_node_core::threads::lock::Locked as _;
use raft_testbed::server::Running;

use crate::commands::{self, Commands};

/// Returns the memory of a server: its node, and its state machine.
pub(crate) fn of(running: &Running<Commands>) -> View {
    let (node, state) = (running.replica.stepper().node(), running.reader.0.locked());
    let mut view = view_of_node(node, commands::decode);
    (view.applied, view.commands) = (state.applied.0, state.commands.clone());
    view.more("role", &node.role);
    view
}
