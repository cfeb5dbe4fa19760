//! Blocking work as a future, on any executor.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use raft_node::NodeError;
use tokio::sync::oneshot;

/// Does the work on a thread of its own. The work can ask whether the future was dropped; it is not interrupted.
pub(super) async fn in_background<T, E>(
    work: impl FnOnce(&(dyn Fn() -> bool + Sync)) -> Result<T, E> + Send + 'static,
) -> Result<T, E>
where
    T: Send + 'static,
    E: From<NodeError> + Send + 'static,
{
    let (done, result) = oneshot::channel();
    spawn(Box::new(|| {
        let result = catch_unwind(AssertUnwindSafe(|| work(&|| done.is_closed())));
        // The send fails only if nobody waits any more.
        let _ = done.send(result);
    }))?;
    result
        .await
        .expect("the thread sends its result or its panic")
        .unwrap_or_else(|panic| resume_unwind(panic))
}

/// Not generic, because the start of a thread would be compiled again for each type of state.
fn spawn(work: Box<dyn FnOnce() + Send>) -> Result<(), NodeError> {
    let thread = std::thread::Builder::new().name("raft-service".to_owned()).spawn(work);
    thread.map(drop).map_err(|error| NodeError::File { path: "thread".into(), error })
}
