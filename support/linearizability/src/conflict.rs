//! Finds the few conflicting answers of a long history, so that a person has less to examine.
//!
//! To leave out the answer to a read, the read is dropped. To leave out the answer to any other
//! call, the call gets an unknown outcome. Both changes only make more orders possible. So if no
//! order explains the remaining answers, they cannot all be right, whatever the other calls did.

use std::fmt;

use raft_support::shrink::shrink;

use super::explain::{Line, write_table};
use super::history::until;
use super::report::{HistoryReport, Verdict};
use super::search::{Budget, Found, search};
use super::search_limit::Limit;
use super::{Bytes, Call, Effect, History, Model, Outcome};

/// The number of states that may be computed or compared to decide whether answers can be left out.
const STEPS: u64 = 300_000;

/// Answers about one key that no order can explain together.
#[derive(Clone, Debug)]
pub struct Conflict<O, A> {
    /// The key.
    pub key: Bytes,
    /// The calls with these answers, ordered by invocation. No answer can be left out.
    pub calls: Vec<Call<O, A>>,
    /// The number of other calls to the key that may have had an effect.
    pub others: usize,
}

/// Returns the conflicting answers about the first key of a report that is not linearizable.
pub fn conflict<M: Model>(
    history: &History<M::Operation, M::Answer>,
    report: &HistoryReport,
) -> Option<Conflict<M::Operation, M::Answer>> {
    let found = report.keys.iter().find_map(|key| match &key.verdict {
        Verdict::NotLinearizable(explanation) => Some((key, explanation)),
        _ => None,
    });
    let (key, explanation) = found?;
    let calls = history.calls().iter().filter(|call| call.key == key.key);
    let calls: Vec<_> = calls.cloned().collect();
    let last = explanation.broken_by.as_ref().and_then(|line| line.returned);
    let calls = last.map_or_else(|| calls.clone(), |last| until(&calls, last));
    // Early answers are left out first: the conflict is usually near the end.
    let answered = (0..calls.len()).rev().filter(|place| calls[*place].answer().is_some());
    let kept = shrink(answered.collect(), |kept| is_impossible::<M>(&only::<M>(&calls, kept)));
    let mut calls = only::<M>(&calls, &kept);
    let others = calls.iter().filter(|call| call.is_unknown()).count();
    calls.retain(|call| call.answer().is_some());
    calls.sort_by_key(|call| call.invoked);
    Some(Conflict { key: key.key.clone(), calls, others })
}

/// Returns the same calls, with only the answers at these places, which descend.
fn only<M: Model>(
    calls: &[Call<M::Operation, M::Answer>],
    places: &[usize],
) -> Vec<Call<M::Operation, M::Answer>> {
    let model = M::new(calls);
    let mut calls = calls.to_vec();
    let mut kept = places.iter().rev().peekable();
    for (place, call) in calls.iter_mut().enumerate() {
        if kept.next_if_eq(&&place).is_some() || call.answer().is_none() {
            continue;
        }
        let reads = model.effect(&call.operation, None) == Effect::Reads;
        call.outcome = if reads { Outcome::NotDone } else { Outcome::Unknown };
    }
    calls
}

fn is_impossible<M: Model>(calls: &[Call<M::Operation, M::Answer>]) -> bool {
    let mut budget = Budget::new(Limit { steps: STEPS, ..Limit::default() });
    matches!(search::<M>(calls, &mut budget), Found::Nothing(..))
}

impl<O: fmt::Display, A: fmt::Display> fmt::Display for Conflict<O, A> {
    /// Writes at most 100 columns per line if operations and answers are as short as those of the
    /// key-value service.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Conflict { key, calls, others } = self;
        writeln!(
            f,
            "Key {key}: these {} responses cannot all be correct, whatever the other {others} calls did:\n",
            calls.len()
        )?;
        let lines: Vec<Line> =
            calls.iter().zip(0..).map(|(call, place)| Line::new(place, call)).collect();
        write_table(f, lines.iter().map(|line| ("-".to_owned(), line)))
    }
}
