//! States that get handles and settings from the program: their *context*. It belongs to one server, and is not replicated.

use std::fmt::Debug;
use std::sync::{Arc, RwLock};

use raft_core::Index;
use raft_node::StateMachineError;
use raft_node_core::storage::directory::Directory;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encoding::{decode_command, encode_answer};
use crate::memory_machine::{POISONED, Rules};
use crate::replicated::{Opened, Replicated};

/// A state that is opened with an application context, by [`Service::open_with`](crate::Service::open_with).
///
/// An on-disk state that needs a context implements this instead of [`Replicated::open`].
pub trait OpenWith: Replicated {
    /// Server-local dependencies, such as a database handle or a key. Answers, replies and snapshots must not depend on
    /// any part of the context that differs between servers.
    type Context: Send + 'static;

    /// Like [`Replicated::open`], with a context. If the state stores data outside `directory`, always keep or wipe the
    /// two together.
    ///
    /// # Errors
    ///
    /// An error prevents the server from starting.
    fn open_with(directory: Arc<dyn Directory>, context: Self::Context) -> Opened<Self>;
}

/// Like [`State`](crate::State), with access to an application context and to each command's log index.
///
/// Run it as a `Service<InMemory<Self>>`. The storage format is the same as for `State`, so an application can switch
/// between the two traits.
pub trait StateWithContext: Debug + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// Server-local dependencies, such as metrics or a cache. Answers, replies and snapshots must not depend on any
    /// part of the context that differs between servers.
    type Context: Send + Sync + 'static;
    /// A write request, replicated through the log.
    type Command: Serialize + DeserializeOwned;
    /// The result of a command.
    type Answer: Serialize + DeserializeOwned;
    /// A read request. It runs locally and is never sent to another server.
    type Query;
    /// The result of a query.
    type Reply;

    /// The schema version of the state. See [`State::VERSION`](crate::State::VERSION).
    const VERSION: u32 = 0;

    /// Returns the initial state, which must be the same on every server and at every start.
    fn new(context: &Self::Context) -> Self;

    /// Applies a command, like [`State::apply`](crate::State::apply). `index` is the same on every server and keeps
    /// increasing after a restore from backup, so it can serve as a version or a fencing token.
    ///
    /// Side effects on the context are repeated when the log is replayed after a restart, and are skipped for commands
    /// that arrive as part of a snapshot.
    fn apply(
        &mut self,
        context: &Self::Context,
        index: Index,
        command: Self::Command,
    ) -> Self::Answer;

    /// Runs a query on the caller's thread. No command is applied while it runs.
    fn query(&self, context: &Self::Context, query: Self::Query) -> Self::Reply;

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

    /// Returns a cheap copy for snapshots: see [`State::frozen_view`](crate::State::frozen_view).
    fn frozen_view(&self) -> Option<Self> {
        None
    }

    /// Called after a snapshot has replaced the state. Use it to update the context and any fields that serde skips.
    fn restored(&mut self, _context: &Self::Context) {}
}

/// Adapts a [`StateWithContext`] and its context for use in a [`Service`](crate::Service).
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
    const CHECKS_COMMANDS: bool = true;

    fn read(reader: &Self, query: S::Query) -> Result<S::Reply, StateMachineError> {
        Ok(reader.state.read().map_err(|_| POISONED)?.query(&reader.context, query))
    }

    fn command_version(command: &S::Command) -> u32 {
        S::command_version(command)
    }

    fn frees_space(command: &S::Command) -> bool {
        S::frees_space(command)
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
            apply: Box::new(move |state, index, command, is_strict| {
                Ok(encode_answer(&state.apply(
                    &for_commands,
                    index,
                    decode_command(command, is_strict)?,
                )))
            }),
            frozen_view: S::frozen_view,
            restored: Box::new(move |state| state.restored(&for_snapshots)),
        };
        let (machine, state) = rules.begin_with(S::new(&context));
        Ok((machine, InMemory { state, context }))
    }
}
