//! The reasons why a majority does not recover, each with its text.

use std::fmt;

use itertools::Itertools as _;

/// The most election timeouts of one server in a row.
pub(crate) const MAX_TIMEOUTS: usize = 4;

/// The state in which a fair schedule leaves servers that do not recover. Servers are known by their numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stall {
    /// No leader is elected and stays.
    NoLeader,
    /// The leader commits, but stays in a joint configuration.
    JointConfiguration {
        /// The leader.
        leader: u64,
        /// Its term.
        term: u64,
    },
    /// A server that is no member any more still leads.
    RemovedLeader {
        /// The leader.
        leader: u64,
    },
    /// The leader does not take a new command into its log.
    NoCommand {
        /// The leader.
        leader: u64,
        /// Its term.
        term: u64,
    },
    /// The leader has taken a new command, and not all members apply it.
    NoProgress {
        /// The leader.
        leader: u64,
        /// Its term.
        term: u64,
        /// The members that are up and do not apply it.
        lacking: Vec<u64>,
    },
    /// The servers recover, but heartbeats alone did not bring the leader's last entry to all members.
    OnlyByCommand {
        /// The leader.
        leader: u64,
        /// The index of that entry, which is of the leader's term.
        index: u64,
        /// The members that are up, and did not commit and apply it.
        lacking: Vec<u64>,
    },
    /// The servers recover if their timers are fired by hand, and not in time by themselves.
    TooLate {
        /// The number of election timeouts that have passed.
        timeouts: u64,
    },
}

impl Stall {
    /// Returns the words that follow `can-recover: ` in the name of a finding, and so in files of known findings.
    pub const fn name(&self) -> &'static str {
        match self {
            Stall::NoLeader => "no leader",
            Stall::JointConfiguration { .. } => "joint configuration",
            Stall::RemovedLeader { .. } => "removed leader",
            Stall::NoCommand { .. } => "no command",
            Stall::NoProgress { .. } => "no progress",
            Stall::OnlyByCommand { .. } => "only by a command",
            Stall::TooLate { .. } => "too late",
        }
    }
}

impl fmt::Display for Stall {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stall::NoLeader => write!(
                out,
                "No stable leader is elected, even with up to {MAX_TIMEOUTS} consecutive timeouts per server."
            ),
            Stall::JointConfiguration { leader, term } => {
                write!(
                    out,
                    "n{leader} leads term {term}, but never leaves the joint configuration."
                )
            }
            Stall::RemovedLeader { leader } => write!(
                out,
                "n{leader} is removed but remains leader. It commits nothing, and prevents a new election."
            ),
            Stall::NoCommand { leader, term } => {
                write!(out, "n{leader} leads term {term}, but accepts no command.")
            }
            Stall::NoProgress { leader, term, lacking } => write!(
                out,
                "n{leader} leads term {term}, but its new command is never applied by {}.",
                names(lacking)
            ),
            Stall::OnlyByCommand { leader, index, lacking } => write!(
                out,
                "n{leader} leads, but its entry at index {index} is not committed and applied by {} until a \
                 client proposes another command.",
                names(lacking)
            ),
            Stall::TooLate { timeouts } => write!(
                out,
                "With their own timers, the servers do not apply a new command within {timeouts} \
                 election timeouts. They do if the checker fires the timers directly."
            ),
        }
    }
}

fn names(servers: &[u64]) -> String {
    servers.iter().map(|server| format!("n{server}")).join(" and ")
}
