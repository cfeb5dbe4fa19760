//! Records the steps that the node takes during one action of a server, as test cases of [`raft_steps`]. One action can
//! comprise several steps, for example a delivery followed by the completion of its write.

use std::cell::RefCell;

use raft_core::{Config, Effect, HaltReason, Index, Input, Node, PersistentState};
use raft_steps::Case;
use raft_trace::{Action, Settings};
use raft_view::protocol::{Memory, Protocol};

use super::server::Server;

impl Server {
    /// Returns the steps that the node takes during an action, in order. The list is empty if the action is not
    /// enabled.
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

/// A [`Protocol`] that delegates to another, and records each step and restart as a [`Case`].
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
        self.cases.borrow_mut().extend(Case::of_restart(config.clone(), disk.clone(), applied));
        self.protocol.restart(config, disk, applied)
    }
}
