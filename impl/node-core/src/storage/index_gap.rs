//! The index gap of a cluster that goes on from a backup, or after a recovery (in etcd, a *revision bump*).
//!
//! The former cluster has used indexes that the backup, or the recovered server, knows nothing of, and it may still
//! run. Its clients hold them, for example as versions. So the new history leaves a gap: it begins with a snapshot
//! of the same state at a much later index. For Raft, the gap consists of no-op entries that are compacted.

use std::fs;
use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime};

use raft_core::{Index, Log, NodeId};

use super::directory::Directory;
use super::{checksummed, small_files};
use crate::messages::index_gap::GAP;
use crate::types::{SnapshotView, StateMachineError};

/// Returns a view of the same state at a later index, as if no-op entries had been applied up to there.
pub type Renumber = fn(Box<dyn SnapshotView>, Index) -> Box<dyn SnapshotView>;

/// A new history begins at a multiple of this, so that people can read its indexes.
const ROUND: u64 = 1_000_000;

/// The number of such places behind the gap. There are many, so that two histories that follow the same one are
/// far from each other. Indexes stay below 2^53, which every reader of JSON keeps exact, for 89 gaps at least.
const PLACES: u64 = 100_000_000;

/// The name of the file that is in the data directory until the new history has a trace log of its own.
const MARK_FILE: &str = "new-history";

/// The name of the file with the index at which the next start continues the log, after a recovery.
const PENDING_FILE: &str = "pending-gap";

/// The time from 1970 to 2026.
const EPOCH: Duration = Duration::from_hours(20_454 * 24);

/// Returns the index at which a history begins that follows index `last`, if one server chooses it alone. It grows by one
/// each microsecond, which is faster than a log. So of two histories that follow the same one, the later is higher.
pub fn first_index_at(last: Index, now: SystemTime) -> Index {
    let time = now.duration_since(SystemTime::UNIX_EPOCH + EPOCH).unwrap_or_default();
    let behind_gap = (last.0 / GAP + 2).saturating_mul(GAP);
    Index(behind_gap.saturating_add(time.as_micros().try_into().unwrap_or(u64::MAX)))
}

/// The same bytes at another index. This suits a state machine that takes its index from the call of `restore`.
pub struct Renumbered(pub Box<dyn SnapshotView>, pub Index);

impl SnapshotView for Renumbered {
    fn index(&self) -> Index {
        self.1
    }

    fn write_to(&self, out: &mut dyn io::Write) -> Result<(), StateMachineError> {
        self.0.write_to(out)
    }
}

/// Notes durably that the next start has to continue the log at this index.
pub fn set_pending(directory: &dyn Directory, first: Index) -> io::Result<()> {
    checksummed::write_file(directory, PENDING_FILE, &first)?;
    small_files::mark(directory, PENDING_FILE)
}

/// Returns the index at which the log of server `own` has to continue, if a recovery has set one.
pub(crate) fn pending(
    directory: &dyn Directory,
    own: NodeId,
    log: &Log,
) -> io::Result<Option<Index>> {
    let if_damaged = "the file `pending-gap` is corrupt or missing; repeat the recovery";
    let first = checksummed::read_file(directory, PENDING_FILE, if_damaged)?;
    // The marker alone proves nothing, because 0.3.0 leaves it behind when it completes a recovery.
    if first.is_none()
        && end_before_recovery(own, log) < log.last_index()
        && directory.contains(&small_files::marker(PENDING_FILE))?
    {
        return Err(io::Error::new(io::ErrorKind::NotFound, if_damaged));
    }
    Ok(first)
}

/// Returns the last index of a log without the entries that recoveries of server `own` have put at its end. Each of those
/// begins a term with a membership, whereas a leader begins its term with a no-op entry.
pub(crate) fn end_before_recovery(own: NodeId, log: &Log) -> Index {
    let mut end = log.last_index();
    while let Some(entry) = log.entry(end)
        && entry.membership().is_some_and(|it| it.members() == [own].into())
        && log.entry(end.prev()).map_or(log.base().term, |it| it.term) < entry.term
    {
        end = end.prev();
    }
    end
}

pub(crate) fn clear_pending(directory: &dyn Directory) -> io::Result<()> {
    let marker = small_files::marker(PENDING_FILE);
    if directory.contains(&marker)? {
        directory.remove(&marker)?;
    }
    directory.remove(PENDING_FILE).and_then(|()| directory.sync())
}

/// Returns the index at which a history begins that follows index `last`. `choice` selects one of many.
pub fn first_index(last: Index, choice: u64) -> Index {
    let place = last.0.div_ceil(ROUND) + GAP / ROUND + choice % PLACES;
    Index(place.saturating_mul(ROUND))
}

/// Notes durably that a new history begins in a data directory.
pub fn mark(directory: &dyn Directory) -> io::Result<()> {
    directory.create(MARK_FILE).and_then(|_| directory.sync())
}

/// Renames the trace log of the former history, if there is one, to `FILE.former-1` or the next free number. No
/// steps lead from its end to the new history, so one file with both could not be validated.
pub fn set_trace_log_aside(directory: &dyn Directory, trace_log: &Path) -> io::Result<()> {
    if !directory.contains(MARK_FILE)? {
        return Ok(());
    }
    if fs::symlink_metadata(trace_log).is_ok_and(|file| file.is_file() && file.len() > 0) {
        for number in 1..u32::MAX {
            let mut former = trace_log.as_os_str().to_owned();
            former.push(format!(".former-{number}"));
            if !fs::exists(&former)? {
                fs::rename(trace_log, former)?;
                break;
            }
        }
    }
    directory.remove(MARK_FILE).and_then(|()| directory.sync())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::directory::OsDirectory;

    #[test]
    fn gaps_are_wide_and_many_of_them_fit_into_the_numbers_of_json() {
        assert!(first_index(Index(1200), 0).since(Index(1200)) >= GAP);
        let last = (0..89).fold(Index(1200), |last, _| first_index(last, PLACES - 1));
        assert!(last.0 < 1 << 53);
    }

    #[test]
    fn a_later_restore_begins_above_an_earlier_one_even_from_an_older_backup() {
        let now = SystemTime::UNIX_EPOCH + EPOCH + Duration::from_hours(9000);
        let earlier = first_index_at(Index(5_000_000_000), now);
        let later = first_index_at(Index(1200), now + Duration::from_secs(1));
        assert_eq!(later.since(earlier), 1_000_000);
        assert!(first_index_at(later, SystemTime::UNIX_EPOCH).since(later) > GAP);
    }

    #[test]
    fn each_history_has_one_trace_log() {
        let home = tempfile::tempdir().unwrap();
        let directory = OsDirectory::at(home.path()).unwrap();
        let log = home.path().join("trace");
        for (text, begins_anew) in [("first", true), ("second", true), ("third", false)] {
            fs::write(&log, text).unwrap();
            if begins_anew {
                mark(&*directory).unwrap();
            }
            set_trace_log_aside(&*directory, &log).unwrap();
        }
        let read = |name| fs::read_to_string(home.path().join(name)).unwrap();
        assert_eq!(
            ["trace.former-1", "trace.former-2", "trace"].map(read),
            ["first", "second", "third"]
        );
    }
}
