//! A search with a driver goes on from its checkpoint, and only from its own.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raft_driver::{Bounds, CheckError, Checkpoints, Control, Options, Raft, Report, check_with};
use raft_explore::any_network::Start;
use raft_explore::control::StopReason;
use tempfile::TempDir;

use crate::election::{Flaw, Voter, bounds};

/// Stops the search after it has started some servers.
struct Stopping {
    flaw: Flaw,
    starts: AtomicU64,
    control: Control,
}

impl Raft for Stopping {
    type Server = Voter;

    fn start(&self, id: u64, servers: &[u64]) -> Voter {
        if self.starts.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.control.stop(StopReason::TimeLimit);
        }
        self.flaw.start(id, servers)
    }
}

fn search(
    flaw: Flaw,
    bounds: &Bounds,
    folder: &Path,
    start: Start,
    starts: u64,
) -> Result<Report, CheckError> {
    let checkpoints = Checkpoints {
        folder: folder.to_owned(),
        every: Duration::from_hours(1),
        limit: None,
        start,
    };
    let options = Options {
        threads: 1,
        postpone: false,
        checkpoints: Some(checkpoints),
        ..Options::default()
    };
    let raft = Stopping { flaw, starts: starts.into(), control: Control::default() };
    check_with(&raft, bounds, &options, &raft.control)
}

fn stopped(flaw: Flaw, bounds: &Bounds) -> TempDir {
    let folder = TempDir::new().unwrap();
    let report = search(flaw, bounds, folder.path(), Start::Beginning, 50).unwrap();
    assert_eq!(report.summary.stop_reason(), Some(StopReason::TimeLimit));
    folder
}

fn resume(flaw: Flaw, bounds: &Bounds, folder: &TempDir) -> Result<Report, CheckError> {
    search(flaw, bounds, folder.path(), Start::Checkpoint, u64::MAX)
}

#[test]
fn a_resumed_search_reaches_the_servers_of_one_that_was_never_stopped() {
    let whole =
        search(Flaw::Calls, &bounds(), TempDir::new().unwrap().path(), Start::Beginning, u64::MAX)
            .unwrap();
    let resumed = resume(Flaw::Calls, &bounds(), &stopped(Flaw::Calls, &bounds())).unwrap();
    assert!(resumed.holds(), "{resumed}");
    assert_eq!(resumed.summary.server_tuples, whole.summary.server_tuples);
}

#[test]
fn a_resumed_search_begins_again_after_a_wrong_guess() {
    let (flaw, bounds) = (Flaw::PanicsAtLateRefusal, Bounds { servers: 2, ..bounds() });
    assert!(resume(flaw, &bounds, &stopped(flaw, &bounds)).unwrap().run.is_some());
}

#[test]
fn a_checkpoint_of_other_bounds_or_of_a_changed_raft_is_refused() {
    let folder = stopped(Flaw::None, &bounds());
    for (flaw, terms) in [(Flaw::None, 3), (Flaw::RewritesVote, 2)] {
        let error = resume(flaw, &Bounds { terms, ..bounds() }, &folder).unwrap_err();
        assert!(error.to_string().contains("another search"), "{error}");
    }
}

#[test]
fn a_damaged_table_is_refused() {
    let folder = stopped(Flaw::None, &bounds());
    let file = folder.path().join("driver.table");
    let mut bytes = std::fs::read(&file).unwrap();
    *bytes.iter_mut().rfind(|byte| byte.is_ascii_digit()).unwrap() ^= 1;
    std::fs::write(file, bytes).unwrap();
    assert!(resume(Flaw::None, &bounds(), &folder).unwrap_err().to_string().contains("corrupt"));
}
