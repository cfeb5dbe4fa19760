//! The functions to look at when the answers differ.
//!
//! A function that was changed in one language is the best guess. Without one, the text of the model says which
//! functions set the field that differs. Either has to be one that the handler of the case can lead to.

use itertools::Itertools as _;
use raft_comparison_case::Case;
use serde_json::{Value, json};

use crate::description::Field;
use crate::functions::{Function, Functions, camel_case, words};

/// A function and its twin.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Suspect<'f> {
    /// The function of the model. For a Rust function without a twin, that of its nearest caller.
    pub model: &'f Function,
    /// The function of raft-core.
    pub rust: &'f Function,
    /// The reason to look at it, as a clause.
    pub why: String,
}

/// Returns the functions that may cause a difference in a field, the likeliest first. `earlier` has the functions of
/// earlier commits, the newest first; the first one that differs counts.
pub fn suspects<'f>(
    case: &Case,
    field: &Field,
    now: &'f Functions,
    earlier: &[Functions],
) -> Vec<Suspect<'f>> {
    let names = handlers(case);
    let handlers: Vec<_> = names.iter().filter_map(|name| now.named(name)).collect();
    let mut reached = now.reached(&handlers);
    // These lead to all handlers, so they are not followed.
    if let Case::Step { .. } = case {
        reached.extend(["receive", "step"].iter().filter_map(|it| Some((now.named(it)?, None))));
    }
    let suspect = |place: usize, why: &str| {
        let mut callers = std::iter::successors(Some(place), |place| reached[*place].1);
        let model = callers.find_map(|place| now.twin(reached[place].0))?;
        Some(Suspect { model, rust: reached[place].0, why: why.to_owned() })
    };
    let all =
        || (0..reached.len()).map(|place| (place, reached[place].0, now.twin(reached[place].0)));
    let changed = |then: &Functions| -> Vec<_> {
        let is_new = |it: &Function, old: &[Function]| old.iter().all(|old| old.code != it.code);
        let of_one = |(place, rust, twin): (_, _, Option<_>)| match (
            is_new(rust, &then.rust),
            twin.is_some_and(|it| is_new(it, &then.model)),
        ) {
            (true, false) => suspect(place, "only the Rust code has changed"),
            (false, true) => suspect(place, "only the model has changed"),
            (true, true) => suspect(place, "both have changed"),
            (false, false) => None,
        };
        all().filter_map(of_one).collect()
    };
    let setters = |name: &String| -> Vec<_> {
        let setting = all().filter(|(.., twin)| twin.is_some_and(|it| sets(it, name)));
        setting.filter_map(|(place, ..)| suspect(place, &format!("it sets `{name}`"))).collect()
    };
    let is_some = |found: &Vec<_>| !found.is_empty();
    let changed = earlier.iter().map(changed).find(is_some).unwrap_or_default();
    let setters = names_of(field).iter().map(setters).find(is_some).unwrap_or_default();
    let handler = (!handlers.is_empty()).then(|| suspect(0, "it handles this input")).flatten();
    changed.into_iter().chain(setters).chain(handler).unique_by(|it| &it.rust.code).collect()
}

/// Returns the names of the Rust functions with which a case begins. A handler has the name of its input.
fn handlers(case: &Case) -> Vec<String> {
    let (handler, others): (String, &[&str]) = match case {
        Case::Restart { .. } => ("restart".to_owned(), &[]),
        Case::Write { .. } => ("write".to_owned(), &[]),
        Case::Step { input: raft_core::Input::Receive { message, .. }, .. } => {
            (tag(&json!(message)), &["check", "contact_refuses_vote", "adopt_term", "issue_write"])
        }
        Case::Step { input, .. } => (tag(&json!(input)), &["issue_write"]),
    };
    [handler].into_iter().chain(others.iter().map(|it| (*it).to_owned())).collect()
}

/// Returns the name of the variant of an enum.
fn tag(value: &Value) -> String {
    let key = value.as_object().filter(|it| it.len() == 1).and_then(|it| it.keys().next());
    key.map(String::as_str).or(value.as_str()).unwrap_or_default().to_owned()
}

/// Returns the model's names for a field and for all that contains it, the innermost first.
fn names_of(field: &Field) -> Vec<String> {
    let variants = [&field.rust, &field.model].into_iter().flatten().map(tag);
    let names = variants.chain(words(&field.path).rev().map(str::to_owned));
    names.filter(|name| !name.is_empty()).map(|name| camel_case(&name)).collect()
}

/// Decides whether a function of the model assigns to a field of this name, or uses a constructor of this name.
fn sets(function: &Function, name: &str) -> bool {
    let (_, body) = function.code.split_once(":=").unwrap_or_default();
    body.match_indices(name).any(|(place, _)| {
        let (before, after) = (&body[..place], &body[place + name.len()..]);
        let is_listed = ["{ ", ", ", "with "].iter().any(|it| before.ends_with(it));
        let is_field = (is_listed || before.ends_with(['.', ' '])) && after.starts_with(" :=");
        let is_short_field = is_listed && [",", " }"].iter().any(|it| after.starts_with(it));
        let is_constructor = [" .", "(."].iter().any(|it| before.ends_with(it))
            && !before.ends_with("| .")
            && !after.starts_with(char::is_alphanumeric);
        (is_field && !before.ends_with("let ")) || is_short_field || is_constructor
    })
}
