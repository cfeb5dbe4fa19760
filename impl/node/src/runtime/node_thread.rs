//! The thread of a node, which ends when nobody can reach the node any more.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::sync::{Mutex, Once};
use std::time::Duration;

use raft_node_core::NodeError;
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::threads::panics::describe;
use tokio::sync::mpsc;

use crate::interface::handle::Request;
use crate::threads::system::{self, Thread};

const NAME: &str = "raft-event-loop";

/// The time for which a drop waits for the node. Without a limit, a state machine that waits for the dropping thread
/// would cause a deadlock.
const DROP_TIMEOUT: Duration = Duration::from_secs(30);

/// The first thread of a node, which outlives all others. The [`RunningNode`](crate::RunningNode) and its handles
/// share it, and the last of them stops the node.
#[derive(Debug)]
pub(crate) struct NodeThread(Mutex<Option<Running>>);

#[derive(Debug)]
struct Running {
    thread: Thread<Result<(), NodeError>>,
    /// Is disconnected when the thread is about to end.
    ended: Receiver<()>,
    /// The node stops when this channel has no sender.
    requests: mpsc::Sender<Request>,
}

/// Logs the first error that stops a node. The program may never ask for that error.
pub(crate) struct FailureLog(Once);

impl FailureLog {
    /// Does the work, and logs its error. A panic becomes an error.
    pub(crate) fn watch<T>(
        &self,
        work: impl FnOnce() -> Result<T, NodeError>,
    ) -> Result<T, NodeError> {
        catch_unwind(AssertUnwindSafe(work))
            .unwrap_or_else(|panic| Err(NodeError::Panicked(describe(NAME, &*panic))))
            .inspect_err(|error| {
                self.0.call_once(|| tracing::error!(%error, "stopped by an error"));
            })
    }
}

impl NodeThread {
    pub(crate) fn start(
        requests: mpsc::Sender<Request>,
        run: impl FnOnce(&FailureLog) -> Result<(), NodeError> + Send + 'static,
    ) -> io::Result<NodeThread> {
        let (runs, ended) = sync_channel(0);
        let thread = Thread::start(NAME, move || {
            let (_runs, failures) = (runs, FailureLog(Once::new()));
            failures.watch(|| run(&failures))
        })?;
        Ok(NodeThread(Mutex::new(Some(Running { thread, ended, requests }))))
    }

    /// Waits until the node has stopped, and does not ask it to.
    pub(crate) fn join(&self) -> Result<(), NodeError> {
        let Some(running) = self.0.locked().take() else { return Ok(()) };
        join(running.thread)
    }
}

impl Drop for NodeThread {
    fn drop(&mut self) {
        let Some(Running { thread, ended, requests }) = self.0.locked().take() else { return };
        drop(requests);
        // The state machine may have had the last handle.
        if thread.is_current() {
            return;
        }
        if system::receive(&ended, DROP_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
            tracing::error!(
                "a dropped node has not stopped: it is still waiting for its disk or state \
                 machine, and its data directory stays in use meanwhile. Look for a hung disk or \
                 a blocked `apply`"
            );
        } else {
            // The thread has logged its error.
            let _ = join(thread);
        }
    }
}

fn join(thread: Thread<Result<(), NodeError>>) -> Result<(), NodeError> {
    thread.join().map_err(|panic| NodeError::Panicked(describe(NAME, &*panic)))?
}
