//! Planned work that keeps the members: restarts, upgrades, leadership transfers and certificates.

use itertools::Itertools as _;
use raft_kv::api::AlarmKind;
use raft_linearizability::Operation;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use crate::cluster::Cluster;
use crate::environment::certificates::Authority;
use crate::protocol::{Error, IdempotencyKey, Reply, Request, Response, Settings, UNENCODABLE_KEY};
use crate::violation::{Checked, require};

pub(super) fn rolling_restart(cluster: &mut Cluster) -> Checked<bool> {
    cluster.schedule_faults()?;
    for at in 0..cluster.servers.len() {
        if cluster.random.random() {
            let server = &mut cluster.servers[at];
            let _ = server.ask(&Request::Drain { id: server.settings.id });
        }
        restart(cluster, at, |_| ())?;
        cluster.converge()?;
    }
    Ok(true)
}

pub(super) fn restart(cluster: &mut Cluster, at: usize, change: impl Fn(&mut Settings)) -> Checked {
    cluster.stop(at)?;
    change(&mut cluster.servers[at].settings);
    cluster.start(at).map(drop)
}

pub(super) fn transfer(cluster: &mut Cluster) -> Checked<bool> {
    cluster.schedule_faults()?;
    for _ in 0..3 {
        cluster.wait_until("a leadership transfer", |it| {
            let Some((leader, _)) = it.find_leader() else { return false };
            let next = it.any_voter_except(&[leader]);
            let request = Request::Transfer { to: it.servers[next].settings.id };
            it.servers[leader].ask(&request).is_ok()
                && it.servers[next].status().is_some_and(|it| it.is_leader())
        })?;
    }
    Ok(true)
}

/// Lets each member in turn be the only one with the old program. The last one is also down for a while.
pub(super) fn upgrade_and_roll_back(cluster: &mut Cluster) -> Checked<bool> {
    let mut order = (0..cluster.servers.len()).collect_vec();
    order.shuffle(&mut cluster.random);
    let mut has_rejected = false;
    for old in order.iter().rev() {
        deploy(cluster, |at| at != *old)?;
        has_rejected |= probe_version_gate(cluster)?;
    }
    cluster.stop(order[0])?;
    restart(cluster, order[1], |_| ())?;
    probe_version_gate_at(cluster, order[1])?;
    cluster.enable_all();
    Ok(has_rejected)
}

fn deploy(cluster: &mut Cluster, is_upgraded: impl Fn(usize) -> bool) -> Checked {
    for at in 0..cluster.servers.len() {
        if cluster.servers[at].settings.is_upgraded != is_upgraded(at) {
            restart(cluster, at, |it| it.is_upgraded = is_upgraded(at))?;
        }
    }
    cluster.converge().map(drop)
}

/// Submits the new commands at each upgraded server, if a member is not upgraded. Returns whether one was rejected.
pub(super) fn probe_version_gate(cluster: &mut Cluster) -> Checked<bool> {
    let upgraded = cluster.servers.iter().positions(|it| it.settings.is_upgraded).collect_vec();
    if upgraded.len() == cluster.servers.len() {
        return Ok(false);
    }
    upgraded
        .into_iter()
        .try_fold(false, |before, at| Ok(probe_version_gate_at(cluster, at)? || before))
}

fn probe_version_gate_at(cluster: &mut Cluster, at: usize) -> Checked<bool> {
    let server = &mut cluster.servers[at];
    let Ok(Reply::Gated { accepted, rejected }) = server.ask(&Request::NewCommands) else {
        return Ok(false);
    };
    require!(
        VersionGate,
        accepted.is_empty(),
        "{} has accepted what a member cannot read: {}",
        server.name,
        accepted.join(", ")
    );
    Ok(rejected > 0)
}

/// Upgrades all servers, and uses the new commands. No rollback is possible afterwards.
pub(crate) fn finish_upgrade(cluster: &mut Cluster) -> Checked {
    deploy(cluster, |_| true)?;
    let at = cluster.any_server();
    cluster.wait_until("the version gate to open", |it| {
        let response = it.servers[at].ask(&Request::NewCommands);
        matches!(response, Ok(Reply::Gated { accepted, rejected: 0 }) if !accepted.is_empty())
    })
}

pub(super) fn rotate_certificates(cluster: &mut Cluster) -> Checked<bool> {
    cluster.add_authority()?;
    let (old, new) = (cluster.authorities.len() - 2, cluster.authorities.len() - 1);
    for (issuer, first_trusted) in [(old, old), (new, old), (new, new)] {
        let trusted = cluster.authorities[first_trusted..].iter().map(Authority::pem).join("")
            + &cluster.client_authority;
        for server in &cluster.servers {
            cluster.authorities[issuer].issue(&server.directory(), &server.settings, &trusted)?;
        }
        cluster.await_writes(10)?;
    }
    // This server knows only the new CA, so the others must have reloaded their files.
    let at = cluster.any_server();
    restart(cluster, at, |_| ()).map(|()| true)
}

/// Makes snapshots fail until the log is full, and then follows "Recover from a full log".
pub(super) fn full_log(cluster: &mut Cluster) -> Checked<bool> {
    const LIMIT: u32 = 256 << 10;
    let set_limit = |cluster: &mut Cluster, limit| {
        (0..cluster.servers.len())
            .try_for_each(|at| restart(cluster, at, |it| it.log_limit = limit))
    };
    cluster.call(0, UNENCODABLE_KEY, Operation::Put { value: "".into() })?;
    cluster.insist(0, &Request::Padding(LIMIT as usize))?;
    set_limit(cluster, Some(LIMIT.into()))?;
    cluster.wait_until("a full log, and the alarm with its cause", |it| {
        let Some((leader, status)) = it.find_leader() else { return false };
        status.raises(AlarmKind::SnapshotFailed)
            && it.servers[leader].ask(&Request::Padding(1)).err() == Some(Error::LogFull)
    })?;
    set_limit(cluster, None)?;
    cluster.call(0, UNENCODABLE_KEY, Operation::Delete)?;
    (0..cluster.servers.len())
        .try_for_each(|at| cluster.insist(at, &Request::Snapshot).map(drop))?;
    Ok(true)
}

/// Fills every disk beyond its reserve. Writes are then refused, but a new client can read and delete.
pub(super) fn fill_all_disks(cluster: &mut Cluster) -> Checked {
    cluster.servers.iter().try_for_each(|it| it.disk.fill(7 << 20))?;
    let mut at_leader = |what, request: Request, is_expected: fn(&Response) -> bool| {
        cluster.wait_for(what, |it| {
            Ok(it.find_leader().map(|(at, _)| it.servers[at].ask(&request)).filter(is_expected))
        })
    };
    let _ = at_leader("a refusal for full disks", Request::Padding(1), |it| {
        matches!(it, Err(Error::NoSpace))
    })?;
    let Ok(Reply::Session(session)) =
        at_leader("a session on full disks", Request::OpenSession, Result::is_ok)?
    else {
        unreachable!("the request has succeeded")
    };
    for operation in [Operation::Get, Operation::Delete] {
        let idempotency_key = Some(IdempotencyKey { session, serial: 1 });
        let request = Request::Call { key: "obsolete".to_owned(), operation, idempotency_key };
        let _ = at_leader("a read or delete on full disks", request, Result::is_ok)?;
    }
    // A snapshot that lacks space must not be the last.
    let at = cluster.leader()?.0;
    let _ = cluster.servers[at].ask(&Request::Snapshot);
    cluster.servers.iter().try_for_each(|it| it.disk.free())?;
    cluster.await_writes(5)?;
    cluster.await_snapshot(at)
}
