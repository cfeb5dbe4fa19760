//! Fingerprints: hashes that are the same in every execution of a program, so that searches are reproducible.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

/// Returns the 64-bit hash of a value, computed with fixed keys.
pub(crate) fn fingerprint(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}
