//! The names of the variants and fields that a program can read, and the search for others in a command.

use std::collections::{BTreeMap, HashMap};
use std::{fmt, ptr};

use serde::{Deserialize, Serialize};

use super::value::{Kind, Value};

/// The limit on the types that read one and the same value. Only a malformed schema reaches it.
const MAX_INLINE: usize = 32;

/// The place of a type in its [`Schema`]. A type whose id is not in the schema may accept any value.
pub(super) type TypeId = usize;

/// The type of a part that a program writes and does not read. The program accepts that part with any content.
pub(super) const WRITE_ONLY: TypeId = 1 << 20;

/// The hash of the name of a field or variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Name([u8; 4]);

impl Name {
    pub(super) fn of(text: &str) -> Name {
        let hash = xxhash_rust::xxh3::xxh3_64(text.as_bytes()).to_le_bytes();
        Name(std::array::from_fn(|it| hash[it]))
    }
}

pub(super) type Members = BTreeMap<Name, TypeId>;

/// The command type, followed by every type that it contains.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Schema(pub(super) Vec<Type>);

/// Servers exchange and store this by position, so its variants and their fields are fixed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Type {
    Any,
    /// The fields, and the flattened type that reads all other entries.
    Struct(Members, Option<TypeId>),
    Enum(Members),
    /// An enum whose variant is the value of a field. The variant's type reads the other entries.
    Tagged(Name, Members),
    /// The variants, each with the kinds of value that it may accept.
    Untagged(Vec<(TypeId, Vec<Kind>)>),
    Tuple(Vec<TypeId>),
    Sequence(TypeId),
    Map(TypeId, TypeId),
}

impl Type {
    fn names(&mut self) -> Option<&mut Members> {
        match self {
            Type::Struct(names, _) | Type::Enum(names) | Type::Tagged(_, names) => Some(names),
            _ => None,
        }
    }

    pub(super) fn inner_ids(&mut self) -> Vec<&mut TypeId> {
        match self {
            Type::Any => Vec::new(),
            Type::Struct(fields, rest) => fields.values_mut().chain(rest).collect(),
            Type::Enum(variants) | Type::Tagged(_, variants) => variants.values_mut().collect(),
            Type::Untagged(variants) => variants.iter_mut().map(|(id, _)| id).collect(),
            Type::Tuple(ids) => ids.iter_mut().collect(),
            Type::Sequence(id) => vec![id],
            Type::Map(keys, values) => vec![keys, values],
        }
    }
}

/// What a schema lacks to read a part of a value.
#[derive(Clone, Copy)]
pub(super) enum Lack<'v> {
    Field(&'v str),
    Variant(&'v str),
    UntaggedVariant,
    Tuple(usize),
}

impl fmt::Display for Lack<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Lack::Field(name) => write!(f, "the field `{name}`"),
            Lack::Variant(name) => write!(f, "the variant `{name}`"),
            Lack::UntaggedVariant => f.write_str("a variant of an untagged enum"),
            Lack::Tuple(length) => write!(f, "a tuple of {length} fields"),
        }
    }
}

impl Schema {
    /// Returns what this schema lacks to read a value that a program with the schema `writer` has written.
    ///
    /// The writer can read its value, so a part that its own schema lacks proves nothing: the inspection has missed it, and
    /// may have missed it in both programs. It follows that equal schemas never reject a value.
    pub(super) fn lacks<'v>(&self, value: &'v Value, writer: &Schema) -> Option<Lack<'v>> {
        let unlisted = Search::run(writer, value, HashMap::new());
        let unlisted = unlisted.iter().map(|it| (it.part, it.has_fallback)).collect();
        Search::run(self, value, unlisted).first().map(|it| it.lack)
    }

    /// Adds the parts of a value that the program has written, as far as they are not listed.
    pub(super) fn add_write_only_parts(&mut self, written: &Value) {
        // A fallback takes a name for data.
        for unknown in
            Search::run(self, written, HashMap::new()).iter().filter(|it| !it.has_fallback)
        {
            if let (Some(names), Lack::Field(name) | Lack::Variant(name)) =
                (self.0[unknown.within].names(), unknown.lack)
            {
                names.insert(Name::of(name), WRITE_ONLY);
            }
        }
    }

    pub(super) fn without_write_only_parts(mut self) -> Schema {
        for names in self.0.iter_mut().filter_map(Type::names) {
            names.retain(|_, id| *id != WRITE_ONLY);
        }
        self
    }
}

#[derive(Clone, Copy)]
struct Unknown<'v> {
    /// Parts are told apart by address: the same name may be known in one place and new in another.
    part: *const Value,
    within: TypeId,
    lack: Lack<'v>,
    has_fallback: bool,
}

/// A value that a type reads.
#[derive(Clone)]
struct Visit<'v> {
    value: &'v Value,
    /// The entries that no outer type has taken.
    entries: Vec<&'v (Value, Value)>,
    /// The number of outer types that read the same value.
    outer_types: usize,
    /// Whether an enclosing untagged enum has a variant, such as a string, that accepts unknown names as data.
    has_fallback: bool,
}

impl<'v> Visit<'v> {
    fn of(value: &'v Value, has_fallback: bool) -> Visit<'v> {
        Visit { value, entries: value.entries().iter().collect(), outer_types: 0, has_fallback }
    }
}

struct Search<'s, 'v> {
    schema: &'s Schema,
    /// The parts that the writer's schema lacks, and whether the writer has a fallback for each.
    unlisted: HashMap<*const Value, bool>,
    unknown: Vec<Unknown<'v>>,
    /// Without this cache, nested untagged enums would take exponential time.
    untagged: HashMap<(TypeId, *const Value, bool), Vec<Unknown<'v>>>,
}

impl<'s, 'v> Search<'s, 'v> {
    fn run(
        schema: &'s Schema,
        value: &'v Value,
        unlisted: HashMap<*const Value, bool>,
    ) -> Vec<Unknown<'v>> {
        let mut search = Search { schema, unlisted, unknown: Vec::new(), untagged: HashMap::new() };
        search.visit(0, Visit::of(value, false));
        search.unknown
    }

