//! The features that a driver supports beyond elections and replication.

use std::collections::BTreeSet;

use raft_driver::{About, HostInput, Input, Offers};
use serde::Serialize;

use crate::cluster::conventions::Conventions;
use crate::fuzz_target::Topology;
use crate::script::{Script, Trigger};

/// An optional feature of a Raft or of its driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Feature {
    /// A new leader appends a no-op entry.
    BlankEntries,
    /// The driver counts writes, so a server can crash between them.
    CountedWrites,
    /// Servers use RPCs: each request waits for its response.
    Calls,
    /// Servers take snapshots.
    Snapshots,
    /// Leaders answer reads.
    Reads,
    /// A server can be removed.
    Members,
    /// A voter can become a learner.
    Learners,
    /// Leadership can be transferred.
    Transfers,
    /// A leader steps down if it does not hear from a majority.
    CheckQuorum,
    /// A follower notices that its leader has been silent for an election timeout, and may then vote for another server.
    LeaderSilent,
    /// Writes and other background jobs can finish late.
    Jobs,
    /// Writes and other operations can fail.
    Errors,
    /// A server can start outside the cluster, and be added.
    Joining,
    /// Clients are told the outcomes of their commands.
    Outcomes,
    /// A retried command is applied only once.
    Retries,
    /// Non-leaders also accept client requests.
    AnyServer,
    /// Servers have virtual clocks.
    Clock,
    /// Reads rely on a leader lease.
    Leases,
    /// Servers run their own threads, so a replay may diverge.
    Threads,
}

impl Feature {
    /// Returns the name that reports use for this feature.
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

    /// Returns the features that the driver declares in its handshake.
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

/// An input or response field that not every driver supports: its name in the protocol, and the feature it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Optional(pub(crate) &'static str, pub(crate) Feature);

impl Optional {
    /// This and the next three are response fields. Each shows that the driver really uses a feature from its handshake.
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MemberRole {
    Leader,
    Follower,
    Learner,
}

impl MemberRole {
    pub(crate) fn name(self) -> &'static str {
        match self {
            MemberRole::Leader => "leader",
            MemberRole::Follower => "follower",
            MemberRole::Learner => "learner",
        }
    }
}

/// The features and cluster sizes that this driver supports, as found by calibration (trial runs before fuzzing).
#[derive(Clone, Debug, Default)]
pub(crate) struct Capabilities {
    pub(crate) about: About,
    pub(crate) offers: Offers,
    pub(crate) conventions: Conventions,
    /// The cluster sizes that work without faults.
    pub(crate) sizes: Vec<u64>,
    /// The topologies for membership changes: some of their servers start outside the cluster.
    pub(crate) growing: Vec<Topology>,
    pub(crate) features: Vec<Feature>,
    /// The roles in which a server served or refused a read. A driver may ignore reads in the other roles.
    pub(crate) readers: Vec<MemberRole>,
    /// The optional inputs that the driver accepted.
    pub(crate) taken: BTreeSet<Optional>,
    /// The optional inputs that made the driver fail at once.
    pub(crate) refused: Vec<Optional>,
    /// The runs without faults in which a server halted or stalled.
    pub(crate) failures: Vec<Script>,
    /// The sizes and inputs that make the driver fail.
    pub(crate) skipped: Vec<raft_view::checklist::Case>,
    /// Remarks on features that cannot be tested, for the report.
    pub(crate) notes: Vec<String>,
}

impl Capabilities {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    pub(crate) fn topologies(&self) -> impl Iterator<Item = Topology> {
        self.sizes.iter().copied().map(Topology::all_members).chain(self.growing.iter().copied())
    }

    /// Returns whether the driver has the job kind or the virtual clock that a script's step needs.
    pub(crate) fn offers(&self, trigger: &Trigger) -> bool {
        match trigger {
            Trigger::Host(HostInput::Hold { kind }) => self.offers.jobs.contains(kind),
            Trigger::Host(HostInput::Wait { .. }) => self.offers.clock.is_some(),
            _ => true,
        }
    }

    /// Returns whether the driver accepts an input without failing. The driver may still ignore the input.
    pub(crate) fn takes(&self, input: &Input) -> bool {
        Optional::of(input).is_none_or(|it| !self.refused.contains(&it))
    }
}

/// The features that a run may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FeatureSet {
    pub(crate) snapshots: bool,
    pub(crate) members: bool,
    /// Whether timers fire only through virtual time. Otherwise the generator fires them directly.
    pub(crate) is_timed: bool,
}
