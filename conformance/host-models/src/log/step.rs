//! What a server does with its files, and what a disk does to them.

use std::fmt;

/// One call of the store or of startup. It consists of several operations of the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Call {
    /// Creates the data if there is none. A server that runs is killed first.
    Start,
    /// A vote in a new term, and an entry, in a record of one sector.
    Vote,
    /// An entry whose record has two sectors. The second is the same each time.
    Append,
    /// One transaction of two writes, of which the second replaces the entry of the first.
    Overwrite,
    /// Stores a snapshot, compacts the log up to there, and deletes the former snapshot.
    Compact,
    /// The same with a leader's snapshot, which is beyond the log.
    Install,
    /// One step of an idle log towards its other file.
    Idle,
    /// The periodic sync of the file `acknowledged`.
    Sync,
    Scrub,
    Stop,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Damage {
    Flip(String, usize),
    /// An offset and a length.
    Zero(String, usize, usize),
    Cut(String, usize),
    Remove(String),
    EmptyLog,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Call(Call),
    /// The disk operation with this number fails. A failed sync leaves data that can be read and is never written.
    Failing(Call, usize),
    Damage(Damage),
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Call::Start => "Start a new process",
            Call::Vote => "Write a vote and an entry",
            Call::Append => "Write an entry of two sectors",
            Call::Overwrite => "Write an entry and replace it",
            Call::Compact => "Take a snapshot and compact",
            Call::Install => "Install a snapshot",
            Call::Idle => "Reclaim space",
            Call::Sync => "Sync `acknowledged`",
            Call::Scrub => "Scrub",
            Call::Stop => "Stop cleanly",
        })
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Call(call) => write!(f, "{call}."),
            Step::Failing(call, number) => {
                write!(f, "{call}; disk operation {} fails.", number + 1)
            }
            Step::Damage(Damage::Flip(file, at)) => {
                write!(f, "A bit flips at byte {at} of {file}.")
            }
            Step::Damage(Damage::Zero(file, at, length)) => {
                write!(f, "{length} bytes of {file} from {at} on become zeros.")
            }
            Step::Damage(Damage::Cut(file, at)) => write!(f, "{file} is cut to {at} bytes."),
            Step::Damage(Damage::Remove(file)) => write!(f, "{file} disappears."),
            Step::Damage(Damage::EmptyLog) => write!(f, "All three files of the log become empty."),
        }
    }
}
