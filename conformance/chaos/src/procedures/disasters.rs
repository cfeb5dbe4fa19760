//! The procedures that create a cluster: bootstrap, restore, import, recovery and salvage.

use std::collections::BTreeMap;
use std::fs;

use itertools::Itertools as _;
use raft_linearizability::Operation;
use raft_node_core::threads::lock::Locked as _;
use rand::RngExt as _;

use super::damage::{damage, logs};
use crate::cluster::{Cluster, must};
use crate::environment::disk::Register;
use crate::environment::files::{Contents, Damage};
use crate::feature::{Feature, Target};
use crate::ledger::Outcome;
use crate::protocol::{Backup, Host, IdempotencyKey, POISON_KEY, Request, Routing, Task};
use crate::server::{Position, Role, Server, number_after};
use crate::violation::{Checked, Property, require};
use crate::workload::{check_repetition, outcome};

pub(super) const VOTERS: usize = 3;

/// The least number of indexes that a new cluster skips.
const INDEX_GAP: u64 = 1_000_000_000_000;

pub(crate) fn bootstrap(cluster: &mut Cluster) -> Checked {
    create_founders(cluster, VOTERS, &mut Vec::new())?;
    if cluster.target == Target::Raftd {
        cluster.servers.iter().try_for_each(|it| must(it, &Task::Init).map(drop))?;
    }
    cluster.enable_all();
    cluster.calm()?;
    if cluster.target.is_service() {
        must(&cluster.servers[0], &Task::Init)?;
    }
    cluster.schedule_faults()?;
    let first_index = cluster.write_fixed_keys()?;
    cluster.start_clients(first_index);
    grow(cluster, Vec::new())?;
    cluster.settle()?;
    let at_startup = [Feature::StrictDurability, Feature::RelativePaths, Feature::OwnDatabase];
    at_startup.into_iter().filter(|it| cluster.has(*it)).for_each(|it| cluster.count(it));
    Ok(())
}

/// Checks the state for the last time, and bootstraps an empty cluster on other hosts.
pub(super) fn start_anew(cluster: &mut Cluster) -> Checked {
    cluster.stop_clients()?;
    cluster.read_state(0, u64::MAX, Property::NothingLost)?;
    discard_servers(cluster)?;
    cluster.shared.ledger.locked().keep_only(&BTreeMap::new());
    bootstrap(cluster)
}

fn create_founders(cluster: &mut Cluster, count: usize, free_hosts: &mut Vec<Host>) -> Checked {
    if cluster.has(Feature::Nat) {
        cluster.routing = if cluster.random.random() { Routing::Nat } else { Routing::Gateways };
        cluster.shared.journal.note(format_args!("routing: {:?}", cluster.routing));
    }
    for _ in 0..count {
        let role = cluster.voter_role();
        let server = cluster.new_server(free_hosts.pop(), role)?;
        cluster.servers.push(server);
    }
    cluster.founders =
        cluster.servers.iter().map(|it| (it.settings.id, it.settings.host)).collect();
    Ok(cluster.configure()?)
}

/// Adds empty servers up to the usual size.
fn grow(cluster: &mut Cluster, mut free_hosts: Vec<Host>) -> Checked {
    while cluster.servers.len() < VOTERS {
        let role = cluster.voter_role();
        cluster.add(free_hosts.pop(), role)?;
    }
    if cluster.has(Feature::Learner) {
        // The seeds of a bootstrap must not change.
        if cluster.target.uses_discovery() {
            (0..VOTERS).try_for_each(|at| cluster.status(at).map(drop))?;
        }
        cluster.add(free_hosts.pop(), Role::Learner)?;
    }
    Ok(())
}

/// Kills all servers under load, and checks what their clients have seen.
pub(super) fn strike(cluster: &mut Cluster) -> Checked {
    cluster.disable_all();
    cluster.restored_from = None;
    cluster.stop_clients()
}

fn hosts(servers: &[Server]) -> Vec<Host> {
    servers.iter().map(|it| it.settings.host).collect()
}

