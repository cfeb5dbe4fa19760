//! Encodes, verifies, hashes and decodes a state that may fill half of the memory.
//!
//! Each is first tried on a stream. If that fails, the bytes in memory have the last word: only they can lend a `&str`, have
//! a header corrected, and name the place of an error.

use std::io::{self, Write};
use std::mem::{self, Discriminant};
use std::sync::Mutex;

use raft_node::{Order, Reopen, StateMachineError};
use raft_node_core::threads::lock::Locked as _;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error::{EncodingError, Error, Problem, Result, message};
use super::fingerprint::{Hasher, Hashing, fingerprint, locate};
use super::input::Stream;
use super::loss::check_schema;
use super::order::order;
use super::reader::{Doubt, read, read_from};
use super::stack::{Budget, with_enough_stack};
use super::trial::trial;
use super::workspace::Workspace;
use super::writer::{ANY, KindCounts, Settings, Written, stream, write, write_into};

const WITH_ARRAYS: Settings = Settings { lists_arrays: true, ..ANY };
const COMPARED: Settings = Settings { omits_uncompared: true, ..ANY };

/// The length up to which a consistency check covers the order of lists. That takes the memory of three more states.
pub(crate) const ORDERED: usize = 16 << 20;

/// The number of bytes that are streamed at a time. They fit into a processor's cache.
const CHUNK: usize = 64 << 10;

/// Refuses a snapshot of which the type would drop a part, whichever `VERSION` has written it.
pub(crate) fn decode_state<T: Serialize + DeserializeOwned + Send>(
    bytes: &[u8],
) -> Result<T, EncodingError> {
    let read =
        with_enough_stack(|| read(bytes, Budget::of_thread())).map_err(Error::reading::<T>)?;
    check_state(bytes, &read.value, read.doubt)?;
    Ok(read.value)
}

/// Also returns where the state differs from the stored one, if it does.
pub(crate) fn decode_stored<T: Serialize + DeserializeOwned + Send + Sync>(
    open: Reopen<'_>,
) -> Result<(T, Option<EncodingError>), StateMachineError> {
    let mut source = Hashing::new(open()?);
    let (state, bytes) = if let Ok(read) = read_from(Stream::new(&mut source), Budget::of_thread())
    {
        let stored = source.hasher.finish().map_err(Error::reading::<T>)?;
        if Summary::of(&read.value, ANY).is_ok_and(|it| it.fingerprint == stored) {
            return Ok((read.value, None));
        }
        let bytes = read_all(open)?;
        check_state(&bytes, &read.value, read.doubt)?;
        (read.value, bytes)
    } else {
        let bytes = read_all(open)?;
        (decode_state(&bytes)?, bytes)
    };
    let change = with_enough_stack(|| {
        let again = write(&state, ANY, Budget::of_thread())?.bytes;
        let is_equal = fingerprint(&bytes)? == fingerprint(&again)?;
        Ok((!is_equal).then(|| locate(Problem::Normalised.into(), &bytes, &again)))
    });
    Ok((state, change.unwrap_or_else(Some).map(Error::writing::<T>)))
}

/// A conversion can drop a part without a sign to the reader, so there is always some doubt.
fn check_state<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    state: &T,
    doubt: Doubt,
) -> Result<(), EncodingError> {
    check_schema(bytes, state, doubt.max(Doubt::MayLackParts)).map_err(Error::reading::<T>)
}

/// glibc merges the freed blocks of a copy at the next large allocation. That can take seconds, and should be on this thread.
fn merge_freed_blocks() {
    drop(std::hint::black_box(Vec::<u8>::with_capacity(CHUNK)));
}

fn read_all(open: Reopen<'_>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open()?.read_to_end(&mut bytes).map(|_| bytes)
}

/// Hashes the bytes of a state whenever there are more than `buffered`. Returns those that are left.
fn stream_into_hasher<T: Serialize>(
    state: &T,
    settings: Settings,
    buffered: usize,
) -> Result<(Hasher, Written)> {
    let (mut hasher, stack) = (Hasher::default(), Budget::of_thread());
    let sink = &mut |chunk: &[u8]| hasher.update(chunk);
    match stream(state, settings, stack, buffered, sink) {
        Err(error) if *error.problem() == Problem::WrongLength => {
            Ok((Hasher::default(), write(state, settings, stack)?))
        }
        rest => Ok((hasher, rest?)),
    }
}

