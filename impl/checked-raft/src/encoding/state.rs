//! Encodes, verifies, hashes and decodes a state that may fill half of the memory.
//!
//! Each is first tried on a stream. If that fails, the bytes in memory have the last word: only they can lend a `&str`, have
//! a header corrected, and name the place of an error.

use std::fs::File;
use std::io::{self, Seek as _, Write};
use std::mem::{self, Discriminant};
use std::sync::Mutex;

use raft_node::{Locked as _, Order, Reopen, StateMachineError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error::{EncodingError, Error, Problem, Result, message};
use super::fingerprint::{Hasher, Hashing, fingerprint};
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

/// The length up to which a consistency check compares normal forms. That takes the memory of a copy.
const NORMALISED: usize = 128 << 20;

/// The number of bytes that are streamed at a time. They fit into a processor's cache.
const CHUNK: usize = 64 << 10;

/// The program that has written a snapshot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// It had a lower `VERSION`, so a field that this program lacks was removed on purpose.
    Earlier,
    /// It had the same `VERSION`, and may be a later program whose author forgot to raise that.
    SameVersion,
}

pub(crate) fn decode_state<T: Serialize + DeserializeOwned + Send>(
    bytes: &[u8],
    origin: Origin,
) -> Result<T, EncodingError> {
    let read =
        with_enough_stack(|| read(bytes, Budget::of_thread())).map_err(Error::reading::<T>)?;
    if origin == Origin::SameVersion {
        check_schema(bytes, &read.value, read.doubt).map_err(Error::restoring::<T>)?;
    }
    Ok(read.value)
}

pub(crate) fn decode_stored<T: Serialize + DeserializeOwned + Send + Sync>(
    open: Reopen<'_>,
    origin: Origin,
) -> Result<T, StateMachineError> {
    let mut source = Hashing::new(open()?);
    let Ok(read) = read_from(Stream::new(&mut source), Budget::of_thread()) else {
        return Ok(decode_state(&read_all(open)?, origin)?);
    };
    if origin == Origin::SameVersion && read.doubt != Doubt::None {
        let stored = source.hasher.finish().map_err(Error::reading::<T>)?;
        if !Summary::of(&read.value, ANY).is_ok_and(|it| it.fingerprint == stored) {
            check_schema(&read_all(open)?, &read.value, read.doubt)
                .map_err(Error::restoring::<T>)?;
        }
    }
    Ok(read.value)
}

/// glibc merges the freed blocks of a copy at the next large allocation. That can take seconds, and should be on this thread.
fn merge_freed_blocks() {
    drop(std::hint::black_box(Vec::<u8>::with_capacity(CHUNK)));
}

fn read_all(open: Reopen<'_>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open()?.read_to_end(&mut bytes).map(|_| bytes)
}