/// Runs an offline procedure, perhaps after an attempt that was killed.
fn run_with_crash(cluster: &mut Cluster, at: usize, task: &Task) -> Checked<Position> {
    if cluster.has(Feature::CrashAtFsync) {
        cluster.suspects.insert(Feature::CrashAtFsync);
        let server = &mut cluster.servers[at];
        server.disk.set(Register::FsyncsUntilCrash, cluster.random.random_range(1..25))?;
        let attempt = server.run(task)?;
        let has_crashed = server.disk.get(Register::FsyncsUntilCrash)? == 0;
        server.disk.set(Register::FsyncsUntilCrash, 0)?;
        match (attempt, task) {
            (Ok(position), _) => return Ok(position),
            (Err(_), Task::Restore(_) | Task::Import(_)) => server.wipe()?,
            (Err(_), _) => {}
        }
        if has_crashed {
            cluster.count(Feature::CrashAtFsync);
        }
    }
    must(&cluster.servers[at], task)
}

/// Starts a new cluster, checks that it has all writes up to index `kept`, and lets clients and members return.
fn resume(cluster: &mut Cluster, kept: u64, promise: Property, free_hosts: Vec<Host>) -> Checked {
    cluster.enable_all();
    cluster.schedule_faults()?;
    let state = cluster.read_state(0, kept, promise)?;
    cluster.shared.ledger.locked().keep_only(&state);
    let last = cluster.shared.ledger.locked().acknowledged();
    retry_latest_commands(cluster)?;
    let first_index = cluster.write_fixed_keys()?;
    require!(
        Linearizable,
        first_index >= last + INDEX_GAP,
        "the new cluster goes on at index {first_index}, too close to the old one's {last}"
    );
    cluster.start_clients(first_index);
    grow(cluster, free_hosts)
}

/// Retries the latest commands, and the latest that have survived. Only a lost one may be applied.
fn retry_latest_commands(cluster: &mut Cluster) -> Checked {
    let ledger = cluster.shared.ledger.locked();
    let keyed = || ledger.appends().iter().rev().filter(|it| it.idempotency_key.is_some());
    let latest = keyed().filter(|it| it.version().is_some()).take(6).chain(keyed().take(6));
    let latest = latest.unique_by(|it| &it.token).cloned().collect_vec();
    drop(ledger);
    cluster.calm()?;
    for mut append in latest {
        let response = cluster.servers[0].ask(&append.request());
        if append.version().is_some() {
            check_repetition(&append, &response)?;
        } else if outcome(&response) != Outcome::NotDone {
            append.outcome = outcome(&response);
            cluster.shared.ledger.locked().record(&append);
        }
    }
    Ok(())
}

pub(super) fn back_up(cluster: &mut Cluster) -> Checked<Backup> {
    cluster.wait_for("a backup", |it| {
        let at = it.any_server();
        it.shared.back_up("backups", |request| it.servers[at].ask(request))
    })
}

pub(super) fn restore(cluster: &mut Cluster) -> Checked<bool> {
    let backup = match cluster.restored_from.take() {
        Some(same) if cluster.random.random() => same,
        _ => back_up(cluster)?,
    };
    cluster.await_writes(5)?;
    let free_hosts = lose_all_servers(cluster)?;

    let damaged = cluster.servers[0].directory().join(backup.path.file_name().unwrap_or_default());
    fs::copy(&backup.path, &damaged)?;
    Damage::ALL[cluster.random.random_range(2..4)].apply(&damaged, &mut cluster.random)?;
    require!(
        NoSilentFailure,
        cluster.servers[0].run(&Task::Restore(damaged))?.is_err(),
        "a damaged backup was restored"
    );

    for at in 0..cluster.servers.len() {
        run_with_crash(cluster, at, &Task::Restore(backup.path.clone()))?;
    }
    resume(cluster, backup.index, Property::CompleteBackups, free_hosts)?;
    cluster.restored_from = Some(backup);
    Ok(true)
}

/// Kills all servers for good, and returns their hosts.
fn discard_servers(cluster: &mut Cluster) -> Checked<Vec<Host>> {
    strike(cluster)?;
    // The new log may use lower indexes than the old one.
    cluster.poison_fixed_through = 0;
    Ok(hosts(&std::mem::take(&mut cluster.servers)))
}

