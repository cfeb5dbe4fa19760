//! What a service needs to know of its state, wherever that lives.

use std::sync::Arc;

use raft_node::{StateMachine, StateMachineError};
use raft_node_core::storage::directory::Directory;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The result of opening a state: its state machine, and the read handle for queries.
pub type Opened<S> = Result<(Box<dyn StateMachine>, <S as Replicated>::Reader), StateMachineError>;

/// Defines a service's request and response types, and how to open its [`StateMachine`].
///
/// Every [`State`](crate::State) implements this automatically. Implement it yourself for an on-disk state.
pub trait Replicated: 'static {
    /// A write request. The state machine receives it as bytes; read them with [`decode`](crate::decode).
    type Command: Serialize + DeserializeOwned;
    /// The result of a command. The state machine returns it as bytes, from [`encode_answer`](crate::encode_answer).
    type Answer: Serialize + DeserializeOwned;
    /// A read request. It runs locally and is never sent to another server.
    type Query;
    /// The result of a query.
    type Reply;
    /// The handle through which queries read the state, while the node owns the state machine. Each command must become
    /// visible atomically, and no later than when `apply` returns.
    type Reader: Send + Sync + 'static;

    /// The schema version of the state. See [`State::VERSION`](crate::State::VERSION).
    const VERSION: u32 = 0;

    /// Whether `apply` waits for the end of each `read` in any case.
    #[doc(hidden)]
    const READ_EXCLUDES_APPLY: bool = false;

    /// Whether the state machine checks that it reads each command exactly. Otherwise the library decodes it once more for that.
    #[doc(hidden)]
    const CHECKS_COMMANDS: bool = false;

    /// Opens the state in a dedicated directory, which is empty on the first start. The server already holds the lock
    /// on its data.
    ///
    /// `check` simulates power loss for files opened through the [`Directory`]. If your storage library needs a path,
    /// get one from [`Directory::path`]; `check` then simulates only process crashes, which lose no writes.
    ///
    /// A state that needs a context omits this method and implements [`OpenWith`](crate::OpenWith).
    ///
    /// # Errors
    ///
    /// An error prevents the server from starting.
    fn open(
        directory: Arc<dyn Directory>,
    ) -> Result<(Box<dyn StateMachine>, Self::Reader), StateMachineError> {
        drop(directory);
        Err("this state has no `open`. If it needs a context, use `Service::open_with` and `check_with`".into())
    }

    /// Runs a query on the caller's thread. [`Service::query`](crate::Service::query) never starts a read during
    /// `apply` or `restore`, so they may share a lock with it. It should not block on anything else.
    ///
    /// # Errors
    ///
    /// The caller receives the error as [`CallError::State`](crate::CallError::State). The server keeps running.
    fn read(reader: &Self::Reader, query: Self::Query) -> Result<Self::Reply, StateMachineError>;

    /// Returns the lowest `VERSION` that can apply a command. It is [rejected](crate::CallError::NotUpgraded) while a member has
    /// a lower one. Most new variants and fields are detected without this; use it for a change that serde does not show.
    fn command_version(_command: &Self::Command) -> u32 {
        0
    }

    /// Returns whether a command frees space, such as a delete. Only such commands are accepted while the disks are
    /// [nearly full](crate::CallError::NoSpace).
    fn frees_space(_command: &Self::Command) -> bool {
        false
    }

    /// Returns the whole state in `{:?}` format. `check` uses it to report where two states differ.
    fn describe(_: &Self::Reader) -> Option<String> {
        None
    }
}
