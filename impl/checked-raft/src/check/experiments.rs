//! Narrows a diagnosis. A run is tried with and without one ingredient, which is blamed only if it always decides.

use super::alone::try_all;
use super::diagnosis::Diagnosis;
use super::step::{Checkable, Event, Step, StepOf};

/// How often each side of an experiment is tried. A state may fail by chance.
const REPEATS: usize = 8;

pub(super) fn narrow<S: Checkable>(steps: &[StepOf<S>], first: Diagnosis) -> Diagnosis {
    let Some((last, before)) = steps.split_last().filter(|_| first.is_difference()) else {
        return first;
    };
    let passes = |steps: &[StepOf<S>]| try_all::<S>(&[steps; REPEATS]).iter().all(Result::is_ok);
    if try_all::<S>(&[steps; REPEATS]).iter().any(Result::is_ok) {
        return first;
    }
    let apply = || Step::Alone(Event::Apply);
    // A query and a pause also end a batch, and that has to stay.
    let without = |is_tested: fn(&StepOf<S>) -> bool| -> Vec<_> {
        let before = before.iter().map(|it| if is_tested(it) { apply() } else { it.clone() });
        before.chain([last.clone()]).collect()
    };
    if steps.iter().any(Step::is_pause) {
        return if passes(&without(Step::is_pause)) { Diagnosis::Clock } else { first };
    }
    // A query before the last step must be the cause of the difference, and not the one that shows it.
    let is_query = |step: &StepOf<S>| matches!(step, Step::Query(..));
    if let Some(query) = before.iter().rposition(is_query)
        && passes(&steps[..=query])
        && passes(&without(is_query))
    {
        return Diagnosis::QueryWrites;
    }
    let singly: Vec<_> = steps.iter().flat_map(|step| [step.clone(), apply()]).collect();
    if first == Diagnosis::NotDeterministic && passes(&singly) { Diagnosis::Batches } else { first }
}
