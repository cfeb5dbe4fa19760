//! States that are written, verified and restored without all of their bytes in memory.

use std::cell::Cell;
use std::collections::HashMap;
use std::io::Cursor;

use raft_node::Reopen;
use serde::ser::SerializeSeq as _;

use super::*;

/// Stores a state, lets the file be changed, verifies it, and restores it. Returns how often the file was read.
fn reads<T>(state: &T, change: fn(&mut Vec<u8>)) -> Result<u32, String>
where
    T: PartialEq + Serialize + DeserializeOwned + Send + Sync,
{
    let (mut file, reads) = (Vec::new(), Cell::new(0));
    let summary = Summary::write(state, &mut file).unwrap();
    assert!(file == encode(state).unwrap().as_slice(), "the bytes differ");
    change(&mut file);
    let open: Reopen<'_> = &|| {
        reads.update(|count| count + 1);
        Ok(Box::new(Cursor::new(file.clone())))
    };
    assert_eq!(summary.verify(open).map_err(|error| error.to_string())?, None);
    let (restored, change) = decode_stored::<T>(open).unwrap();
    assert!(restored == *state && change.is_none());
    Ok(reads.get())
}

#[test]
fn a_large_map_is_verified_and_restored_in_one_pass_each() {
    let mut map: HashMap<u32, _> = (0..20_001).map(|key| (key, Some(key.to_string()))).collect();
    map.insert(0, Some("longer than a window".repeat(10_000)));
    assert_eq!(reads(&Some(map), |_| ()), Ok(2));
}

#[test]
fn a_state_with_variants_and_buffered_types_is_restored_in_one_pass() {
    assert_eq!(reads(&vec![std::ops::Bound::<u8>::Unbounded; 20_000], |_| ()), Ok(2));
    assert_eq!(reads(&vec![Tagged::Set { value: 1 }; 10_000], |_| ()), Ok(2));
}

#[test]
fn a_list_that_announces_no_length_or_a_wrong_one_is_stored() {
    #[derive(PartialEq, Deserialize)]
    struct Announces<const LENGTH: usize>(Vec<String>);
    impl<const LENGTH: usize> Serialize for Announces<LENGTH> {
        fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            let mut list = serializer.serialize_seq((LENGTH > 0).then_some(LENGTH))?;
            self.0.iter().try_for_each(|item| list.serialize_element(item))?;
            list.end()
        }
    }
    let list = || vec!["x".repeat(1000); 200];
    assert_eq!(reads(&(list(), Announces::<0>(list())), |_| ()), Ok(2));
    assert_eq!(reads(&(list(), Announces::<3>(list())), |_| ()), Ok(2));
}

#[test]
fn a_type_that_borrows_from_its_bytes_gets_them_whole() {
    #[derive(PartialEq, Serialize)]
    struct Borrows(String);
    impl<'de> Deserialize<'de> for Borrows {
        fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            Ok(Borrows(<&str>::deserialize(deserializer)?.to_owned()))
        }
    }
    assert_eq!(reads(&Borrows("text".to_owned()), |_| ()), Ok(4));
}

#[test]
fn a_state_that_would_be_restored_as_another_is_refused() {
    let why = reads(&vec![Either::<u8, u16>::Second(1)], |_| ()).unwrap_err();
    assert!(why.contains("would change in a serialization round trip"), "{why}");
}

#[test]
fn a_file_with_another_state_is_refused() {
    let why = reads(&vec![1, 2], |file| file[1] = 3).unwrap_err();
    assert!(why.contains("does not match the state"), "{why}");
}

/// Returns where a consistency check keeps states of these thousands of bytes, in this order.
fn places(workspace: &Workspace, lengths: &[usize]) -> Vec<&'static str> {
    let place = |length: &usize| {
        let state = vec!["x".repeat(997); *length];
        let (place, digest) = match StateDigest::within(&state, workspace, 100_000).unwrap() {
            StateDigest::Encoded(it) => ("memory", it.fingerprint().unwrap()),
            StateDigest::Hashed(it) => ("nowhere", it),
        };
        assert_eq!(Ok(digest), EncodedState::of(&state).unwrap().fingerprint());
        place
    };
    lengths.iter().map(place).collect()
}

#[test]
fn a_consistency_check_keeps_what_the_length_calls_for_however_the_state_has_grown_or_shrunk() {
    let places = places(&Workspace::default(), &[90, 200, 200, 90, 90]);
    assert_eq!(places, ["memory", "nowhere", "nowhere", "memory", "memory"]);
}
