//! The bytes by which a server announces its command type.
//!
//! They begin with an *outline* of the type, which is all that a build with `panic = "abort"` compares. If the
//! outline does not say everything, the full [`Schema`] follows, then whether values were invented to derive it, and its hash
//! before it was cut to size. [`LISTS_WRITES`] comes last.

use std::collections::{BTreeMap, HashMap};

use raft_core::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::blind_spot::{BlindSpots, Cause};
use super::derive::{Derived, derive};
use super::inspector::Inspector;
use super::schema::{Members, Name, Schema, Type, TypeId, WRITE_ONLY};
use super::value::Value;
use super::write_only::add_write_only_parts;
use crate::encoding::{decode_known_fields, encode};

/// An upper bound on the bytes of the two lengths, the flag and the hash.
const FRAMING: usize = 20;

/// Says that the schema includes the write-only parts. No schema begins with these bytes.
pub(super) const LISTS_WRITES: &[u8] = b"\x01writes";

/// A type in the outline. Its names are fixed.
#[derive(Clone, Serialize, Deserialize)]
enum Outlined {
    Struct(BTreeMap<String, TypeId>),
    Enum(BTreeMap<String, TypeId>),
    Tagged(String, Vec<String>),
    Tuple(Vec<TypeId>),
    Sequence(TypeId),
    Map(TypeId, TypeId),
    Any,
}

impl Outlined {
    fn of(full: &Type, texts: &HashMap<Name, String>) -> Outlined {
        let text = |name: &Name| texts[name].clone();
        let named =
            |members: &Members| members.iter().map(|(name, id)| (text(name), *id)).collect();
        match full {
            Type::Struct(fields, None) => Outlined::Struct(named(fields)),
            Type::Enum(variants) => Outlined::Enum(named(variants)),
            Type::Tagged(tag, variants) => {
                Outlined::Tagged(text(tag), variants.keys().map(text).collect())
            }
            Type::Tuple(ids) => Outlined::Tuple(ids.clone()),
            Type::Sequence(id) => Outlined::Sequence(*id),
            Type::Map(keys, values) => Outlined::Map(*keys, *values),
            Type::Any | Type::Struct(..) | Type::Untagged(_) => Outlined::Any,
        }
    }

    fn to_type(&self) -> Type {
        let hashed = |names: &BTreeMap<String, TypeId>| {
            names.iter().map(|(name, id)| (Name::of(name), *id)).collect()
        };
        match self {
            Outlined::Struct(fields) => Type::Struct(hashed(fields), None),
            Outlined::Enum(variants) => Type::Enum(hashed(variants)),
            Outlined::Tagged(tag, variants) => Type::Tagged(
                Name::of(tag),
                variants.iter().map(|it| (Name::of(it), TypeId::MAX)).collect(),
            ),
            Outlined::Tuple(ids) => Type::Tuple(ids.clone()),
            Outlined::Sequence(id) => Type::Sequence(*id),
            Outlined::Map(keys, values) => Type::Map(*keys, *values),
            Outlined::Any => Type::Any,
        }
    }
}

/// What a member has announced.
#[derive(Default)]
pub(super) struct Announced {
    pub(super) schema: Schema,
    /// Whether the member has announced more than an outline.
    pub(super) is_extended: bool,
    /// Otherwise the member may accept parts that its schema does not list.
    lists_writes: bool,
}

impl Announced {
    /// Bytes that are no announcement describe a type that accepts anything.
    ///
    /// A server that may not invent values reads only the outline of one that may. It would otherwise see unlisted names in parts
    /// that its own schema hides, and take them for new.
    pub(super) fn decode(bytes: &[u8], may_invent: bool) -> Announced {
        let Ok(outline) = decode_known_fields::<Vec<Outlined>>(bytes) else {
            return Announced::default();
        };
        let rest = bytes.get(named(&outline).len()..).unwrap_or_default();
        let lists_writes = rest.ends_with(LISTS_WRITES);
        match postcard::from_bytes::<(Schema, bool)>(rest) {
            Ok((schema, has_invented)) if may_invent || !has_invented => {
                Announced { schema, is_extended: true, lists_writes }
            }
            _ => Announced {
                schema: Schema(outline.iter().map(Outlined::to_type).collect()),
                is_extended: false,
                lists_writes,
            },
        }
    }