/// Replaces all servers by the empty initial members of a new cluster. Returns the hosts that are left.
fn lose_all_servers(cluster: &mut Cluster) -> Checked<Vec<Host>> {
    let mut free_hosts = discard_servers(cluster)?;
    create_founders(
        cluster,
        if cluster.target.is_service() { 1 } else { VOTERS },
        &mut free_hosts,
    )?;
    Ok(free_hosts)
}

pub(super) fn import(cluster: &mut Cluster) -> Checked<bool> {
    cluster.stop_clients()?;
    let state = cluster.read_state(0, u64::MAX, Property::NothingLost)?;
    let source = cluster.shared.directory.join("import.json");
    fs::write(&source, serde_json::json!(state).to_string())?;
    let free_hosts = lose_all_servers(cluster)?;
    cluster.shared.ledger.locked().note_import();
    run_with_crash(cluster, 0, &Task::Import(source))?;
    resume(cluster, u64::MAX, Property::NothingLost, free_hosts).map(|()| true)
}

/// What the logs of a stopped cluster hold.
pub(super) struct Logs {
    ends: Vec<Position>,
    /// An index that every server has applied.
    common: u64,
}

impl Logs {
    pub(super) fn read(cluster: &Cluster, common: u64) -> Checked<Logs> {
        let ends: Vec<_> =
            cluster.servers.iter().map(|it| must(it, &Task::LastEntry)).try_collect()?;
        let acknowledged = cluster.shared.ledger.locked().acknowledged();
        let is_whole = ends.iter().all(|it| it.index >= common)
            && ends.iter().max().is_some_and(|it| it.index >= acknowledged);
        require!(
            NothingLost,
            is_whole,
            "all servers had index {common}, and {acknowledged} was acknowledged, but their logs end at {ends:?}"
        );
        Ok(Logs { ends, common })
    }

    /// Returns the index up to which a log with this end has every acknowledged write.
    fn kept(&self, end: Position) -> u64 {
        // A later leader may have committed other entries in place of the last ones.
        let is_overtaken = self.ends.iter().any(|it| it.term > end.term);
        if is_overtaken { end.index.min(self.common) } else { end.index }
    }
}

pub(super) fn common_index(cluster: &mut Cluster) -> Checked<u64> {
    Ok(cluster.converge()?.iter().map(|it| it.applied).min().unwrap_or(0))
}

/// Leaves a server as the only one, and returns the others.
fn keep_alone(cluster: &mut Cluster, survivor: usize) -> Vec<Server> {
    let mut others = std::mem::take(&mut cluster.servers);
    let mut server = others.remove(survivor);
    server.role = cluster.voter_role();
    cluster.servers.push(server);
    others
}

pub(super) fn recover(cluster: &mut Cluster) -> Checked<bool> {
    let (common, survivor) = (common_index(cluster)?, cluster.any_server());
    if cluster.random.random() {
        cluster.servers[survivor].disable();
        cluster.await_writes(10)?;
    } else {
        // The log then ends with an acknowledged command.
        cluster.stop_clients()?;
    }
    recover_from(cluster, survivor, common, true).map(|_| true)
}

/// Recovers the cluster from a server, and returns the lost ones. `common` is an index that all have applied.
pub(super) fn recover_from(
    cluster: &mut Cluster,
    survivor: usize,
    common: u64,
    reuses_hosts: bool,
) -> Checked<Vec<Server>> {
    let (kept, lost) = lose_quorum(cluster, survivor, common)?;
    let free_hosts = if reuses_hosts { hosts(&lost) } else { Vec::new() };
    recover_survivor(cluster, kept, free_hosts).map(|()| lost)
}

/// Kills all servers, and keeps one. Returns the index up to which it has every acknowledged write, and the others.
pub(super) fn lose_quorum(
    cluster: &mut Cluster,
    survivor: usize,
    common: u64,
) -> Checked<(u64, Vec<Server>)> {
    strike(cluster)?;
    let logs = Logs::read(cluster, common)?;
    Ok((logs.kept(logs.ends[survivor]), keep_alone(cluster, survivor)))
}

/// Recovers the only server, which is stopped, and lets the cluster grow again.
pub(super) fn recover_survivor(cluster: &mut Cluster, kept: u64, free_hosts: Vec<Host>) -> Checked {
    run_with_crash(cluster, 0, &Task::Recover)?;
    if cluster.random.random_ratio(1, 4) {
        must(&cluster.servers[0], &Task::Recover)?;
    }
    resume(cluster, kept, Property::NothingLost, free_hosts)
}

