//! What a driver offers beyond elections and replication.

use std::collections::BTreeSet;

use raft_driver::{About, Input};
use serde::Serialize;

use crate::cluster::Conventions;

/// Something that not every Raft, or not every driver, has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Feature {
    /// A new leader appends an entry by itself.
    BlankEntries,
    /// The driver counts writes, so a server can crash between them.
    CountedWrites,
    /// Servers wait for the answers to their requests.
    Calls,
    /// Servers take snapshots.
    Snapshots,
    /// Leaders answer reads.
    Reads,
    /// A server can be removed.
    Members,
    /// A voter can become a learner.
    Learners,
    /// Leaders hand over.
    Transfers,
    /// A leader that hears no majority steps down.
    CheckQuorum,
    /// A follower notices that its leader is silent.
    LeaderSilent,
}

impl Feature {
    /// Returns its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Feature::BlankEntries => "blank entries",
            Feature::CountedWrites => "crashes between writes",
            Feature::Calls => "calls",
            Feature::Snapshots => "snapshots",
            Feature::Reads => "reads",
            Feature::Members => "changes of the members",
            Feature::Learners => "learners",
            Feature::Transfers => "transfers",
            Feature::CheckQuorum => "check quorum",
            Feature::LeaderSilent => "silent leaders",
        }
    }
}

/// An input that not every driver knows: its name in the protocol, and its feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Optional(pub(crate) &'static str, pub(crate) Feature);

impl Optional {
    pub(crate) fn of(input: &Input) -> Option<Optional> {
        Some(match input {
            Input::Snapshot => Optional("snapshot", Feature::Snapshots),
            Input::Read { .. } => Optional("read", Feature::Reads),
            Input::ChangeMembers { learners, .. } if learners.is_empty() => {
                Optional("change_members", Feature::Members)
            }
            Input::ChangeMembers { .. } => {
                Optional("change_members with learners", Feature::Learners)
            }
            Input::Transfer { .. } => Optional("transfer", Feature::Transfers),
            Input::EndTransfer => Optional("end_transfer", Feature::Transfers),
            Input::CheckQuorum => Optional("check_quorum", Feature::CheckQuorum),
            Input::LeaderSilent => Optional("leader_silent", Feature::LeaderSilent),
            _ => return None,
        })
    }
}

/// What a calm cluster has shown of a driver.
#[derive(Clone, Debug, Default)]
pub(crate) struct Capabilities {
    pub(crate) about: About,
    pub(crate) conventions: Conventions,
    /// The numbers of servers with which a calm cluster works.
    pub(crate) sizes: Vec<u64>,
    pub(crate) features: Vec<Feature>,
    /// The optional inputs that it has taken.
    pub(crate) taken: BTreeSet<Optional>,
    /// The inputs that the driver does not know: it fails at the first one.
    pub(crate) refused: Vec<Optional>,
    /// What was left out for a reason, in sentences.
    pub(crate) notes: Vec<String>,
}

impl Capabilities {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Returns whether an input may be given. It need not have an effect.
    pub(crate) fn takes(&self, input: &Input) -> bool {
        Optional::of(input).is_none_or(|it| !self.refused.contains(&it))
    }
}
