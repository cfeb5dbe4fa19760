//! The state from which a cluster is created.

use std::fmt;
use std::marker::PhantomData;

use raft_core::Index;
use raft_node::SnapshotView;

use crate::context::{InMemory, StateWithContext};
use crate::memory_view::{Content, View};
use crate::state::State;

/// An existing state for [`Service::import`](crate::Service::import).
///
/// A [`State`], a [`StateWithContext`], and the result of [`StateMachine::snapshot`](crate::disk::StateMachine::snapshot)
/// convert into it.
pub struct Import<S>(pub(crate) Box<dyn SnapshotView>, PhantomData<fn() -> S>);

impl<S> Import<S> {
    /// Imports an on-disk state. The view must write what your state machine's `restore` reads. Its index is 0, or the
    /// applied index of the library that has replicated the state so far.
    pub fn from_view(view: impl SnapshotView + 'static) -> Import<S> {
        Import(Box::new(view), PhantomData)
    }
}

impl<S> From<Box<dyn SnapshotView>> for Import<S> {
    fn from(view: Box<dyn SnapshotView>) -> Self {
        Import(view, PhantomData)
    }
}

impl<S: State> From<S> for Import<S> {
    fn from(state: S) -> Self {
        Import::from_view(View::new(
            Index::ZERO,
            S::VERSION,
            Content::frozen(state, Content::digested),
        ))
    }
}

impl<S: StateWithContext> From<S> for Import<InMemory<S>> {
    fn from(state: S) -> Self {
        Import::from_view(View::new(
            Index::ZERO,
            S::VERSION,
            Content::frozen(state, Content::digested),
        ))
    }
}

impl<S> fmt::Debug for Import<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Import").field(&self.0.index()).finish()
    }
}
