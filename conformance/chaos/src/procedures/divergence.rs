//! A server whose state differs from the others', with valid checksums.

use std::{fs, io};

use raft_kv::api::AlarmKind;
use raft_linearizability::Operation;
use rand::RngExt as _;

use super::damage::check_small_files;
use super::disasters::{common_index, recover_from, strike};
use super::membership::replace_disk_of;
use crate::cluster::Cluster;
use crate::feature::Feature;
use crate::protocol::{CANARY_KEY, DIVERGED_VALUE, Reply, Request, Task};
use crate::raftd;
use crate::server::Server;
use crate::violation::{Checked, require};
use crate::workload::text;

/// The number of polls after which the operator stops waiting for a dispute to be settled.
const DISPUTE_POLLS: u32 = 40;

pub(super) fn diverge(cluster: &mut Cluster) -> Checked<bool> {
    cluster.await_equal_states()?;
    let (common, right) = (common_index(cluster)?, cluster.leader()?.0);
    let at = cluster.any_voter_except(&[right]);
    cluster.expecting(
        &[AlarmKind::Differs, AlarmKind::Disputed, AlarmKind::OrderDiffers],
        |cluster| {
            corrupt(cluster, at)?;
            match await_verdict(cluster, at)? {
                Verdict::Differs => {}
                Verdict::Equal => return Ok(false),
                Verdict::Disputed => {
                    return recover_from(cluster, right, common, true).map(|_| true);
                }
            }
            check_unserved(cluster, at)?;
            // A snapshot takes an in-memory state through the restart.
            let _ = cluster.servers[at].ask(&Request::Snapshot);
            cluster.stop(at)?;
            if cluster.has(Feature::Damage) {
                check_small_files(cluster, at)?;
            }
            cluster.start(at)?;
            check_unserved(cluster, at)?;
            if cluster.has(Feature::Recover) || cluster.random.random_ratio(1, 4) {
                // If this server may be recovered, the new cluster's state has to be right.
                strike(cluster)?;
                let is_refused = cluster.servers[at].run(&Task::Recover)?.is_err();
                recover_from(cluster, if is_refused { right } else { at }, common, true)?;
            } else {
                replace_disk_of(cluster, at)?;
            }
            Ok(true)
        },
    )
}

fn corrupt(cluster: &mut Cluster, at: usize) -> Checked {
    if !cluster.target.is_service() {
        cluster.stop(at)?;
        raftd::diverge(&cluster.servers[at].database()).map_err(io::Error::other)?;
        cluster.start(at)?;
    }
    // As the leader, it could spread its state before any check has run.
    cluster.insist(at, &Request::Drain { id: cluster.servers[at].settings.id })?;
    if cluster.target.is_service() {
        cluster.insist(at, &Request::Diverge)?;
    }
    cluster.await_writes(10)
}

enum Verdict {
    Differs,
    Disputed,
    /// A snapshot from the leader has replaced the state.
    Equal,
}

fn await_verdict(cluster: &mut Cluster, at: usize) -> Checked<Verdict> {
    let (due, mut disputed) = (cluster.leader()?.1.applied, 0);
    let what = "a consistency check to find the diverged server";
    let verdict = cluster.wait_for_consistency_check(what, |it, status| {
        disputed += u32::from(status.alarms.iter().any(|it| it.1.is_divergence()));
        let server = &mut it.servers[at];
        let has_alarm =
            server.status().is_some_and(|it| it.alarms.iter().any(|it| it.1.is_divergence()));
        Ok(if has_alarm && has_stored_verdict(server) {
            Some(Verdict::Differs)
        } else if disputed > DISPUTE_POLLS {
            Some(Verdict::Disputed)
        } else {
            (status.equal_at > Some(due)).then_some(Verdict::Equal)
        })
    })?;
    if matches!(verdict, Verdict::Equal) {
        check_unserved(cluster, at)?;
        // This ends the drain. raftd shows its state only as the leader.
        cluster.servers[at].kill();
        cluster.converge()?;
        check_unserved(cluster, at)?;
    }
    Ok(verdict)
}

/// raftd's status does not tell `Differs` from `Disputed`.
fn has_stored_verdict(server: &Server) -> bool {
    let findings = fs::read(server.raft_directory().join("findings")).unwrap_or_default();
    String::from_utf8_lossy(&findings).contains(&format!("differs {} ", server.settings.id))
}

fn check_unserved(cluster: &mut Cluster, at: usize) -> Checked {
    let (leader, to) = (cluster.leader()?.0, cluster.servers[at].settings.id);
    let _ = cluster.servers[leader].ask(&Request::Transfer { to });
    let stale = Request::ReadAfter { key: CANARY_KEY.to_owned(), index: 0 };
    for read in [Request::call(CANARY_KEY, Operation::Get), stale] {
        let server = &mut cluster.servers[at];
        let is_served =
            matches!(server.ask(&read), Ok(Reply::Answer(it)) if text(&it) == DIVERGED_VALUE);
        require!(
            DivergenceContained,
            !is_served,
            "{} serves its diverged state after a consistency check",
            server.name
        );
    }
    Ok(())
}
