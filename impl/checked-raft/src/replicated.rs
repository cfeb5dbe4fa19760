//! What a service needs to know of its state, wherever that lives.

use std::sync::Arc;

use raft_node::storage::directory::Directory;
use raft_node::{StateMachine, StateMachineError};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The result of opening a state: its state machine, and what its queries read.
pub type Opened<S> = Result<(Box<dyn StateMachine>, <S as Replicated>::Reader), StateMachineError>;

/// The types of a service, and the way to its [`StateMachine`]. Every [`State`](crate::State) has this trait. A state
/// on a disk implements it itself.
pub trait Replicated: 'static {
    /// What changes the state. The state machine gets it as bytes, for [`decode`](crate::decode).
    type Command: Serialize + DeserializeOwned;
    /// The result of a command. The state machine returns it as bytes, from [`encode_answer`](crate::encode_answer).
    type Answer: Serialize + DeserializeOwned;
    /// What reads the state. It never leaves its server.
    type Query;
    /// The result of a query.
    type Reply;
    /// What queries read, while the node has the state machine. It has to show each command whole or not at all, and
    /// no later than when `apply` returns.
    type Reader: Send + Sync + 'static;

    /// The version of the state's form: see [`State::VERSION`](crate::State::VERSION).
    const VERSION: u32 = 0;

    /// Whether `apply` waits for the end of each `read` in any case.
    #[doc(hidden)]
    const READ_EXCLUDES_APPLY: bool = false;

    /// Opens the state in a directory of its own, which is empty at the first start. The server has locked its data
    /// before.
    ///
    /// `check` can take the power from files that the [`Directory`] opens. A library that needs a path gets one from
    /// [`Directory::path`]. Then `check` only kills the process, and all that was written stays.
    ///
    /// A state that needs a context leaves this out, and implements [`OpenWith`](crate::OpenWith).
    ///
    /// # Errors
    ///
    /// The server does not start.
    fn open(
        directory: Arc<dyn Directory>,
    ) -> Result<(Box<dyn StateMachine>, Self::Reader), StateMachineError> {
        drop(directory);
        Err("this state has no `open`. If it needs a context, use `Service::open_with` and `check_with`".into())
    }

    /// Answers a query, on the caller's thread. [`Service::query`](crate::Service::query) does not begin this during `apply`
    /// or `restore`, so these may share a lock with it. It should wait for nothing else.
    ///
    /// # Errors
    ///
    /// The caller gets [`CallError::State`](crate::CallError::State), and the server goes on.
    fn read(reader: &Self::Reader, query: Self::Query) -> Result<Self::Reply, StateMachineError>;

    /// Returns the whole state as `{:?}` would show it. With this, `check` names the parts in which two states differ.
    fn describe(_: &Self::Reader) -> Option<String> {
        None
    }
}
