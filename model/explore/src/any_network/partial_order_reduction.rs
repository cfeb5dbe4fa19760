//! Partial-order reduction: quiet steps are postponed until their server takes a step that others can notice.
//!
//! A step is *quiet* in a state if the system allows that ([`System::may_postpone`]), and if it changes nothing but
//! its own server: no budget, no history, and no inbox of another server. No step of another server needs it, and
//! none makes it impossible. So the search keeps only states after *loud* steps. From each, it follows the quiet steps
//! of one server at a time. The work is the sum of what the servers can do quietly, not the product.

use rustc_hash::{FxHashMap, FxHashSet};

use super::inbox::Inboxes;
use super::state::{EnabledStep, State};
use crate::system::{Findings, System};

impl<S: System> Inboxes<S> {
    /// Returns the states that a server reaches by any number of quiet steps and then one loud step, and the number of
    /// steps taken. A state is left out if quiet steps lead to it from another of the returned states.
    pub(crate) fn after_loud_steps(
        &self,
        state: &State,
        place: usize,
        findings: &mut Findings,
    ) -> (Vec<State>, u64) {
        let (mut loud, mut known, mut steps) = (Vec::new(), FxHashSet::default(), 0);
        self.follow_quiet_steps(state, place, findings, |_, _, after, is_quiet| {
            steps += 1;
            if !is_quiet && known.insert(*after) {
                loud.push(*after);
            }
        });
        // A violation in these further steps is found again when their states are expanded, and only then is there a
        // run to report it with.
        let mut ahead = Findings::default();
        loud.retain(|state| {
            let is_needed = known.remove(state);
            if is_needed {
                self.remove_quietly_reached(state, place, &mut known, &mut ahead);
            }
            is_needed
        });
        findings.witnessed |= ahead.witnessed;
        (loud, steps)
    }

    /// Returns every step that a server can take after quiet ones: all these steps, and the state after them.
    pub(crate) fn step_sequences(&self, state: &State) -> Vec<(Vec<EnabledStep>, State)> {
        let mut sequences = Vec::new();
        for place in 0..self.count() {
            let mut paths = FxHashMap::from_iter([(*state, Vec::new())]);
            let known = &mut Findings::default();
            self.follow_quiet_steps(state, place, known, |before, step, after, _| {
                let path = [paths[before].as_slice(), &[step]].concat();
                paths.entry(*after).or_insert_with(|| path.clone());
                sequences.push((path, *after));
            });
        }
        sequences
    }

    /// Calls `look` with every step that a server can take after quiet ones, breadth first: the state before it, the
    /// step, the state after it, and whether it is quiet.
    fn follow_quiet_steps(
        &self,
        state: &State,
        place: usize,
        findings: &mut Findings,
        mut look: impl FnMut(&State, EnabledStep, &State, bool),
    ) {
        let mut reached = vec![state.inboxes[place]];
        let mut known = FxHashSet::from_iter([state.inboxes[place]]);
        let (mut next, mut shown) = (0, Findings::default());
        while let Some(inbox) = reached.get(next) {
            let before = state.with(place, *inbox);
            self.steps_at(&before, place, &mut shown, |step| {
                let after = self.after(&before, step, findings);
                let is_quiet = self.is_quiet(&before, step, &after);
                look(&before, step, &after, is_quiet);
                if is_quiet && known.insert(after.inboxes[place]) {
                    reached.push(after.inboxes[place]);
                }
            });
            next += 1;
        }
        findings.extend(shown);
    }

    /// Removes each of `states` that quiet steps of the server at `place` reach from `state`, by a path through other
    /// members of `states`.
    fn remove_quietly_reached(
        &self,
        state: &State,
        place: usize,
        states: &mut FxHashSet<State>,
        findings: &mut Findings,
    ) {
        let (mut open, mut shown) = (vec![*state], Findings::default());
        while let Some(before) = open.pop().filter(|_| !states.is_empty()) {
            self.steps_at(&before, place, &mut shown, |step| {
                if states.contains(&before.with(place, step.next)) {
                    let after = self.after(&before, step, findings);
                    if self.is_quiet(&before, step, &after) && states.remove(&after) {
                        open.push(after);
                    }
                }
            });
        }
        findings.extend(shown);
    }

    fn is_quiet(&self, before: &State, step: EnabledStep, after: &State) -> bool {
        *after == before.with(step.place, after.inboxes[step.place])
            && self.cache.listed_transition(step.transition).may_postpone
    }
}
