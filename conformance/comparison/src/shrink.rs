//! Makes a case smaller as long as it still fails.
//!
//! It edits the JSON of the case, so that it needs no code for each type. An edit counts only if its result is a case
//! that the model is for.

use std::collections::BTreeSet;
use std::convert::Infallible;

use itertools::Itertools as _;
use raft_comparison_case::Case;
use raft_core::{Limits, Role};
use raft_support::shrink::delta_debug;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use crate::presumptions::is_presumed;

/// The bytes of all cases that are tried. It takes some seconds, and only a case that has to stay large uses it up.
const EFFORT: usize = 30_000_000;

/// The most parts into which a list is cut. One that has to stay long would take all the effort otherwise.
const FINEST: usize = 32;

/// Numbers of one kind are compared with each other, so they move together.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Index,
    Term,
    Round,
    Mark,
    Id,
}

impl Kind {
    const ALL: [Kind; 5] = [Kind::Index, Kind::Id, Kind::Term, Kind::Round, Kind::Mark];

    fn of(key: &str) -> Option<Kind> {
        Some(match key {
            "first" | "applied" | "last_applied" | "apply_requested" | "leader_commit" => {
                Kind::Index
            }
            "mark" | "issued" | "durable" | "unsynced_vote" => Kind::Mark,
            "batch" | "window" | "reads" => return None,
            _ if key.ends_with("index") => Kind::Index,
            _ if key.ends_with("term") => Kind::Term,
            _ if key.ends_with("round") => Kind::Round,
            _ => Kind::Id,
        })
    }
}

/// Returns a small case for which `fails` is still true.
pub fn shrink(case: Case, fails: impl FnMut(&Case) -> bool) -> Case {
    let mut shrinker = Shrinker { json: json!(case), case, fails, effort: EFFORT };
    loop {
        let before = shrinker.case.clone();
        shrinker.attempt(|json| each_field(json, &mut plain));
        for kind in Kind::ALL {
            shrinker.close_gaps(kind);
        }
        shrinker.narrow_gaps(Kind::Index);
        shrinker.simplify("", "");
        for kind in Kind::ALL {
            shrinker.narrow_gaps(kind);
        }
        if shrinker.case == before {
            return before;
        }
    }
}

struct Shrinker<F> {
    case: Case,
    json: Value,
    fails: F,
    effort: usize,
}

impl<F: FnMut(&Case) -> bool> Shrinker<F> {
    /// Keeps an edit if the case still fails with it.
    fn attempt(&mut self, edit: impl FnOnce(&mut Value)) -> bool {
        if self.effort == 0 {
            return false;
        }
        let size = postcard::to_vec(&self.case).map_or(0, |bytes| bytes.len());
        self.effort = self.effort.saturating_sub(size);
        let mut json = self.json.clone();
        edit(&mut json);
        let Ok(case) = Case::deserialize(&json).map(with_its_members) else { return false };
        let is_kept = case != self.case && is_presumed(&case) && (self.fails)(&case);
        if is_kept {
            (self.json, self.case) = (json!(case), case);
        }
        is_kept
    }

    /// Returns the numbers of a kind in the case, in ascending order, after the lowest that it should have.
    fn numbers(&mut self, kind: Kind) -> Vec<u64> {
        let lowest = u64::from(kind == Kind::Id);
        let mut numbers = BTreeSet::from([lowest]);
        each_field(&mut self.json, &mut |key, value| {
            each_number(kind, key, value, &mut |number| _ = numbers.insert(lowest.max(*number)));
            numbers.extend(span(value).filter(|_| kind == Kind::Index).map(|(_, last)| last));
        });
        numbers.into_iter().collect()
    }

    /// Makes neighbouring numbers of a kind equal.
    fn close_gaps(&mut self, kind: Kind) {
        let mut numbers = self.numbers(kind);
        let Ok(()) = delta_debug::<Infallible>(numbers.len() - 1, |gaps| {
            let (low, high) = (numbers[gaps.start], numbers[gaps.end]);
            if gaps.len() <= numbers.len() / FINEST
                || !self.attempt(|json| take_out(json, kind, low, high - low))
            {
                return Ok(None);
            }
            numbers = self.numbers(kind);
            Ok(Some(numbers.len() - 1))
        });
    }

    /// Brings neighbouring numbers of a kind nearer to each other. Steps of powers of two keep their low bits.
    fn narrow_gaps(&mut self, kind: Kind) {
        for (mut high, low) in self.numbers(kind).into_iter().rev().tuple_windows() {
            let powers = (0..=(high - low).ilog2()).rev().map(|bits| 1 << bits);
            for by in [high - low - 1].into_iter().chain(powers) {
                let mut works = |from| self.attempt(|json| take_out(json, kind, from, by));
                if (1..high - low).contains(&by)
                    && (works(low) || (kind == Kind::Index && works(high - by)))
                {
                    high -= by;
                }
            }
        }
    }

