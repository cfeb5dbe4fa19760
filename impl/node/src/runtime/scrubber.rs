//! Two threads that guard the log and the small files against damage: one syncs the file `acknowledged`, and one scrubs.
//! Neither delays a transaction, unless there is something to repair.

use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TryRecvError, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_node_core::NodeError;
use raft_node_core::decisions::replica::scrub::pause_after;
use raft_node_core::storage::log_store::{LogStore, LogStoreError};
use raft_node_core::storage::small_files::SmallFiles;
use raft_node_core::threads::lock::Locked as _;
use tokio::sync::mpsc;

use super::workers::WorkerEvent;
use crate::net::SharedMonitor;
use crate::threads::panic_supervisor::Supervisor;
use crate::threads::system;

/// The pause between two syncs of `acknowledged`. With their duration, it bounds the age of a transaction that a power
/// loss and damage together can remove unnoticed.
const SYNC_PAUSE: Duration = Duration::from_millis(500);

/// The length of a log up to which it is scrubbed once more when the server stops.
const SCRUBBED_AT_STOP: u64 = 64 << 20;

/// Works until this is dropped.
pub(crate) struct Scrubber {
    _goes_on: [SyncSender<()>; 2],
}

impl Scrubber {
    pub(crate) fn start(
        log: Arc<Mutex<LogStore>>,
        files: Arc<SmallFiles>,
        monitor: SharedMonitor,
        supervisor: &Supervisor,
        events: &mpsc::Sender<WorkerEvent>,
    ) -> Scrubber {
        type Work = Box<dyn FnOnce(Receiver<()>) -> Result<(), LogStoreError> + Send>;
        let start = |name, work: Work| {
            let ((goes_on, ended), events) = (sync_channel(0), events.clone());
            let run = move || {
                if let Err(error) = work(ended) {
                    tracing::error!(%error, "cannot write the log");
                    system::report(&events, WorkerEvent::Failed(NodeError::Disk(error)));
                }
            };
            supervisor.thread(name, run).expect("the system has room for a thread");
            goes_on
        };
        let acknowledged = log.locked().acknowledged_file();
        let sync = move |ended: Receiver<()>| {
            while system::receive(&ended, SYNC_PAUSE) == Err(RecvTimeoutError::Timeout) {
                acknowledged.sync()?;
            }
            Ok(())
        };
        let scrub = move |ended: Receiver<()>| {
            let mut took = Duration::ZERO;
            while system::receive(&ended, pause_after(took)) == Err(RecvTimeoutError::Timeout) {
                let began = Instant::now();
                scrub(&log, &files, &monitor, &|| ended.try_recv() == Err(TryRecvError::Empty))?;
                took = began.elapsed();
            }
            // This is the last moment at which the log is in memory.
            let is_short = log.locked().extents().iter().all(|it| it.end <= SCRUBBED_AT_STOP);
            scrub(&log, &files, &monitor, &|| is_short)
        };
        Scrubber {
            _goes_on: [
                start("raft-sync", Box::new(sync)),
                start("raft-scrub-log", Box::new(scrub)),
            ],
        }
    }
}

fn scrub(
    log: &Mutex<LogStore>,
    files: &SmallFiles,
    monitor: &SharedMonitor,
    is_wanted: &dyn Fn() -> bool,
) -> Result<(), LogStoreError> {
    let (directory, mut extents) = (&*files.directory, log.locked().extents());
    extents.retain(|it| it.is_damaged(directory, is_wanted));
    let scrubbed = log.locked().repair(directory, &extents)?;
    let report = |name: &str, obstacle: Option<&std::io::Error>| {
        let path = directory.path(name);
        monitor.lock().alarms.note_disk_damage(match obstacle {
            None => {
                format!("{} was corrupt or missing, and was rewritten from memory", path.display())
            }
            Some(error) => format!(
                "{} is corrupt or missing, and cannot be rewritten: {error}",
                path.display()
            ),
        });
    };
    scrubbed.files.iter().for_each(|name| report(name, scrubbed.obstacle.as_ref()));
    let mut is_damaged = scrubbed.obstacle.is_some();
    for (name, outcome) in files.scrub() {
        is_damaged |= outcome.is_err();
        report(name, outcome.err().as_ref());
    }
    monitor.lock().has_damaged_file = is_damaged;
    Ok(())
}

#[cfg(test)]
mod tests {
    use raft_node_core::storage::log_store::for_tests::new_log;
    use raft_node_core::storage::sync_audit::Audit;

    use super::*;

    #[test]
    fn the_acknowledged_number_becomes_durable_without_a_further_transaction() {
        let (audit, data) = Audit::new();
        let mut log = new_log(&*data);
        log.commit(Vec::new()).unwrap();
        assert!(!audit.is_durable());
        let (log, files) = (Arc::new(Mutex::new(log)), SmallFiles::new(data));
        let (monitor, supervisor) = (SharedMonitor::default(), Supervisor::new().0);
        let _scrubber = Scrubber::start(log, files, monitor, &supervisor, &mpsc::channel(1).0);
        let is_durable_after_a_pause = |_| {
            std::thread::sleep(SYNC_PAUSE);
            audit.is_durable()
        };
        assert!((0..20).any(is_durable_after_a_pause));
    }
}
