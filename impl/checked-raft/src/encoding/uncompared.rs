//! Leaves a field of an in-memory state out of the consistency check.
//!
//! Use it for a field that may differ between servers, and on which no answer, reply or other field depends:
//!
//! ```
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Job {
//!     name: String,
//!     #[serde(with = "checked_raft::uncompared")]
//!     seen_at: std::time::SystemTime,
//! }
//! ```
//!
//! The field is stored with the same bytes as without the attribute. As with any `with`, an `Option` that may be absent
//! also needs `default`. The attribute has no effect beside `flatten`, or on the newtype variant of an internally tagged
//! enum: mark the inner fields instead.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The name of the newtype by which the serializer recognises such a field.
pub(super) const NAME: &str = "_CheckedRaftUncompared";

/// Serializes the field, and marks it for the consistency check.
///
/// # Errors
///
/// Fails if the field's `Serialize` fails.
pub fn serialize<T: Serialize + ?Sized, S: Serializer>(
    field: &T,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_newtype_struct(NAME, field)
}

/// Deserializes the field.
///
/// # Errors
///
/// Fails if the field's `Deserialize` fails.
pub fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    #[derive(Deserialize)]
    #[serde(rename = "_CheckedRaftUncompared")]
    struct Marked<T>(T);
    Marked::deserialize(deserializer).map(|it| it.0)
}
