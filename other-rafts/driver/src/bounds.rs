//! The bounds of a search.

use itertools::Itertools as _;
pub use raft_view::bounds::ANY;
use raft_view::bounds::number_or_any;
use serde::{Deserialize, Serialize};

/// The maximum bound on terms, commands, reads and membership changes. No search finishes with so many.
const MAX_BOUND: u64 = 20;

/// The most sets of members. Five servers have fewer different ones.
const MAX_MEMBERS: u64 = 256;

/// How much may happen in the explored runs. Messages and heartbeats have no bound.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Bounds {
    /// The number of servers, 1 to 5.
    pub servers: u64,
    /// The number of terms after the one in which the servers start.
    pub terms: u64,
    /// How many commands clients propose. They are `a`, `b`, and so on.
    #[serde(deserialize_with = "number_or_any::number")]
    pub commands: u8,
    /// How many processes end and start again, or [`ANY`].
    #[serde(with = "number_or_any")]
    pub crashes: u8,
    /// How many snapshots servers take by themselves, or [`ANY`].
    #[serde(with = "number_or_any")]
    pub snapshots: u8,
    /// How many reads clients begin.
    #[serde(deserialize_with = "number_or_any::number")]
    pub reads: u8,
    /// How often an operator asks a leader to transfer leadership, or [`ANY`].
    #[serde(with = "number_or_any")]
    pub transfers: u8,
    /// How often an operator asks a leader to replace the members of the cluster.
    #[serde(deserialize_with = "number_or_any::number")]
    pub changes: u8,
    /// The members for which the operator asks.
    pub members: Vec<Members>,
    /// Whether leaders check that they hear a majority, and followers notice that their leader is silent.
    pub check_quorum: bool,
    /// Whether calls that wait for an answer can get an error.
    pub failing_calls: bool,
    /// The states from which the cluster has to recover, and transfers have to end.
    pub recovery: Recovery,
}

/// The members of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Members {
    /// The servers that vote.
    pub voters: Vec<u64>,
    /// The servers that only receive the log.
    pub learners: Vec<u64>,
}

impl Members {
    /// Returns them as `--members` takes them: `1,2+3`.
    pub(crate) fn in_notation(&self) -> String {
        let plus = if self.learners.is_empty() { "" } else { "+" };
        format!("{}{plus}{}", self.voters.iter().join(","), self.learners.iter().join(","))
    }
}

/// The states from which a recovery is tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Recovery {
    /// None.
    None,
    /// Some dozen, from all over the search.
    Sample,
    /// Every state.
    All,
}

impl Default for Bounds {
    /// Three servers, two terms, a command, any number of crashes, and a recovery from every state.
    fn default() -> Bounds {
        Bounds {
            servers: 3,
            terms: 2,
            commands: 1,
            crashes: ANY,
            snapshots: 0,
            reads: 0,
            transfers: 0,
            changes: 0,
            members: Vec::new(),
            check_quorum: false,
            failing_calls: true,
            recovery: Recovery::All,
        }
    }
}

impl Bounds {
    /// Checks whether a search is possible with these bounds.
    ///
    /// # Errors
    ///
    /// A sentence about the first bound that is not possible.
    pub fn validate(&self) -> Result<(), String> {
        let ranges = [
            ("servers", self.servers, 1, raft_explore::MAX_SERVERS as u64),
            ("terms", self.terms, 1, MAX_BOUND),
            ("commands", self.commands.into(), 0, MAX_BOUND),
            ("reads", self.reads.into(), 0, MAX_BOUND),
            ("changes", self.changes.into(), 0, MAX_BOUND),
            ("the number of member sets", self.members.len() as u64, 0, MAX_MEMBERS),
        ];
        for (name, bound, least, most) in ranges {
            if !(least..=most).contains(&bound) {
                return Err(format!("{name} is {bound}, but must be from {least} to {most}"));
            }
        }
        if (self.changes == 0) != self.members.is_empty() {
            return Err(
                "`changes` (the number of membership changes) and `members` (their targets) must be set together"
                    .to_owned(),
            );
        }
        for Members { voters, learners } in &self.members {
            let all = || voters.iter().chain(learners);
            if voters.is_empty()
                || !all().all_unique()
                || all().any(|id| !(1..=self.servers).contains(id))
            {
                return Err(format!(
                    "each set in `members` needs a voter, and may name each of the servers 1 to {} at most once",
                    self.servers
                ));
            }
        }
        Ok(())
    }
}
