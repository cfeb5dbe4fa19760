//! The trace log of one node, for `raftgate validate` and for people: see
//! [`raft_trace::NodeRecord`].

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use raft_core::{Config, Effect, Index, Input, Node, PersistentState};
use raft_node_core::decisions::node_stepper::Observe;
use raft_node_core::storage::directory::for_the_owner_alone;
use raft_trace::{NodeDigest, NodeRecord};

/// The time for which the node waits for a write. After that the file lags behind, until the disk has caught up.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(100);

/// The time for which the end of a node waits for a write. A pipe that nobody reads must not prevent that end.
const LAST_FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of bytes that may wait for the disk. The file ends if there are more.
const BACKLOG: usize = 64 << 20;

/// A file to which every step of a node is appended.
#[derive(Debug)]
pub(crate) struct TraceLog {
    /// The records that the thread which writes the file has not got yet.
    out: Vec<u8>,
    writes: SyncSender<Vec<u8>>,
    written: Receiver<io::Result<()>>,
    thread: Option<JoinHandle<()>>,
    is_writing: bool,
    next: u64,
    failed: bool,
}

impl TraceLog {
    /// Opens or creates the file, and appends the record of a start.
    pub(crate) fn open(
        path: &Path,
        config: &Config,
        state: &PersistentState,
        applied: Index,
    ) -> io::Result<TraceLog> {
        let mut file = for_the_owner_alone().read(true).append(true).create(true).open(path)?;
        // If the process was killed, the last line may be incomplete.
        let mut last = *b"\n";
        if file.seek(SeekFrom::End(0))? > 0 {
            file.seek(SeekFrom::End(-1))?;
            file.read_exact(&mut last)?;
        }
        let mut out = if last == *b"\n" { Vec::new() } else { vec![b'\n'] };
        let start = NodeRecord::Start { config: config.clone(), state: state.clone(), applied };
        start.write(&mut out)?;
        file.write_all(&out)?;
        TraceLog::to(file)
    }

    fn to(mut file: impl Write + Send + 'static) -> io::Result<TraceLog> {
        let ((writes, jobs), (results, written)) = (sync_channel::<Vec<u8>>(1), sync_channel(1));
        let write =
            move || drop(jobs.iter().try_for_each(|job| results.send(file.write_all(&job))));
        let thread = Some(std::thread::Builder::new().name("raft-trace".to_owned()).spawn(write)?);
        let out = Vec::new();
        Ok(TraceLog { out, writes, written, thread, is_writing: false, next: 1, failed: false })
    }

    /// Writes the buffered records to the file. Must be called before any effect of their steps is
    /// visible outside the node.
    pub(crate) fn flush(&mut self) {
        self.await_write(Duration::ZERO);
        if self.is_writing && self.out.len() > BACKLOG {
            self.complain(Err(io::Error::other("the trace log's disk is too slow")));
        } else if !self.is_writing && !self.out.is_empty() {
            self.is_writing = self.writes.send(std::mem::take(&mut self.out)).is_ok();
            self.await_write(FLUSH_TIMEOUT);
        }
    }

    fn await_write(&mut self, timeout: Duration) {
        if self.is_writing
            && let Ok(result) = self.written.recv_timeout(timeout)
        {
            self.is_writing = false;
            self.complain(result);
        }
    }

    /// Reports the first failure to write the log. The failure does not stop the node, because the
    /// node does not depend on the trace log.
    fn complain(&mut self, result: io::Result<()>) {
        if let Err(error) = result
            && !std::mem::replace(&mut self.failed, true)
        {
            tracing::error!(
                %error,
                "cannot write the trace log; it is incomplete from here on. The server continues"
            );
        }
    }
}

impl Drop for TraceLog {
    fn drop(&mut self) {
        self.await_write(LAST_FLUSH_TIMEOUT);
        if !self.is_writing {
            self.flush();
            self.await_write(LAST_FLUSH_TIMEOUT);
        }
        // Without its sender, the thread ends.
        self.writes = sync_channel(0).0;
        if let Some(thread) = self.thread.take().filter(|_| !self.is_writing) {
            let _ = thread.join();
        }
    }
}

impl Observe for TraceLog {
    fn step(&mut self, input: &Input, effects: &[Effect], node: &Node) {
        if self.failed {
            return;
        }
        let record = NodeRecord::Step {
            seq: self.next,
            input: input.clone(),
            effects: effects.to_vec(),
            after: NodeDigest::of(node),
        };
        self.next += 1;
        let written = record.write(&mut self.out);
        self.complain(written);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_takes_nothing_stops_no_node_and_fills_no_memory() {
        let (unread, pipe) = io::pipe().unwrap();
        let mut log = TraceLog::to(pipe).unwrap();
        for fails in [false, true] {
            log.out = vec![0; BACKLOG + 1];
            log.flush();
            assert_eq!(log.failed, fails);
        }
        drop(unread);
    }
}