    /// Returns what this member lacks to read a command of a `writer`.
    ///
    /// It must read every part that the writer reads: if it skipped one as write-only, the servers would diverge. It must also
    /// know the parts that the writer only writes, or it would stop at them. That is asked only of a member that lists such parts,
    /// or else an upgrade of this library alone would block every command that has one.
    pub(super) fn lacks(&self, command: &Value, writer: &Announced) -> Option<String> {
        let unread = self.read_parts().lacks(command, &writer.read_parts());
        let unknown = || self.lists_writes.then(|| self.schema.lacks(command, &writer.schema))?;
        unread.or_else(unknown).map(|it| it.to_string())
    }

    fn read_parts(&self) -> Schema {
        self.schema.clone().without_write_only_parts()
    }

    pub(super) fn says_less_than(&self, other: &Announced) -> bool {
        self.schema.0.is_empty()
            || other.is_extended && !self.is_extended
            || !self.lists_writes && other.read_parts() != other.schema
    }
}

/// Returns the announcement of a command type in at most `limit` bytes, and what it leaves out.
pub(super) fn announce<T: Serialize + DeserializeOwned>(
    limit: usize,
    may_invent: bool,
) -> (Bytes, BlindSpots) {
    let plain = derive(&Inspector::of::<T>(false));
    let mut full = derive(&Inspector::of::<T>(may_invent));
    if !may_invent {
        return encode_within(limit, may_invent, &plain, full);
    }
    add_write_only_parts(&mut full, &Inspector::of::<T>(true));
    let (bytes, blind_spots) =
        encode_within(limit.saturating_sub(LISTS_WRITES.len()), may_invent, &plain, full);
    ([bytes.as_slice(), LISTS_WRITES].concat().into(), blind_spots)
}

fn encode_within(
    limit: usize,
    may_invent: bool,
    plain: &Derived,
    mut full: Derived,
) -> (Bytes, BlindSpots) {
    let mut outline: Vec<_> =
        plain.schema.0.iter().map(|it| Outlined::of(it, &plain.texts)).collect();
    let bytes = named(&outline);
    if bytes.len() <= limit && Announced::decode(&bytes, may_invent).schema == full.schema {
        return (bytes[..].into(), full.blind_spots);
    }
    while merge_equal_types(&mut full) {}
    let hash = xxhash_rust::xxh3::xxh3_64(&compact(&full.schema)).to_le_bytes();
    let mut room = limit.saturating_sub(FRAMING);
    for id in cut(&mut full.schema.0, &Type::Any, &mut room, compact) {
        full.blind_spots.0.insert((Cause::TooLarge, full.paths[id].clone()));
    }
    cut(&mut outline, &Outlined::Any, &mut room, named);
    (
        [named(&outline), compact(&(full.schema, may_invent, hash))].concat()[..].into(),
        full.blind_spots,
    )
}

/// A buffered type is derived once for each of its uses. Returns whether any types were merged, which can make others equal.
fn merge_equal_types(derived: &mut Derived) -> bool {
    let (mut distinct, mut new_ids) = (HashMap::new(), Vec::new());
    let types = std::mem::take(&mut derived.schema.0);
    for (it, path) in types.into_iter().zip(std::mem::take(&mut derived.paths)) {
        new_ids.push(*distinct.entry(it.clone()).or_insert_with(|| {
            derived.schema.0.push(it);
            derived.paths.push(path);
            derived.paths.len() - 1
        }));
    }
    for id in derived.schema.0.iter_mut().flat_map(Type::inner_ids).filter(|id| **id != WRITE_ONLY)
    {
        *id = new_ids[*id];
    }
    distinct.len() < new_ids.len()
}

/// Keeps the types that fit into `room` bytes, outer ones first, and returns the ids of the others. One huge type does not
/// displace those behind it.
fn cut<T: Clone>(
    types: &mut Vec<T>,
    any: &T,
    room: &mut usize,
    encode: fn(&T) -> Vec<u8>,
) -> Vec<TypeId> {
    let (mut left_out, mut kept, filler) = (Vec::new(), 0, encode(any));
    for (id, it) in types.iter_mut().enumerate() {
        let bytes = encode(it);
        if let Some(left) = room.checked_sub((id - kept) * filler.len() + bytes.len()) {
            (*room, kept) = (left, id + 1);
        } else if bytes != filler {
            *it = any.clone();
            left_out.push(id);
        }
    }
    types.truncate(kept);
    left_out
}

fn named<T: Serialize>(value: &T) -> Vec<u8> {
    encode(value).expect("a schema is plain data").as_slice().to_vec()
}

fn compact<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).expect("a schema is plain data")
}
