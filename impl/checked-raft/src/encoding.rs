//! The bytes of commands, answers and states: CBOR (RFC 8949), with the names of fields and variants.
//!
//! Logs and snapshots outlive the program that wrote them. With names, a later program may add and reorder variants and
//! fields, and stored bytes keep their meaning.

use std::any::type_name;

use cbor4ii::core::utils::SliceReader;
use cbor4ii::serde::{DecodeError, Deserializer};
use raft_core::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::fingerprint::fingerprint;

/// The reason why a value has no bytes, or why bytes are no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EncodingError {
    /// Serde does not write the value.
    #[error("a `{type_name}` cannot be written: {reason}")]
    Write {
        /// The type of the value.
        type_name: &'static str,
        /// The reason.
        reason: String,
    },
    /// The bytes are not those of the type, or have a part that it would drop.
    #[error(
        "a `{type_name}` cannot be read: {reason}. If a later version of the program has written it, \
         upgrade this server"
    )]
    Read {
        /// The type that was expected.
        type_name: &'static str,
        /// The reason.
        reason: String,
    },
}

/// Returns the bytes of a value.
///
/// # Errors
///
/// Its `Serialize` fails, or it contains `Some(None)`, which would come back as `None`.
pub fn encode<T: Serialize>(value: &T) -> Result<Bytes, EncodingError> {
    encode_with_fingerprint(value).map(|(bytes, _)| bytes.into())
}

pub(crate) fn encode_with_fingerprint<T: Serialize>(
    value: &T,
) -> Result<(Vec<u8>, u64), EncodingError> {
    let failed = |reason: String| EncodingError::Write { type_name: type_name::<T>(), reason };
    let fingerprint = fingerprint(value).map_err(|error| failed(error.to_string()))?;
    let bytes = cbor4ii::serde::to_vec(Vec::with_capacity(256), value);
    Ok((bytes.map_err(|error| failed(error.to_string()))?, fingerprint))
}

/// Reads the bytes that [`encode`] returns.
///
/// # Errors
///
/// The bytes are not those of this type. A field that the type does not know is an error too: a server that dropped it
/// would differ from those that know it. Such a field is not seen after a map whose keys are tuples or structs.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, EncodingError> {
    let mut unknown = None;
    let mut reader = Deserializer::new(SliceReader::new(bytes));
    let value = serde_ignored::deserialize(&mut reader, |path| {
        unknown.get_or_insert_with(|| path.to_string());
    });
    // The search for unknown fields ends at a map whose keys are tuples or structs.
    let value = value.or_else(|_| cbor4ii::serde::from_slice(bytes));
    let reason = match (value, unknown) {
        (Ok(value), None) => return Ok(value),
        (_, Some(field)) => format!("it would drop the field `{field}`"),
        (Err(DecodeError::Custom(reason)), None) => reason.into(),
        (Err(error), None) => error.to_string(),
    };
    Err(EncodingError::Read { type_name: type_name::<T>(), reason })
}
