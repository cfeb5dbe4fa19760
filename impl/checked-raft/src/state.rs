//! A state in memory.

use std::fmt::Debug;
use std::sync::{Arc, RwLock};

use raft_node::{StateMachine, StateMachineError};
use raft_node_core::storage::directory::Directory;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encoding::{decode_command, encode_answer};
use crate::memory_machine::{POISONED, Rules};
use crate::replicated::Replicated;

/// An in-memory replicated state machine.
///
/// Every server starts from `Default` and applies the same commands in the same order. A snapshot is the state's serde
/// serialization. If you need application handles or a command's log index, implement
/// [`StateWithContext`](crate::StateWithContext) instead.
pub trait State: Debug + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// A write request, replicated through the log.
    type Command: Serialize + DeserializeOwned;
    /// The result of a command.
    type Answer: Serialize + DeserializeOwned;
    /// A read request. It runs locally and is never sent to another server.
    type Query;
    /// The result of a query.
    type Reply;

    /// The schema version of the state. Increase it when you add a field.
    ///
    /// Consistency checks only compare servers with the same version, so a rolling upgrade raises no alarm. A server
    /// stops if it encounters a snapshot with a newer version.
    ///
    /// At every version, a stored field that the type does not read prevents the start. To drop a field, keep it with
    /// `#[serde(default, skip_serializing)]`.
    const VERSION: u32 = 0;

    /// Applies a committed command. This must be deterministic: the result may depend only on the state and the
    /// command, not on a clock, a random number or hash map iteration order.
    ///
    /// Return an error as the answer to an invalid command. Never panic: that stops every server, and stops it again
    /// after each restart until the code is fixed.
    fn apply(&mut self, command: Self::Command) -> Self::Answer;

    /// Runs a query on the caller's thread. No command is applied while it runs.
    fn query(&self, query: Self::Query) -> Self::Reply;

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

    /// Returns a point-in-time copy of the state, if one is cheap to make.
    ///
    /// Return `Some(self.clone())` if the state is a persistent map, or is copy-on-write through `Arc::make_mut`.
    /// Snapshots and consistency checks then read the copy on another thread. With the default, `None`, commands wait
    /// while the state is encoded or hashed.
    fn frozen_view(&self) -> Option<Self> {
        None
    }
}

impl<S: State> Replicated for S {
    type Command = <S as State>::Command;
    type Answer = <S as State>::Answer;
    type Query = <S as State>::Query;
    type Reply = <S as State>::Reply;
    type Reader = Arc<RwLock<S>>;

    const VERSION: u32 = <S as State>::VERSION;
    const READ_EXCLUDES_APPLY: bool = true;
    const CHECKS_COMMANDS: bool = true;

    fn open(
        _: Arc<dyn Directory>,
    ) -> Result<(Box<dyn StateMachine>, Self::Reader), StateMachineError> {
        let rules = Rules::<S> {
            version: <S as State>::VERSION,
            apply: Box::new(|state, _, command, is_strict| {
                Ok(encode_answer(&state.apply(decode_command(command, is_strict)?)))
            }),
            frozen_view: S::frozen_view,
            restored: Box::new(|_| ()),
        };
        Ok(rules.begin_with(S::default()))
    }

    fn read(state: &Self::Reader, query: Self::Query) -> Result<Self::Reply, StateMachineError> {
        Ok(state.read().map_err(|_| POISONED)?.query(query))
    }

    fn command_version(command: &Self::Command) -> u32 {
        <S as State>::command_version(command)
    }

    fn frees_space(command: &Self::Command) -> bool {
        <S as State>::frees_space(command)
    }

    fn describe(state: &Self::Reader) -> Option<String> {
        Some(format!("{:?}", *state.read().ok()?))
    }
}
