//! The hashes by which servers compare their states.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashMap, HashSet, VecDeque};
use std::hash::{BuildHasherDefault, DefaultHasher};

use raft_node::Order;

use super::*;

fn hashes<T: Serialize + DeserializeOwned + Sync>(state: &T) -> (u128, u128, u128) {
    let state = EncodedState::of(state).unwrap();
    let Order::Known { basis, hash } = state.order() else { panic!("its order is unknown") };
    (state.fingerprint().unwrap(), basis, hash)
}

#[track_caller]
fn assert_only_order_differs<T: Serialize + DeserializeOwned + Sync>(make: impl Fn([u8; 3]) -> T) {
    let (one, other) = (hashes(&make([1, 2, 1])), hashes(&make([2, 1, 1])));
    assert!(one.0 == other.0 && one.1 == other.1 && one.2 != other.2);
}

#[test]
fn the_type_of_a_value_does_not_count() {
    assert_eq!(hashes(&(7_u32, 7_u64, -7_i8)), hashes(&(7_i64, 7_u128, -7_i128)));
    assert_eq!(hashes(&(1.5_f32, 'x')), hashes(&(1.5_f64, "x".to_owned())));
    assert_eq!(hashes(&Field { value: 1 }), hashes(&HashMap::from([("value".to_owned(), 1)])));
    assert_eq!(hashes(&(1, 2)), hashes(&vec![1, 2]));
}

#[test]
fn the_sign_of_a_nan_or_a_zero_does_not_count() {
    assert_eq!(hashes(&(f32::NAN, 0.0)), hashes(&(f64::from_bits(u64::MAX), -0.0)));
}

#[test]
fn different_values_have_different_fingerprints() {
    let values = r#"[null, 0, 1, -1, 0.5, -0.5, false, true, "", "1", [], {}, [[]], [0], [1, 1], [0, 2], [0, 0],
        [[1, 2], [3, 4]], [[1, 3], [2, 4]], {"a": "b"}, {"b": "a"}, {"a": 1, "b": 2}, {"a": 2, "b": 1}]"#;
    let values: Vec<serde_json::Value> = serde_json::from_str(values).unwrap();
    let all = values.iter().map(|it| hashes(it).0).chain([hashes(&Some(())).0]);
    assert_eq!(all.collect::<HashSet<_>>().len(), values.len() + 1);
}

#[test]
fn the_order_of_a_set_of_any_size_does_not_count_wherever_it_is() {
    for size in [2, 2, 2, 2, 3, 4, 300] {
        let set = || (0..size).map(|n| vec![n, 0]).collect::<HashSet<_>>();
        let state = || (vec![set(), set()], Tagged::Set { value: HashMap::from([(1, set())]) });
        assert_eq!(hashes(&state()), hashes(&state()));
    }
}

#[test]
fn the_history_of_a_set_with_a_fixed_hasher_does_not_count() {
    let fresh: HashSet<u32, BuildHasherDefault<DefaultHasher>> = (0..9).collect();
    let mut grown = fresh.clone();
    grown.reserve(1000);
    assert_eq!(hashes(&fresh), hashes(&grown));
}

#[test]
fn a_heap_is_the_same_after_a_restore() {
    let heap: BinaryHeap<u32> = (0..50).map(|n| n * 7 % 13).collect();
    assert_eq!(hashes(&applied(heap.clone()).unwrap()), hashes(&heap));
}

#[test]
fn the_order_of_a_list_counts_wherever_it_is() {
    assert_only_order_differs(|items| items);
    assert_only_order_differs(VecDeque::from);
    assert_only_order_differs(|it| HashSet::from([it.to_vec(), vec![7; 9]]));
    assert_only_order_differs(|it| Flat { rest: Field { value: it.to_vec() } });
    assert_only_order_differs(|it| (BinaryHeap::from([1, 2, 3]), HashSet::from(it), it.to_vec()));
}

#[test]
fn the_order_of_a_list_is_not_compared_with_that_of_a_set() {
    let (list, set) = (hashes(&vec![2, 1]), hashes(&BTreeSet::from([1, 2])));
    assert!(list.0 == set.0 && list.1 != set.1);
}

#[test]
fn the_order_is_unknown_if_a_sequence_insists_on_its_length() {
    #[derive(Serialize, Deserialize)]
    #[serde(from = "Vec<u8>")]
    struct Two(Vec<u8>);
    impl From<Vec<u8>> for Two {
        fn from(items: Vec<u8>) -> Two {
            assert_eq!(items.len(), 2);
            Two(items)
        }
    }
    assert_eq!(EncodedState::of(&Two(vec![1, 2])).unwrap().order(), Order::Unknown);
}

/// Servers of two releases compare their states during an upgrade.
#[test]
fn the_hashes_of_a_value_never_change() {
    let map = BTreeMap::from([("a text".to_owned(), Some(1.5))]);
    let value = (map, vec![Ok(-7), Err(Some(()))], BTreeSet::from([false, true]), c"x".to_owned());
    assert_eq!(
        format!("{:x?}", hashes(&value)),
        "(5b798af1f442046ecc5fda87f58544be, cd2815c010a05ed10f2fc5398853047e, 998cf4e993a5490c70eb0b0e684c1d93)"
    );
}
