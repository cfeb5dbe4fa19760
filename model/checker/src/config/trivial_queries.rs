//! Detects settings that can make a query hold trivially, because they keep constant a part of the state that the query
//! reads. For example, a query about crashed servers tests nothing if the bounds allow no crash.

use raft_core::{Index, Log, Payload};
use raft_trace::{ApplyMode, DiskMode, Settings};

use crate::cluster::Cluster;
use crate::cluster::server::Server;
use crate::config::BoundedConfig;
use crate::query::footprint::{Aspect, Footprint};

/// A part of the state that the configuration keeps constant, and the setting that lets it vary.
pub(crate) struct Fixed {
    pub(crate) what: &'static str,
    /// The setting that changes it, as in a file.
    pub(crate) key: &'static str,
}

/// Returns the parts of the state that a query reads and that the configuration keeps constant. `start` is the cluster
/// before the script runs.
pub(crate) fn fixed_by_settings(
    query: &Footprint,
    config: &BoundedConfig,
    start: &Cluster,
) -> Vec<Fixed> {
    let (Settings { disk, apply, stability, .. }, bounds) = (&config.settings, &config.bounds);
    let logs = || start.servers.iter().map(Server::log);
    let mut all = Vec::new();
    let mut add = |aspects: &[Aspect], is_fixed: bool, [what, key]: [&'static str; 2]| {
        let is_read = aspects.iter().any(|it| query.sees(*it));
        all.extend((is_read && is_fixed).then_some(Fixed { what, key }));
    };
    add(
        &[Aspect::Applying, Aspect::Storing],
        *apply == ApplyMode::AtOnce,
        ["applying entries and storing snapshots take no time", "apply = \"separate\""],
    );
    add(
        &[Aspect::Disks],
        *disk == DiskMode::Atomic,
        ["every write is durable at once", "disk = \"queued\""],
    );
    add(
        &[Aspect::Crashes],
        bounds.crashes == 0 && start.nodes().count() == start.servers.len(),
        ["no server is ever down", "crashes = 1"],
    );
    add(
        &[Aspect::Snapshots, Aspect::Storing],
        bounds.snapshots == 0 && logs().all(|it| it.base().index == Index::ZERO),
        ["there is no snapshot", "snapshots = 1"],
    );
    add(&[Aspect::Reads], bounds.reads == 0, ["no client reads", "reads = 1"]);
    add(
        &[Aspect::Commands],
        bounds.proposals == 0
            && logs().flat_map(Log::entries).all(|it| it.payload == Payload::Noop),
        ["there is no command", "commands = 1"],
    );
    add(
        &[Aspect::PreVotes],
        !stability.pre_vote,
        ["no server is a pre-candidate", "pre_vote = true"],
    );
    add(&[Aspect::Memberships], bounds.changes == 0, ["the membership never changes", "`members`"]);
    all
}
