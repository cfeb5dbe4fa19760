//! What a driver offers beyond elections and replication.

use std::collections::BTreeSet;

use raft_driver::{About, HostInput, Input, Offers};
use serde::Serialize;

use crate::cluster::conventions::Conventions;
use crate::script::Trigger;
use crate::target::path::Roster;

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
    /// Writes and other work can end late.
    Jobs,
    /// Writes and other operations can fail.
    Errors,
    /// A server can start outside the cluster, and be added.
    Joining,
    /// Clients are told what became of their commands.
    Outcomes,
    /// A retry counts once.
    Retries,
    /// Servers that do not lead take requests too.
    AnyServer,
    /// Servers have virtual clocks.
    Clock,
    /// Reads rest on a lease.
    Leases,
    /// Servers have threads of their own.
    Threads,
}

impl Feature {
    /// Returns its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Feature::BlankEntries => "no-op entries",
            Feature::CountedWrites => "crashes between writes",
            Feature::Calls => "calls",
            Feature::Snapshots => "snapshots",
            Feature::Reads => "reads",
            Feature::Members => "membership changes",
            Feature::Learners => "learners",
            Feature::Transfers => "transfers",
            Feature::CheckQuorum => "check quorum",
            Feature::LeaderSilent => "silent leaders",
            Feature::Jobs => "delayed jobs",
            Feature::Errors => "errors",
            Feature::Joining => "joining",
            Feature::Outcomes => "outcomes",
            Feature::Retries => "retries",
            Feature::AnyServer => "requests at any server",
            Feature::Clock => "time",
            Feature::Leases => "leases",
            Feature::Threads => "real threads",
        }
    }

    /// Returns the features that a greeting offers.
    pub(crate) fn offered(offers: &Offers) -> impl Iterator<Item = Feature> + use<> {
        let all = [
            (Feature::Jobs, !offers.jobs.is_empty()),
            (Feature::Errors, offers.errors),
            (Feature::Joining, offers.joining),
            (Feature::Outcomes, offers.outcomes),
            (Feature::Retries, offers.retries),
            (Feature::AnyServer, offers.any_server),
            (Feature::Clock, offers.clock.is_some()),
            (Feature::Leases, offers.clock.is_some_and(|it| it.drift.is_some())),
            (Feature::Threads, offers.threads),
        ];
        all.into_iter().filter_map(|(feature, is_offered)| is_offered.then_some(feature))
    }
}

/// An input that not every driver knows: its name in the protocol, and its feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Optional(pub(crate) &'static str, pub(crate) Feature);

impl Optional {
    /// The offers of a greeting that may come to nothing, each with the field of an answer that shows otherwise.
    pub(crate) const JOBS: Optional = Optional("jobs", Feature::Jobs);
    pub(crate) const FALLIBLE: Optional = Optional("fallible", Feature::Errors);
    pub(crate) const DONE: Optional = Optional("done", Feature::Outcomes);
    pub(crate) const TIMER: Optional = Optional("timer", Feature::Clock);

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

/// What a member is in a cluster that has a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seat {
    Leader,
    Follower,
    Learner,
}

impl Seat {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Seat::Leader => "leader",
            Seat::Follower => "follower",
            Seat::Learner => "learner",
        }
    }
}

/// What a calm cluster has shown of a driver.
#[derive(Clone, Debug, Default)]
pub(crate) struct Capabilities {
    pub(crate) about: About,
    pub(crate) offers: Offers,
    pub(crate) conventions: Conventions,
    /// The numbers of servers with which a calm cluster works.
    pub(crate) sizes: Vec<u64>,
    /// The clusters with joiners that are worth a hunt.
    pub(crate) growing: Vec<Roster>,
    pub(crate) features: Vec<Feature>,
    /// The seats at which a read has ended. A driver may ignore reads at the others.
    pub(crate) readers: Vec<Seat>,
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

    /// Returns the rosters of all clusters of a hunt.
    pub(crate) fn rosters(&self) -> impl Iterator<Item = Roster> {
        self.sizes.iter().copied().map(Roster::of_founders).chain(self.growing.iter().copied())
    }

    /// Returns whether the driver offers what a step of a script needs of its host.
    pub(crate) fn offers(&self, trigger: &Trigger) -> bool {
        match trigger {
            Trigger::Host(HostInput::Hold { kind }) => self.offers.jobs.contains(kind),
            Trigger::Host(HostInput::Wait { .. }) => self.offers.clock.is_some(),
            _ => true,
        }
    }

    /// Returns whether an input may be given. It need not have an effect.
    pub(crate) fn takes(&self, input: &Input) -> bool {
        Optional::of(input).is_none_or(|it| !self.refused.contains(&it))
    }
}

/// The features of the runs that go on from each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Theme {
    pub(crate) snapshots: bool,
    pub(crate) members: bool,
    /// Whether timers fire only because time passes.
    pub(crate) is_timed: bool,
}
