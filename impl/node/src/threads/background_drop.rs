//! Closes files on a background thread. Closing a large file that was removed blocks until its space is freed.

use std::io::Write;
use std::ops::{Deref, DerefMut};

use raft_core::Index;
use raft_node_core::{Order, Reopen, SnapshotView, StateMachineError};
use tokio::runtime::Handle;

/// A value with open files. If a task drops it, another thread closes them.
pub(crate) struct BackgroundDrop<T: Send + 'static>(Option<T>);

impl<T: Send> BackgroundDrop<T> {
    pub(crate) fn new(value: T) -> Self {
        BackgroundDrop(Some(value))
    }

    pub(crate) fn into_inner(mut self) -> T {
        self.0.take().expect("it is there until the end")
    }
}

impl<T: Send> Deref for BackgroundDrop<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_ref().expect("it is there until the end")
    }
}

impl<T: Send> DerefMut for BackgroundDrop<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.as_mut().expect("it is there until the end")
    }
}

impl<T: Send> Drop for BackgroundDrop<T> {
    fn drop(&mut self) {
        if let (Some(value), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn_blocking(move || drop(value));
        }
    }
}

impl SnapshotView for BackgroundDrop<Box<dyn SnapshotView>> {
    fn index(&self) -> Index {
        (**self).index()
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        (**self).write_to(out)
    }

    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        (**self).write_canonical(out)
    }

    fn order(&self) -> Order {
        (**self).order()
    }

    fn write_unverified(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        (**self).write_unverified(out)
    }

    fn verify_stored(&self, open: Reopen<'_>) -> Result<(), StateMachineError> {
        (**self).verify_stored(open)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn on_a_runtime_another_thread_drops_the_value() {
        let runtime =
            tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().unwrap();
        let _inside = runtime.enter();
        let (busy, until_dropped) = std::sync::mpsc::channel::<()>();
        runtime.spawn_blocking(move || until_dropped.recv());

        let value = Arc::new(());
        drop(BackgroundDrop::new(value.clone()));
        assert_eq!(Arc::strong_count(&value), 2);
        drop(busy);
        runtime.block_on(runtime.spawn_blocking(|| ())).unwrap();
        assert_eq!(Arc::strong_count(&value), 1);
    }
}
