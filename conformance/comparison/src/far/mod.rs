//! Far states: those that no enumeration and no short run reaches. They need no whole log, so they are made directly.
//!
//! A seed makes one state, and a short walk from it. Its inputs fit the state, so that most of them pass validation
//! and make a handler work. All features vary together, and each size varies by itself.

mod dice;
mod disks;
mod inputs;
mod offers;
mod states;

use std::mem::discriminant;

use raft_comparison_case::{Answer, Case};
use raft_core::{Effect, Input, Node, Paper};

use self::dice::Dice;

/// The steps from one state.
const STEPS: usize = 16;

/// The entries that the log of a production server may have before it is compacted.
const PRODUCTION_ENTRIES: u64 = 500_000;

/// Shows the cases of a seed. Returns whether the visitor wants more.
pub(crate) fn walk(seed: u64, visit: &mut (dyn FnMut(&Case) -> bool + Send)) -> bool {
    let dice = &mut Dice::new(seed, None);
    walk_from(states::node(dice), dice, visit)
}

/// Does what [`walk`] does, from a log of production size. In real logs the latest configuration is mostly far back, so
/// the last half of this one has none.
pub(crate) fn walk_long_log(seed: u64, visit: &mut (dyn FnMut(&Case) -> bool + Send)) -> bool {
    for attempt in 0.. {
        let dice = &mut Dice::new(
            seed << 32 | attempt,
            Some(PRODUCTION_ENTRIES + PRODUCTION_ENTRIES / 10),
        );
        let node = states::node(dice);
        let entries = node.log.entries();
        let last_change = entries.iter().rposition(|entry| entry.membership().is_some());
        if entries.len() as u64 >= PRODUCTION_ENTRIES
            && last_change.is_some_and(|it| 2 * it < entries.len())
        {
            return walk_from(node, dice, visit);
        }
    }
    true
}

fn walk_from(
    mut node: Node,
    dice: &mut Dice,
    visit: &mut (dyn FnMut(&Case) -> bool + Send),
) -> bool {
    if !visit(&disks::restart(dice, &node))
        || (dice.percent(50) && !visit(&disks::write(dice, &node)))
    {
        return false;
    }
    let mut last: Option<Input> = None;
    for _ in 0..STEPS {
        let is_long = dice.vary_bytes();
        let echo = last.take().and_then(|input| inputs::echo(dice, &node, input));
        let input = last.insert(echo.unwrap_or_else(|| inputs::input(dice, &node))).clone();
        let case = Case::Step { node: node.clone(), input };
        if !visit(&case) {
            return false;
        }
        let Some((after, effects)) = next(case) else { continue };
        if let Some(Effect::Persist { write, .. }) = effects.into_iter().next()
            && dice.percent(5)
            && !visit(&Case::Write { disk: disks::stored(&node), write })
        {
            return false;
        }
        // A step may use up what the state was made for: its role, its log, its reads, its writes in flight.
        let is_alike = discriminant(&after.role) == discriminant(&node.role)
            && after.log.last() == node.log.last();
        if !is_long && dice.percent(if is_alike { 50 } else { 15 }) {
            node = after;
        }
    }
    true
}

/// Returns the node after a case and the effects, by the paper's rules.
pub(crate) fn next(case: Case) -> Option<(Node, Vec<Effect>)> {
    let answer = case.answer(
        |node, input, effects| raft_core::step(&Paper, node, input, effects),
        |config, disk, applied| Node::restart(&Paper, config, disk, applied),
    );
    match answer {
        Answer::Step { node, effects } => Some((node, effects)),
        Answer::Restart(started) => Some((started.ok()?, Vec::new())),
        Answer::Write(_) => None,
    }
}