/// The bytes of a state.
pub(crate) struct EncodedState<T> {
    written: Written,
    /// The fingerprint without the uncompared fields, if there are any.
    compared: Option<u128>,
    variant: Discriminant<T>,
}

impl<T: Serialize + DeserializeOwned + Sync> EncodedState<T> {
    pub(crate) fn of(state: &T) -> Result<EncodedState<T>, EncodingError> {
        Self::in_buffer(state, Vec::new())
    }

    pub(crate) fn in_buffer(state: &T, empty: Vec<u8>) -> Result<EncodedState<T>, EncodingError> {
        let empty = Mutex::new(empty);
        with_enough_stack(|| {
            let buffer = mem::take(&mut *empty.locked()).into();
            Self::new(state, write_into(buffer, state, WITH_ARRAYS, Budget::of_thread())?)
        })
        .map_err(Error::writing::<T>)
    }

    fn new(state: &T, written: Written) -> Result<EncodedState<T>> {
        let compared = compared_fingerprint(state, &written)?;
        Ok(EncodedState { written, compared, variant: mem::discriminant(state) })
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.written.bytes
    }

    /// Checks that the bytes restore the state or its normal form. In that case, it returns where a compared field changes.
    pub(crate) fn verify(&self) -> Result<Option<EncodingError>, EncodingError> {
        let bytes = &self.written.bytes;
        let compared_of_copy = || {
            let copy = read::<T>(bytes, Budget::of_thread())?.value;
            Ok(Some(Summary::of(&copy, COMPARED)?.fingerprint))
        };
        let verify = || match trial(&self.written, self.variant)? {
            Some(change)
                if self.compared.is_none()
                    || with_enough_stack(compared_of_copy)? != self.compared =>
            {
                Ok(Some(change.writing::<T>()))
            }
            _ => Ok(None),
        };
        verify().map_err(Error::writing::<T>)
    }

    pub(crate) fn write_unverified(
        &self,
        out: &mut dyn Write,
    ) -> Result<Summary<T>, StateMachineError> {
        out.write_all(&self.written.bytes)?;
        let summary = Summary::new(Hasher::default(), &self.written, self.variant);
        Ok(Summary { compared: self.compared, ..summary.map_err(Error::writing::<T>)? })
    }

    pub(crate) fn fingerprint(&self) -> Result<u128, EncodingError> {
        self.compared
            .map_or_else(|| fingerprint(&self.written.bytes), Ok)
            .map_err(Error::writing::<T>)
    }

    pub(crate) fn order(&self) -> Order {
        if self.written.bytes.len() > ORDERED {
            return Order::Unknown;
        }
        let settings = Settings { lists_arrays: true, ..COMPARED };
        with_enough_stack(|| order::<T>(&self.written, settings)).unwrap_or_else(|error| {
            tracing::debug!(%error, "the consistency check skips the order of the state's lists");
            Order::Unknown
        })
    }
}

/// Returns the fingerprint without the uncompared fields, if there are any.
fn compared_fingerprint<T: Serialize + DeserializeOwned + Sync>(
    state: &T,
    written: &Written,
) -> Result<Option<u128>> {
    written.has_uncompared.then(|| Ok(Summary::of(state, COMPARED)?.fingerprint)).transpose()
}

/// What a consistency check keeps of a state.
pub(crate) enum StateDigest<T> {
    Encoded(EncodedState<T>),
    /// The fingerprint of a state that is longer than [`ORDERED`].
    Hashed(u128),
}

impl<T: Serialize + DeserializeOwned + Sync> StateDigest<T> {
    pub(crate) fn of(state: &T, workspace: &Workspace) -> Result<StateDigest<T>, EncodingError> {
        with_enough_stack(|| StateDigest::within(state, workspace, ORDERED))
            .map_err(Error::writing::<T>)
    }

