//! Shrinks a trace that leads to a difference. Delta debugging removes the actions that are not needed. Then log
//! entries and terms are removed, and the later ones renumbered.

mod renumber;

use raft_core::Message;
use raft_support::shrink::delta_debug;
use raft_trace::{Action, Envelope};

use super::Found;
use super::server_projection::Projected;
use renumber::{Numbers, possible};

/// The budget for shrinking: the total number of steps replayed over all candidate traces. A step that is tested with
/// crashes and disk errors counts as several steps.
const MAX_STEPS: usize = 40_000;

/// Returns the shortest trace of this server, among those tried, that still leads to a difference
/// in the same field. The trace need not be a run of a cluster, but it is a run of the server: each
/// action is possible in it. Each step counts as `cost` steps.
pub(super) fn shrink(
    projected: &Projected<'_>,
    found: Found,
    cost: usize,
    tried: impl Fn(&Projected<'_>) -> Option<Found>,
) -> Found {
    let mut shrinking = Shrinking { projected, best: found, steps: MAX_STEPS / cost.max(1), tried };
    loop {
        let before = size(&shrinking.best.trace.actions);
        shrinking.leave_out_parts();
        shrinking.leave_out_numbers();
        if size(&shrinking.best.trace.actions) == before || shrinking.steps == 0 {
            return shrinking.best;
        }
    }
}

struct Shrinking<'p, 'a, T> {
    projected: &'p Projected<'a>,
    best: Found,
    /// The number of steps that may still be performed.
    steps: usize,
    tried: T,
}

impl<T: Fn(&Projected<'_>) -> Option<Found>> Shrinking<'_, '_, T> {
    fn leave_out_parts(&mut self) {
        // An error only means that the step budget is exhausted, which the caller checks too.
        let _ = delta_debug(self.best.trace.actions.len(), |range| {
            if self.steps == 0 {
                return Err(());
            }
            let mut actions = self.best.trace.actions.clone();
            actions.drain(range);
            Ok(self.is_shorter(actions).then_some(self.best.trace.actions.len()))
        });
    }

    fn leave_out_numbers(&mut self) {
        for index in self.numbers().indexes() {
            let shorter = self.numbers().without_index(&self.best.trace.actions, index);
            self.is_shorter(shorter);
        }
        for term in self.numbers().terms() {
            let shorter = self.numbers().without_term(&self.best.trace.actions, term);
            self.is_shorter(shorter);
        }
    }

    fn numbers(&self) -> Numbers {
        let Projected { settings, id, .. } = self.projected;
        Numbers::of(settings, *id, &self.best.trace.actions)
    }

    /// Keeps these actions if they are fewer and lead to a difference in the same field. Returns
    /// whether they are kept.
    fn is_shorter(&mut self, actions: Vec<Action>) -> bool {
        let Projected { settings, id, .. } = self.projected;
        let actions = possible(settings, *id, actions);
        let largest = size(&self.best.trace.actions);
        if size(&actions) >= largest || actions.len() > self.steps {
            return false;
        }
        self.steps -= actions.len().max(1);
        let found = (self.tried)(&Projected { actions, ..self.projected.clone() });
        let same = |found: &Found| {
            found.divergence.field == self.best.divergence.field
                && !found.divergence.is_impossible()
                && size(&found.trace.actions) < largest
        };
        found.filter(same).map(|found| self.best = found).is_some()
    }
}

/// Returns the number of actions, and the number of entries in them.
fn size(actions: &[Action]) -> (usize, usize) {
    let entries = |action: &Action| match action {
        Action::Deliver(Envelope { message: Message::AppendEntries(request), .. }) => {
            request.entries.len()
        }
        _ => 0,
    };
    (actions.len(), actions.iter().map(entries).sum())
}
