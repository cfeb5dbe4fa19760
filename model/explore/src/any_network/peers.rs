//! Distributed search: the exchange of values among the processes that explore together.
//!
//! They work in rounds: each process sends one block to every other process, and waits for theirs. After a round, all
//! processes know the same statuses, so all take the same decisions. The transport is an [`AllToAll`], such as MPI.

use std::fmt::Debug;
use std::io;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::hash::content_hash;

/// The maximum number of processes. Each keeps a table of ids for every other process.
pub const MAX_PROCESSES: usize = 1 << 10;

/// A group of connected processes. One thread at a time uses it, but not always the same thread.
pub trait AllToAll: Debug + Send + Sync + RefUnwindSafe {
    /// Returns the rank of this process, counted from 0, and the number of processes.
    fn place(&self) -> (usize, usize);

    /// Sends a block to each process, this one included, and returns the block that each has sent to this one.
    ///
    /// # Errors
    ///
    /// If the exchange fails. That ends the search.
    fn exchange(&self, blocks: Vec<Vec<u8>>) -> io::Result<Vec<Vec<u8>>>;
}

/// A failure of the exchange with other processes.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// There are more than [`MAX_PROCESSES`].
    #[error("the job has {0} processes, but the limit is {MAX_PROCESSES}")]
    TooMany(usize),
    /// The process with this rank explores something else.
    #[error("process {0} runs a different search: the configuration, options or binary differ")]
    Foreign(usize),
    /// A block could not be sent, received or decoded.
    #[error("the exchange with process {process} failed: {source}")]
    Lost {
        /// The rank of the process.
        process: usize,
        /// The reason.
        source: io::Error,
    },
}

/// This process's view of the group.
pub(crate) struct Peers {
    /// The rank of this process.
    pub(crate) process: usize,
    count: usize,
    transport: Option<Arc<dyn AllToAll>>,
}

impl Peers {
    /// Returns a process that explores alone.
    pub(crate) fn alone() -> Peers {
        Peers { process: 0, count: 1, transport: None }
    }

    /// Joins a group, and checks that all of its processes have the same `identity`.
    pub(crate) fn join(transport: &Arc<dyn AllToAll>, identity: u64) -> Result<Peers, PeerError> {
        let (process, count) = transport.place();
        if count > MAX_PROCESSES {
            return Err(PeerError::TooMany(count));
        }
        let mut peers = Peers { process, count, transport: Some(Arc::clone(transport)) };
        let foreign = peers.share(identity)?.iter().position(|other| *other != identity);
        foreign.map_or(Ok(peers), |it| Err(PeerError::Foreign(it)))
    }

    /// Returns the number of processes.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Sends a value to each process, this one included, and returns the values that each sent to this one.
    pub(crate) fn exchange<T: Serialize + DeserializeOwned>(
        &mut self,
        values: Vec<T>,
    ) -> Result<Vec<T>, PeerError> {
        let Some(transport) = &self.transport else { return Ok(values) };
        let lost = |process| move |source| PeerError::Lost { process, source };
        // The value for this process is not encoded.
        let mut values: Vec<Option<T>> = values.into_iter().map(Some).collect();
        let mut own = values[self.process].take();
        let blocks = values.into_iter().enumerate().map(|(process, value)| {
            value.map_or(Ok(Vec::new()), |value| encode(&value)).map_err(lost(process))
        });
        let blocks = transport.exchange(blocks.collect::<Result<_, _>>()?);
        let decode = |(process, block): (usize, Vec<u8>)| {
            let own = own.take_if(|_| process == self.process);
            own.map_or_else(|| decode(&block), Ok).map_err(lost(process))
        };
        blocks.map_err(lost(self.process))?.into_iter().enumerate().map(decode).collect()
    }

    /// Sends one value to all processes, and returns the values of all, this one included.
    pub(crate) fn share<T: Clone + Serialize + DeserializeOwned>(
        &mut self,
        value: T,
    ) -> Result<Vec<T>, PeerError> {
        self.exchange(vec![value; self.count])
    }

    /// Returns whether something is true in every process.
    pub(crate) fn all(&mut self, is_true_here: bool) -> Result<bool, PeerError> {
        Ok(!self.share(is_true_here)?.contains(&false))
    }
}

impl PeerError {
    /// Returns the failure of a process whose blocks contradict each other.
    pub(crate) fn invalid_block(process: usize) -> PeerError {
        PeerError::Lost { process, source: io::Error::other("received an inconsistent data block") }
    }
}

fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    postcard::to_vec(&(type_tag::<T>(), value)).map_err(io::Error::other)
}

fn decode<T: DeserializeOwned>(block: &[u8]) -> io::Result<T> {
    let (tag, value) = postcard::take_from_bytes::<u64>(block).map_err(io::Error::other)?;
    if tag != type_tag::<T>() {
        return Err(io::Error::other("received data for a different step of the search"));
    }
    postcard::from_bytes(value).map_err(io::Error::other)
}

/// Returns a number for the type of a block's value. Processes that are out of step send different
/// types, and the bytes of one type may decode as another one.
fn type_tag<T>() -> u64 {
    content_hash(&std::any::type_name::<T>())
}
