//! Generated values of serde's whole data model.

use std::collections::BTreeMap;
use std::ffi::CString;

use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Unit;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Pair(Value, Value);

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename = "_ExtStruct")]
struct Extension((i8, CString));

/// Options with no byte between them.
type Options = Option<Newtype<Option<Box<Option<()>>>>>;

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Value {
    UnitVariant,
    Units((), Unit),
    Unsigned((u8, u16, u32, u64)),
    Signed((i8, i16, i32, i64)),
    Wide((u128, i128)),
    Others((bool, f32, f64, char)),
    Text(String),
    Bytes(CString),
    Extension(Extension),
    Options(Options),
    Option(Option<Box<Value>>),
    Sequence(Vec<Value>),
    Long(Vec<u8>),
    Map(BTreeMap<Option<(i8, String)>, Value>),
    TupleStruct(Box<Pair>),
    Struct(Box<Field<Newtype<Value>>>),
    StructVariant {
        field: Box<Value>,
    },
    /// Its length is not announced.
    Flattened {
        #[serde(flatten)]
        fields: BTreeMap<String, i32>,
    },
}

fn values_with(options: impl Strategy<Value = Options> + 'static) -> impl Strategy<Value = Value> {
    let bytes = || prop_oneof![vec(1..=255_u8, 0..18), vec(1..=255_u8, 250..260)];
    let binary = || bytes().prop_map(|it| CString::new(it).unwrap());
    let leaves = prop_oneof![
        Just(Value::UnitVariant),
        Just(Value::Units((), Unit)),
        any::<(u8, u16, u32, u64)>().prop_map(Value::Unsigned),
        any::<(i8, i16, i32, i64)>().prop_map(Value::Signed),
        any::<(u128, i128)>().prop_map(Value::Wide),
        (any::<bool>(), prop::num::f32::ANY, prop::num::f64::ANY, any::<char>())
            .prop_map(Value::Others),
        vec(any::<char>(), 0..120).prop_map(|it| Value::Text(String::from_iter(it))),
        binary().prop_map(Value::Bytes),
        (any::<i8>(), binary()).prop_map(|it| Value::Extension(Extension(it))),
        options.prop_map(Value::Options),
        bytes().prop_map(Value::Long),
        btree_map(names(), any::<i32>(), 0..20).prop_map(|fields| Value::Flattened { fields }),
    ];
    leaves.prop_recursive(4, 24, 3, |inner| {
        prop_oneof![
            option::of(inner.clone().prop_map(Box::new)).prop_map(Value::Option),
            vec(inner.clone(), 0..5).prop_map(Value::Sequence),
            btree_map(option::of((any::<i8>(), names())), inner.clone(), 0..4).prop_map(Value::Map),
            (inner.clone(), inner.clone()).prop_map(|(a, b)| Value::TupleStruct(Pair(a, b).into())),
            inner.clone().prop_map(|it| Value::Struct(Field { value: Newtype(it) }.into())),
            inner.prop_map(|it| Value::StructVariant { field: it.into() }),
        ]
    })
}

fn names() -> impl Strategy<Value = String> {
    any::<char>().prop_map(String::from)
}

fn options() -> impl Strategy<Value = Options> {
    option::of(option::of(any::<Option<()>>().prop_map(Box::new)).prop_map(Newtype))
}

fn values() -> impl Strategy<Value = Value> {
    values_with(options())
}

