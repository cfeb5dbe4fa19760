//! A state in memory.

use std::fmt::Debug;
use std::sync::{Arc, RwLock};

use raft_node::storage::directory::Directory;
use raft_node::{StateMachine, StateMachineError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encoding::{decode, encode_answer};
use crate::memory_machine::{POISONED, Rules};
use crate::replicated::Replicated;

/// A state in memory. Every server begins with its `Default`, and applies the same commands in the same order. A
/// snapshot is what serde writes of it. A state that needs the program's handles or the index of a command is a
/// [`StateWithContext`](crate::StateWithContext).
pub trait State: Debug + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// What changes the state.
    type Command: Serialize + DeserializeOwned;
    /// The result of a command.
    type Answer: Serialize + DeserializeOwned;
    /// What reads the state. It never leaves its server.
    type Query;
    /// The result of a query.
    type Reply;

    /// The version of the state's form. Raise it when the state gets a field. Servers compare their states only with
    /// those of the same version, so an upgrade raises no alarm. A server stops at the snapshot of a later version.
    const VERSION: u32 = 0;

    /// Applies a command. The result must depend on the state and the command alone: not on a clock, a random number
    /// or the order of a hash map.
    ///
    /// A wrong command needs an answer that says so. A panic stops every server, also after each restart, until the
    /// program is repaired.
    fn apply(&mut self, command: Self::Command) -> Self::Answer;

    /// Answers a query, on the caller's thread. Commands wait meanwhile.
    fn query(&self, query: Self::Query) -> Self::Reply;

    /// Returns a copy that later commands do not change, if that is cheap: `Some(self.clone())` for a persistent map, or
    /// for parts behind `Arc::make_mut`. Snapshots and consistency checks then read the copy, on another thread. Without
    /// one, commands wait while the state is encoded or hashed.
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

    fn open(
        _: Arc<dyn Directory>,
    ) -> Result<(Box<dyn StateMachine>, Self::Reader), StateMachineError> {
        let rules = Rules::<S> {
            version: <S as State>::VERSION,
            apply: Box::new(|state, _, command| Ok(encode_answer(&state.apply(decode(command)?)))),
            frozen_view: S::frozen_view,
            restored: Box::new(|_| ()),
        };
        Ok(rules.begin_with(S::default()))
    }

    fn read(state: &Self::Reader, query: Self::Query) -> Result<Self::Reply, StateMachineError> {
        Ok(state.read().map_err(|_| POISONED)?.query(query))
    }

    fn describe(state: &Self::Reader) -> Option<String> {
        Some(format!("{:?}", *state.read().ok()?))
    }
}
