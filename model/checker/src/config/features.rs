//! The pairwise coverage of Raft's features by the configurations, and the page `specs/features.md` that reports it.
//!
//! A bug often needs two features at once, such as a snapshot and a membership change, or a read and a leadership
//! transfer. A configuration can find such a bug only if it enables both.

use std::fmt::Write as _;

use itertools::Itertools;
use raft_core::{LeaderStability, Limits, NodeId};
use raft_trace::{ApplyMode, DiskMode};

use crate::cluster::budget::Members;
use crate::config::BoundedConfig;

macro_rules! features {
    ($($(#[$about:meta])+ $feature:ident $name:literal $is_in:expr;)+) => {
        /// A feature of Raft or of its environment that a configuration can enable.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Feature {
            $($(#[$about])+ $feature,)+
        }

        impl Feature {
            /// All features, in the order of the page.
            pub const ALL: [Feature; [$($name),+].len()] = [$(Feature::$feature),+];

            /// Returns the feature's name in `specs/features.md`.
            pub const fn name(self) -> &'static str {
                match self { $(Feature::$feature => $name,)+ }
            }

            /// Returns whether a configuration enables this feature.
            pub fn is_in(self, config: &BoundedConfig) -> bool {
                let is_in: fn(&BoundedConfig) -> bool = match self { $(Feature::$feature => $is_in,)+ };
                is_in(config)
            }
        }
    };
}

features! {
    /// More than one term.
    Elections "several terms" |it| it.bounds.max_term > 1;
    /// Client commands.
    Commands "commands" |it| it.bounds.proposals > 0;
    /// Crashes and restarts.
    Crashes "crashes" |it| it.bounds.crashes > 0;
    /// Snapshots that servers take.
    Snapshots "snapshots" |it| it.bounds.snapshots > 0;
    /// Linearizable reads.
    Reads "reads" |it| it.bounds.reads > 0;
    /// Leadership transfers.
    Transfers "transfers" |it| it.bounds.transfers > 0;
    /// Membership changes.
    Members "changes of members" |it| it.bounds.changes > 0;
    /// A learner becomes a voter.
    Promotion "a promotion" |it| changes(it).iter().any(|[from, to]| !from.learners.is_disjoint(&to.voters));
    /// A voter becomes a learner.
    Demotion "a demotion" |it| changes(it).iter().any(|[from, to]| !from.voters.is_disjoint(&to.learners));
    /// Writes that wait for the disk.
    QueuedDisk "a queued disk" |it| it.settings.disk == DiskMode::Queued;
    /// A state machine that lags behind.
    SeparateApply "a state machine that lags behind" |it| it.settings.apply == ApplyMode::Separate;
    /// Pre-vote.
    PreVote "pre-vote" |it| it.settings.stability.pre_vote;
    /// Check quorum.
    CheckQuorum "check quorum" |it| it.settings.stability.check_quorum;
    /// Four servers or more.
    FourServers "four or five servers" |it| it.settings.servers > 3;
}

/// Returns the changes that the bounds leave room for. A leader accepts only a learner as a new voter.
fn changes(BoundedConfig { settings, bounds, .. }: &BoundedConfig) -> Vec<[Members; 2]> {
    let founders = (1..=settings.servers - settings.spares).map(NodeId).collect();
    let (mut latest, mut all) =
        (vec![Members { voters: founders, ..Members::default() }], Vec::new());
    for _ in 0..bounds.changes {
        let is_accepted = |(from, to): &(&Members, &Members)| {
            to.voters.is_subset(&(&from.voters | &from.learners))
        };
        let steps = latest.iter().cartesian_product(&bounds.members).filter(is_accepted);
        all.extend(steps.map(|(from, to)| [from.clone(), to.clone()]));
        latest.clone_from(&bounds.members);
        latest.retain(|members| all.iter().any(|[_, to]| to == members));
    }
    all
}

/// Returns the pairs of features, each with the configurations that have both.
pub fn pairs(configs: &[BoundedConfig]) -> Vec<([Feature; 2], Vec<&BoundedConfig>)> {
    let pairs = Feature::ALL.into_iter().array_combinations();
    let with_both = |[one, other]: [Feature; 2]| {
        let have = configs.iter().filter(|config| one.is_in(config) && other.is_in(config));
        ([one, other], have.collect())
    };
    pairs.map(with_both).collect()
}

/// Returns whether a configuration has pre-vote, check quorum and batches, as a production node has.
fn is_like_production(config: &BoundedConfig) -> bool {
    config.settings.stability == LeaderStability::default()
        && config.settings.limits.batch >= Limits::default().batch
}

/// Returns the text of the page `specs/features.md`. `configs` must be sorted by tier, because the page names the first
/// configuration that covers each pair.
pub fn page(configs: &[BoundedConfig]) -> String {
    let mut page = PREFACE.to_owned();
    for ([one, other], mut have) in pairs(configs) {
        have.retain(|it| it.settings.servers > 1);
        have.sort_by_key(|it| (it.tier, !is_like_production(it), it.settings.servers < 3));
        let (tier, first) =
            have.first().map_or(("none", ""), |config| (config.tier.name(), config.name.as_str()));
        let more = match have.len() {
            0 | 1 => String::new(),
            more => format!(" and {} more", more - 1),
        };
        let _ = writeln!(page, "| {} | {} | {tier} | {first}{more} |", one.name(), other.name());
    }
    page
}

const PREFACE: &str = "\
# Features together

Generated by `BLESS=1 cargo test-crate raft-checker features`; do not edit. A bug often needs two features of Raft at once.
For every two of them, this page names the first tier in which they meet in a cluster of several servers, and one such
configuration, preferably with [production's settings](../docs/configurations.md#productions-settings). `raftcheck list` says
what each configuration claims.

| feature | together with | tier | configurations |
| --- | --- | --- | --- |
";