/// Returns whether a command is taken, and asserts that it then comes back. By `Debug`, a NaN equals itself.
fn is_taken<T: Debug + Serialize + DeserializeOwned>(command: T) -> bool {
    let before = format!("{command:?}");
    applied(command).map(|after| assert_eq!(format!("{after:?}"), before)).is_ok()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: raft_testing::by_tier([300, 2_000, 10_000]),
        rng_algorithm: proptest::test_runner::RngAlgorithm::XorShift,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn every_value_comes_back_equal(value in values()) {
        prop_assert!(is_taken(value));
    }

    #[test]
    fn a_value_that_serde_buffers_comes_back_equal_or_is_refused(value in values()) {
        is_taken(Tagged::Set { value: value.clone() });
        is_taken(Flat { rest: Field { value: value.clone() } });
        is_taken([Either::<serde_json::Value, _>::Second(value)]);
    }

    #[test]
    fn nested_options_come_back_from_serdes_buffer(value in options()) {
        assert!(is_taken(Tagged::Set { value: value.clone() }));
        assert!(is_taken(Flat { rest: Field { value: value.clone() } }));
        assert!(is_taken(Either::<u8, _>::Second(value)));
    }

    #[test]
    fn a_value_that_earlier_releases_could_store_keeps_its_bytes(value in values_with(Just(None))) {
        assert_eq!(encode(&value).unwrap().as_slice(), rmp_serde::to_vec_named(&value).unwrap());
    }

    #[test]
    fn an_earlier_release_reads_a_value_as_it_is_or_fails(value in values()) {
        if let Ok(read) = rmp_serde::from_slice::<Value>(encode(&value).unwrap().as_slice()) {
            assert_eq!(format!("{read:?}"), format!("{value:?}"));
        }
    }

    #[test]
    fn chunks_of_any_size_have_the_bytes_and_the_fingerprint_of_the_whole(value in values(), size in 0..40_usize) {
        let (mut bytes, mut hasher) = (Vec::new(), fingerprint::Hasher::default());
        let mut sink = |chunk: &[u8]| hasher.update(chunk).map(|()| bytes.extend_from_slice(chunk));
        let rest = writer::stream(&value, ANY, Budget::of_thread(), size, &mut sink).unwrap();
        sink(&rest.bytes).unwrap();
        assert_eq!(bytes, encode(&value).unwrap().as_slice());
        assert_eq!(hasher.finish().unwrap(), fingerprint::fingerprint(&bytes).unwrap());
    }

    #[test]
    fn a_value_is_read_from_a_stream_wherever_the_window_ends(value in values(), before in 4..60_usize) {
        let bytes = encode(&("x".repeat(input::WINDOW - before), &value)).unwrap();
        let read = reader::read_from(input::Stream::new(&mut bytes.as_slice()), Budget::of_thread());
        let (_, read): (String, Value) = read.unwrap().value;
        assert_eq!(format!("{read:?}"), format!("{value:?}"));
    }

    #[test]
    fn bytes_that_end_early_are_an_error(value in values(), end: prop::sample::Index) {
        let bytes = encode(&value).unwrap();
        let start = &bytes.as_slice()[..end.index(bytes.as_slice().len())];
        let error = read::<Value>(start, Budget::of_thread()).err().unwrap();
        assert_eq!(*error.problem(), Problem::Truncated);
    }

    #[test]
    fn two_values_that_change_places_change_the_order_alone(a in values(), b in values()) {
        let hashes = |list: [&Value; 2]| {
            let state = EncodedState::of(&list.map(Value::clone).to_vec()).unwrap();
            (state.fingerprint().unwrap(), state.order())
        };
        let (one, other) = (hashes([&a, &b]), hashes([&b, &a]));
        assert_eq!(one.0, other.0);
        assert_eq!(one.1 == other.1, encode(&a) == encode(&b));
    }
}

#[test]
fn null_is_stored_in_an_option_and_as_a_key() {
    assert!(is_taken(Some(serde_json::Value::Null)));
    assert!(is_taken(BTreeMap::from([(None, 0), (Some(None), 1), (Some(Some(())), 2)])));
}

#[test]
fn the_bytes_of_nested_options_never_change() {
    let value = (Some(Some(None::<u8>)), Some(Some(7)));
    assert_eq!(encode(&value).unwrap().as_slice(), [0x92, 0xc1, 0xc1, 0xc0, 7]);
}

#[test]
fn lengths_beyond_16_bits_keep_their_bytes_and_come_back() {
    let map: BTreeMap<u32, u8> = (0..1 << 16).map(|key| (key, 0)).collect();
    let text = "x".repeat(1 << 16);
    let value = (CString::new(&*text).unwrap(), text, vec![0_u8; 1 << 16], map);
    assert!(
        encode(&value).unwrap().as_slice() == rmp_serde::to_vec_named(&value).unwrap(),
        "the bytes differ"
    );
    assert!(is_taken(value));
}
