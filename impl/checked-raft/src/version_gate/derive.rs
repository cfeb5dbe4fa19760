//! Derives the [`Schema`] of a type, breadth first. Every part is either described, or recorded as a blind spot.

use std::collections::{HashMap, HashSet};

use super::blind_spot::{BlindSpots, Cause};
use super::inspector::{Inspector, MAX_POSITIONS, Shape, UNKNOWN, unknown_entry, untagged_steps};
use super::place::{Place, Step};
use super::probe::{Names, Reply, Request};
use super::schema::{Members, Name, Schema, Type, TypeId};
use super::value::{Entries, Kind, Value};

/// No command is nested more deeply.
const MAX_DEPTH: usize = 256;

/// A longer tuple is only described if it can contain names. It is usually an array of bytes.
const SHORT_TUPLE: usize = 16;

/// How often the path from a type to a similar one must repeat before the two count as one recursive type.
const RECURSION_PROOF: usize = 8;

/// A number that every integer type holds, and that few numeric enums use.
const ODD_NUMBER: u64 = 97;

#[derive(Default)]
pub(super) struct Derived {
    pub(super) schema: Schema,
    /// The text of each name in the schema.
    pub(super) texts: HashMap<Name, String>,
    /// The first place of each type.
    pub(super) paths: Vec<String>,
    /// Every place that was inspected, outer ones first, and whether it has a scalar.
    pub(super) places: Vec<(Place, bool)>,
    pub(super) blind_spots: BlindSpots,
}

/// A type that was found. Its position is its id.
struct Found {
    place: Place,
    parent: Option<TypeId>,
    pending: Pending,
}

#[derive(Clone, PartialEq)]
enum Pending {
    Shape(Shape),
    Described(Type),
}

struct Derivation<'i> {
    inspector: &'i Inspector,
    found: Vec<Found>,
    by_visitor: HashMap<(Request, &'static str), TypeId>,
    conversions: HashSet<&'static str>,
    any: Option<TypeId>,
    result: Derived,
}

pub(super) fn derive(inspector: &Inspector) -> Derived {
    let (found, by_visitor, conversions, result) = Default::default();
    let mut it = Derivation { inspector, found, by_visitor, conversions, any: None, result };
    it.id_at(Place::default());
    while let Some(Found { place, pending, .. }) = it.found.get(it.result.schema.0.len()) {
        let place = place.clone();
        let described = match pending.clone() {
            Pending::Described(described) => described,
            // Mutually recursive buffered types can unfold almost without end.
            _ if inspector.is_running_low()
                && !matches!(inspector.ask(&place, Value::Hole), Reply::Request(..)) =>
            {
                it.blind(&place, Cause::TooDeep)
            }
            Pending::Shape(shape) => match it.describe(&place, shape) {
                _ if inspector.is_exhausted() => it.blind(&place, Cause::TooDeep),
                described => described,
            },
        };
        it.result.schema.0.push(described);
        it.result.paths.push(place.to_string());
    }
    it.result
}

