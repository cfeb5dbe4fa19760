//! Answers three questions about a place in a type, by probes: what [`Shape`] the type there has, which *sample* it
//! accepts, and how it writes a value.
//!
//! Samples are invented values. They get a probe past earlier fields, and let `Serialize` reveal the names that no error does.

use std::cell::Cell;
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::place::{Place, Step};
use super::probe::{self, Names, Probe, Reply, Request};
use super::value::{Entries, Kind, Value};
use crate::encoding::{decode_known_fields, encode};

/// The limit on the steps of all probes of a type, which bounds the delay of a start.
const MAX_WORK: usize = 4_000_000;

/// The depths to which a sample is searched. Shallow ones come first, because a recursive variant may precede the base case.
const SAMPLE_DEPTHS: [usize; 3] = [2, 5, 12];

/// The limit on the fields or variants of one type that are tried by position.
pub(super) const MAX_POSITIONS: u64 = 4096;

/// The name of no field or variant.
pub(super) const UNKNOWN: &str = "qz7probe";

/// Samples for common types that parse a string.
const TEXTS: [&str; 10] = [
    "q",
    "1",
    "2001-01-01T00:00:00Z",
    "2001-01-01T00:00:00",
    "2001-01-01",
    "00:00:00",
    "01010101-0101-4101-8101-010101010101",
    "192.0.2.1",
    "192.0.2.1:1",
    "https://q@example.org/",
];

/// The outermost level of a type. Where variants are `None`, `#[serde(other)]` hides them.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Shape {
    /// It has no content, or accepts any.
    Plain,
    Scalar,
    Struct(Names),
    /// A struct that does not list its fields, with serde's description of it.
    Record(String),
    Enum(Option<Names>),
    Tagged {
        tag: &'static str,
        variants: Option<Names>,
    },
    Adjacent {
        tag: &'static str,
        content: &'static str,
        variants: Option<Names>,
    },
    /// With the errors by which it rejects a probe: one for each variant, and its own.
    Untagged(Vec<Reply>),
    Tuple(usize),
    Sequence,
    Map,
    Unknown,
}