    fn report(&mut self, within: TypeId, part: &Value, lack: Lack<'v>, has_fallback: bool) {
        let part = ptr::from_ref(part);
        // What only the writer's fallback reads needs a fallback here too.
        if self.unlisted.get(&part).is_none_or(|by_fallback| *by_fallback && !has_fallback) {
            self.unknown.push(Unknown { part, within, lack, has_fallback });
        }
    }

    fn variant(
        &mut self,
        within: TypeId,
        variants: &Members,
        key: &'v Value,
        has_fallback: bool,
    ) -> Option<TypeId> {
        let name = key.as_text()?;
        let id = variants.get(&Name::of(name)).copied();
        if id.is_none() {
            self.report(within, key, Lack::Variant(name), has_fallback);
        }
        id
    }

    fn visit(&mut self, id: TypeId, mut visit: Visit<'v>) {
        let Visit { value, has_fallback, .. } = visit;
        let inner = |value| Visit::of(value, has_fallback);
        visit.outer_types += 1;
        let Some(known) = self.schema.0.get(id).filter(|_| visit.outer_types < MAX_INLINE) else {
            return;
        };
        match (known, value) {
            (Type::Struct(fields, rest), _) => {
                for entry @ (key, value) in std::mem::take(&mut visit.entries) {
                    let Some(name) = key.as_text() else { continue };
                    match fields.get(&Name::of(name)) {
                        Some(id) => self.visit(*id, inner(value)),
                        None if rest.is_some() => visit.entries.push(entry),
                        None => self.report(id, key, Lack::Field(name), has_fallback),
                    }
                }
                if let Some(rest) = rest {
                    self.visit(*rest, visit);
                }
            }
            (Type::Enum(variants), _) => {
                self.variant(id, variants, value, has_fallback);
                for (key, content) in visit.entries {
                    if let Some(id) = self.variant(id, variants, key, has_fallback) {
                        self.visit(id, inner(content));
                    }
                }
            }
            (Type::Tagged(tag, variants), _) => {
                if let Some(position) = position_of(*tag, &visit)
                    && let Some(id) =
                        self.variant(id, variants, &visit.entries.remove(position).1, has_fallback)
                {
                    self.visit(id, visit);
                }
            }
            (Type::Untagged(variants), _) => {
                let key = (id, ptr::from_ref(value), has_fallback);
                let cached = self.untagged.get(&key).cloned();
                let unknown = cached.unwrap_or_else(|| self.closest_variant(id, variants, visit));
                self.unknown.extend(&unknown);
                self.untagged.insert(key, unknown);
            }
            (Type::Tuple(ids), Value::Sequence(items)) if items.len() > ids.len() => {
                self.report(id, value, Lack::Tuple(items.len()), has_fallback);
            }
            (Type::Tuple(ids), Value::Sequence(items)) => {
                ids.iter().zip(items).for_each(|(id, item)| self.visit(*id, inner(item)));
            }
            (Type::Sequence(id), Value::Sequence(items)) => {
                for item in items {
                    self.visit(*id, inner(item));
                }
            }
            (Type::Map(keys, values), _) => {
                for (key, value) in visit.entries {
                    self.visit(*keys, inner(key));
                    self.visit(*values, inner(value));
                }
            }
            _ => {}
        }
    }

    /// Returns what the best-fitting variant of an untagged enum lacks. A fallback does not count as a fit: it would read a new
    /// variant as data, and the servers would diverge.
    fn closest_variant(
        &mut self,
        id: TypeId,
        variants: &[(TypeId, Vec<Kind>)],
        mut visit: Visit<'v>,
    ) -> Vec<Unknown<'v>> {
        let (types, start) = (&self.schema.0, self.unknown.len());
        let (fallbacks, described): (Vec<_>, Vec<_>) = variants
            .iter()
            .filter(|(id, kinds)| match (types.get(*id), visit.value) {
                (Some(Type::Tagged(tag, _)), Value::Map(_)) => position_of(*tag, &visit).is_some(),
                (Some(Type::Struct(..) | Type::Enum(_) | Type::Map(..)), Value::Map(_))
                | (Some(Type::Tuple(_) | Type::Sequence(_)), Value::Sequence(_)) => true,
                (Some(it), Value::Map(_) | Value::Sequence(_)) if *it != Type::Any => false,
                (_, value) => value.kind().is_some_and(|it| kinds.contains(&it)),
            })
            .map(|(id, _)| *id)
            .partition(|id| matches!(types.get(*id), None | Some(Type::Any)));
        if fallbacks.is_empty() && described.is_empty() {
            self.report(id, visit.value, Lack::UntaggedVariant, visit.has_fallback);
            return self.unknown.split_off(start);
        }
        visit.has_fallback |= !fallbacks.is_empty();
        let unknown = described.into_iter().map(|id| {
            self.visit(id, visit.clone());
            self.unknown.split_off(start)
        });
        unknown.min_by_key(Vec::len).unwrap_or_default()
    }
}

fn position_of(field: Name, visit: &Visit<'_>) -> Option<usize> {
    visit.entries.iter().position(|(key, _)| key.as_text().map(Name::of) == Some(field))
}
