//! Repeats each step at once, under one renaming. That is a sample of the complete check, for a search that takes too many
//! steps to repeat them under all renamings.

use std::cell::Cell;

use raft_core::{Config, Effect, HaltReason, Index, Input, Node, PersistentState};
use raft_view::protocol::{Memory, Protocol, are_equal};

use super::SymmetryCheck;
use super::noted_steps::Volatile;
use super::repetition::{Asymmetry, are_renamed};
use crate::cluster::rename::Renaming;
use crate::cluster::server::Process;

/// What a renamed server has done in a step.
#[derive(Clone, Copy)]
pub(crate) enum Reflection<'a> {
    /// It has changed to this node, with these effects.
    Changed(&'a Volatile, &'a [Effect]),
    /// It has stayed the renaming of this process, with these effects.
    Unchanged(&'a Process, &'a [Effect]),
}

/// The protocol of a [`SymmetryCheck`], which reports an asymmetry to that check.
pub(crate) struct Mirror<'a> {
    check: &'a SymmetryCheck,
    renaming: &'a Renaming,
    next: Cell<Option<Reflection<'a>>>,
}

impl SymmetryCheck {
    /// Returns a protocol that repeats its steps under a renaming. The caller may know the result of the first repetition.
    pub(crate) fn mirror<'a>(
        &'a self,
        renaming: &'a Renaming,
        first: Option<Reflection<'a>>,
    ) -> Mirror<'a> {
        Mirror { check: self, renaming, next: Cell::new(first) }
    }
}

impl Protocol for Mirror<'_> {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        let (Mirror { check, renaming, .. }, protocol) = (self, &self.check.protocol);
        let repeated;
        let reflection = if let Some(known) = self.next.take() {
            known
        } else {
            let (mut renamed, mut effects) = (renaming.volatile(node, memory), Vec::new());
            protocol.step(&mut renamed.0, &mut renamed.1, renaming.input(&input), &mut effects);
            repeated = (renamed, effects);
            Reflection::Changed(&repeated.0, &repeated.1)
        };
        let earlier = effects.len();
        protocol.step(node, memory, input.clone(), effects);
        let (agrees, expected) = match reflection {
            Reflection::Changed(after, effects) => {
                let renamed = renaming.volatile(node, memory);
                (are_equal((&renamed.0, &renamed.1), (&after.0, &after.1)), effects)
            }
            Reflection::Unchanged(before, effects) => {
                (are_equal((&before.node, &before.memory), (node, memory)), effects)
            }
        };
        if !agrees || !are_renamed(expected, &effects[earlier..], renaming) {
            let servers = [node.id(), renaming.id(node.id())];
            check.asymmetry.get_or_init(|| Asymmetry { servers, input: Some(input) });
        }
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        let node = self.check.protocol.restart(config.clone(), disk.clone(), applied);
        self.check.compare_restarts(
            std::slice::from_ref(self.renaming),
            (&config, &disk, applied),
            node.as_ref().ok(),
        );
        node
    }
}
