//! Formats the scope of a successful check as one sentence, so that a verdict states its bounds.

use itertools::Itertools as _;
use raft_support::quantity::counted;
use raft_trace::DiskMode;
use raft_view::bounds::{self, Budget};
use raft_view::verdict::Network;

use crate::cluster::budget::Bounds;
use crate::config::BoundedConfig;

/// A kind of fault that a configuration can exclude. Every network loses, delays and reorders messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Fault {
    /// A server crashes.
    Crash,
    /// A crash loses writes that the server has issued.
    CrashDuringWrite,
    /// The network delivers a message twice.
    Duplicate,
}

impl Fault {
    /// Returns the kinds of fault that a configuration excludes. Without crashes, it does not name the special ones too.
    pub fn excluded_by(config: &BoundedConfig) -> Vec<Fault> {
        let BoundedConfig { settings, bounds, network, .. } = config;
        let all = [
            (bounds.crashes == 0, Fault::Crash),
            (bounds.crashes > 0 && settings.disk == DiskMode::Atomic, Fault::CrashDuringWrite),
            (*network == Network::Bounded && bounds.duplicates == 0, Fault::Duplicate),
        ];
        all.into_iter().filter_map(|(is_excluded, it)| is_excluded.then_some(it)).collect()
    }

    /// Returns its name in the plural.
    pub const fn plural(self) -> &'static str {
        match self {
            Fault::Crash => "crashes",
            Fault::CrashDuringWrite => "crashes during a write",
            Fault::Duplicate => "duplicated messages",
        }
    }

    /// Returns the words that say that it does not happen.
    pub const fn absence(self) -> &'static str {
        match self {
            Fault::Crash => "no crash",
            Fault::CrashDuringWrite => "no crash during a write",
            Fault::Duplicate => "no duplicated message",
        }
    }
}

/// Describes the scope of a configuration: the unbounded kinds of events, the bounds, and the faults that they exclude.
///
/// `any network, any number of snapshots; up to 2 terms and 1 client command; no crash`
pub fn claim(config: &BoundedConfig) -> String {
    let Bounds { in_flight, heartbeats, .. } = config.bounds;
    let network = match config.network {
        Network::Any => "any network".to_owned(),
        Network::Bounded => format!(
            "{} in flight, {}",
            counted(in_flight as u64, "message"),
            counted(heartbeats.into(), "heartbeat")
        ),
    };
    let included = bounds::claim(&network, config.bounds.max_term, &budgets(&config.bounds));
    let pending = config.bounds.pending_writes.map(|it| counted(it.into(), "pending write"));
    let included =
        pending.map_or(included.clone(), |it| format!("{included}; at most {it} at a server"));
    let excluded = Fault::excluded_by(config).into_iter().map(Fault::absence).join(", ");
    if excluded.is_empty() { included } else { format!("{included}; {excluded}") }
}

/// Returns the budgets for commands, reads, crashes, snapshots, leadership transfers and membership changes.
pub fn budgets(bounds: &Bounds) -> [(Budget, u8); 6] {
    [
        (Budget::Commands, bounds.proposals),
        (Budget::Reads, bounds.reads),
        (Budget::Crashes, bounds.crashes),
        (Budget::Snapshots, bounds.snapshots),
        (Budget::Transfers, bounds.transfers),
        (Budget::Changes, bounds.changes),
    ]
}
