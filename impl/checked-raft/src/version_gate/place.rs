//! A place in the command type, and the input that leads a probe there.

use std::fmt;
use std::rc::Rc;

use super::value::{Entries, Value};

/// The number of stops behind an item. A buffered `char` or JSON value accepts one.
const STOPS: usize = 4;

/// One step into a type. Keys are names, or the positions that serde accepts in their place.
#[derive(Debug)]
pub(super) enum Step {
    /// Into the field with this key, after these entries.
    Field(Entries, Value),
    Variant(Value),
    /// Into the variant of an internally tagged enum, whose fields share the map with the tag.
    Tagged(&'static str, Value),
    /// Into the flattened type that gets the rest of a map after these entries.
    Rest(Entries),
    /// Into the item after these items.
    Item(Vec<Value>),
    Key,
    /// Into the value of this key of a map.
    Value(Value),
    /// Into a variant of an untagged enum, with the number of errors that come before and after its own.
    Untagged {
        before: usize,
        after: usize,
    },
}

impl Step {
    pub(super) fn field(before: &[(Value, Value)], name: &str) -> Step {
        Step::Field(before.to_vec(), Value::text(name))
    }

    /// Returns the beginning of the outer value, up to `inner`.
    pub(super) fn wrap(&self, inner: Value) -> Value {
        fn joined<T: Clone>(first: &[T], then: Vec<T>) -> Vec<T> {
            first.iter().cloned().chain(then).collect()
        }
        match (self, inner) {
            (Step::Field(before, key), it) => Value::Map(joined(before, vec![(key.clone(), it)])),
            (Step::Variant(key) | Step::Value(key), it) => Value::entry(key.clone(), it),
            (Step::Tagged(tag, key), Value::Map(it)) => {
                Value::Map(joined(&[(Value::text(tag), key.clone())], it))
            }
            (Step::Tagged(_, key), Value::Sequence(it)) => {
                Value::Sequence(joined(std::slice::from_ref(key), it))
            }
            (Step::Rest(before), Value::Map(it)) => Value::Map(joined(before, it)),
            (Step::Item(before), it) => Value::Sequence(joined(before, vec![it])),
            (Step::Key, it) => Value::entry(it, Value::Stop),
            (Step::Tagged(..) | Step::Rest(_) | Step::Untagged { .. }, it) => it,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Place(pub(super) Vec<Rc<Step>>);

impl Place {
    pub(super) fn then(&self, step: Step) -> Place {
        Place(self.0.iter().cloned().chain([Rc::new(step)]).collect())
    }

    fn steps(&self) -> impl DoubleEndedIterator<Item = &Step> {
        self.0.iter().map(|it| &**it)
    }

    /// Returns whether the type here shares the map of an outer type, so that it can only be given entries.
    pub(super) fn is_inline(&self) -> bool {
        let last = self.steps().rfind(|it| !matches!(it, Step::Untagged { .. }));
        matches!(last, Some(Step::Tagged(..) | Step::Rest(_)))
    }

    /// Returns how many replies before and after those of this place come from other variants of untagged enums.
    pub(super) fn foreign_replies(&self) -> (usize, usize) {
        self.steps().fold((0, 0), |sum, step| match step {
            Step::Untagged { before, after } => (sum.0 + before, sum.1 + after),
            _ => sum,
        })
    }

    /// Returns an input with `value` at this place. A duplicate field or a stop follows it, so that an accepted value
    /// is not mistaken for the cause of an outer type's error.
    pub(super) fn input(&self, mut value: Value) -> Value {
        let mut has_duplicate = false;
        for step in self.steps().rev() {
            value = step.wrap(value);
            match (step, &mut value) {
                (Step::Field(_, key), Value::Map(entries)) if !has_duplicate => {
                    has_duplicate = true;
                    entries.push((key.clone(), Value::Stop));
                }
                (Step::Item(_), Value::Sequence(items)) => {
                    items.extend([const { Value::Stop }; STOPS]);
                }
                _ => {}
            }
        }
        value
    }
}

/// Shows the serialized names, such as `::Batch[0].op`.
impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.steps().try_for_each(|step| match step {
            Step::Field(_, key) => write!(f, ".{}", key.as_text().unwrap_or("_")),
            Step::Variant(key) | Step::Tagged(_, key) => {
                write!(f, "::{}", key.as_text().unwrap_or("_"))
            }
            Step::Item(before) => write!(f, "[{}]", before.len()),
            Step::Key => f.write_str("[key]"),
            Step::Value(_) => f.write_str("[value]"),
            Step::Rest(_) | Step::Untagged { .. } => Ok(()),
        })
    }
}
