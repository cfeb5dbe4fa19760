//! The bytes of commands, answers and states: MessagePack, with the names of fields and variants.
//!
//! Logs and snapshots outlive the program that wrote them. With names, a later program may add and reorder variants and
//! fields, and stored bytes keep their meaning.

use std::any::type_name;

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
/// Its `Serialize` fails, or it contains `Some(None)` or `Some(())`, which would come back as `None`.
pub fn encode<T: Serialize>(value: &T) -> Result<Bytes, EncodingError> {
    encode_with_fingerprint(value).map(|(bytes, _)| bytes.into())
}

pub(crate) fn encode_with_fingerprint<T: Serialize>(
    value: &T,
) -> Result<(Vec<u8>, u64), EncodingError> {
    let failed = |reason: String| EncodingError::Write { type_name: type_name::<T>(), reason };
    let fingerprint = fingerprint(value).map_err(|error| failed(error.to_string()))?;
    let mut bytes = Vec::with_capacity(256);
    rmp_serde::encode::write_named(&mut bytes, value).map_err(|error| failed(error.to_string()))?;
    Ok((bytes, fingerprint))
}

/// Reads the bytes that [`encode`] returns.
///
/// # Errors
///
/// The bytes are not those of this type. A field that the type does not know is an error too: a server that applied a
/// command without it would differ from those that know it.
pub fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<T, EncodingError> {
    let value = decode_known_fields(bytes)?;
    // Serde skips such a field without a word, so only the length shows it.
    let mut again = Vec::with_capacity(bytes.len());
    if rmp_serde::encode::write_named(&mut again, &value).is_ok() && again.len() < bytes.len() {
        let reason = "it has a field that this program would drop".to_owned();
        return Err(EncodingError::Read { type_name: type_name::<T>(), reason });
    }
    Ok(value)
}

pub(crate) fn decode_known_fields<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, EncodingError> {
    rmp_serde::from_slice(bytes).map_err(|error| EncodingError::Read {
        type_name: type_name::<T>(),
        reason: error.to_string(),
    })
}