    /// Makes a value plain, or else makes it shorter and its parts plain. `pointer` is its place.
    fn simplify(&mut self, pointer: &str, key: &str) {
        let edit = |json: &mut Value, change: &dyn Fn(&mut Value)| {
            json.pointer_mut(pointer).into_iter().for_each(change);
        };
        let Some(mut value) = self.json.pointer(pointer).cloned() else { return };
        let before = value.clone();
        match key {
            "voted_for" | "unsynced_vote" | "transfer" | "membership" => value = Value::Null,
            "payload" => value = json!("noop"),
            "limits" => value = json!(Limits::default()),
            _ if value.is_boolean() => value = json!(false),
            _ => plain(key, &mut value),
        }
        if value != before && self.attempt(|json| edit(json, &|it| *it = value.clone())) {
            return;
        }
        if let Value::Array(items) = &before {
            let smallest = items.len() / FINEST;
            let Ok(()) = delta_debug::<Infallible>(items.len(), |range| {
                let drain =
                    |it: &mut Value| _ = it.as_array_mut().map(|it| it.drain(range.clone()));
                let is_kept = range.len() > smallest && self.attempt(|json| edit(json, &drain));
                let left = self.json.pointer(pointer).and_then(Value::as_array);
                Ok(left.filter(|_| is_kept).map(Vec::len))
            });
        }
        let parts: Vec<String> = match self.json.pointer(pointer) {
            Some(Value::Object(fields)) => fields.keys().cloned().collect(),
            Some(Value::Array(items)) if items.len() <= FINEST => {
                (0..items.len()).map(|place| place.to_string()).collect()
            }
            _ => Vec::new(),
        };
        for part in parts {
            self.simplify(&format!("{pointer}/{part}"), &part);
        }
    }
}

/// Gives a node the members that its log names.
fn with_its_members(mut case: Case) -> Case {
    if let Case::Step { node, .. } = &mut case {
        node.membership = node.config.membership_at(&node.log, node.log.last_index());
        let peers: BTreeSet<_> = node.peers().collect();
        if let Role::Leader(leadership) = &mut node.role {
            leadership.followers.retain(|id, _| peers.contains(id));
        }
    }
    case
}

/// Replaces bytes that raft-core only carries.
fn plain(key: &str, value: &mut Value) {
    match (key, value) {
        ("command", value) => *value = json!("a"),
        ("commands", Value::Array(commands)) => commands.fill(json!("a")),
        ("handle" | "context", value) => *value = json!(""),
        _ => {}
    }
}

/// Takes the `count` numbers after `low` out of a kind. The entries with these indexes go with them.
fn take_out(json: &mut Value, kind: Kind, low: u64, count: u64) {
    let lower = |number: u64| number.saturating_sub(count).max(low).min(number);
    each_field(json, &mut |key, value| {
        if let (Kind::Index, Some((before, last))) = (kind, span(value))
            && let Value::Array(entries) = &mut value["entries"]
        {
            let place = |index: u64| usize::try_from(index.clamp(before, last) - before);
            entries.drain(place(low).unwrap_or(0)..place(low + count).unwrap_or(0));
        }
        each_number(kind, key, value, &mut |number| *number = lower(*number));
    });
    // The beginning of a log has no term.
    each_field(json, &mut |_, value| {
        for (index, term) in [("index", "term"), ("last_included_index", "last_included_term")] {
            if value.get(index) == Some(&json!(0)) && value.get(term).is_some() {
                value[term] = json!(0);
            }
        }
    });
}

/// Returns the index before the entries of a log, a request or a write, and the last one.
fn span(value: &Value) -> Option<(u64, u64)> {
    let count = value.get("entries")?.as_array()?.len() as u64;
    let number = |pointer| value.pointer(pointer)?.as_u64();
    let before = number("/snapshot/last_included_index").or_else(|| number("/prev_log/index"));
    let before = before.or_else(|| number("/first")?.checked_sub(1))?;
    Some((before, before.checked_add(count)?))
}

/// Shows every field of every object, the outer ones first.
fn each_field(json: &mut Value, visit: &mut dyn FnMut(&str, &mut Value)) {
    match json {
        Value::Object(fields) => fields.iter_mut().for_each(|(key, value)| {
            visit(key, value);
            each_field(value, visit);
        }),
        Value::Array(items) => items.iter_mut().for_each(|item| each_field(item, visit)),
        _ => {}
    }
}

/// Shows the numbers of a kind that a field is, or lists, or has as its keys.
fn each_number(kind: Kind, key: &str, value: &mut Value, visit: &mut dyn FnMut(&mut u64)) {
    if Kind::of(key) != Some(kind) {
        return;
    }
    let mut changed = |mut number| {
        visit(&mut number);
        number
    };
    match value {
        Value::Number(number) => *value = json!(number.as_u64().map(changed)),
        Value::Array(items) => items.iter_mut().for_each(|it| each_number(kind, key, it, visit)),
        Value::Object(fields) if key == "followers" => {
            let renamed = |(id, it): (String, _)| Some((changed(id.parse().ok()?).to_string(), it));
            *fields = std::mem::take(fields).into_iter().filter_map(renamed).collect::<Map<_, _>>();
        }
        _ => {}
    }
}