    /// The length of a state is known only after it was written. So this keeps what the expected length calls for, and writes
    /// the state again if that was too little.
    pub(super) fn within(state: &T, workspace: &Workspace, ordered: usize) -> Result<Self> {
        let buffered = if workspace.expected_length() <= ordered { ordered } else { CHUNK };
        let (hasher, mut rest) = stream_into_hasher(state, WITH_ARRAYS, buffered)?;
        let length = rest.streamed + rest.bytes.len();
        workspace.note_length(length);
        if length > ordered {
            let whole = Summary::new(hasher, &rest, mem::discriminant(state))?.fingerprint;
            return Ok(StateDigest::Hashed(compared_fingerprint(state, &rest)?.unwrap_or(whole)));
        }
        if rest.streamed > 0 {
            rest = write(state, WITH_ARRAYS, Budget::of_thread())?;
        }
        EncodedState::new(state, rest).map(StateDigest::Encoded)
    }
}

/// What a trial needs to know of a state whose bytes are not in memory.
pub(crate) struct Summary<T> {
    pub(crate) fingerprint: u128,
    /// As in [`EncodedState`]. Only the summary of a snapshot has it.
    compared: Option<u128>,
    pub(crate) length: usize,
    depth: usize,
    types: u64,
    kinds: KindCounts,
    variant: Discriminant<T>,
}

impl<T: Serialize + DeserializeOwned + Sync> Summary<T> {
    fn new(mut hasher: Hasher, rest: &Written, variant: Discriminant<T>) -> Result<Summary<T>> {
        hasher.update(&rest.bytes)?;
        let (fingerprint, length) = (hasher.finish()?, rest.streamed + rest.bytes.len());
        let Written { depth, types, kinds, .. } = *rest;
        Ok(Summary { fingerprint, compared: None, length, depth, types, kinds, variant })
    }

    fn of(state: &T, settings: Settings) -> Result<Summary<T>> {
        let (hasher, rest) = stream_into_hasher(state, settings, CHUNK)?;
        Summary::new(hasher, &rest, mem::discriminant(state))
    }

    /// Writes a state without holding its bytes.
    pub(crate) fn write(state: &T, out: &mut dyn Write) -> Result<Summary<T>, StateMachineError> {
        // What `out` has cannot be taken back, so a first pass shows whether the state can be streamed.
        let Ok((hasher, mut rest)) = stream_into_hasher(state, ANY, CHUNK) else {
            return EncodedState::of(state)?.write_unverified(out);
        };
        let summary =
            Summary::new(hasher, &rest, mem::discriminant(state)).map_err(Error::writing::<T>)?;
        let compared = compared_fingerprint(state, &rest).map_err(Error::writing::<T>)?;
        if rest.streamed > 0 {
            let sink = &mut |chunk: &[u8]| out.write_all(chunk).map_err(message);
            rest = stream(state, ANY, Budget::of_thread(), CHUNK, sink)
                .map_err(Error::writing::<T>)?;
        }
        out.write_all(&rest.bytes)?;
        Ok(Summary { compared, ..summary })
    }

    /// Does what [`EncodedState::verify`] does, for stored bytes.
    pub(crate) fn verify(
        &self,
        open: Reopen<'_>,
    ) -> Result<Option<EncodingError>, StateMachineError> {
        let is_restored = self.is_restored_by(Stream::new(&mut open()?)).unwrap_or(false);
        merge_freed_blocks();
        if is_restored {
            return Ok(None);
        }
        let why = "the stored snapshot does not match the state. Does `frozen_view` share a part that changes?";
        Ok(self.load(open)?.ok_or(why)?.verify()?)
    }

    /// Reads stored bytes into memory. Returns none if they are not those of this state.
    fn load(&self, open: Reopen<'_>) -> io::Result<Option<EncodedState<T>>> {
        let Summary { compared, depth, types, kinds, variant, .. } = *self;
        let written =
            Written { bytes: read_all(open)?.into(), depth, types, kinds, ..Written::default() };
        let is_same = fingerprint(&written.bytes).ok() == Some(self.fingerprint);
        Ok(is_same.then_some(EncodedState { written, compared, variant }))
    }

    fn is_restored_by(&self, stored: Stream<'_>) -> Result<bool> {
        let copy = read_from::<T>(stored, Budget::of_trial())?;
        let again = Summary::of(&copy.value, ANY)?;
        let traits = |it: &Summary<T>| (it.fingerprint, it.types, it.variant);
        Ok(traits(self) == traits(&again) && copy.short_tuples.is_empty())
    }
}
