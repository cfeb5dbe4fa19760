//! Narrows a diagnosis. A run is tried with and without one ingredient, which is blamed only if it always decides.

use super::alone::try_all;
use super::diagnosis::Diagnosis;
use super::shrink::try_run;
use super::step::{Checkable, Event, RunOf, Step, StepOf};
use super::subject::{FRESH_COPY, Subject};

/// How often each side of an experiment is tried. A state may fail by chance.
const REPEATS: usize = 8;

/// Returns whether a run always fails, and never if all servers have the same context.
fn depends_on_context<S: Checkable>(subject: &Subject<S>, run: &RunOf<S>) -> bool {
    let same = subject.with_context_of(FRESH_COPY);
    let passes = |subject| try_run(subject, run.cluster, &run.steps).is_ok();
    subject.has_context && (0..REPEATS).all(|_| passes(&same) && !passes(subject))
}

pub(super) fn narrow<S: Checkable>(
    subject: &Subject<S>,
    run: &RunOf<S>,
    first: Diagnosis,
) -> Diagnosis {
    if depends_on_context(subject, run) {
        return Diagnosis::Context;
    }
    let steps = run.steps.as_slice();
    let Some((last, before)) = steps.split_last().filter(|_| first.is_difference()) else {
        return first;
    };
    let passes =
        |steps: &[StepOf<S>]| try_all(subject, &[steps; REPEATS]).iter().all(Result::is_ok);
    if try_all(subject, &[steps; REPEATS]).iter().any(Result::is_ok) {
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
    // A state that reads a clock passes whenever a run happens to be fast. A pause rules that out.
    let is_cured = |steps: &[StepOf<S>]| {
        passes(steps) && passes(&[&[Step::Alone(Event::Pause)], steps].concat())
    };
    // A query before the last step must be the cause of the difference, and not the one that shows it.
    let is_query = |step: &StepOf<S>| matches!(step, Step::Query(..));
    if let Some(query) = before.iter().rposition(is_query)
        && passes(&steps[..=query])
        && is_cured(&without(is_query))
    {
        return Diagnosis::QueryWrites;
    }
    let singly: Vec<_> = steps.iter().flat_map(|step| [step.clone(), apply()]).collect();
    if first == Diagnosis::NotDeterministic && is_cured(&singly) {
        Diagnosis::Batches
    } else {
        first
    }
}
