//! The steps of the node inside an action of a server, as cases of [`raft_steps`].

use std::cell::RefCell;

use raft_core::{Config, Effect, HaltReason, Index, Input, Node, Paper, PersistentState};
use raft_steps::{Case, LoneServer, Stimulus};
use raft_trace::{Action, Settings};
use raft_view::protocol::{Memory, Protocol};

use super::server::Server;

impl Server {
    /// Returns the steps that the node takes in an action, in order; none if the action is impossible.
    pub fn cases(
        &self,
        settings: &Settings,
        protocol: &dyn Protocol,
        action: &Action,
    ) -> Vec<Case> {
        let recorder = Recorder { protocol, cases: RefCell::default() };
        let done = self.clone().run(settings, &recorder, action);
        done.map_or_else(|_| Vec::new(), |_| recorder.cases.take())
    }
}

/// A protocol that notes what it is asked to do.
struct Recorder<'p> {
    protocol: &'p dyn Protocol,
    cases: RefCell<Vec<Case>>,
}

impl Protocol for Recorder<'_> {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        self.cases.borrow_mut().push(Case::of(node.clone(), input.clone()));
        self.protocol.step(node, memory, input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        // The case of a restart has the disk as a node, and the state machine as its commit index.
        if let Ok(node) = Node::restart(&Paper, config.clone(), disk.clone(), applied) {
            let server = LoneServer::of(Node { commit_index: applied, ..node });
            self.cases.borrow_mut().push(Case::new(server, Stimulus::Restart));
        }
        self.protocol.restart(config, disk, applied)
    }
}
