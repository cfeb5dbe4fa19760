//! The kinds of work in the background, and the queue in which a job waits.

use std::collections::BTreeSet;
use std::fmt;

use clap::ValueEnum;
use raft_driver::Position;

use crate::log::{Log, Snapshot};

/// A kind of job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Kind {
    Write,
    Report,
    Evict,
    Apply,
    Snapshot,
    Send,
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.to_possible_value().expect("no kind is skipped").get_name())
    }
}

/// Some kinds of jobs: `write,apply`, or `all`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Kinds(u8);

impl Kinds {
    pub(crate) fn has(self, kind: Kind) -> bool {
        self.0 & (1 << kind as u8) != 0
    }

    pub(crate) fn each(self) -> impl Iterator<Item = Kind> {
        Kind::value_variants().iter().copied().filter(move |kind| self.has(*kind))
    }
}

impl std::str::FromStr for Kinds {
    type Err = String;

    fn from_str(list: &str) -> Result<Kinds, String> {
        list.split_terminator(',').try_fold(Kinds(0), |Kinds(bits), word| match word {
            "all" => Ok(Kinds(u8::MAX)),
            _ => Ok(Kinds(bits | 1 << Kind::from_str(word, false)? as u8)),
        })
    }
}

#[derive(Debug, PartialEq)]
pub(crate) enum Job {
    Write(Part),
    /// The disk says that a write has ended.
    Report(Report),
    /// The Raft looks at what the disk has said.
    ReadReports,
    /// The table in memory that ends at this index is deleted, because the disk has its entries.
    Evict(u64),
    /// The state machine takes the notice that it may apply up to this index.
    Apply(u64),
    Save(Snapshot),
    Load {
        leader: u64,
        term: u64,
        snapshot: Snapshot,
    },
    Send(Sending),
}

impl Job {
    pub(crate) fn kind(&self) -> Kind {
        match self {
            Job::Write(_) => Kind::Write,
            Job::Report(_) | Job::ReadReports => Kind::Report,
            Job::Evict(_) => Kind::Evict,
            Job::Apply(_) => Kind::Apply,
            Job::Save(_) | Job::Load { .. } => Kind::Snapshot,
            Job::Send(_) => Kind::Send,
        }
    }
}

impl fmt::Display for Job {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} ", self.kind())?;
        match self {
            Job::Write(Part::Log(log)) => write!(out, "log up to {}", log.last()),
            Job::Write(Part::Snapshot(snapshot)) => write!(out, "snapshot {}", snapshot.last),
            Job::Write(Part::IndexFile(index)) => write!(out, "index file {index}"),
            Job::Report(report) => write!(out, "of write {}", report.number),
            Job::ReadReports => out.write_str("is read"),
            Job::Evict(index) | Job::Apply(index) => write!(out, "up to {index}"),
            Job::Save(snapshot) => write!(out, "{} is saved", snapshot.last),
            Job::Load { snapshot, .. } => write!(out, "{} is loaded", snapshot.last),
            Job::Send(sending) => write!(out, "to n{}", sending.peer),
        }
    }
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Jobs {
    pub(crate) held: BTreeSet<Kind>,
    /// The oldest is first.
    pub(crate) open: Vec<Job>,
}

impl Jobs {
    pub(crate) fn hold(&mut self, kind: &str) {
        self.held.extend(Kind::from_str(kind, false));
    }

    /// Returns the jobs that may end next, with their places. One thread writes, and one applies.
    pub(crate) fn next(&self) -> impl Iterator<Item = (usize, &Job)> {
        self.open.iter().enumerate().filter(|(place, job)| {
            !matches!(job.kind(), Kind::Write | Kind::Apply)
                || self.open[..*place].iter().all(|earlier| earlier.kind() != job.kind())
        })
    }
}

/// What one job writes.
#[derive(Debug, PartialEq)]
pub(crate) enum Part {
    Log(Log),
    Snapshot(Snapshot),
    /// The second file of the snapshot up to this index.
    IndexFile(u64),
}

/// The disk's word that a write of the log has ended. Writes end in order, and their reports need not.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Report {
    pub(crate) number: u64,
    pub(crate) log: Log,
}

/// A job that reads for a follower.
#[derive(Debug, PartialEq)]
pub(crate) struct Sending {
    pub(crate) peer: u64,
    pub(crate) term: u64,
    /// The entries that it holds.
    pub(crate) entries: Vec<Position>,
    /// The snapshot that it has opened. It has not read the commands yet.
    pub(crate) snapshot: Option<Snapshot>,
}
