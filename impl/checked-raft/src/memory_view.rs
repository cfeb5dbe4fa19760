//! The view of a state in memory. Its snapshot is the version in 4 bytes, and the encoded state.

use std::cell::{OnceCell, RefCell};
use std::io::{self, Read, Write};

use raft_core::Index;
use raft_node::{Order, Reopen, SnapshotView, StateMachineError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encoding::{EncodedState, EncodingError, StateDigest, Summary};

pub(crate) trait Value: Serialize + DeserializeOwned + Send + Sync + 'static {}

impl<S: Serialize + DeserializeOwned + Send + Sync + 'static> Value for S {}

/// What a view has of its state.
pub(crate) enum Content<S> {
    /// The state itself, and its digest once that is asked for.
    Frozen(S, OnceCell<Box<Content<S>>>),
    Encoded(EncodedState<S>),
    /// Its bytes are in a file, or nobody needs them.
    Summarised(Summary<S>),
    /// A state without bytes is an alarm, and no reason to stop.
    Failed(EncodingError),
}

impl<S: Value> Content<S> {
    pub(crate) fn frozen(state: S) -> Content<S> {
        Content::Frozen(state, OnceCell::new())
    }

    pub(crate) fn encoded(state: &S) -> Content<S> {
        EncodedState::of(state).map_or_else(Content::Failed, Content::Encoded)
    }

    pub(crate) fn digested(state: &S) -> Content<S> {
        match StateDigest::of(state) {
            Ok(StateDigest::Small(encoded)) => Content::Encoded(encoded),
            Ok(StateDigest::Large(summary)) => Content::Summarised(summary),
            Err(error) => Content::Failed(error),
        }
    }

    fn digest(&self) -> &Content<S> {
        match self {
            Content::Frozen(state, digest) => {
                digest.get_or_init(|| Box::new(Content::digested(state)))
            }
            other => other,
        }
    }

    fn failure(&self) -> StateMachineError {
        match self {
            Content::Failed(error) => error.clone().into(),
            _ => "the calls of a view are out of order".into(),
        }
    }
}

pub(crate) struct View<S> {
    index: Index,
    version: u32,
    content: RefCell<Content<S>>,
}

impl<S> View<S> {
    pub(crate) fn new(index: Index, version: u32, content: Content<S>) -> View<S> {
        View { index, version, content: content.into() }
    }
}

impl<S: Value> SnapshotView for View<S> {
    fn index(&self) -> Index {
        self.index
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        let content = self.content.borrow();
        let encoded = match &*content {
            Content::Frozen(state, _) => &EncodedState::of(state)?,
            Content::Encoded(encoded) => encoded,
            other => return Err(other.failure()),
        };
        // The log is removed for this snapshot, so it has to restore this very state.
        let bytes = encoded.verified()?;
        out.write_all(&self.version.to_le_bytes())?;
        Ok(out.write_all(bytes)?)
    }

    fn write_unverified(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        out.write_all(&self.version.to_le_bytes())?;
        let mut content = self.content.borrow_mut();
        // This frees the memory that the verification needs.
        *content = Content::Summarised(match &*content {
            Content::Frozen(state, _) => Summary::write(state, out)?,
            Content::Encoded(encoded) => encoded.write_unverified(out)?,
            other => return Err(other.failure()),
        });
        Ok(())
    }

    fn verify_stored(&self, open: Reopen<'_>) -> Result<(), StateMachineError> {
        match &*self.content.borrow() {
            Content::Summarised(summary) => {
                summary.verify(&|| after_version(open()?, self.version))
            }
            other => Err(other.failure()),
        }
    }

    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        let fingerprint = match self.content.borrow().digest() {
            Content::Encoded(encoded) => encoded.fingerprint()?,
            Content::Summarised(summary) => summary.fingerprint,
            other => return Err(other.failure()),
        };
        Ok(out.write_all(&fingerprint.to_le_bytes())?)
    }

    fn order(&self) -> Order {
        match self.content.borrow().digest() {
            Content::Encoded(encoded) => encoded.order(),
            _ => Order::Unknown,
        }
    }
}

/// Reads the version of a snapshot, and refuses one that is later than the program's `own`.
pub(crate) fn after_version<R: Read>(mut data: R, own: u32) -> io::Result<R> {
    let mut version = [0; 4];
    data.read_exact(&mut version)?;
    match u32::from_le_bytes(version) {
        version if version > own => Err(io::Error::other(format!(
            "the snapshot has version {version}, and this program {own}; upgrade this server"
        ))),
        _ => Ok(data),
    }
}
