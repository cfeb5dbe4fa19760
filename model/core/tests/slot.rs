//! The hash of a variant's state.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use checked_raft_core::Slot;

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

#[test]
fn a_slot_with_its_default_leaves_no_mark_on_a_hash() {
    assert_eq!(hash((7, Slot(0_u64))), hash(7));
}

#[test]
fn a_value_does_not_pass_for_that_of_the_next_slot() {
    assert_ne!(hash((Slot(1_u8), Slot(false))), hash((Slot(0_u8), Slot(true))));
}
