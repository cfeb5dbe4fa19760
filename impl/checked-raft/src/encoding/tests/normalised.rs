//! Values that their `Deserialize` changes, and fields that are not compared.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::*;

macro_rules! read_as {
    ($($name:ident($inner:ty) = $change:expr;)*) => {$(
        #[derive(PartialEq, Eq, Hash, Serialize)]
        pub(super) struct $name($inner);

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                <$inner>::deserialize(input).map($change).map($name)
            }
        }
    )*};
}

read_as! {
    Trimmed(String) = |it| it.trim().to_owned();
    Number(String) = |it| it.trim_start_matches('0').to_owned();
    Signed((bool, u8)) = |(is_negative, size)| (is_negative && size > 0, size);
    Seconds(u64) = |millis| millis / 1000 * 1000;
    NotEmpty(Option<String>) = |it| it.filter(|it| !it.is_empty());
    Sparse(BTreeMap<String, u8>) = |it| it.into_iter().filter(|it| it.1 > 0).collect();
    Stock(Vec<(String, u8)>) = |it| it.into_iter().filter(|it| it.1 > 0).collect();
    Drifting(u8) = |it| it + 1;
    Discarded(u8) = |_| 0;
    Truncated(Vec<u8>) = |it| it.into_iter().take(1).collect();
}

#[derive(Serialize, Deserialize)]
struct OneWay<T: Default> {
    #[serde(skip_deserializing)]
    value: T,
}

fn digest<T: Serialize + DeserializeOwned + Sync>(state: &T) -> u128 {
    EncodedState::of(state).unwrap().fingerprint().unwrap()
}

/// Returns whether a snapshot restores a state unchanged, which must not depend on whether it is verified in memory. A server
/// that loads it has to notice any change.
#[track_caller]
fn is_unchanged<T: Serialize + DeserializeOwned + Send + Sync>(state: &T) -> bool {
    let mut file = Vec::new();
    let summary = Summary::write(state, &mut file).unwrap();
    let open: raft_node::Reopen<'_> = &|| Ok(Box::new(std::io::Cursor::new(file.clone())));
    let is_unchanged = summary.verify(open).unwrap().is_none();
    assert_eq!(is_unchanged, EncodedState::of(state).unwrap().verify().unwrap().is_none());
    assert!(is_unchanged || decode_stored::<T>(open).unwrap().1.is_some());
    is_unchanged
}

#[track_caller]
fn assert_normalised<T: Serialize + DeserializeOwned + Send + Sync>(value: T) {
    let state = Tagged::Set { value };
    assert!(!is_unchanged(&state));
    let command = encode_command(state).unwrap();
    decode_command::<Tagged<T>>(command.as_slice(), true).unwrap();
    assert!(is_unchanged(&decode::<Tagged<T>>(command.as_slice()).unwrap()));
}

#[test]
fn only_an_uncompared_field_of_a_state_may_come_back_normalised() {
    let text = |it: &str| Trimmed(it.into());
    assert!(is_unchanged(&(Local(text(" a")), text("b"))));
    assert!(!is_unchanged(&(Local(text(" a")), text(" b"))));
}

#[test]
fn a_normalised_value_is_reported_in_a_state_and_has_its_normal_form_in_a_command() {
    let numbers = || (0..20).map(|it| Number(format!("0{it}")));
    assert_normalised([" a ", " "].map(|it| Trimmed(it.into())));
    assert_normalised(numbers().collect::<HashSet<_>>());
    assert_normalised(numbers().zip(0..).collect::<HashMap<_, u8>>());
    assert_normalised((Signed((true, 0)), Seconds(500), NotEmpty(Some(String::new()))));
    let items = [("a".to_owned(), 0), ("b".to_owned(), 1)];
    assert_normalised((Sparse(items.clone().into()), Stock(items.into())));
}

#[test]
fn a_loss_is_refused_also_beside_a_normalised_value() {
    #[derive(Serialize, Deserialize)]
    struct WrongDefault {
        #[serde(default = "one", skip_serializing_if = "Vec::is_empty")]
        value: Vec<u8>,
    }
    fn one() -> Vec<u8> {
        vec![1]
    }
    fn is_refused<T: Serialize + DeserializeOwned>(value: T) -> bool {
        encode_command((Trimmed(" a".into()), value)).is_err()
    }
    assert!(is_refused(Drifting(1)));
    assert!(is_refused(Discarded(5)));
    assert!(is_refused(Truncated(vec![1, 2])));
    assert!(is_refused(OneWay { value: true }));
    assert!(is_refused(OneWay { value: vec![()] }));
    assert!(is_refused(WrongDefault { value: Vec::new() }));
    assert!(is_refused(Either::<u8, u16>::Second(1)));
    assert!(is_refused(Either::<f64, u64>::Second(u64::MAX)));
    assert!(is_refused(Either::<Field<Option<u8>>, _>::Second(BTreeMap::from([('a', 1)]))));
}

#[test]
fn a_field_that_a_restore_would_lose_is_still_compared() {
    assert_ne!(digest(&OneWay { value: 1 }), digest(&OneWay { value: 2 }));
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Memo {
    value: u8,
    #[serde(with = "uncompared", default, skip_serializing_if = "Vec::is_empty")]
    memo: Vec<u8>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "T: Serialize + DeserializeOwned")]
struct Local<T>(#[serde(with = "uncompared")] T);

#[track_caller]
fn assert_only_value_counts<T: Serialize + DeserializeOwned + Sync>(wrap: fn(Memo) -> T) {
    let hashes = |value, memo: &[u8]| {
        let state = wrap(Memo { value, memo: memo.to_vec() });
        let Ok(StateDigest::Hashed(large)) = StateDigest::within(&state, &Workspace::default(), 0)
        else {
            panic!()
        };
        let small = EncodedState::of(&state).unwrap();
        assert_eq!(small.fingerprint(), Ok(large));
        (large, small.order())
    };
    for memo in [&[][..], &[7], &[2, 1]] {
        assert_eq!(hashes(1, memo), hashes(1, &[1, 2]));
        assert_ne!(hashes(1, memo).0, hashes(2, memo).0);
    }
}

#[test]
fn an_uncompared_field_does_not_count_wherever_it_is() {
    #[derive(Serialize, Deserialize)]
    struct Flattened {
        #[serde(flatten)]
        rest: Memo,
    }
    assert_only_value_counts(|value| Tagged::Set { value });
    assert_only_value_counts(|rest| Flattened { rest });
    assert_only_value_counts(|it| BTreeMap::from([(it.value, Local(it.memo))]));
}

#[test]
fn an_uncompared_field_keeps_its_stored_form() {
    for value in [None, Some(None), Some(Some(7))] {
        assert_eq!(encode(&Some(Local(value))), encode(&Some(value)));
        assert_eq!(applied(Some(Local(value))), Ok(Some(Local(value))));
        assert_eq!(serde_json::json!(Local(value)), serde_json::json!(value));
    }
}
