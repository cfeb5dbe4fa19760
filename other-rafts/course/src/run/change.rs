//! A place in a solution, and how a report sends its reader there.
//!
//! "Look at" is for a place that the run singles out. A place that only takes part is named apart, as one that may be
//! right.

use itertools::Itertools as _;
use serde::Deserialize;

/// A statement that has changed a field or sent on a channel, or a function without its statement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[cfg_attr(test, derive(serde::Serialize))]
#[serde(default)]
pub(crate) struct Change {
    pub(crate) statement: String,
    /// The frames of its stack, the innermost first: `lead (raft.go:7), from campaign.func1 (raft.go:30)`.
    pub(crate) place: String,
    /// The place that has called the persister next, in the same step.
    pub(crate) saved_in: Option<String>,
    /// The words for a part of the place, such as `what follows the call in `.
    #[serde(skip)]
    pub(crate) part: &'static str,
    /// Whether the run leaves open that it is right.
    #[serde(skip)]
    pub(crate) is_unsure: bool,
}

impl Change {
    /// Returns the functions of the place, the innermost first. A closure counts as its function.
    pub(crate) fn functions(&self) -> Vec<&str> {
        let names = self.place.split(", from ").map(|it| it.split(" (").next().unwrap_or(it));
        names.map(|it| it.split(".func").next().unwrap_or(it)).collect()
    }

    pub(crate) fn function(&self) -> &str {
        self.functions()[0]
    }

    /// Returns a place without its statement; nothing if the place is not known.
    pub(crate) fn at(place: &str) -> Vec<Change> {
        Change::part_of("", place)
    }

    pub(crate) fn part_of(part: &'static str, place: &str) -> Vec<Change> {
        let change = || Change { part, place: place.to_owned(), ..Change::default() };
        Vec::from_iter((!place.is_empty()).then(change))
    }
}

/// Returns places as ones that take part in a run, and may be right.
pub(crate) fn unsure(places: impl IntoIterator<Item = Change>) -> Vec<Change> {
    places.into_iter().map(|it| Change { is_unsure: true, ..it }).collect()
}

/// Returns places of which at least one is wrong. They are unsure, unless all are in one function or in its callees.
pub(crate) fn one_of(places: Vec<Change>) -> Vec<Change> {
    let has_all = |of: &Change| places.iter().all(|it| it.functions().contains(&of.function()));
    if places.iter().any(has_all) { places } else { unsure(places) }
}

/// Returns a sentence for each place, the sure ones first.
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
