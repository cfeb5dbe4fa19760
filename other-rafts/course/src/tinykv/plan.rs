//! The projects of TinyKV, and the hunts and searches that check them.

use std::fmt;

use raft_driver::{ANY, Bounds, Members, Recovery};
use raft_support::quantity::counted;

use super::program::{Setup, Written};

/// A project of the course that concerns the package `raft`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Project {
    Replication,
    Snapshots,
    Members,
}

impl Project {
    pub(super) const ALL: [Project; 3] =
        [Project::Replication, Project::Snapshots, Project::Members];

    pub(super) fn name(self) -> &'static str {
        match self {
            Project::Replication => "2A replication",
            Project::Snapshots => "2C snapshots",
            Project::Members => "3A members",
        }
    }

    /// Returns the observation that shows that the project is not implemented, or only partly.
    pub(super) fn missing(self, written: &Written) -> Option<&'static str> {
        match (self, written.transfers, written.members) {
            (Project::Replication, ..) if !written.node => Some(
                "NewRawNode returns no node, or its Ready is empty after Campaign. The check needs all of 2A.",
            ),
            _ if !written.node => Some("This project requires 2A."),
            (Project::Snapshots, ..) if !written.snapshots => {
                Some("A follower ignores MsgSnapshot.")
            }
            (Project::Members, false, false) => {
                Some("TransferLeader and ApplyConfChange have no effect.")
            }
            (Project::Members, false, _) => Some("TransferLeader has no effect."),
            (Project::Members, _, false) => Some("ApplyConfChange has no effect."),
            _ => None,
        }
    }
}

/// The scenario of a group of runs: what happens in addition to elections, commands and crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Theme {
    Plain,
    Compactions,
    /// The last server lacks entries that the others have compacted.
    Lagging,
    /// Like `Lagging`, and each heartbeat compacts the log if it can.
    ShortLogs,
    Transfers,
    Removals,
    Additions,
    /// All implemented features together.
    Mixed,
    /// Membership changes that are proposed before the previous change is applied.
    HastyChanges,
}

impl Theme {
    pub(super) fn project(self) -> Project {
        match self {
            Theme::Plain => Project::Replication,
            Theme::Compactions | Theme::Lagging | Theme::ShortLogs => Project::Snapshots,
            _ => Project::Members,
        }
    }

    /// Returns the driver's setup for this theme, or `None` if it needs a feature that is not implemented.
    pub(super) fn setup(self, written: &Written) -> Option<Setup> {
        let Written { node, snapshots, transfers, members, .. } = *written;
        let plain = Setup::default();
        // A new peer starts from a snapshot, so servers can be added only if snapshots are implemented.
        let founders = if snapshots { 3 } else { 0 };
        let (is_written, setup) = match self {
            Theme::Plain => (node, plain),
            Theme::Compactions => (snapshots, Setup { snapshots, ..plain }),
            Theme::Lagging => (snapshots, Setup { snapshots, lagging: true, ..plain }),
            Theme::ShortLogs => {
                (snapshots, Setup { snapshots, lagging: true, eager: true, ..plain })
            }
            Theme::Transfers => (transfers, Setup { transfers, ..plain }),
            Theme::Removals => (members, Setup { members, ..plain }),
            Theme::Additions => (members && snapshots, Setup { members, ..plain }),
            Theme::Mixed => (members, Setup { snapshots, transfers, members, founders, ..plain }),
            Theme::HastyChanges => (members, Setup { members, founders, hasty: true, ..plain }),
        };
        is_written.then_some(setup)
    }
}

/// The bounds of a search. Its network may lose, reorder and duplicate messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) theme: Theme,
    pub(super) servers: u64,
    terms: u64,
    commands: u8,
    crashes: bool,
}

impl Plan {
    /// Returns the coverage that this search gives once it finishes: its theme, and whether it includes plain
    /// replication of commands. A project gets `HOLDS` only if each of its searches has finished, or another with the
    /// same coverage has.
    pub(super) fn shows(self) -> (Theme, bool) {
        let theme = if self.theme == Theme::Lagging { Theme::Compactions } else { self.theme };
        (theme, theme == Theme::Plain && self.commands > 0)
    }

    pub(super) fn setup(self, of_theme: Setup) -> Setup {
        let founders = if self.theme == Theme::Additions { self.servers - 1 } else { 0 };
        Setup { founders, ..of_theme }
    }

