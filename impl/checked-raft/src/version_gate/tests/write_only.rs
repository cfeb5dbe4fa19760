//! Every way in which a type writes more than it reads, within every kind of container.

use raft_node_core::messages::release::Announcement;
use raft_node_core::threads::large_stack;
use serde::de::DeserializeOwned;
use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::json;

use super::patterns::{Within, everywhere};
use super::{Announced, LISTS_WRITES, announce, inspect, objection};
use crate::encoding::{decode, decode_known_fields, encode, encode_command};

macro_rules! types {
    ($($item:item)*) => {$(
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        $item
    )*};
}

/// Defines a version of the command type. Both read the same, and `$new` is the condition for writing more.
macro_rules! version {
    ($name:ident, $new:tt) => {
        mod $name {
            use super::*;

            types! {
                pub(super) struct Skips { a: u8, #[cfg($new)] #[serde(skip_deserializing)] b: u8 }
                pub(super) struct Unchanged { a: u8, #[serde(skip_deserializing)] b: u8 }
                #[cfg_attr($new, serde(tag = "kind of"))]
                pub(super) struct WithTag { a: u8 }
                #[serde(into = "Skips")]
                pub(super) struct Converts { a: u8 }
                #[serde(tag = "t")]
                pub(super) enum Tagged { Empty { #[cfg($new)] #[serde(skip_deserializing)] b: u8 }, Full(Skips), Same { a: u8 } }
                #[serde(tag = "t", content = "c")]
                pub(super) enum Adjacent { Full { a: u8, #[cfg($new)] #[serde(skip_deserializing)] b: u8 } }
                pub(super) struct Flat { #[cfg($new)] #[serde(skip_deserializing)] c: u8, #[serde(flatten)] op: Tagged }
                pub(super) enum Change {
                    Skips(Option<Skips>), Unchanged(Unchanged), WithTag(WithTag), Converts(Converts),
                    Tagged(Tagged), Adjacent(Adjacent), Flat(Flat),
                    Renamed { #[serde(default)] #[cfg_attr($new, serde(rename(serialize = "b")))] a: u8 },
                    Tuple(u8, u8, #[cfg($new)] #[serde(skip_deserializing)] u8),
                    Computed(#[cfg_attr($new, serde(serialize_with = "with_length"))] Note),
                }
            }

            impl From<Converts> for Skips {
                fn from(it: Converts) -> Skips {
                    Skips { a: it.a, #[cfg($new)] b: it.a }
                }
            }
        }
    };
}

version!(old, false);
version!(new, true);

types! { struct Note { text: Option<String> } }

/// Writes a further field only for some values.
fn with_length<S: Serializer>(note: &Note, out: S) -> Result<S::Ok, S::Error> {
    let mut fields = out.serialize_struct("Note", 2)?;
    fields.serialize_field("text", &note.text)?;
    note.text.iter().try_for_each(|text| fields.serialize_field("length", &text.len()))?;
    fields.end()
}

#[test]
fn exactly_the_commands_whose_write_only_parts_would_stop_the_old_program_are_rejected() {
    let changes = json!([
        { "Skips": null }, { "Skips": { "a": 1 } }, { "Unchanged": { "a": 1 } }, { "WithTag": { "a": 1 } },
        { "Converts": { "a": 1 } }, { "Tagged": { "t": "Empty" } }, { "Tagged": { "t": "Full", "a": 1 } },
        { "Tagged": { "t": "Same", "a": 1 } }, { "Adjacent": { "t": "Full", "c": { "a": 1 } } },
        { "Flat": { "t": "Same", "a": 1 } }, { "Renamed": {} }, { "Tuple": [1, 2] },
        { "Computed": { "text": null } }, { "Computed": { "text": "x" } },
    ]);
    let changes: Vec<new::Change> = serde_json::from_value(changes).unwrap();
    let (old, new) =
        (inspect::<Within<old::Change>>(true).0, inspect::<Within<new::Change>>(true).0);
    let (mut wrong, mut rejected) = (Vec::new(), 0);
    for command in changes.iter().flat_map(everywhere) {
        let Ok(bytes) = encode_command(command.clone()) else {
            // Not even the new program can read a tuple with a write-only field, so that is never submitted.
            assert!(format!("{command:?}").contains("Tuple(1, 2, 0)"), "{command:?}");
            continue;
        };
        let lacks = objection(&old, &new, &command);
        if lacks.is_some() == decode::<Within<old::Change>>(bytes.as_slice()).is_ok() {
            wrong.push(format!("{lacks:?} for {command:?}"));
        }
        rejected += usize::from(lacks.is_some());
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(rejected, 9 * 9);
}

#[test]
fn a_field_that_the_writer_reads_is_rejected_while_a_member_only_writes_it() {
    types! { struct Reads { a: u8, b: u8 } }
    fn announced<T: Serialize + DeserializeOwned>() -> Announced {
        let announcement = large_stack::run(|| announce::<T>(Announcement::MAX_SCHEMA, true).0);
        Announced::decode(announcement.unwrap().as_slice(), true)
    }
    let (skips, reads) = (announced::<Within<new::Skips>>(), announced::<Within<Reads>>());
    for command in everywhere(&Reads { a: 1, b: 0 }) {
        let value = decode_known_fields(encode(&command).unwrap().as_slice()).unwrap();
        assert_eq!(skips.lacks(&value, &reads).as_deref(), Some("the field `b`"), "{command:?}");
        assert_eq!(reads.lacks(&value, &skips), None, "{command:?}");
    }
}

#[test]
fn a_member_on_release_0_4_0_is_not_taken_to_lack_the_parts_that_it_could_not_list() {
    let command = encode(&json!({ "a": 1, "b": 0 })).unwrap();
    let command = decode_known_fields(command.as_slice()).unwrap();
    let own = Announced::decode(announce::<new::Skips>(1000, true).0.as_slice(), true);
    let lacks = |bytes| Announced::decode(bytes, true).lacks(&command, &own);
    let (theirs, _) = announce::<old::Skips>(1000, true);
    assert_eq!(lacks(theirs.as_slice()).as_deref(), Some("the field `b`"));
    assert_eq!(lacks(theirs.as_slice().strip_suffix(LISTS_WRITES).unwrap()), None);
}
