//! A program reads the command of another release, in ways that the version gate cannot see.

use std::collections::{BTreeMap, HashSet};

use serde_json::Value;

use super::*;

macro_rules! converted {
    ($($name:ident($inner:ty) = $change:expr;)*) => {$(
        #[derive(Serialize)]
        struct $name($inner);

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                <$inner>::deserialize(input).map($change).map($name)
            }
        }
    )*};
}

converted! {
    Word(String) = |it| if it == "add" { it } else { "unknown".to_owned() };
    Lowercase(String) = |it| it.to_lowercase();
    Opcode(u8) = |it| if it < 3 { it } else { 0 };
    Clamped(f64) = |it| it.min(100.0);
    KnownFlags(Vec<u8>) = |it| it.into_iter().filter(|it| *it < 3).collect();
    IfKnown(Option<u8>) = |it| it.filter(|it| *it < 3);
}

/// Returns whether a server applies this command, which must not depend on where the value is.
#[track_caller]
fn applies<T: Serialize + DeserializeOwned>(json: &str) -> bool {
    let value: Value = serde_json::from_str(json).unwrap();
    let bytes = [encode(&value), encode(&Tagged::Set { value: &value }), encode(&[(1, &value); 3])];
    let [plain, tagged, listed] = bytes.map(Result::unwrap);
    let is_applied = decode_command::<T>(plain.as_slice(), true).map(drop).is_ok();
    assert_eq!(decode_command::<Tagged<T>>(tagged.as_slice(), true).map(drop).is_ok(), is_applied);
    assert_eq!(decode_command::<Vec<(u8, T)>>(listed.as_slice(), true).is_ok(), is_applied);
    is_applied
}

#[test]
fn a_conversion_that_takes_a_new_value_for_an_old_one_stops_the_server() {
    assert_eq!([r#""add""#, r#""double""#].map(applies::<Word>), [true, false]);
    assert_eq!([r#""door""#, r#""Door""#].map(applies::<Lowercase>), [true, false]);
    assert_eq!(["2", "3"].map(applies::<Opcode>), [true, false]);
    assert_eq!(["99.5", "100.5"].map(applies::<Clamped>), [true, false]);
    assert_eq!(["[1, 2]", "[1, 3, 2]"].map(applies::<KnownFlags>), [true, false]);
    assert_eq!(["2", "3"].map(applies::<IfKnown>), [true, false]);
}

#[test]
fn a_later_program_applies_the_commands_of_an_earlier_one() {
    #[derive(PartialEq, Eq, Hash, Serialize, Deserialize)]
    enum Kind {
        #[serde(alias = "Former")]
        Now,
    }
    #[derive(PartialEq, Eq, Hash, Serialize, Deserialize)]
    struct Grown(u8, u8, #[serde(default)] u8);
    #[derive(PartialEq, Eq, Hash, Serialize, Deserialize)]
    struct Later {
        #[serde(alias = "guest")]
        id: u64,
        kind: Kind,
        #[serde(default)]
        added: u8,
        #[serde(default, skip_serializing)]
        retired: BTreeMap<String, u8>,
        #[serde(skip_deserializing)]
        cache: u8,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        room: Option<u8>,
        tuple: Grown,
    }
    let earlier = |id| {
        format!(
            r#"{{"guest": {id}, "kind": "Former", "retired": {{"a": 4}}, "cache": 5, "room": null, "tuple": [{id}, 2]}}"#
        )
    };
    let many = (10..30).map(earlier).collect::<Vec<_>>().join(",");
    assert!(applies::<Later>(&earlier(1)) && applies::<HashSet<Later>>(&format!("[{many}]")));
    assert!(applies::<f64>("7") && applies::<Option<u64>>("7"));
}

#[test]
fn a_snapshot_with_a_word_that_a_conversion_does_not_know_is_refused() {
    let reads = |word| decode_state::<Vec<Word>>(encode(&[word]).unwrap().as_slice()).is_ok();
    assert_eq!(["add", "double"].map(reads), [true, false]);
}