impl Derivation<'_> {
    fn blind(&mut self, place: &Place, cause: Cause) -> Type {
        let cause = match cause {
            _ if self.inspector.is_exhausted() || cause == Cause::TooDeep => Cause::TooDeep,
            _ if !self.inspector.may_invent => Cause::PanicAborts,
            cause => cause,
        };
        self.result.blind_spots.0.insert((cause, place.to_string()));
        Type::Any
    }

    fn blind_id(&mut self, place: &Place, cause: Cause) -> TypeId {
        self.blind(place, cause);
        self.any()
    }

    fn any(&mut self) -> TypeId {
        let id =
            self.any.unwrap_or_else(|| self.add(Place::default(), Pending::Described(Type::Any)));
        *self.any.insert(id)
    }

    /// Returns the type that is being described.
    fn current(&self) -> Option<TypeId> {
        (!self.found.is_empty()).then_some(self.result.schema.0.len())
    }

    fn add(&mut self, place: Place, pending: Pending) -> TypeId {
        self.found.push(Found { place, parent: self.current(), pending });
        self.found.len() - 1
    }

    fn name(&mut self, text: &str) -> Name {
        self.result.texts.insert(Name::of(text), text.to_owned());
        Name::of(text)
    }

    fn id_at(&mut self, place: Place) -> TypeId {
        if place.0.len() > MAX_DEPTH {
            return self.blind_id(&place, Cause::TooDeep);
        }
        let shape = self.inspector.shape(&place);
        self.result
            .places
            .push((place.clone(), matches!(shape, Shape::Plain | Shape::Scalar | Shape::Unknown)));
        match shape {
            Shape::Unknown => return self.blind_id(&place, Cause::CustomCode),
            Shape::Scalar if self.is_restricted(&place) || self.has_default_case(&place) => {
                return self.blind_id(&place, Cause::CustomCode);
            }
            Shape::Plain | Shape::Scalar => return self.any(),
            _ => {}
        }
        let next = self.found.len();
        let id = match self.visitor_at(&place) {
            Some(visitor) => *self.by_visitor.entry(visitor).or_insert(next),
            None => self.recursion_at(&place, &shape).unwrap_or(next),
        };
        if id == next { self.add(place, Pending::Shape(shape)) } else { id }
    }

    /// Returns whether a string or number accepts only some values, as an enum in disguise does.
    fn is_restricted(&self, place: &Place) -> bool {
        let is_refused = |value| {
            let reply = self.inspector.ask(place, value);
            matches!(reply, Reply::Custom | Reply::WrongValue(_) | Reply::Panic)
        };
        is_refused(Value::Integer(ODD_NUMBER))
            || is_refused(Value::text(UNKNOWN)) && self.inspector.scalar_sample(place).is_none()
    }

    /// Returns whether a conversion turns different strings or numbers into one value, such as `Unknown`.
    fn has_default_case(&mut self, place: &Place) -> bool {
        let inspector = self.inspector;
        let Reply::Request(Request::Converted, Some(name)) = inspector.ask(place, Value::Hole)
        else {
            return false;
        };
        // Writing is expensive, so each type is tried once. All `with` fields of a struct have one name.
        if inspector.is_running_low()
            || !self.conversions.insert(name) && !name.contains("__DeserializeWith")
        {
            return false;
        }
        let written = |value: Value| {
            inspector
                .ask(place, value.clone())
                .is_accepted()
                .then(|| inspector.written(place, value))?
        };
        let pairs =
            [[UNKNOWN, "q"].map(Value::text), [ODD_NUMBER, ODD_NUMBER + 1].map(Value::Integer)];
        pairs.into_iter().any(|[one, other]| match written(one.clone()) {
            Some(it @ (Value::Text(_) | Value::Integer(_))) => {
                it != one && written(other) == Some(it)
            }
            _ => false,
        })
    }

    /// Returns what identifies a plain type. The visitors of one enum's variants all have the same name.
    fn visitor_at(&self, place: &Place) -> Option<(Request, &'static str)> {
        let is_content = self.current().is_some_and(|it| {
            matches!(self.found[it].pending, Pending::Shape(Shape::Adjacent { .. }))
        });
        match self.inspector.ask(place, Value::Hole) {
            _ if place.is_inline() => None,
            Reply::Request(Request::Record, _) if self.inspector.may_invent => None,
            Reply::Request(Request::Tuple(_), _) if is_content => None,
            Reply::Request(request, visitor) => Some((request, visitor?)),
            _ => None,
        }
    }

    /// Returns the enclosing type that recurs at a place. Equal shapes are not enough: `List<List<T>>` has two types.
    fn recursion_at(&self, place: &Place, shape: &Shape) -> Option<TypeId> {
        // These shapes say too little, and nearly every cycle has another one.
        let is_vague =
            matches!(shape, Shape::Struct(_) | Shape::Tuple(_) | Shape::Sequence | Shape::Map);
        // An inline type can have the description of its outer type.
        if place.is_inline() || is_vague && place.0.len() < MAX_DEPTH / 4 {
            return None;
        }
        std::iter::successors(self.current(), |it| self.found[*it].parent).find(|id| {
            let (outer, mut deeper) = (&self.found[*id], place.clone());
            matches!(&outer.pending, Pending::Shape(it) if it == shape)
                && !outer.place.is_inline()
                && (0..RECURSION_PROOF).all(|_| {
                    deeper.0.extend_from_slice(&place.0[outer.place.0.len()..]);
                    self.inspector.shape(&deeper) == *shape
                })
        })
    }

    fn describe(&mut self, place: &Place, shape: Shape) -> Type {
        match shape {
            Shape::Struct(fields) => self.listed_fields(place, fields),
            Shape::Record(_) => self.record(place),
            Shape::Enum(variants) => self.external(place, variants).unwrap_or(Type::Any),
            Shape::Tagged { tag, variants } => {
                self.tagged(place, tag, variants).unwrap_or(Type::Any)
            }
            Shape::Adjacent { tag, content, variants } => {
                self.adjacent(place, tag, content, variants).unwrap_or(Type::Any)
            }
            Shape::Untagged(errors) => self.untagged(place, &errors),
            Shape::Tuple(length) => self.tuple(place, length),
            Shape::Sequence => Type::Sequence(self.id_at(place.then(Step::Item(Vec::new())))),
            Shape::Map => self.map(place),
            Shape::Plain | Shape::Scalar | Shape::Unknown => Type::Any,
        }
    }

    fn members(
        &mut self,
        names: &[impl AsRef<str>],
        id: impl Fn(&mut Self, Value) -> TypeId,
    ) -> Members {
        names
            .iter()
            .map(|it| (self.name(it.as_ref()), id(self, Value::text(it.as_ref()))))
            .collect()
    }

    fn listed_fields(&mut self, place: &Place, fields: Names) -> Type {
        if self.inspector.validates_fields(place) {
            self.blind(place, Cause::CustomCode);
        }
        Type::Struct(
            self.members(fields, |it, key| it.id_at(place.then(Step::Field(Vec::new(), key)))),
            None,
        )
    }

    fn external(&mut self, place: &Place, variants: Option<Names>) -> Option<Type> {
        let names = self.variants(place, None, variants)?;
        Some(Type::Enum(self.members(&names, |it, key| {
            let content = place.then(Step::Variant(key));
            // A hand-written enum that reads a string has no content.
            let is_text = it.inspector.ask(&content, Value::Hole).rejects(Kind::Map);
            if is_text { it.any() } else { it.id_at(content) }
        })))
    }

    fn tagged(
        &mut self,
        place: &Place,
        tag: &'static str,
        variants: Option<Names>,
    ) -> Option<Type> {
        let names = self.variants(place, Some(tag), variants)?;
        let variants = self.members(&names, |it, key| {
            if it.inspector.may_invent {
                it.id_at(place.then(Step::Tagged(tag, key)))
            } else {
                it.blind_id(place, Cause::PanicAborts)
            }
        });
        Some(Type::Tagged(self.name(tag), variants))
    }

    fn adjacent(
        &mut self,
        place: &Place,
        tag: &str,
        content: &str,
        variants: Option<Names>,
    ) -> Option<Type> {
        let names = self.variants(&place.then(Step::field(&[], tag)), None, variants)?;
        if self.has_no_sequence_form(place) {
            self.blind(place, Cause::FlattenedEnum);
        }
        let variants = self.members(&names, |it, key| {
            let id = it.id_at(place.then(Step::field(&[(Value::text(tag), key)], content)));
            let variant = Type::Struct([(it.name(content), id)].into(), Some(it.any()));
            it.add(place.clone(), Pending::Described(variant))
        });
        Some(Type::Tagged(self.name(tag), variants))
    }

    /// Returns the names of the variants. If `#[serde(other)]` hides them, each is read by its position, and written.
    fn variants(
        &mut self,
        place: &Place,
        tag: Option<&'static str>,
        listed: Option<Names>,
    ) -> Option<Vec<String>> {
        if let Some(listed) = listed {
            return Some(listed.iter().map(|it| (*it).to_owned()).collect());
        }
        let inspector = self.inspector;
        let sample = |position| {
            let key = Value::Integer(position);
            let step =
                || tag.map_or(Step::Variant(key.clone()), |it| Step::Tagged(it, key.clone()));
            Some(step().wrap(inspector.sample(&place.then(step()))?))
        };
        let name = |sample| {
            let written = inspector.written(place, sample)?;
            let name = match tag {
                Some(tag) => written.get(tag)?,
                None => written.entries().first().map_or(&written, |(key, _)| key),
            };
            name.as_text().map(str::to_owned)
        };
        let mut names = Vec::new();
        // The variant with `other` is the last, and takes all later positions.
        if let Some(last) = inspector.may_invent.then(|| sample(MAX_POSITIONS)).flatten().map(name)
        {
            let all = (0..MAX_POSITIONS).map(|position| sample(position).map(name));
            names.extend(all.take_while(|it| it.as_ref() != Some(&last)).map(Option::flatten));
            names.push(last);
        }
        if names.is_empty() || names.contains(&None) {
            self.blind(place, Cause::Other);
        }
        Some(names.into_iter().flatten().collect::<Vec<_>>()).filter(|it| !it.is_empty())
    }

    fn untagged(&mut self, place: &Place, errors: &[Reply]) -> Type {
        self.blind(place, Cause::Untagged);
        let places: Vec<_> = untagged_steps(errors).map(|step| place.then(step)).collect();
        let mut kinds = vec![Vec::new(); places.len()];
        let scalars = [Value::Nil, Value::Bool, Value::Integer(1), Value::Float, Value::Bytes(16)];
        let others = [Value::text(UNKNOWN), Value::Sequence(vec![Value::Hole]), unknown_entry()];
        for value in scalars.into_iter().chain(others) {
            for (place, kinds) in places.iter().zip(&mut kinds) {
                let reply = self.inspector.ask(place, value.clone());
                kinds.extend(value.kind().filter(|kind| !reply.rejects(*kind)));
                if reply.is_accepted() {
                    break;
                }
            }
        }
        Type::Untagged(places.into_iter().map(|it| self.id_at(it)).zip(kinds).collect())
    }

    fn tuple(&mut self, place: &Place, length: usize) -> Type {
        let (mut ids, mut samples) = (Vec::new(), Vec::new());
        while ids.len() < length {
            let item = place.then(Step::Item(samples.clone()));
            ids.push(self.id_at(item.clone()));
            if ids.len() < length {
                match self.inspector.sample(&item) {
                    Some(sample) => samples.push(sample),
                    None if length > MAX_DEPTH => return self.blind(&item, Cause::NoSample),
                    None => ids.resize(length, self.blind_id(&item, Cause::NoSample)),
                }
            }
        }
        let is_plain = length > SHORT_TUPLE && ids.iter().all(|it| Some(*it) == self.any);
        if is_plain { Type::Any } else { Type::Tuple(ids) }
    }

    fn map(&mut self, place: &Place) -> Type {
        let key = place.then(Step::Key);
        let keys = self.id_at(key.clone());
        match self.inspector.sample(&key) {
            Some(sample) => Type::Map(keys, self.id_at(place.then(Step::Value(sample)))),
            None => Type::Map(keys, self.blind_id(&key, Cause::NoSample)),
        }
    }

    /// That is true of a type with or within `flatten`, and of the struct variants of some enums.
    fn has_no_sequence_form(&self, place: &Place) -> bool {
        self.inspector.ask(place, Value::Sequence(Vec::new())).rejects(Kind::Sequence)
    }

    /// Describes a struct that does not list its fields.
    fn record(&mut self, place: &Place) -> Type {
        let inspector = self.inspector;
        if let Reply::UnknownField(fields) = inspector.ask(place, unknown_entry()) {
            return self.listed_fields(place, fields);
        }
        let (mut fields, mut known) = (Members::new(), Entries::new());
        let positions = self.fields_by_position(place, &mut fields, &mut known);
        let is_flat = (positions == 0 || place.is_inline()) && self.has_no_sequence_form(place);
        if is_flat {
            self.blind(place, Cause::Flatten);
        }
        // Each error names one more required field.
        let rest = loop {
            if !is_flat && positions > 0 && fields.len() == positions {
                if !inspector.ask(place, Value::Map(known)).is_accepted() {
                    self.blind(place, Cause::CustomCode);
                }
                break None;
            }
            let rest = place.then(Step::Rest(known.clone()));
            if let Shape::Tagged { .. } | Shape::Adjacent { .. } | Shape::Untagged(_) =
                inspector.shape(&rest)
            {
                break Some(self.id_at(rest));
            }
            let field = match inspector.ask(&rest, Value::Map(Vec::new())) {
                Reply::MissingField(field) if !fields.contains_key(&Name::of(field)) => field,
                Reply::Accepted(_) if is_flat => {
                    break self.optional_fields(place, &mut fields, &known);
                }
                Reply::Accepted(_) if fields.len() >= positions => break None,
                _ if is_flat => break Some(self.blind_id(place, Cause::FlattenedEnum)),
                _ => break Some(self.blind_id(place, Cause::NoSample)),
            };
            let inner = place.then(Step::field(&known, field));
            fields.insert(self.name(field), self.id_at(inner.clone()));
            match inspector.sample(&inner) {
                Some(sample) => known.push((Value::text(field), sample)),
                None if !is_flat && fields.len() == positions => break None,
                None => break Some(self.blind_id(&inner, Cause::NoSample)),
            }
        };
        Type::Struct(fields, rest)
    }

    /// Returns the number of fields, and adds those that have a sample. Serde accepts a field's position as its key, except
    /// with `flatten`, and names the field in the error about a duplicate.
    fn fields_by_position(
        &mut self,
        place: &Place,
        fields: &mut Members,
        known: &mut Entries,
    ) -> usize {
        let inspector = self.inspector;
        let at = |position| place.then(Step::Field(Vec::new(), Value::Integer(position)));
        let reply = |position| {
            inspector.ask(place, Value::Map(vec![(Value::Integer(position), Value::Hole); 2]))
        };
        let absent = reply(MAX_POSITIONS);
        let places: Vec<_> =
            (0..MAX_POSITIONS).take_while(|it| reply(*it) != absent).map(at).collect();
        for inner in &places {
            if let Some(sample) = inspector.sample(inner)
                && let Reply::Accepted(Some(field)) = inspector.ask(inner, sample.clone())
            {
                fields.insert(self.name(field), self.id_at(place.then(Step::field(&[], field))));
                known.push((Value::text(field), sample));
            }
        }
        places.len()
    }

    /// Adds the fields that a struct with `flatten` writes beside the required ones. Returns the type that takes all others.
    fn optional_fields(
        &mut self,
        place: &Place,
        fields: &mut Members,
        known: &Entries,
    ) -> Option<TypeId> {
        let rest = place.then(Step::Rest(known.clone()));
        let Some(written) = self.inspector.written(&rest, Value::Map(Vec::new())) else {
            return Some(self.blind_id(place, Cause::NoSample));
        };
        for field in written.entries().iter().filter_map(|(key, _)| key.as_text()) {
            fields.insert(self.name(field), self.id_at(place.then(Step::field(known, field))));
        }
        // A custom error is that of `deny_unknown_fields`.
        let is_closed = matches!(
            self.inspector.ask(&rest, unknown_entry()),
            Reply::Accepted(_) | Reply::Custom
        );
        (!is_closed).then(|| self.add(rest, Pending::Shape(Shape::Map)))
    }
}
