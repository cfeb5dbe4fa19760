//! Encodes, verifies, hashes and decodes a state that may fill half of the memory.
//!
//! Each is first tried on a stream. If that fails, the bytes in memory have the last word: only they can lend a `&str`, have
//! a header corrected, and name the place of an error.

use std::io::{self, Write};
use std::mem::{self, Discriminant};

use raft_node::{Order, Reopen, StateMachineError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error::{EncodingError, Error, Problem, Result, message};
use super::fingerprint::{Hasher, fingerprint};
use super::input::Stream;
use super::order::order;
use super::reader::{read, read_from};
use super::stack::{Budget, with_enough_stack};
use super::trial::trial;
use super::writer::{ANY, Settings, Written, stream, write};

const WITH_ARRAYS: Settings = Settings { lists_arrays: true, ..ANY };

/// The length up to which a consistency check covers the order of lists. That takes the memory of three more states.
const ORDERED: usize = 16 << 20;

/// The number of bytes that are streamed at a time. They fit into a processor's cache.
const CHUNK: usize = 64 << 10;

pub(crate) fn decode_state<T: DeserializeOwned + Send>(bytes: &[u8]) -> Result<T, EncodingError> {
    with_enough_stack(|| Ok(read(bytes, Budget::of_thread())?.value)).map_err(Error::reading::<T>)
}

pub(crate) fn decode_stored<T: DeserializeOwned + Send>(
    open: Reopen<'_>,
) -> Result<T, StateMachineError> {
    if let Ok(read) = read_from(Stream::new(&mut open()?), Budget::of_thread()) {
        return Ok(read.value);
    }
    Ok(decode_state(&read_all(open)?)?)
}

fn read_all(open: Reopen<'_>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open()?.read_to_end(&mut bytes).map(|_| bytes)
}

/// Hashes the bytes of a state as they are written. Returns those that are left.
fn stream_into_hasher<T: Serialize>(state: &T) -> Result<(Hasher, Written)> {
    let (mut hasher, stack) = (Hasher::default(), Budget::of_thread());
    match stream(state, ANY, stack, CHUNK, &mut |chunk| hasher.update(chunk)) {
        Err(error) if *error.problem() == Problem::WrongLength => {
            Ok((Hasher::default(), write(state, ANY, stack)?))
        }
        rest => Ok((hasher, rest?)),
    }
}

/// The bytes of a state.
pub(crate) struct EncodedState<T> {
    written: Written,
    variant: Discriminant<T>,
}

impl<T: Serialize + DeserializeOwned + Sync> EncodedState<T> {
    pub(crate) fn of(state: &T) -> Result<EncodedState<T>, EncodingError> {
        let written = with_enough_stack(|| write(state, WITH_ARRAYS, Budget::of_thread()))
            .map_err(Error::writing::<T>)?;
        Ok(EncodedState { written, variant: mem::discriminant(state) })
    }

    /// Returns the bytes, if they restore the state as it is.
    pub(crate) fn verified(&self) -> Result<&[u8], EncodingError> {
        trial(&self.written, self.variant).map_err(Error::writing::<T>)?;
        Ok(&self.written.bytes)
    }

    pub(crate) fn write_unverified(
        &self,
        out: &mut dyn Write,
    ) -> Result<Summary<T>, StateMachineError> {
        out.write_all(&self.written.bytes)?;
        Ok(Summary::new(Hasher::default(), &self.written, self.variant)
            .map_err(Error::writing::<T>)?)
    }

    pub(crate) fn fingerprint(&self) -> Result<u128, EncodingError> {
        fingerprint(&self.written.bytes).map_err(Error::writing::<T>)
    }

    pub(crate) fn order(&self) -> Order {
        with_enough_stack(|| order::<T>(&self.written, WITH_ARRAYS)).unwrap_or_else(|error| {
            tracing::debug!(%error, "the order of the state's lists is not compared");
            Order::Unknown
        })
    }
}

/// What a consistency check keeps of a state.
pub(crate) enum StateDigest<T> {
    Small(EncodedState<T>),
    Large(Summary<T>),
}

impl<T: Serialize + DeserializeOwned + Sync> StateDigest<T> {
    pub(crate) fn of(state: &T) -> Result<StateDigest<T>, EncodingError> {
        let summary = with_enough_stack(|| Summary::of(state)).map_err(Error::writing::<T>)?;
        if summary.length > ORDERED {
            return Ok(StateDigest::Large(summary));
        }
        EncodedState::of(state).map(StateDigest::Small)
    }
}

/// What a trial needs to know of a state whose bytes are not in memory.
pub(crate) struct Summary<T> {
    pub(crate) fingerprint: u128,
    length: usize,
    depth: usize,
    types: u64,
    variant: Discriminant<T>,
}

impl<T: Serialize + DeserializeOwned + Sync> Summary<T> {
    fn new(mut hasher: Hasher, rest: &Written, variant: Discriminant<T>) -> Result<Summary<T>> {
        hasher.update(&rest.bytes)?;
        let (fingerprint, length) = (hasher.finish()?, rest.streamed + rest.bytes.len());
        Ok(Summary { fingerprint, length, depth: rest.depth, types: rest.types, variant })
    }

    fn of(state: &T) -> Result<Summary<T>> {
        let (hasher, rest) = stream_into_hasher(state)?;
        Summary::new(hasher, &rest, mem::discriminant(state))
    }

    /// Writes a state without holding its bytes.
    pub(crate) fn write(state: &T, out: &mut dyn Write) -> Result<Summary<T>, StateMachineError> {
        // What `out` has cannot be taken back, so a first pass shows whether the state can be streamed.
        let Ok((hasher, mut rest)) = stream_into_hasher(state) else {
            return EncodedState::of(state)?.write_unverified(out);
        };
        let summary =
            Summary::new(hasher, &rest, mem::discriminant(state)).map_err(Error::writing::<T>)?;
        if rest.streamed > 0 {
            let sink = &mut |chunk: &[u8]| out.write_all(chunk).map_err(message);
            rest = stream(state, ANY, Budget::of_thread(), CHUNK, sink)
                .map_err(Error::writing::<T>)?;
        }
        out.write_all(&rest.bytes)?;
        Ok(summary)
    }

    /// Checks that stored bytes restore the state as it is.
    pub(crate) fn verify(&self, open: Reopen<'_>) -> Result<(), StateMachineError> {
        let is_restored = self.is_restored_by(Stream::new(&mut open()?)).unwrap_or(false);
        // glibc merges the freed blocks of the copy at the next large allocation. That can take seconds, and should be here.
        drop(std::hint::black_box(Vec::<u8>::with_capacity(CHUNK)));
        if is_restored {
            return Ok(());
        }
        let Summary { depth, types, variant, .. } = *self;
        let written = Written { bytes: read_all(open)?.into(), depth, types, ..Written::default() };
        let stored = EncodedState { written, variant };
        if stored.fingerprint().ok() != Some(self.fingerprint) {
            let why = "the stored bytes are not those of the state. Does `frozen_view` share a part that changes?";
            return Err(why.into());
        }
        Ok(stored.verified().map(drop)?)
    }

    fn is_restored_by(&self, stored: Stream<'_>) -> Result<bool> {
        let copy = read_from::<T>(stored, Budget::of_trial())?;
        let again = Summary::of(&copy.value)?;
        let traits = |it: &Summary<T>| (it.fingerprint, it.length, it.types, it.variant);
        Ok(traits(self) == traits(&again) && copy.short_tuples.is_empty())
    }
}
