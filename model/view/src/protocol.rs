//! The transition functions that an observed server runs: those of raft-core under any rules, or a mutant of them.
//! The checker's cluster and the reference driver take the same ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use raft_core::{Config, Effect, HaltReason, Index, Input, Node, NodeId, PersistentState, Rules};

/// The two entry points of raft-core.
pub trait Protocol {
    /// Handles one input, as [`raft_core::step`] does.
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>);

    /// Starts a server, as [`Node::restart`] does.
    ///
    /// # Errors
    ///
    /// The reason why the server must not start.
    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason>;
}

/// A protocol that all threads of a search use.
pub type SharedProtocol = Arc<dyn Protocol + Send + Sync>;

/// The state that a process keeps beside its node, for each other server. It is empty under the
/// paper's rules. A mutant keeps data in it that a correct node would discard.
pub type Memory = BTreeMap<NodeId, Index>;

/// Returns whether two processes agree in all that a step reads and changes.
///
/// The layered search asks this after every step. Here it is compiled together with the iterators of the maps. In the
/// checker, whose codegen units part them, it would take several times as long.
#[inline(never)]
pub fn are_equal(one: (&Node, &Memory), other: (&Node, &Memory)) -> bool {
    one == other
}

impl<R: Rules> Protocol for R {
    fn step(&self, node: &mut Node, _: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        raft_core::step(self, node, input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Node::restart(self, config, disk, applied)
    }
}
