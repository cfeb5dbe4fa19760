//! States that get handles and settings from the program: their *context*. It belongs to one server, and is not replicated.

use std::fmt::Debug;
use std::sync::{Arc, RwLock};

use raft_core::Index;
use raft_node::StateMachineError;
use raft_node::storage::directory::Directory;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encoding::{decode, encode_answer};
use crate::memory_machine::{POISONED, Rules};
use crate::replicated::{Opened, Replicated};

/// A state that [`Service::open_with`](crate::Service::open_with) opens. A state on a disk implements this in the place of
/// [`Replicated::open`].
pub trait OpenWith: Replicated {
    /// What the program passes in, such as a database or a key. No answer, reply or snapshot may depend on a part of it
    /// that differs between servers.
    type Context: Send + 'static;

    /// Does what [`Replicated::open`] does. The state may keep its data outside the directory. Then both have to be kept
    /// or wiped together.
    ///
    /// # Errors
    ///
    /// The server does not start.
    fn open_with(directory: Arc<dyn Directory>, context: Self::Context) -> Opened<Self>;
}

/// A [`State`](crate::State) whose methods also get a context, and whose commands know their index. Its service is a
/// `Service<InMemory<Self>>`. It stores the same bytes as a `State`, so a program can change from one to the other.
pub trait StateWithContext: Debug + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// What the program passes in, such as metrics or a cache. No answer, reply or snapshot may depend on a part of it that
    /// differs between servers.
    type Context: Send + Sync + 'static;
    /// What changes the state.
    type Command: Serialize + DeserializeOwned;
    /// The result of a command.
    type Answer: Serialize + DeserializeOwned;
    /// What reads the state. It never leaves its server.
    type Query;
    /// The result of a query.
    type Reply;

    /// The version of the state's form: see [`State::VERSION`](crate::State::VERSION).
    const VERSION: u32 = 0;

    /// Returns the state before the first command. It has to be the same on every server, and at every start.
    fn new(context: &Self::Context) -> Self;

    /// Applies a command, as [`State::apply`](crate::State::apply) does. Its `index` is the same on every server, and rises
    /// across a restore from a backup, so it can serve as a version or a fencing token.
    ///
    /// Effects on the context repeat after a restart, and are skipped for the commands that arrive in a snapshot.
    fn apply(
        &mut self,
        context: &Self::Context,
        index: Index,
        command: Self::Command,
    ) -> Self::Answer;

    /// Answers a query, on the caller's thread. Commands wait meanwhile.
    fn query(&self, context: &Self::Context, query: Self::Query) -> Self::Reply;

    /// Returns a cheap copy for snapshots: see [`State::frozen_view`](crate::State::frozen_view).
    fn frozen_view(&self) -> Option<Self> {
        None
    }

    /// Is called when a snapshot has replaced the state, to bring the context and skipped fields up to date.
    fn restored(&mut self, _context: &Self::Context) {}
}

/// A [`StateWithContext`] and its context, as the state of a [`Service`](crate::Service).
pub struct InMemory<S: StateWithContext> {
    state: Arc<RwLock<S>>,
    context: Arc<S::Context>,
}

impl<S: StateWithContext> Replicated for InMemory<S> {
    type Command = S::Command;
    type Answer = S::Answer;
    type Query = S::Query;
    type Reply = S::Reply;
    type Reader = Self;

    const VERSION: u32 = S::VERSION;
    const READ_EXCLUDES_APPLY: bool = true;

    fn read(reader: &Self, query: S::Query) -> Result<S::Reply, StateMachineError> {
        Ok(reader.state.read().map_err(|_| POISONED)?.query(&reader.context, query))
    }

    fn describe(reader: &Self) -> Option<String> {
        Some(format!("{:?}", *reader.state.read().ok()?))
    }
}

impl<S: StateWithContext> OpenWith for InMemory<S> {
    type Context = S::Context;

    fn open_with(_: Arc<dyn Directory>, context: S::Context) -> Opened<Self> {
        let context = Arc::new(context);
        let (for_commands, for_snapshots) = (context.clone(), context.clone());
        let rules = Rules::<S> {
            version: S::VERSION,
            apply: Box::new(move |state, index, command| {
                Ok(encode_answer(&state.apply(&for_commands, index, decode(command)?)))
            }),
            frozen_view: S::frozen_view,
            restored: Box::new(move |state| state.restored(&for_snapshots)),
        };
        let (machine, state) = rules.begin_with(S::new(&context));
        Ok((machine, InMemory { state, context }))
    }
}
