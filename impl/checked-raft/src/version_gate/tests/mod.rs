mod blind_spots;
mod patterns;
mod write_only;

use std::collections::BTreeMap;
use std::net::IpAddr;

use raft_node_core::messages::release::Announcement;
use raft_node_core::threads::large_stack;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize};

use super::announcement::{Announced, LISTS_WRITES, announce};
use super::blind_spot::{BlindSpots, Cause};
use super::schema::Schema;
use crate::encoding::{decode_known_fields, encode};

fn inspect<T: Serialize + DeserializeOwned>(may_invent: bool) -> (Schema, BlindSpots) {
    let (bytes, blind_spots) =
        large_stack::run(|| announce::<T>(Announcement::MAX_SCHEMA, may_invent)).unwrap();
    assert!(bytes.as_slice().len() <= Announcement::MAX_SCHEMA);
    (Announced::decode(bytes.as_slice(), true).schema, blind_spots)
}

fn objection(reader: &Schema, writer: &Schema, command: &impl Serialize) -> Option<String> {
    let value = decode_known_fields(encode(command).unwrap().as_slice()).unwrap();
    reader.lacks(&value, writer).map(|it| it.to_string())
}

/// Returns what a program with the command type `T` lacks to read a value.
fn lacks<T: Serialize + DeserializeOwned>(value: &impl Serialize) -> Option<String> {
    objection(&inspect::<T>(true).0, &Schema::default(), value)
}

/// A struct with `N` fields, which would take long to compile.
#[derive(Serialize)]
struct Wide<const N: usize>;

impl<'de, const N: usize> Deserialize<'de> for Wide<N> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        static FIELDS: std::sync::LazyLock<Vec<&str>> = std::sync::LazyLock::new(|| {
            (0..6000).map(|it| &*format!("a_long_field_name_{it}").leak()).collect()
        });
        deserializer.deserialize_struct("Wide", &FIELDS[..N], IgnoredAny).map(|_| Wide)
    }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Old {
    Known,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum New {
    Added,
    Known,
}

#[derive(Debug, Serialize, Deserialize)]
enum Command<T: Ord> {
    Newtype(T),
    Plain(String, u8),
    Tuple(String, T),
    Struct { from: IpAddr, inner: Option<Box<T>> },
    Batch(Vec<Command<T>>),
    Keys(BTreeMap<T, u8>),
    Values(BTreeMap<u64, T>),
}

#[test]
fn a_new_variant_is_found_wherever_it_is_nested_and_only_if_it_is_used() {
    for (it, expected) in [(New::Known, None), (New::Added, Some("the variant `Added`"))] {
        let commands = [
            Command::Newtype(it),
            Command::Tuple("Added".to_owned(), it),
            Command::Struct { from: [127, 0, 0, 1].into(), inner: Some(it.into()) },
            Command::Batch(vec![
                Command::Plain(String::new(), 1),
                Command::Batch(vec![Command::Newtype(it)]),
            ]),
            Command::Keys([(it, 1)].into()),
            Command::Values([(1, it)].into()),
        ];
        for command in commands {
            assert_eq!(lacks::<Command<Old>>(&command).as_deref(), expected, "{command:?}");
            assert_eq!(lacks::<Command<New>>(&command), None);
        }
    }
}

#[test]
fn new_variants_of_tagged_enums_and_new_fields_are_found() {
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Internal {
        Known,
    }
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type", content = "content")]
    enum Adjacent {
        Known,
    }
    #[derive(Serialize, Deserialize)]
    struct Fields {
        #[serde(alias = "former")]
        known: u8,
    }
    for (name, is_new) in [("Known", false), ("Added", true)] {
        let value = BTreeMap::from([("type", name)]);
        assert_eq!(
            [lacks::<Internal>(&value).is_some(), lacks::<Adjacent>(&value).is_some()],
            [is_new; 2]
        );
    }
    let found =
        ["known", "former", "added"].map(|name| lacks::<Fields>(&BTreeMap::from([(name, 1)])));
    assert_eq!(found, [None, None, Some("the field `added`".to_owned())]);
}

#[test]
fn odd_types_neither_hang_nor_abort_the_probe() {
    #[derive(Serialize, Deserialize)]
    struct Endless(Option<Box<Endless>>);
    #[derive(Serialize)]
    struct Lenient;
    impl<'de> Deserialize<'de> for Lenient {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Lenient, D::Error> {
            Ok(u8::deserialize(deserializer).map_or(Lenient, |_| Lenient))
        }
    }
    #[derive(Serialize)]
    struct Unwraps;
    impl<'de> Deserialize<'de> for Unwraps {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Unwraps, D::Error> {
            u8::deserialize(deserializer).unwrap();
            Ok(Unwraps)
        }
    }
    assert_eq!(
        [lacks::<Endless>(&()), lacks::<Vec<Lenient>>(&[1]), lacks::<Unwraps>(&1)],
        [None, None, None]
    );
    assert_eq!(lacks::<serde_json::Value>(&New::Added), None);
}

#[test]
fn a_schema_stays_within_its_limit() {
    for limit in (20..600).step_by(25) {
        assert!(announce::<Command<New>>(limit, true).0.as_slice().len() <= limit);
    }
}

#[test]
fn an_untagged_enum_that_directly_contains_itself_does_not_overflow_the_stack() {
    #[derive(Serialize, Deserialize)]
    #[serde(untagged)]
    enum Loop {
        Leaf(u8),
        Again(Box<Loop>),
    }
    assert_eq!(lacks::<Loop>(&1), None);
}

#[test]
fn thousands_of_names_are_announced() {
    let found = ["a_long_field_name_3999", "added"]
        .map(|it| lacks::<Wide<4000>>(&BTreeMap::from([(it, 1)])));
    assert_eq!(found, [None, Some("the field `added`".to_owned())]);
}

#[test]
fn a_type_that_is_too_large_is_named_and_hides_no_other() {
    let (schema, blind_spots) = inspect::<Result<Wide<6000>, Old>>(true);
    assert_eq!(blind_spots.0, [(Cause::TooLarge, "::Ok".to_owned())].into());
    assert!(objection(&schema, &Schema::default(), &Err::<(), _>(New::Added)).is_some());
}

#[test]
fn a_new_variant_is_found_32_types_deep() {
    type Four<T> = Vec<Vec<Vec<Vec<T>>>>;
    type Sixteen<T> = Four<Four<Four<Four<T>>>>;
    let value = (0..32).fold(serde_json::json!("Added"), |it, _| serde_json::json!([it]));
    assert!(lacks::<Sixteen<Sixteen<Old>>>(&value).is_some());
}

#[test]
fn a_plain_type_is_announced_as_by_release_0_3_0() {
    let released = serde_json::json!([{ "Tuple": [1, 2] }, "Any", { "Sequence": 3 }, { "Enum": { "Known": 1 } }]);
    for (may_invent, end) in [(false, &[][..]), (true, LISTS_WRITES)] {
        let expected = [encode(&released).unwrap().as_slice(), end].concat();
        assert_eq!(announce::<(u8, Vec<Old>)>(1000, may_invent).0.as_slice(), expected);
    }
}

#[test]
fn release_0_3_0_finds_its_own_format_at_the_start_of_an_extended_announcement() {
    let (bytes, _) = announce::<(IpAddr, Old)>(1000, true);
    assert!(Announced::decode(bytes.as_slice(), true).is_extended);
    let outline: serde_json::Value = decode_known_fields(bytes.as_slice()).unwrap();
    assert_eq!(
        (&outline[0], &outline[2]),
        (&serde_json::json!({ "Tuple": [1, 2] }), &"Any".into())
    );
}