/// Hashes the bytes of a state whenever there are more than `buffered`, and shows them to `tee`. Returns those that are left.
fn stream_into_hasher<T: Serialize>(
    state: &T,
    settings: Settings,
    buffered: usize,
    tee: &mut dyn FnMut(&[u8]),
) -> Result<(Hasher, Written)> {
    let (mut hasher, stack) = (Hasher::default(), Budget::of_thread());
    let sink = &mut |chunk: &[u8]| hasher.update(chunk).map(|()| tee(chunk));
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

    pub(crate) fn length(&self) -> usize {
        self.written.bytes.len()
    }

    fn new(state: &T, written: Written) -> Result<EncodedState<T>> {
        let summary = written.has_uncompared.then(|| Summary::of(state, COMPARED)).transpose()?;
        let compared = summary.map(|it| it.fingerprint);
        Ok(EncodedState { written, compared, variant: mem::discriminant(state) })
    }

    /// Returns the bytes, if they restore the state or its normal form.
    pub(crate) fn verified(&self) -> Result<&[u8], EncodingError> {
        if let Some(warning) = trial(&self.written, self.variant).map_err(Error::writing::<T>)? {
            tracing::warn!(
                %warning,
                "`Deserialize` normalises a value, so restoring this snapshot will change the \
                 state"
            );
        }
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
        self.compared
            .map_or_else(|| fingerprint(&self.written.bytes), Ok)
            .map_err(Error::writing::<T>)
    }

    /// Returns the fingerprint that the state would have after a restore, which another server may have been through.
    pub(crate) fn normal_fingerprint(&self) -> Result<u128, EncodingError> {
        let (exact, bytes) = (self.fingerprint()?, &self.written.bytes);
        let copy = with_enough_stack(|| {
            Summary::of(&read::<T>(bytes, Budget::of_thread())?.value, COMPARED)
        });
        merge_freed_blocks();
        // A state that fails its trial is never restored, and what its copy lacks has to be compared.
        let is_normal_form = |it: &u128| *it == exact || trial(&self.written, self.variant).is_ok();
        Ok(copy.ok().map(|it| it.fingerprint).filter(is_normal_form).unwrap_or(exact))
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

/// What a consistency check keeps of a state.
pub(crate) enum StateDigest<T> {
    Encoded(EncodedState<T>),
    /// A state of a length between [`ORDERED`] and [`NORMALISED`], if the disk has room for it.
    Spilled(SpilledState<T>),
    /// The fingerprint of a longer one.
    Hashed(u128),
}

impl<T: Serialize + DeserializeOwned + Sync> StateDigest<T> {
    pub(crate) fn of(state: &T, workspace: &Workspace) -> Result<StateDigest<T>, EncodingError> {
        with_enough_stack(|| StateDigest::within(state, workspace, ORDERED, NORMALISED))
            .map_err(Error::writing::<T>)
    }

    /// The length of a state is known only after it was written. So this keeps what the expected length calls for, and writes
    /// the state again if that was too little.
    pub(super) fn within(
        state: &T,
        workspace: &Workspace,
        ordered: usize,
        normalised: usize,
    ) -> Result<StateDigest<T>> {
        let expected = workspace.expected_length();
        let (mut file, mut length) = (None, 0);
        let mut spill = |chunk: &[u8]| {
            if length == 0 && expected <= normalised {
                file = workspace.spill_file(normalised);
            }
            length += chunk.len();
            file.take_if(|file| length > normalised || file.write_all(chunk).is_err());
        };
        let buffered = if expected <= ordered { ordered } else { CHUNK };
        let (hasher, rest) = stream_into_hasher(state, WITH_ARRAYS, buffered, &mut spill)?;
        workspace.note_length(rest.streamed + rest.bytes.len());
        if rest.streamed == 0 && rest.bytes.len() <= normalised {
            return EncodedState::new(state, rest).map(StateDigest::Encoded);
        }
        spill(&rest.bytes);
        let summary = Summary::new(hasher, &rest, mem::discriminant(state))?;
        let compared = if rest.has_uncompared {
            Summary::of(state, COMPARED)?.fingerprint
        } else {
            summary.fingerprint
        };
        Ok(match file {
            _ if summary.length > normalised => StateDigest::Hashed(compared),
            Some(file) if summary.length > ordered => {
                StateDigest::Spilled(SpilledState { file, summary, compared })
            }
            _ => StateDigest::Encoded(EncodedState::new(
                state,
                write(state, WITH_ARRAYS, Budget::of_thread())?,
            )?),
        })
    }
}

/// The bytes of a state in a temporary file, so that they need not be in memory beside the copy that they become.
pub(crate) struct SpilledState<T> {
    file: File,
    summary: Summary<T>,
    /// The fingerprint without the uncompared fields.
    compared: u128,
}

impl<T: Serialize + DeserializeOwned + Sync> SpilledState<T> {
    /// Returns what [`EncodedState::normal_fingerprint`] would.
    pub(crate) fn normal_fingerprint(&self) -> Result<u128, StateMachineError> {
        let file = &self.file;
        let open: Reopen<'_> = &|| {
            let mut file = file.try_clone()?;
            file.rewind()?;
            Ok(Box::new(file))
        };
        let of_copy = read_from::<T>(Stream::new(&mut open()?), Budget::of_thread())
            .and_then(|copy| Summary::of(&copy.value, COMPARED));
        merge_freed_blocks();
        if of_copy.is_ok_and(|it| it.fingerprint == self.compared) {
            return Ok(self.compared);
        }
        let loaded =
            self.summary.load(open)?.ok_or("a temporary file is corrupt; check the disk")?;
        Ok(EncodedState { compared: Some(self.compared), ..loaded }.normal_fingerprint()?)
    }
}

/// What a trial needs to know of a state whose bytes are not in memory.
pub(crate) struct Summary<T> {
    pub(crate) fingerprint: u128,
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
        Ok(Summary { fingerprint, length, depth, types, kinds, variant })
    }

    fn of(state: &T, settings: Settings) -> Result<Summary<T>> {
        let (hasher, rest) = stream_into_hasher(state, settings, CHUNK, &mut |_| ())?;
        Summary::new(hasher, &rest, mem::discriminant(state))
    }

    /// Writes a state without holding its bytes.
    pub(crate) fn write(state: &T, out: &mut dyn Write) -> Result<Summary<T>, StateMachineError> {
        // What `out` has cannot be taken back, so a first pass shows whether the state can be streamed.
        let Ok((hasher, mut rest)) = stream_into_hasher(state, ANY, CHUNK, &mut |_| ()) else {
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

    /// Checks that stored bytes restore the state or its normal form.
    pub(crate) fn verify(&self, open: Reopen<'_>) -> Result<(), StateMachineError> {
        let is_restored = self.is_restored_by(Stream::new(&mut open()?)).unwrap_or(false);
        merge_freed_blocks();
        if is_restored {
            return Ok(());
        }
        let why = "the stored snapshot does not match the state. Does `frozen_view` share a part that changes?";
        Ok(self.load(open)?.ok_or(why)?.verified().map(drop)?)
    }

    /// Reads stored bytes into memory. Returns none if they are not those of this state.
    fn load(&self, open: Reopen<'_>) -> io::Result<Option<EncodedState<T>>> {
        let Summary { depth, types, kinds, variant, .. } = *self;
        let written =
            Written { bytes: read_all(open)?.into(), depth, types, kinds, ..Written::default() };
        let stored = EncodedState { written, compared: None, variant };
        Ok((stored.fingerprint().ok() == Some(self.fingerprint)).then_some(stored))
    }

    fn is_restored_by(&self, stored: Stream<'_>) -> Result<bool> {
        let copy = read_from::<T>(stored, Budget::of_trial())?;
        let again = Summary::of(&copy.value, ANY)?;
        let traits = |it: &Summary<T>| (it.fingerprint, it.types, it.variant);
        Ok(traits(self) == traits(&again) && copy.short_tuples.is_empty())
    }
}
