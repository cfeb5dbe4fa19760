//! What is refused, with which cause, and what looks alike and is not.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use serde::Serializer;
use serde::ser::SerializeSeq as _;

use super::*;

#[track_caller]
fn assert_refused<T: Serialize + DeserializeOwned>(command: T, cause: &str) {
    let refusal = encode_command(command).unwrap_err().to_string();
    assert!(refusal.contains(cause) && !refusal.contains("upgrade"), "{refusal}");
}

#[track_caller]
fn assert_unreadable<T: Serialize + DeserializeOwned>(bytes: &[u8], cause: &str) {
    let error = decode::<T>(bytes).map(drop).unwrap_err().to_string();
    assert!(error.contains(cause), "{error}");
}

#[derive(Serialize, Deserialize)]
enum Filter {
    All,
    Not(Box<Filter>),
}

fn filter(depth: usize) -> Filter {
    (0..depth).fold(Filter::All, |inner, _| Filter::Not(inner.into()))
}

#[test]
fn a_variant_that_would_come_back_as_another_is_refused() {
    #[derive(Serialize, Deserialize)]
    struct Meters(u8);
    assert_refused([Either::<u32, u64>::Second(1)], "round trip");
    assert_refused([Either::<Newtype<u8>, _>::Second(Meters(1))], "round trip");
    assert_refused((Either::<u8, u16>::Second(1), Either::<u16, u8>::Second(1)), "round trip");
    assert_refused(Either::<u8, u8>::Second(1), "round trip");
}

#[test]
fn a_field_that_would_come_back_changed_is_named() {
    #[derive(Serialize, Deserialize)]
    struct OneWay {
        #[serde(skip_deserializing)]
        count: u8,
    }
    assert_refused(
        Field { value: OneWay { count: 1 } },
        "in `value.count`: the value would change",
    );
}

#[test]
fn a_tuple_may_leave_out_a_field_only_if_no_other_could_take_its_place() {
    #[derive(Serialize, Deserialize)]
    enum Range {
        From(u8, #[serde(default, skip_serializing_if = "Option::is_none")] Option<u8>),
        Between(
            #[serde(default, skip_serializing_if = "Option::is_none")] Option<u8>,
            #[serde(default, skip_serializing_if = "Option::is_none")] Option<u8>,
        ),
    }
    applied([Range::From(1, None), Range::Between(None, None)]).unwrap();
    assert_refused([Range::From(1, None), Range::Between(None, Some(1))], "`1.Between`: a tuple");
}

#[test]
fn hash_maps_and_sets_may_come_back_in_another_order() {
    let groups: HashMap<u8, HashSet<Option<u8>>> =
        (0..20_u8).map(|n| (n, (0..n).map(|it| it.checked_sub(1)).collect())).collect();
    assert_eq!(applied(groups.clone()), Ok(groups));
}

#[test]
fn what_serdes_buffer_cannot_hold_is_refused_with_that_cause() {
    let value = IpAddr::from([127, 0, 0, 1]);
    assert_refused(Tagged::Set { value }, "Serde buffers");
    assert_refused([Flat { rest: Field { value } }], "Serde buffers");
    assert_refused(Either::<u8, i128>::Second(1), "Serde buffers");
}

#[test]
fn a_wrong_length_is_corrected() {
    struct Announces(usize);
    impl Serialize for Announces {
        fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
            let mut items = out.serialize_seq(Some(self.0))?;
            (0..20).try_for_each(|_| items.serialize_element(&7))?;
            items.end()
        }
    }
    for length in [0, 19, 21, 1 << 20, usize::MAX] {
        assert_eq!(encode(&(Announces(length), 1)), encode(&([7; 20], 1)));
    }
}

#[test]
fn a_panic_of_serialize_is_a_refusal() {
    #[derive(Deserialize)]
    struct Panics;
    impl Serialize for Panics {
        fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
            panic!("not today")
        }
    }
    assert_refused(Panics, "has panicked: not today");
}

#[test]
fn a_command_without_an_end_is_too_large() {
    #[derive(Deserialize)]
    struct Endless;
    impl Serialize for Endless {
        fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
            out.collect_seq(std::iter::repeat(u64::MAX))
        }
    }
    assert_eq!(encode_command(Endless), Err(CallError::TooLarge));
}

#[test]
fn the_limit_on_nesting_is_exact_also_for_a_caller_with_a_small_stack() {
    let submit = || {
        encode_command(filter(256)).unwrap();
        encode_command((0..256).fold(serde_json::Value::Null, |it, _| vec![it].into())).unwrap();
        assert_refused(filter(257), "more than 256 levels");
        assert_refused(filter(100_000), "more than 256 levels");
    };
    std::thread::Builder::new().stack_size(384 << 10).spawn(submit).unwrap().join().unwrap();
}

#[test]
fn bytes_of_any_depth_are_an_error_and_no_abort() {
    let nested = |level: &[u8]| [level.repeat(200_000), vec![0]].concat();
    assert_unreadable::<Filter>(&nested(b"\x81\xa3Not"), "nested too deeply");
    assert_unreadable::<serde_json::Value>(&nested(b"\x91"), "more than 256 levels");
    assert_unreadable::<Either<u8, u8>>(&nested(b"\xc1"), "more than 256 levels");
    let unknown_field = [b"\x82\xa5value\x01\xa4deep", &*nested(b"\x91")].concat();
    assert_eq!(decode_known_fields(&unknown_field), Ok(Field { value: 1 }));
    assert_unreadable::<Field<u8>>(&unknown_field, "would drop");
}

#[test]
fn a_recursion_that_reads_no_byte_ends() {
    #[derive(Serialize, Deserialize)]
    struct Chain(Option<Box<Chain>>);
    assert_unreadable::<Chain>(&[1], "nested too deeply");
}

#[test]
fn a_length_beyond_the_bytes_reaches_no_visitor() {
    assert!(token::Tokens(b"\xdd\xff\xff\xff\xff\x01").next().is_err());
}

#[test]
fn a_command_that_this_program_would_not_read_whole_asks_for_an_upgrade() {
    #[derive(Serialize, Deserialize)]
    enum Open {
        #[serde(other)]
        Other,
    }
    let longer = encode(&serde_json::json!({"value": 1, "room": 2})).unwrap();
    assert_unreadable::<Field<u8>>(longer.as_slice(), "in `room`: the data has a field");
    assert_unreadable::<Flat<u8>>(longer.as_slice(), "upgrade this server");
    assert_unreadable::<(u8, u8)>(encode(&(1, 2, 3)).unwrap().as_slice(), "upgrade this server");
    assert_unreadable::<f32>(encode(&0.1_f64).unwrap().as_slice(), "upgrade this server");
    assert_unreadable::<Open>(encode(&"Unheard").unwrap().as_slice(), "upgrade this server");
}

#[test]
fn a_deep_command_is_not_read_back_on_the_callers_stack() {
    #[derive(Serialize)]
    struct Heavy;
    impl<'de> Deserialize<'de> for Heavy {
        fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Heavy, D::Error> {
            assert!(raft_node_core::threads::large_stack::is_current());
            serde::de::IgnoredAny::deserialize(input).map(|_| Heavy)
        }
    }
    encode_command((Heavy, filter(trial::SHALLOW))).unwrap();
}
