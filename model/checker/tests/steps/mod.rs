//! `raft-steps` finds what is wrong, accepts what is harmless, and leaves no gap to the proof or to real clusters.

mod harmless;
mod lean;
mod mistakes;
mod mixes;
mod moved;
mod no_gap;
mod random;

use raft_core::{
    Config, Effect, HaltReason, Index, Input, Node, Paper, PersistentState, Rule, Rules,
};
use raft_steps::{Case, Scale, Size, slices};
use raft_view::protocol::{Memory, Protocol};

/// Raft-core with another step function.
struct Changed(fn(&mut Node, Input, &mut Vec<Effect>));

impl Protocol for Changed {
    fn step(&self, node: &mut Node, _: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        self.0(node, input, effects);
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Node::restart(&Paper, config, disk, applied)
    }
}

/// Raft-core with a given answer to one rule.
struct Answer(Rule, bool);

impl Rules for Answer {
    fn holds(&self, rule: Rule, answer: bool) -> bool {
        if rule == self.0 { self.1 } else { answer }
    }

    fn value(&self, _: Rule, value: u64) -> u64 {
        value
    }
}

/// Returns the size of a slice.
fn slice(name: &str, scale: Scale) -> Size {
    slices(scale).into_iter().find(|it| it.name == name).expect(name).size
}

/// Returns the same random cases every time.
fn cases(size: Size, seed: u64) -> impl Iterator<Item = Case> {
    let mut random = fastrand::Rng::with_seed(seed);
    std::iter::repeat_with(move || Case::draw(&size, &mut || random.u64(..))).flatten()
}

/// A size that has every case of the other tests.
fn huge() -> Size {
    let mut size = Size::everything(7, 16, 12, 16);
    size.limits = 1024;
    size
}