    pub(super) fn bounds(self) -> Bounds {
        let voters = match self.theme {
            Theme::Removals => Some((1..self.servers).collect()),
            Theme::Additions => Some((1..=self.servers).collect()),
            _ => None,
        };
        Bounds {
            servers: self.servers,
            terms: self.terms,
            commands: self.commands,
            crashes: if self.crashes { ANY } else { 0 },
            snapshots: (self.theme == Theme::Compactions).into(),
            transfers: (self.theme == Theme::Transfers).into(),
            changes: voters.is_some().into(),
            members: Vec::from_iter(voters.map(|voters| Members { voters, learners: Vec::new() })),
            recovery: Recovery::None,
            ..Bounds::default()
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            (true, &*counted(self.servers, "server")),
            (self.theme == Theme::Additions, "1 of them new"),
            (self.theme == Theme::Lagging, "1 of them needs a snapshot"),
            (true, &counted(self.terms, "term")),
            (self.commands > 0, &counted(self.commands.into(), "command")),
            (self.theme == Theme::Compactions, "1 compaction"),
            (self.theme == Theme::Transfers, "1 transfer"),
            (self.theme == Theme::Removals, "1 removal"),
            (self.crashes, "crashes"),
        ];
        out.pad(&itertools::join(parts.iter().filter(|it| it.0).map(|it| it.1), ", "))
    }
}

#[derive(Clone, Copy)]
pub(super) enum Task {
    /// Random runs with these cluster sizes, and with an optional limit on the steps of each thread.
    Hunt(Theme, &'static [u64], Option<u64>),
    Search(Plan),
}

impl Task {
    pub(super) fn theme(self) -> Theme {
        match self {
            Task::Hunt(theme, ..) | Task::Search(Plan { theme, .. }) => theme,
        }
    }
}

/// Returns a first round of fuzzing. Its steps are limited, so that it stays short even under a long time limit.
const fn first_hunt(theme: Theme, servers: &'static [u64]) -> Task {
    Task::Hunt(theme, servers, Some(15_000))
}

const fn hunt(theme: Theme, servers: &'static [u64]) -> Task {
    Task::Hunt(theme, servers, None)
}

const fn search(theme: Theme, servers: u64, terms: u64, commands: u8) -> Task {
    Task::Search(Plan { theme, servers, terms, commands, crashes: false })
}

const fn with_crashes(theme: Theme, servers: u64, terms: u64, commands: u8) -> Task {
    Task::Search(Plan { theme, servers, terms, commands, crashes: true })
}

/// The tasks of a check in order, each with its maximum share of the time limit, in percent. The first random runs find
/// most bugs. The small searches that HOLDS requires come next. The larger searches do not finish for every solution.
pub(super) const TASKS: [(Task, u32); 23] = [
    (first_hunt(Theme::Plain, &[3]), 6),
    (with_crashes(Theme::Plain, 3, 1, 0), 10),
    (first_hunt(Theme::ShortLogs, &[3]), 6),
    (first_hunt(Theme::Plain, &[5, 3]), 6),
    (first_hunt(Theme::Transfers, &[3]), 2),
    (first_hunt(Theme::Mixed, &[3, 4, 5]), 6),
    (with_crashes(Theme::Plain, 2, 1, 1), 10),
    (search(Theme::Lagging, 3, 1, 0), 35),
    (search(Theme::Removals, 2, 1, 0), 10),
    (search(Theme::Additions, 2, 1, 0), 10),
    (search(Theme::Transfers, 2, 2, 0), 10),
    (hunt(Theme::Plain, &[2, 3, 4, 5]), 8),
    (hunt(Theme::ShortLogs, &[3, 5]), 10),
    (hunt(Theme::Mixed, &[3, 4, 5]), 8),
    (hunt(Theme::HastyChanges, &[3, 4]), 4),
    (search(Theme::Plain, 3, 1, 1), 6),
    (search(Theme::Plain, 3, 2, 0), 10),
    (search(Theme::Additions, 3, 1, 0), 4),
    (search(Theme::Removals, 3, 1, 0), 6),
    (search(Theme::Transfers, 3, 2, 0), 8),
    (search(Theme::Compactions, 3, 1, 1), 10),
    (hunt(Theme::Compactions, &[3, 5]), 8),
    (hunt(Theme::Plain, &[3, 5]), 100),
];
