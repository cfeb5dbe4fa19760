//! The checks of every run.

use std::path::PathBuf;
use std::time::Instant;

use raft_linearizability::{KvModel, Limit, check};
use raft_logs::validate::{Options, ValidationReport, validate};

use super::clients::Load;
use super::cluster::Cluster;

/// The least numbers of events in a meaningful run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Floor {
    /// Calls that were answered.
    pub(crate) answered: u64,
    /// Elections that were won.
    pub(crate) elections: u64,
    /// Processes that were killed.
    pub(crate) kills: u64,
    /// Connections that a link has reset.
    pub(crate) resets: u64,
}

/// Heals everything, waits until all servers have applied all entries, stops them, and checks the
/// history of the clients and the logs of the servers.
pub(crate) fn judge(cluster: &mut Cluster, load: Load, floor: Floor) -> ValidationReport {
    cluster.heal();
    load.wait_for(cluster, floor.answered.saturating_sub(load.answered()).max(50));
    let answered = load.answered();
    let history = load.finish();
    cluster.wait_until_even();
    for id in cluster.ids() {
        cluster.terminate(id);
    }
    for id in cluster.all_ids() {
        let said = std::fs::read_to_string(cluster.file(id, "stderr")).unwrap_or_default();
        assert!(!said.contains("panicked"), "n{id} panicked:\n{said}");
        assert!(!said.contains("cannot write the trace log"), "n{id}:\n{said}");
    }
    let began = Instant::now();
    let verdict = check::<KvModel>(&history, Limit::default());
    println!("{verdict} Checked in {:.1?}.", began.elapsed());
    assert!(verdict.is_linearizable(), "{verdict}");

    let report = explained(&trace_logs(cluster));
    let happened = Floor {
        answered,
        elections: report.elections,
        kills: cluster.kills(),
        resets: cluster.resets(),
    };
    println!("{happened:?}");
    assert!(happened.elections >= floor.elections, "{happened:?}");
    assert!(happened.kills >= floor.kills, "{happened:?}");
    assert!(happened.resets >= floor.resets, "{happened:?}");
    let incarnations: u64 = report.servers.iter().map(|server| server.incarnations).sum();
    // A server that is killed before it has read its disk begins no incarnation.
    let starts = cluster.kills() + cluster.stops();
    assert!(incarnations <= starts, "{incarnations} incarnations of {starts} processes");
    report
}

/// Returns the paths of the trace logs of all servers that have run.
pub(crate) fn trace_logs(cluster: &Cluster) -> Vec<PathBuf> {
    cluster.all_ids().map(|id| cluster.file(id, "jsonl")).filter(|log| log.exists()).collect()
}

/// Validates the logs, which must be a behaviour of the model.
fn explained(logs: &[PathBuf]) -> ValidationReport {
    let began = Instant::now();
    let report = validate(logs, Options::default(), &mut |_| {});
    let report = report.unwrap_or_else(|error| panic!("{error}"));
    let sizes = logs.iter().map(|log| std::fs::metadata(log).map_or(0, |file| file.len()));
    let (bytes, time) = (sizes.sum::<u64>(), began.elapsed());
    println!("{} steps, {} KiB of logs, explained in {time:.1?}.", report.steps(), bytes >> 10);
    assert!(report.is_explained(), "the model does not do this:\n{}", report.explain());
    report
}
