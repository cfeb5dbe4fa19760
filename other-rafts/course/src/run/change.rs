//! Source locations in a solution, and the sentences with which a report points to them.
//!
//! "Look at" is used for a location that the run identifies as wrong. A location that is merely involved is listed
//! separately, as possibly correct.

use itertools::Itertools as _;
use serde::Deserialize;

/// A source location: a statement that changed a field or sent on a channel, or only a function if the statement is
/// unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[cfg_attr(test, derive(serde::Serialize))]
#[serde(default)]
pub(crate) struct Change {
    pub(crate) statement: String,
    /// The call stack, innermost frame first: `lead (raft.go:7), from campaign.func1 (raft.go:30)`.
    pub(crate) place: String,
    /// The location of the next call to the persister in the same step, if there was one.
    pub(crate) saved_in: Option<String>,
    /// A prefix that narrows down the location, such as `the code after the RPC in `.
    #[serde(skip)]
    pub(crate) part: &'static str,
    /// Whether the code at this location may be correct, as far as the run shows.
    #[serde(skip)]
    pub(crate) is_unsure: bool,
}

impl Change {
    /// Returns the function names in the call stack, innermost first. A closure counts as its enclosing function.
    pub(crate) fn functions(&self) -> Vec<&str> {
        let names = self.place.split(", from ").map(|it| it.split(" (").next().unwrap_or(it));
        names.map(|it| it.split(".func").next().unwrap_or(it)).collect()
    }

    pub(crate) fn function(&self) -> &str {
        self.functions()[0]
    }

    /// Returns a location without a statement, or an empty list if `place` is empty (unknown).
    pub(crate) fn at(place: &str) -> Vec<Change> {
        Change::part_of("", place)
    }

    pub(crate) fn part_of(part: &'static str, place: &str) -> Vec<Change> {
        let change = || Change { part, place: place.to_owned(), ..Change::default() };
        Vec::from_iter((!place.is_empty()).then(change))
    }
}

/// Marks locations as involved in the failure, but possibly correct.
pub(crate) fn unsure(places: impl IntoIterator<Item = Change>) -> Vec<Change> {
    places.into_iter().map(|it| Change { is_unsure: true, ..it }).collect()
}

/// Takes locations of which at least one is wrong, and marks them as possibly correct, unless all lie in one function
/// or in its callees.
pub(crate) fn one_of(places: Vec<Change>) -> Vec<Change> {
    let has_all = |of: &Change| places.iter().all(|it| it.functions().contains(&of.function()));
    if places.iter().any(has_all) { places } else { unsure(places) }
}

/// Returns a sentence for each location. Locations that are known to be wrong come first.
pub(crate) fn sentences(places: &[Change]) -> Vec<String> {
    let has_statement = |of: &Change| {
        places.iter().any(|it| {
            !it.statement.is_empty()
                && it.function() == of.function()
                && it.is_unsure <= of.is_unsure
        })
    };
    let is_open = places.iter().all(|it| it.is_unsure);
    let sentence = |(nth, Change { statement, place, part, is_unsure, .. }): (usize, &Change)| {
        let start = match (is_unsure, is_open, nth) {
            (false, ..) => "Look at",
            (_, false, _) => "Also involved, but possibly correct:",
            (.., 0) => "The run does not single out a function. The bug may be in",
            _ => "Or in",
        };
        match statement.as_str() {
            "" => format!("{start} {part}{place}."),
            _ => format!("{start} {place}:\n    {statement}"),
        }
    };
    let telling = places.iter().filter(|it| !it.statement.is_empty() || !has_statement(it));
    let telling =
        telling.sorted_by_key(|it| it.is_unsure).unique_by(|it| (&it.place, &it.statement));
    telling.enumerate().map(sentence).collect()
}

#[cfg(test)]
mod tests {
    use super::{Change, one_of, sentences, unsure};

    fn of_two(first: &str, second: &str) -> String {
        sentences(&one_of([Change::at(first), Change::at(second)].concat())).join(" ")
    }

    #[test]
    fn of_two_functions_neither_gets_a_look_at() {
        let text = "The run does not single out a function. The bug may be in a. Or in b.";
        assert_eq!(of_two("a", "b"), text);
    }

    #[test]
    fn a_function_and_its_callee_are_one_suspect() {
        assert_eq!(of_two("a", "b, from a.func1"), "Look at a. Look at b, from a.func1.");
    }

    #[test]
    fn a_sure_place_comes_first_and_once() {
        let [a, b] = ["a", "b"].map(Change::at);
        let said = sentences(&[unsure(a), unsure(b.clone()), b].concat());
        assert_eq!(said, ["Look at b.", "Also involved, but possibly correct: a."]);
    }
}
