//! Work in the background. A job ends at once, unless its kind is held.

use std::collections::BTreeSet;
use std::fmt;

use clap::ValueEnum;

use crate::durability::Report;
use crate::log::Snapshot;
use crate::node::Node;
use crate::sending::Sending;
use crate::storage::Part;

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
    fn kind(&self) -> Kind {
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
    held: BTreeSet<Kind>,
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

impl Node {
    pub(crate) fn begin(&mut self, job: Job) {
        let Jobs { held, open } = &mut self.jobs;
        // During a release, a new job must not overtake those of its kind.
        if held.contains(&job.kind()) || open.iter().any(|it| it.kind() == job.kind()) {
            open.push(job);
        } else {
            self.end(job);
        }
    }

    pub(crate) fn finish(&mut self, name: &str) {
        let named = self.jobs.next().find(|(_, job)| job.to_string() == name);
        if let Some((place, _)) = named {
            self.end_late(place);
        }
    }

    pub(crate) fn release(&mut self) {
        self.jobs.held.clear();
        while !self.jobs.open.is_empty() {
            self.end_late(0);
        }
    }

    fn end_late(&mut self, place: usize) {
        let job = self.jobs.open.remove(place);
        self.end(job);
        self.use_what_is_stored();
    }

    fn end(&mut self, job: Job) {
        match job {
            Job::Write(part) => self.end_write(part),
            Job::Report(report) => self.end_report(report),
            Job::ReadReports => self.read_reports(),
            Job::Evict(index) => self.evict(index),
            Job::Apply(index) => self.end_apply(index),
            Job::Save(snapshot) => self.end_save(snapshot),
            Job::Load { leader, term, snapshot } => self.end_load(leader, term, snapshot),
            Job::Send(sending) => self.end_sending(sending),
        }
    }
}