pub(super) struct Inspector {
    /// Whether the program's own code may get invented values. It could panic at them.
    pub(super) may_invent: bool,
    work: Cell<usize>,
    read: fn(Probe<'_>),
    round_trip: fn(Probe<'_>) -> Option<Value>,
}

pub(super) fn unknown_entry() -> Value {
    Value::entry(Value::text(UNKNOWN), Value::Hole)
}

/// Returns the step into each variant of an untagged enum. Custom errors are those of the enum, and of enums directly in it.
pub(super) fn untagged_steps(errors: &[Reply]) -> impl Iterator<Item = Step> {
    let variants = (0..errors.len()).filter(|it| errors[*it] != Reply::Custom);
    variants.map(|before| Step::Untagged { before, after: errors.len() - before - 1 })
}

impl Inspector {
    pub(super) fn of<T: Serialize + DeserializeOwned>(may_invent: bool) -> Inspector {
        Inspector {
            may_invent,
            work: Cell::new(0),
            read: |probe| drop(probe.read(PhantomData::<T>)),
            round_trip: |probe| {
                decode_known_fields(encode(&T::deserialize(probe).ok()?).ok()?.as_slice()).ok()
            },
        }
    }

    /// Once this is true, all answers are meaningless.
    pub(super) fn is_exhausted(&self) -> bool {
        self.work.get() > MAX_WORK
    }

    /// Returns whether the work that is left is reserved for plain types.
    pub(super) fn is_running_low(&self) -> bool {
        self.work.get() > MAX_WORK / 2
    }

    fn replies(&self, place: &Place, value: Value) -> Vec<Reply> {
        if self.is_exhausted() {
            return vec![Reply::Panic];
        }
        let size = 1 + place.0.len() + value.entries().len();
        let (_, replies) = probe::run(&place.input(value), self.may_invent, self.read);
        self.work.update(|it| it + size + replies.len());
        replies.into_iter().skip(place.foreign_replies().0).collect()
    }

    /// Returns the first reply to a value at a place.
    pub(super) fn ask(&self, place: &Place, value: Value) -> Reply {
        self.replies(place, value).into_iter().next().unwrap_or(Reply::Accepted(None))
    }

    pub(super) fn shape(&self, place: &Place) -> Shape {
        let opener = if place.is_inline() { Value::Map(Vec::new()) } else { Value::Hole };
        let mut replies = self.replies(place, opener);
        replies.truncate(replies.len().saturating_sub(place.foreign_replies().1).max(1));
        match replies[..] {
            [Reply::Request(request, _), ..] => self.requested_shape(place, request),
            [] | [Reply::Accepted(_), ..] if !place.is_inline() => Shape::Plain,
            _ if !self.may_invent => Shape::Unknown,
            [.., Reply::Panic] => Shape::Unknown,
            [_, .., Reply::Custom] => Shape::Untagged(replies),
            _ => self.observed_shape(place),
        }
    }

    fn requested_shape(&self, place: &Place, request: Request) -> Shape {
        match request {
            Request::Struct(fields @ [tag, content]) if self.may_invent => {
                self.adjacent(place, tag, Value::text(content)).unwrap_or(Shape::Struct(fields))
            }
            Request::Struct(fields) => Shape::Struct(fields),
            Request::Enum(variants) => Shape::Enum(Some(variants)),
            Request::Tuple(length) => Shape::Tuple(length),
            Request::Sequence => Shape::Sequence,
            Request::Record if self.may_invent => self.observed_shape(place),
            Request::Map | Request::Record => Shape::Map,
            Request::Scalar | Request::Converted if self.may_invent => self.scalar_shape(place),
            Request::Scalar | Request::Converted | Request::Nothing => Shape::Plain,
            Request::Any { is_tagged: true } => match self.ask(place, Value::Map(Vec::new())) {
                Reply::MissingField(tag) => self.tagged(place, tag),
                _ => Shape::Unknown,
            },
            Request::Any { is_tagged: false } => Shape::Unknown,
        }
    }

    /// Infers the shape of a type that does not tell it, from its errors at maps and sequences.
    fn observed_shape(&self, place: &Place) -> Shape {
        let to_entry = self.ask(place, unknown_entry());
        if to_entry.rejects(Kind::Map) {
            if self.ask(place, Value::Sequence(vec![Value::Hole])).rejects(Kind::Sequence) {
                return self.scalar_shape(place);
            }
            let Reply::WrongLength(expected) = self.ask(place, Value::Sequence(Vec::new())) else {
                return Shape::Sequence;
            };
            let length = expected.rsplit(' ').find_map(|word| word.parse().ok());
            return length.map_or(Shape::Unknown, Shape::Tuple);
        }
        let to_sequence = self.ask(place, Value::Sequence(Vec::new()));
        let record = || Shape::Record(to_sequence.expected().to_owned());
        match self.ask(place, Value::Map(Vec::new())) {
            Reply::WrongValue(Some(Kind::Map)) => Shape::Enum(known_variants(&to_entry)),
            Reply::MissingField(field) => self.enum_with_tag(place, field).unwrap_or_else(record),
            to_empty if to_empty == to_entry => record(),
            _ if matches!(to_entry, Reply::UnknownField(_)) => record(),
            _ if to_sequence.expected().starts_with("struct ") => record(),
            // It takes anything, as a JSON value does.
            Reply::Accepted(_) if to_sequence.is_accepted() => Shape::Plain,
            Reply::Accepted(_) => Shape::Map,
            _ => Shape::Unknown,
        }
    }

    /// A hand-written enum may ask for a string, and list its variants in the error.
    fn scalar_shape(&self, place: &Place) -> Shape {
        match self.ask(place, Value::text(TEXTS[0])) {
            Reply::UnknownVariant(variants) => Shape::Enum(Some(variants)),
            Reply::Panic => Shape::Unknown,
            _ => Shape::Scalar,
        }
    }

    /// Returns the shape of an enum if a required field is its tag.
    fn enum_with_tag(&self, place: &Place, tag: &'static str) -> Option<Shape> {
        let at_tag = place.then(Step::field(&[], tag));
        let is_internal = match self.ask(&at_tag, Value::Hole) {
            Reply::Request(Request::Scalar, Some(visitor)) => visitor.ends_with("__FieldVisitor"),
            reply => reply.expected() == "variant identifier",
        };
        if is_internal {
            return Some(self.tagged(place, tag));
        }
        self.adjacent(place, tag, Value::Integer(1)).or_else(|| {
            // A flattened enum gets no fields by position, but some variant misses its content.
            let variants = known_variants(&self.ask(&at_tag, Value::text(UNKNOWN)))?;
            variants.iter().find_map(|variant| {
                match self.ask(place, Value::entry(Value::text(tag), Value::text(variant))) {
                    Reply::MissingField(content) => self.adjacent(place, tag, Value::text(content)),
                    _ => None,
                }
            })
        })
    }

    fn tagged(&self, place: &Place, tag: &'static str) -> Shape {
        let reply = self.ask(&place.then(Step::field(&[], tag)), Value::text(UNKNOWN));
        Shape::Tagged { tag, variants: known_variants(&reply) }
    }

    /// An adjacently tagged enum is a struct whose second field accepts anything until the first is known.
    fn adjacent(&self, place: &Place, tag: &'static str, content: Value) -> Option<Shape> {
        let at_content = place.then(Step::Field(Vec::new(), content));
        let Reply::Accepted(Some(content)) = self.ask(&at_content, Value::Hole) else {
            return None;
        };
        let Shape::Enum(variants) = self.shape(&place.then(Step::field(&[], tag))) else {
            return None;
        };
        Some(Shape::Adjacent { tag, content, variants })
    }

    /// Returns a value that the type at a place accepts.
    pub(super) fn sample(&self, place: &Place) -> Option<Value> {
        if !self.may_invent {
            return self.accepted(place, Value::Placeholder);
        }
        SAMPLE_DEPTHS.into_iter().find_map(|depth| self.sample_within(place, depth))
    }

    fn accepted(&self, place: &Place, value: Value) -> Option<Value> {
        let fits = !place.is_inline() || value.kind() == Some(Kind::Map);
        (fits && self.ask(place, value.clone()).is_accepted()).then_some(value)
    }

    /// Returns a sample in which an `Option` at that place is `Some`.
    pub(super) fn present_sample(&self, place: &Place) -> Option<Value> {
        SAMPLE_DEPTHS
            .into_iter()
            .find_map(|depth| self.sample_of_shape(place, depth))
            .or_else(|| self.accepted(place, Value::Nil))
    }

    fn sample_within(&self, place: &Place, depth: usize) -> Option<Value> {
        if depth == 0 {
            return None;
        }
        self.accepted(place, Value::Nil).or_else(|| self.sample_of_shape(place, depth))
    }

    fn sample_of_shape(&self, place: &Place, depth: usize) -> Option<Value> {
        let depth = depth.checked_sub(1)?;
        let accepted = |value| self.accepted(place, value);
        let through = |step| {
            let inner = place.then(step);
            accepted(inner.0.last()?.wrap(self.sample_within(&inner, depth)?))
        };
        let with_fields = |entries| accepted(self.with_required_fields(place, entries, depth)?);
        let keys = |variants: Option<Names>| {
            variants.unwrap_or(&[UNKNOWN]).iter().map(|it| Value::text(it))
        };
        match self.shape(place) {
            Shape::Scalar => self.scalar_sample(place),
            Shape::Struct(_) | Shape::Record(_) | Shape::Map | Shape::Plain => {
                with_fields(Vec::new())
            }
            Shape::Enum(variants) => keys(variants)
                .find_map(|key| accepted(key.clone()).or_else(|| through(Step::Variant(key)))),
            Shape::Tagged { tag, variants } => {
                keys(variants).find_map(|key| through(Step::Tagged(tag, key)))
            }
            Shape::Adjacent { tag, variants, .. } => {
                keys(variants).find_map(|key| with_fields(vec![(Value::text(tag), key)]))
            }
            // The errors of earlier variants would be taken for replies to whatever follows the sample.
            Shape::Untagged(errors) => through(untagged_steps(&errors).next()?),
            Shape::Tuple(length) => accepted(self.with_items(place, Vec::new(), length, depth)?),
            Shape::Sequence => {
                accepted(Value::Sequence(Vec::new())).or_else(|| through(Step::Item(Vec::new())))
            }
            Shape::Unknown => None,
        }
    }

    /// Returns a sample other than nil.
    pub(super) fn scalar_sample(&self, place: &Place) -> Option<Value> {
        let numbers = [Value::Integer(1), Value::Integer(0), Value::Bool, Value::Float];
        let bytes = [16, 32, 20, 12, 64].map(Value::Bytes);
        let mut all = numbers.into_iter().chain(TEXTS.into_iter().map(Value::text)).chain(bytes);
        all.find_map(|it| self.accepted(place, it))
    }

    /// Returns whether a struct rejects fields that are each valid, as one with `try_from` may.
    pub(super) fn validates_fields(&self, place: &Place) -> bool {
        let sample = || self.with_required_fields(place, Vec::new(), SAMPLE_DEPTHS[0]);
        self.may_invent
            && !self.is_running_low()
            && sample().is_some_and(|it| !self.ask(place, it).is_accepted())
    }

    fn with_required_fields(
        &self,
        place: &Place,
        mut entries: Entries,
        depth: usize,
    ) -> Option<Value> {
        while let Reply::MissingField(field) = self.ask(place, Value::Map(entries.clone())) {
            if entries.iter().any(|(key, _)| key.as_text() == Some(field)) {
                return None;
            }
            let sample = self.sample_within(&place.then(Step::field(&entries, field)), depth)?;
            entries.push((Value::text(field), sample));
        }
        Some(Value::Map(entries))
    }

    fn with_items(
        &self,
        place: &Place,
        mut items: Vec<Value>,
        length: usize,
        depth: usize,
    ) -> Option<Value> {
        while items.len() < length {
            items.push(self.sample_within(&place.then(Step::Item(items.clone())), depth)?);
        }
        Some(Value::Sequence(items))
    }

    /// Returns a value of the type at `outer` that has `value` one step inside, and samples of its other required parts.
    fn completed(&self, outer: &Place, step: &Step, value: &Value) -> Option<Value> {
        let complete = |depth| match (step, step.wrap(value.clone())) {
            (Step::Field(..), Value::Map(entries)) => {
                self.with_required_fields(outer, entries, depth)
            }
            (Step::Item(_), Value::Sequence(items))
                if let Shape::Tuple(length) = self.shape(outer) =>
            {
                self.with_items(outer, items, length, depth)
            }
            (Step::Key, _) => {
                let sample = self.sample_within(&outer.then(Step::Value(value.clone())), depth)?;
                Some(Value::entry(value.clone(), sample))
            }
            (_, whole) => Some(whole),
        };
        SAMPLE_DEPTHS.into_iter().find_map(complete)
    }

    /// Returns how the program writes a whole command that has a value at a place.
    pub(super) fn written_command(&self, place: &Place, mut value: Value) -> Option<Value> {
        let mut outer = place.clone();
        while let Some(step) = outer.0.pop() {
            value = self.completed(&outer, &step, &value)?;
        }
        self.written(&outer, value)
    }

    /// Returns how the type at a place writes a value that it has read. Only the whole command can be serialized, so this
    /// needs samples of all required fields on the way.
    pub(super) fn written(&self, place: &Place, value: Value) -> Option<Value> {
        let Some((step, outer)) = place.0.split_last() else {
            return probe::run(&value, self.may_invent, self.round_trip).0?;
        };
        let outer = Place(outer.to_vec());
        let whole = self.written(&outer, self.completed(&outer, step, &value)?)?;
        match (&**step, &whole) {
            // The key of the step may be an alias.
            (Step::Field(..), _) => match self.ask(place, value) {
                Reply::Accepted(Some(field)) => whole.get(field),
                _ => None,
            },
            (Step::Variant(_) | Step::Value(_), _) => whole.entries().last().map(|(_, it)| it),
            (Step::Key, _) => whole.entries().last().map(|(key, _)| key),
            (Step::Item(before), Value::Sequence(items)) => items.get(before.len()),
            (Step::Tagged(..) | Step::Rest(_), Value::Map(entries)) => {
                let taken = step.wrap(Value::Map(Vec::new()));
                let is_left =
                    |(key, _): &&(Value, Value)| taken.entries().iter().all(|it| it.0 != *key);
                return Some(Value::Map(entries.iter().filter(is_left).cloned().collect()));
            }
            (Step::Untagged { .. }, _) => Some(&whole),
            (Step::Item(_) | Step::Tagged(..) | Step::Rest(_), _) => None,
        }
        .cloned()
    }
}

fn known_variants(reply: &Reply) -> Option<Names> {
    if let Reply::UnknownVariant(variants) = reply { Some(variants) } else { None }
}
