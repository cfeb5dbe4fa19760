//! Closing a file can wait for the disk: a large one that was removed gives its space back then.

use std::io::Write;
use std::ops::{Deref, DerefMut};

use raft_core::Index;
use tokio::runtime::Handle;

use crate::state_machine::{SnapshotView, StateMachineError};

/// A value with open files. If a task drops it, another thread closes them.
pub(crate) struct DroppedElsewhere<T: Send + 'static>(Option<T>);

impl<T: Send> DroppedElsewhere<T> {
    pub(crate) fn new(value: T) -> Self {
        DroppedElsewhere(Some(value))
    }

    pub(crate) fn into_inner(mut self) -> T {
        self.0.take().expect("it is there until the end")
    }
}

impl<T: Send> Deref for DroppedElsewhere<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_ref().expect("it is there until the end")
    }
}

impl<T: Send> DerefMut for DroppedElsewhere<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.as_mut().expect("it is there until the end")
    }
}

impl<T: Send> Drop for DroppedElsewhere<T> {
    fn drop(&mut self) {
        if let (Some(value), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn_blocking(move || drop(value));
        }
    }
}

impl SnapshotView for DroppedElsewhere<Box<dyn SnapshotView>> {
    fn index(&self) -> Index {
        (**self).index()
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        (**self).write_to(out)
    }
}
