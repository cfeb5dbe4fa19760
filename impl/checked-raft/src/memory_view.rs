//! The view of a state in memory. Its snapshot is the version in 4 bytes, and the encoded state.

use std::cell::{Cell, OnceCell, RefCell};
use std::io::{self, Read, Write};
use std::sync::Arc;

use raft_core::Index;
use raft_node::{Order, Reopen, SnapshotView, StateMachineError};
use raft_node_core::RestoreChanges;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encoding::{
    EncodedState, EncodingError, ORDERED, StateDigest, Summary, Turn, Workspace, decode_state,
    decode_stored,
};

pub(crate) trait Value: Serialize + DeserializeOwned + Send + Sync + 'static {}

impl<S: Serialize + DeserializeOwned + Send + Sync + 'static> Value for S {}

pub(crate) type Capture<S> = fn(&S, &Workspace) -> Content<S>;

/// What a view has of its state.
pub(crate) enum Content<S> {
    /// The state itself, how to capture it for a digest, and the result once that is asked for.
    Frozen(S, Capture<S>, OnceCell<Box<Content<S>>>),
    Encoded(EncodedState<S>),
    /// The fingerprint of a large state, for a consistency check.
    Hashed(u128),
    /// Its bytes are in the file of a snapshot.
    Summarised(Summary<S>),
    /// A state without bytes is an alarm, and no reason to stop.
    Failed(EncodingError),
}

impl<S: Value> Content<S> {
    pub(crate) fn frozen(state: S, capture: Capture<S>) -> Content<S> {
        Content::Frozen(state, capture, OnceCell::new())
    }

    pub(crate) fn encoded(state: &S, workspace: &Workspace) -> Content<S> {
        Content::encoded_in(Vec::new(), state, workspace)
    }

    pub(crate) fn encoded_in(buffer: Vec<u8>, state: &S, workspace: &Workspace) -> Content<S> {
        let encoded = EncodedState::in_buffer(state, buffer)
            .inspect(|it| workspace.note_length(it.bytes().len()));
        encoded.map_or_else(Content::Failed, Content::Encoded)
    }

    pub(crate) fn digested(state: &S, workspace: &Workspace) -> Content<S> {
        match StateDigest::of(state, workspace) {
            Ok(StateDigest::Encoded(encoded)) => Content::Encoded(encoded),
            Ok(StateDigest::Hashed(fingerprint)) => Content::Hashed(fingerprint),
            Err(error) => Content::Failed(error),
        }
    }

    fn digest(&self, workspace: &Workspace) -> &Content<S> {
        match self {
            Content::Frozen(state, capture, digest) => {
                digest.get_or_init(|| Box::new(capture(state, workspace)))
            }
            other => other,
        }
    }

    fn failure(&self) -> StateMachineError {
        match self {
            Content::Failed(error) => error.clone().into(),
            _ => "the methods of a snapshot view were called out of order".into(),
        }
    }
}

pub(crate) struct View<S> {
    index: Index,
    version: u32,
    content: RefCell<Content<S>>,
    workspace: Arc<Workspace>,
    /// The turn that a snapshot has taken before it encoded the state.
    turn: Cell<Option<Turn>>,
    /// Where it reports a value that a restore would change. Without that, such a state is refused.
    changes: Option<Arc<RestoreChanges>>,
}

impl<S> View<S> {
    pub(crate) fn new(index: Index, version: u32, content: Content<S>) -> View<S> {
        View {
            index,
            version,
            content: content.into(),
            workspace: Arc::default(),
            turn: None.into(),
            changes: None,
        }
    }

    pub(crate) fn sharing(self, workspace: Arc<Workspace>, turn: Option<Turn>) -> View<S> {
        View { workspace, turn: turn.into(), ..self }
    }

    pub(crate) fn reporting_to(self, changes: Option<Arc<RestoreChanges>>) -> View<S> {
        View { changes, ..self }
    }

