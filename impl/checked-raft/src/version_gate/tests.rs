use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

use super::probe::schema_of;
use crate::encoding::{decode_known_fields, encode};

/// Returns what a program with the command type `T` lacks to read a value.
fn lacks<T: DeserializeOwned>(value: &impl Serialize) -> Option<String> {
    schema_of::<T>(10_000)
        .unknown_names(&decode_known_fields(encode(value).unwrap().as_slice()).unwrap())
        .pop_first()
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
    #[derive(Deserialize)]
    #[serde(tag = "type")]
    enum Internal {
        Known,
    }
    #[derive(Deserialize)]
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
    struct Lenient;
    impl<'de> Deserialize<'de> for Lenient {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Lenient, D::Error> {
            Ok(u8::deserialize(deserializer).map_or(Lenient, |_| Lenient))
        }
    }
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
    for most in (0..600).step_by(25) {
        assert!(encode(&schema_of::<Command<New>>(most)).unwrap().as_slice().len() <= most + 8);
    }
}
