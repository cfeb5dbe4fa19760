//! The bytes of commands, answers and states: MessagePack, with the names of fields and variants. `VALUES.md` has the
//! format and its limits.
//!
//! Logs and snapshots outlive the program that wrote them. With names, a later program may add and reorder variants and
//! fields, and stored bytes keep their meaning. Writing is strict: what is stored has passed a *trial*, in which it was
//! read back and compared. Reading refuses only what the type would lose, because a server that cannot read its log
//! cannot start.

mod difference;
mod error;
mod fingerprint;
mod input;
mod loss;
mod order;
mod prefetch;
mod reader;
mod stack;
mod state;
#[cfg(test)]
mod tests;
mod token;
mod trial;
pub mod uncompared;
mod workspace;
mod writer;

use std::mem;

use raft_core::Bytes;
use raft_node::{CallError, MAX_CALL};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use error::EncodingError;
use error::{Error, Problem, Result};
use loss::{check_exact, check_schema};
use reader::read;
use stack::{Budget, with_enough_stack};
pub(crate) use state::{EncodedState, ORDERED, StateDigest, Summary, decode_state, decode_stored};
use trial::trial;
pub(crate) use workspace::{Turn, Workspace};
use writer::{ANY, Settings, write};

/// The depth leaves room around the 128 levels that `serde_json` parses.
const COMMAND: Settings = Settings { max_depth: 256, max_bytes: MAX_CALL, ..ANY };

/// The node applies the limit of a call to the answers of any state. This one only bounds the buffer.
const ANSWER: Settings = Settings { max_bytes: 32 * MAX_CALL, ..COMMAND };

/// The stack that dropping a refused command may take.
const DROP_STACK: usize = 128 << 10;

/// Serializes a value as MessagePack. For the answer to a command, use [`encode_answer`].
///
/// # Errors
///
/// Fails if `Serialize` fails or panics, or if the value is nested more than 16,384 levels deep or too deeply for the
/// stack.
pub fn encode<T: Serialize>(value: &T) -> Result<Bytes, EncodingError> {
    Ok(write(value, ANY, Budget::of_thread()).map_err(Error::writing::<T>)?.bytes[..].into())
}

/// Serializes the answer that an on-disk state returns for a command.
///
/// This cannot fail, because the command has already taken effect. If the answer exceeds a limit or does not survive a
/// serialization round trip, the submitter gets [`CallError::AnswerLost`].
pub fn encode_answer<T: Serialize + DeserializeOwned>(answer: &T) -> Bytes {
    encode_call(answer, ANSWER).unwrap_or_else(|error| {
        tracing::warn!(
            error = %error.writing::<T>(),
            "cannot encode the answer to a command; its caller gets `AnswerLost`"
        );
        Bytes::empty()
    })
}

/// Returns the bytes of a command, if every server will read them as this command.
pub(crate) fn encode_command<T: Serialize + DeserializeOwned>(
    command: T,
) -> Result<Bytes, CallError> {
    encode_call(&command, COMMAND).map_err(|error| {
        let settings = Settings { max_depth: usize::MAX, ..COMMAND };
        // A drop recurses too, and nothing can stop it half way. A leak is better than an abort.
        if write(&command, settings, Budget::of(DROP_STACK)).is_err_and(|it| it.is_of_depth()) {
            mem::forget(command);
        }
        match error.problem() {
            Problem::TooLong(_) => CallError::TooLarge,
            _ => CallError::State(error.writing::<T>().to_string()),
        }
    })
}

/// Returns the normal form of a value, which its own type reads exactly as it is written.
fn encode_call<T: Serialize + DeserializeOwned>(value: &T, settings: Settings) -> Result<Bytes> {
    let mut written = write(value, settings, Budget::of_thread())?;
    if trial(&written, mem::discriminant(value))?.is_some() {
        written = with_enough_stack(|| {
            let copy = read::<T>(&written.bytes, Budget::of_thread())?.value;
            write(&copy, settings, Budget::of_thread())
        })?;
    }
    Ok(written.bytes[..].into())
}

/// Deserializes a command. If it `is_strict`, it is in its normal form, and this program must read it as the one did that wrote it.
///
/// The version gate sees only the names that serde shows. This also catches a conversion that takes a new value for an old one.
pub(crate) fn decode_command<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    is_strict: bool,
) -> Result<T, EncodingError> {
    let read = read::<T>(bytes, Budget::of_thread()).map_err(Error::reading::<T>)?;
    let check = if is_strict { check_exact } else { check_schema };
    check(bytes, &read.value, read.doubt).map_err(Error::reading::<T>)?;
    Ok(read.value)
}

/// Deserializes bytes produced by [`encode`].
///
/// # Errors
///
/// Fails if the bytes do not match the type, or are nested too deeply for the stack. An unknown field or variant is also
/// an error, even with `#[serde(other)]`: a server that ignored it would diverge from the servers that know it.
pub fn decode<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<T, EncodingError> {
    decode_command(bytes, false)
}

/// Reads an answer. A later version may have added fields, which are skipped.
pub(crate) fn decode_known_fields<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, EncodingError> {
    Ok(read(bytes, Budget::of_thread()).map_err(Error::reading::<T>)?.value)
}