    fn report(&self, change: Option<EncodingError>) -> Result<(), StateMachineError> {
        let Some(changes) = &self.changes else {
            return change.map_or(Ok(()), |it| Err(it.into()));
        };
        changes.note_stored(change.map(EncodingError::into_reason));
        Ok(())
    }

    /// Waits for the turn to decode a copy, unless the state is small.
    fn turn_for(&self, length: usize) -> Option<Turn> {
        self.turn.take().or_else(|| (length > ORDERED).then(|| self.workspace.await_turn())?)
    }
}

impl<S: Value> SnapshotView for View<S> {
    fn index(&self) -> Index {
        self.index
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        let content = self.content.borrow();
        let encoded = match &*content {
            Content::Frozen(state, ..) => &EncodedState::of(state)?,
            Content::Encoded(encoded) => encoded,
            other => return Err(other.failure()),
        };
        self.report(encoded.verify()?)?;
        out.write_all(&self.version.to_le_bytes())?;
        Ok(out.write_all(encoded.bytes())?)
    }

    fn write_unverified(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        out.write_all(&self.version.to_le_bytes())?;
        let mut content = self.content.borrow_mut();
        // This frees the memory that the verification needs.
        *content = Content::Summarised(match &*content {
            Content::Frozen(state, ..) => Summary::write(state, out)?,
            Content::Encoded(encoded) => encoded.write_unverified(out)?,
            other => return Err(other.failure()),
        });
        Ok(())
    }

    fn verify_stored(&self, open: Reopen<'_>) -> Result<(), StateMachineError> {
        match &*self.content.borrow() {
            Content::Summarised(summary) => {
                let _turn = self.turn_for(summary.length);
                self.report(summary.verify(&|| after_version(open()?))?)
            }
            other => Err(other.failure()),
        }
    }

    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        let fingerprint = match self.content.borrow().digest(&self.workspace) {
            Content::Encoded(encoded) => encoded.fingerprint()?,
            Content::Hashed(fingerprint) => *fingerprint,
            Content::Summarised(summary) => summary.fingerprint,
            other => return Err(other.failure()),
        };
        Ok(out.write_all(&fingerprint.to_le_bytes())?)
    }

    fn order(&self) -> Order {
        match self.content.borrow().digest(&self.workspace) {
            Content::Encoded(encoded) => encoded.order(),
            _ => Order::Unknown,
        }
    }
}

/// Reads the state in a snapshot, for a program of this version.
pub(crate) fn restore<S: Value>(data: &mut dyn Read, version: u32) -> Result<S, StateMachineError> {
    check_version(data, version)?;
    let mut bytes = Vec::new();
    data.read_to_end(&mut bytes)?;
    Ok(decode_state(&bytes)?)
}

/// Does the same without holding the bytes, and also returns where the state differs from the stored one.
pub(crate) fn restore_stored<S: Value>(
    open: Reopen<'_>,
    version: u32,
) -> Result<(S, Option<EncodingError>), StateMachineError> {
    let stored_version = check_version(&mut open()?, version)?;
    let (state, change) = decode_stored(&|| after_version(open()?))?;
    // A later version is meant to read another state, and is not compared with the servers that wait for their upgrade.
    Ok((state, change.filter(|_| stored_version == version)))
}

/// Reads the version of a snapshot, and refuses one that is later than the program's `own`.
fn check_version(data: &mut dyn Read, own: u32) -> io::Result<u32> {
    match read_version(data)? {
        version if version > own => Err(io::Error::other(format!(
            "the snapshot has version {version}, but this binary has version {own}; upgrade this server"
        ))),
        version => Ok(version),
    }
}

fn after_version<R: Read>(mut data: R) -> io::Result<R> {
    read_version(&mut data).map(|_| data)
}

fn read_version(data: &mut dyn Read) -> io::Result<u32> {
    let mut version = [0; 4];
    data.read_exact(&mut version).map(|()| u32::from_le_bytes(version))
}
