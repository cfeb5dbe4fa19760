//! One program reads what another has written.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::Hash;
use std::io::Cursor;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::*;

macro_rules! types {
    ($($item:item)*) => {$(#[derive(PartialEq, Eq, Hash, Serialize, Deserialize)] $item)*};
}

types! {
    enum FewKinds { Single, #[serde(other)] Unknown }
    enum MoreKinds { Single, Twin, PresidentialSuite, Unknown }

    struct First { guest: u8, kind: FewKinds }
    struct WithKinds { kind: MoreKinds, guest: u8 }
    struct WithRoom {
        guest: u8,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        room: Option<u8>,
        kind: MoreKinds,
    }
    struct Renamed { #[serde(alias = "guest", default)] id: u8, room: Option<u8>, kind: FewKinds }
    struct Padded { #[serde(default)] longer_than_any_other: u8, guest: u8, kind: FewKinds }
}

/// The ways in which serde can reach a type.
#[derive(Serialize, Deserialize)]
enum Holder<T: Eq + Hash> {
    List(Vec<T>),
    Set(HashSet<T>),
    Tagged(Tagged<Vec<T>>),
    Untagged(Either<bool, Vec<T>>),
    Flattened {
        #[serde(flatten)]
        items: HashMap<String, T>,
    },
}

struct Schema {
    /// The fields and variants that it reads, beside `guest`, `kind`, `Single` and `Unknown`.
    knows: &'static [&'static str],
    write: fn(Value) -> (Bytes, Value),
    reads: fn(&[u8]) -> [bool; 3],
}

const NAMES: [&str; 5] = ["Twin", "PresidentialSuite", "room", "id", "longer_than_any_other"];

fn schema<T>(knows: &'static [&'static str]) -> Schema
where
    T: Eq + Hash + Serialize + DeserializeOwned + Send + Sync,
{
    let write = |content| {
        let value: Holder<T> = decode_known_fields(encode(&content).unwrap().as_slice()).unwrap();
        let bytes = encode_command(value).unwrap();
        (bytes.clone(), decode_known_fields(bytes.as_slice()).unwrap())
    };
    let reads = |bytes: &[u8]| {
        let open: raft_node::Reopen<'_> = &|| Ok(Box::new(Cursor::new(bytes.to_vec())));
        [
            decode::<Holder<T>>(bytes).is_ok(),
            decode_state::<Holder<T>>(bytes).is_ok(),
            decode_stored::<Holder<T>>(open).is_ok(),
        ]
    };
    Schema { knows, write, reads }
}

fn contents() -> impl Strategy<Value = Value> {
    let kind = prop::sample::select(&["Single", "Single", "Unknown", "Twin", "PresidentialSuite"]);
    let item = (0..3_u8, prop::option::weighted(0.2, 0..3_u8), kind)
        .prop_map(|(guest, room, kind)| json!({"guest": guest, "room": room, "kind": kind}));
    (vec(item, 0..6), 0..5).prop_map(|(items, holder)| match holder {
        0 => json!({"List": items}),
        1 => json!({"Set": items}),
        2 => json!({"Tagged": {"type": "Set", "value": items}}),
        3 => json!({"Untagged": items}),
        _ => json!({"Flattened": ('a'..).zip(items).collect::<BTreeMap<_, _>>()}),
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: raft_testing::by_tier([200, 800, 5000]),
        rng_algorithm: proptest::test_runner::RngAlgorithm::XorShift,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_program_reads_a_value_exactly_if_it_knows_all_fields_and_variants(content in contents()) {
        let schemas = [
            schema::<First>(&[]),
            schema::<WithKinds>(&["Twin", "PresidentialSuite"]),
            schema::<WithRoom>(&["Twin", "PresidentialSuite", "room"]),
            schema::<Renamed>(&["id", "room"]),
            schema::<Padded>(&["longer_than_any_other"]),
        ];
        for (bytes, stored) in schemas.iter().map(|writer| (writer.write)(content.clone())) {
            let stored = stored.to_string();
            for Schema { knows, reads, .. } in &schemas {
                let knows_all = NAMES.iter().all(|it| knows.contains(it) || !stored.contains(&format!("{it:?}")));
                prop_assert_eq!(reads(bytes.as_slice()), [knows_all; 3], "{:?} reads {}", knows, stored);
            }
        }
    }
}

/// Returns whether a type reads this JSON, which must not depend on whether serde buffers it.
#[track_caller]
fn reads<T: Serialize + DeserializeOwned>(json: &str) -> bool {
    let value: Value = serde_json::from_str(json).unwrap();
    let plain = decode::<T>(encode(&value).unwrap().as_slice()).is_ok();
    let tagged = decode::<Tagged<T>>(encode(&Tagged::Set { value }).unwrap().as_slice()).is_ok();
    assert_eq!(plain, tagged);
    plain
}

#[test]
fn a_catch_all_variant_hides_no_new_one_wherever_it_is() {
    types! {
        #[serde(tag = "type")]
        enum Internal { #[serde(alias = "Former")] Now, #[serde(other)] Unknown }
        #[serde(tag = "type", content = "of")]
        enum Adjacent { #[serde(other)] Unknown }
    }
    assert!(reads::<Vec<Internal>>(r#"[{"type": "Former"}, {"type": "Unknown"}]"#));
    assert!(!reads::<Vec<Internal>>(r#"[{"type": "Former"}, {"type": "New"}]"#));
    assert!(!reads::<Internal>(r#"{"type": "Now", "room": 1}"#));
    assert!(!reads::<Adjacent>(r#"{"type": "New"}"#));
    assert!(!reads::<FewKinds>(r#"{"New": null}"#));
    assert!(!reads::<HashMap<FewKinds, u8>>(r#"{"New": 1}"#));
    assert!(!reads::<HashMap<FewKinds, u8>>(r#"{"New": 1, "Unknown": 1}"#));
    assert!(!reads::<HashSet<FewKinds>>(r#"["Unknown", "New"]"#));
}

#[test]
fn a_field_that_the_type_names_may_be_renamed_retired_or_skipped() {
    types! {
           struct Later {
               #[serde(alias = "reservation")]
               booking: Option<First>,
               #[serde(default, skip_serializing)]
               retired: String,
               #[serde(skip_deserializing)]
               cache: BTreeMap<String, String>,
               #[serde(default)]
               added: String,
    #[serde(alias = "class")] kind: Option<FewKinds>,
    #[serde(skip_serializing)] former_kind: Option<FewKinds>,
           }
       }
    assert!(reads::<Later>(r#"{"reservation": null, "cache": {"a": "b"}}"#));
    assert!(reads::<Later>(r#"{"booking": null, "retired": "text", "cache": {}}"#));
    assert!(reads::<Later>(r#"{"reservation": {"guest": 1, "kind": "Unknown"}}"#));
    assert!(reads::<Later>(r#"{"class": "Unknown", "former_kind": "Single"}"#));
    assert!(!reads::<Later>(r#"{"class": "Twin"}"#));
    assert!(!reads::<Later>(r#"{"reservation": {"guest": 1, "kind": "Single", "room": 1}}"#));
}

#[test]
fn a_value_that_is_written_shorter_than_it_was_stored_is_read() {
    assert!(reads::<normalised::Trimmed>(r#""a text    ""#));
    assert!(reads::<BTreeSet<String>>(r#"["a", "b", "a"]"#));
    assert!(reads::<f32>("0.5") && !reads::<f32>("0.1"));
}

#[test]
fn one_unknown_field_is_found_among_thousands_of_harmless_differences() {
    let mut items = vec![json!({"guest": 1, "kind": "Single"}); 3000];
    items[2900]["floor"] = json!(2);
    let bytes = encode(&Tagged::Set { value: items }).unwrap();
    let open: raft_node::Reopen<'_> = &|| Ok(Box::new(Cursor::new(bytes.as_slice().to_vec())));
    let why = decode_stored::<Tagged<Vec<Renamed>>>(open).map(drop).unwrap_err().to_string();
    assert!(why.contains("in `value.floor`") && why.contains("skip_serializing"), "{why}");
}

#[test]
fn bytes_and_lists_of_numbers_read_each_other_unless_some_are_left_over() {
    let (binary, list) = (encode(&c"abc").unwrap(), encode(&b"abc".to_vec()).unwrap());
    assert_eq!(decode(binary.as_slice()), Ok(b"abc".to_vec()));
    assert_eq!(decode(list.as_slice()), Ok(c"abc".to_owned()));
    assert!(decode::<[u8; 2]>(binary.as_slice()).is_err() && decode::<u8>(&[1, 2]).is_err());
}

#[test]
fn a_number_keeps_its_value_when_its_type_is_widened_to_128_bits() {
    let (lowest, highest) = (encode(&i64::MIN).unwrap(), encode(&u64::MAX).unwrap());
    assert_eq!(decode::<i128>(lowest.as_slice()).unwrap(), i64::MIN.into());
    assert_eq!(decode::<i128>(highest.as_slice()).unwrap(), u64::MAX.into());
    assert_eq!(decode::<u128>(highest.as_slice()).unwrap(), u64::MAX.into());
    assert!(decode::<u128>(lowest.as_slice()).is_err());
}
