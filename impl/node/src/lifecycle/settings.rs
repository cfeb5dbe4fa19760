//! The part of a server's configuration that the lifecycle depends on.

use std::collections::BTreeSet;

/// The configuration of one server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// Where the other servers reach it.
    pub address: String,
    /// The addresses at which it looks for its cluster. Empty with fixed ids.
    pub seeds: BTreeSet<String>,
    /// How its cluster is created.
    pub mode: Mode,
    /// The guards that are switched off. Empty in production.
    pub without: BTreeSet<Guard>,
}

/// How a cluster is created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Mode {
    /// The configuration lists the initial members with their ids.
    #[default]
    FixedIds,
    /// The seeds bootstrap a cluster as soon as all of them are empty.
    Automatic,
    /// Empty seeds bootstrap a cluster only when an operator requests it.
    OnRequest,
}

impl Mode {
    /// Returns the mode of a server that has moved damaged data aside this often. That data proves that a cluster exists.
    pub fn after_healings(self, healings: usize) -> Mode {
        if self == Mode::Automatic && healings > 0 { Mode::OnRequest } else { self }
    }
}

/// A decision that the model checker can switch off, to show which property depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Guard {
    /// A bootstrap needs two rounds with equal answers.
    TwoRounds,
    /// [`Mode::OnRequest`] waits for the request.
    BootstrapRequest,
    /// A server with data keeps asking its seeds and the other members.
    KeepAsking,
    /// In [`Mode::Automatic`], only a seed is restored or recovered.
    SeedsOnly,
    /// A restored or recovered server does not lead beside another cluster.
    RivalCheck,
    /// A member of a cluster that was recovered elsewhere is fenced.
    Superseded,
    /// A directory at a new address looks for its original.
    CopyCheck,
    /// A voter removes nobody.
    VotersRemoveNobody,
    /// Dead learners are removed before their successor is added.
    LearnersFirst,
    /// Damaged data is moved aside only beside a live quorum.
    HealingQuorum,
}

impl Settings {
    pub(super) fn has(&self, guard: Guard) -> bool {
        !self.without.contains(&guard)
    }

    pub(super) fn uses_discovery(&self) -> bool {
        self.mode != Mode::FixedIds
    }
}
