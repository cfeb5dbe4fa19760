//! One call of raft-core, and its answer. `specs/proof/Compare.lean` has the same two types.

use raft_core::{Config, Effect, HaltReason, Index, Input, Node, PersistentState, Write};
use serde::{Deserialize, Serialize};

/// The variable that names a recording for the test of this crate: cases in postcard, each followed by its answer.
pub const RECORDING: &str = "RAFT_COMPARISON_RECORDING";

/// The arguments of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::large_enum_variant, reason = "nearly all cases are steps")]
pub enum Case {
    /// A call of [`raft_core::step`].
    Step {
        /// The node before the step.
        node: Node,
        /// The input.
        input: Input,
    },
    /// A call of [`Node::restart`].
    Restart {
        /// The configuration of the server.
        config: Config,
        /// The content of its disk.
        disk: PersistentState,
        /// The last index that its state machine reflects.
        applied: Index,
    },
    /// A call of [`PersistentState::write`].
    Write {
        /// The content of the disk before the write.
        disk: PersistentState,
        /// The write.
        write: Write,
    },
}

/// All that a call returns or changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// The results of a step.
    Step {
        /// The node after the step.
        node: Node,
        /// The effects, in their order.
        effects: Vec<Effect>,
    },
    /// The node that has started, or the reason why there is none.
    Restart(Result<Node, HaltReason>),
    /// The content of the disk after a write.
    Write(PersistentState),
}

impl Case {
    /// Makes the call, with these functions for a step and for a restart.
    pub fn answer(
        self,
        step: impl FnOnce(&mut Node, Input, &mut Vec<Effect>),
        restart: impl FnOnce(Config, PersistentState, Index) -> Result<Node, HaltReason>,
    ) -> Answer {
        match self {
            Case::Step { mut node, input } => {
                let mut effects = Vec::new();
                step(&mut node, input, &mut effects);
                Answer::Step { node, effects }
            }
            Case::Restart { config, disk, applied } => {
                Answer::Restart(restart(config, disk, applied))
            }
            Case::Write { mut disk, write } => {
                disk.write(&write);
                Answer::Write(disk)
            }
        }
    }
}