pub(super) fn salvage(cluster: &mut Cluster) -> Checked<bool> {
    let (common, survivor) = (common_index(cluster)?, cluster.any_server());
    // Without a snapshot, damage to the first record would leave nothing to salvage.
    cluster.await_snapshot(survivor)?;
    cluster.await_writes(15)?;
    if cluster.random.random() {
        cluster.stop(survivor)?;
    }
    strike(cluster)?;
    let ends = Logs::read(cluster, common)?;
    let lost = keep_alone(cluster, survivor);
    for log in logs(&cluster.servers[0]) {
        damage(
            cluster,
            0,
            &log,
            &[Damage::Corrupted, Damage::Corrupted, Damage::Truncated, Damage::Deleted],
        )?;
    }
    let server = &cluster.servers[0];
    let (data, database, is_own) =
        (server.data(), server.database(), cluster.has(Feature::OwnDatabase));
    let before = Contents::of(logs(server).into_iter().chain((!is_own).then_some(database)));
    let announced = must(server, &Task::SalvagePreview)?;
    run_with_crash(cluster, 0, &Task::Salvage)?;
    if is_own && cluster.try_start(0)?.is_err() {
        cluster.servers[0].move_database_aside()?;
    }
    resume(cluster, ends.kept(announced), Property::NothingLost, hosts(&lost))?;
    let missing = before.missing_from(&data);
    require!(NothingLost, missing.is_none(), "a salvage has kept no copy of {missing:?}");
    Ok(announced < ends.ends[survivor])
}

pub(super) fn poison(cluster: &mut Cluster) -> Checked<bool> {
    let common = common_index(cluster)?;
    for server in &mut cluster.servers {
        (server.excuses, server.failure) = (server.excuses + 1, None);
    }
    let idempotency_key = Some(IdempotencyKey { session: cluster.random.random(), serial: 1 });
    let request =
        Request::Call { key: POISON_KEY.to_owned(), operation: Operation::Delete, idempotency_key };
    let index = cluster.wait_for("an error that names the poison command", |it| {
        if it.servers.iter().all(|it| it.failure.is_none()) {
            let at = it.any_server();
            let _ = it.servers[at].ask(&request);
        }
        Ok(it.servers.iter().find_map(failed_index))
    })?;
    cluster.disable_all();
    if cluster.random.random_ratio(1, 3) {
        cluster.poison_fixed_through = index;
        cluster.servers.iter_mut().for_each(|it| it.excuses -= 1);
        cluster.configure()?;
        cluster.enable_all();
        return Ok(true);
    }
    strike(cluster)?;
    let longest = Logs::read(cluster, common)?.ends.iter().position_max().unwrap_or(0);
    let lost = keep_alone(cluster, longest);
    let server = &mut cluster.servers[0];
    require!(
        NothingLost,
        server.run(&Task::RecoverWithout(index - 1))?.is_err(),
        "a mistyped index has dropped a command"
    );
    if server.run(&Task::RecoverWithout(index))?.is_err() {
        // This server has not got as far as the command, or a power loss has taken its note of the failure. The manual
        // allows that, and the operator would repeat these steps.
        server.disk.may_lose_power = false;
        must(server, &Task::Recover)?;
        (server.is_enabled, server.failure) = (true, None);
        let index = cluster
            .wait_for("the recovered server to fail", |it| Ok(failed_index(&it.servers[0])))?;
        cluster.disable_all();
        cluster.servers[0].disk.may_lose_power = true;
        run_with_crash(cluster, 0, &Task::RecoverWithout(index))?;
    }
    cluster.servers[0].excuses -= 1;
    resume(cluster, u64::MAX, Property::NothingLost, hosts(&lost)).map(|()| true)
}

/// Reads the index from a server's error, as the manual tells the operator.
fn failed_index(server: &Server) -> Option<u64> {
    // An earlier line of the log may be about an earlier poison command.
    let error = server.failure.as_ref()?.lines().last()?;
    number_after(error.split_once("at the entry of")?.1, "index")
}
