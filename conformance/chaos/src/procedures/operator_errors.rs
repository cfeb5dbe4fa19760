//! What a careless operator does. None of it may lose data, stop the cluster or create a second one.

use raft_kv::api::AlarmKind;
use raft_linearizability::{Answer, Operation};
use rand::RngExt as _;

use super::damage::{damage, logs};
use super::disasters::{back_up, common_index, recover_from, start_anew};
use super::membership::{replace_disk_of, replace_voter};
use crate::cluster::{Cluster, must};
use crate::environment::files::{self, Damage};
use crate::feature::{Feature, Target};
use crate::protocol::{Request, Settings, Task};
use crate::server::{Role, Server};
use crate::violation::{Checked, require};

/// A restored server listens for inquiries for only a second, which a stalled machine can miss.
const MAX_RESTORES: usize = 3;

/// Starts a second process on a directory, and tries to create data where there is some.
pub(super) fn overwrite_data(cluster: &mut Cluster) -> Checked<bool> {
    let at = cluster.any_server();
    let backup = back_up(cluster)?;
    let refuses = |server: &Server, task: Task| -> Checked {
        require!(
            NothingLost,
            server.run(&task)?.is_err(),
            "{task:?} succeeds at {}, whose data is in use",
            server.name
        );
        Ok(())
    };
    for task in [Task::Serve, Task::Recover, Task::Salvage] {
        refuses(&cluster.servers[at], task)?;
    }
    cluster.stop(at)?;
    for task in [Task::Init, Task::Restore(backup.path)] {
        refuses(&cluster.servers[at], task)?;
    }
    cluster.start(at).map(|_| true)
}

pub(super) fn recover_beside_quorum(cluster: &mut Cluster) -> Checked<bool> {
    let at = cluster.any_server();
    cluster.stop(at)?;
    for task in [Task::Recover, Task::Salvage] {
        if !is_refused_beside_quorum(cluster, at, &task)? {
            return replace_disk_of(cluster, at).map(|()| false);
        }
    }
    cluster.start(at).map(|_| true)
}

/// The same for a server whose log has lost the current members.
pub(super) fn salvage_beside_quorum(cluster: &mut Cluster) -> Checked<bool> {
    let old = cluster.any_voter_except(&[]);
    replace_voter(cluster, old)?;
    cluster.settle()?;
    let at = cluster.any_voter_except(&[]);
    cluster.insist(at, &Request::Snapshot)?;
    cluster.stop(at)?;
    for log in logs(&cluster.servers[at]) {
        damage(cluster, at, &log, &Damage::ALL)?;
    }
    let is_refused = is_refused_beside_quorum(cluster, at, &Task::Salvage)?;
    replace_disk_of(cluster, at).map(|()| is_refused)
}

/// A task may succeed only if the others were electing a leader at that moment.
fn is_refused_beside_quorum(cluster: &mut Cluster, at: usize, task: &Task) -> Checked<bool> {
    cluster.await_writes(10)?;
    let term = cluster.leader()?.1.term;
    if cluster.servers[at].run(task)?.is_err() {
        return Ok(true);
    }
    cluster.await_writes(10)?;
    require!(
        OneCluster,
        cluster.leader()?.1.term > term,
        "{task:?} succeeds at {}, beside a quorum",
        cluster.servers[at].name
    );
    Ok(false)
}

pub(super) fn start_removed(cluster: &mut Cluster) -> Checked<bool> {
    let old = cluster.any_voter_except(&[]);
    let removed = replace_voter(cluster, old)?;
    cluster.settle()?;
    run_outsiders(cluster, vec![removed], false).map(|_| true)
}

pub(super) fn start_copy(cluster: &mut Cluster) -> Checked<bool> {
    let at = cluster.any_server();
    cluster.stop(at)?;
    let mut copy = cluster.new_server(None, Role::Joining)?;
    let (original, host) = (&cluster.servers[at], copy.settings.host);
    files::copy(&original.data(), &copy.data())?;
    copy.settings = Settings { host, ..original.settings.clone() };
    copy.settings.founders.entry(copy.settings.id).and_modify(|it| *it = host);
    cluster.certify(&copy)?;
    cluster.start(at)?;
    cluster.settle()?;
    run_outsiders(cluster, vec![copy], true).map(|_| true)
}

/// Recovers the cluster, and then starts the majority that was believed lost.
pub(super) fn start_superseded(cluster: &mut Cluster) -> Checked<bool> {
    let mut lost = Vec::new();
    for _ in 0..cluster.random.random_range(1..=2) {
        let (common, survivor) = (common_index(cluster)?, cluster.any_server());
        lost = recover_from(cluster, survivor, common, false)?;
        cluster.settle()?;
    }
    run_outsiders(cluster, lost, true).map(|_| true)
}

pub(super) fn reuse_id(cluster: &mut Cluster) -> Checked<bool> {
    let at = cluster.any_server();
    reinitialize(&mut cluster.servers[at])?;
    cluster.start(at)?;
    if cluster.founders.contains_key(&cluster.servers[at].settings.id) {
        cluster.wait_until("an empty initial member to be fenced", |it| {
            it.servers[at].status().is_some_and(|it| it.raises(AlarmKind::Fenced))
        })?;
    }
    cluster.await_writes(60)?;
    let applied = cluster.status(at)?.applied;
    require!(
        NothingLost,
        applied == 0,
        "a server that has forgotten its votes and its log takes part with its old id"
    );
    replace_disk_of(cluster, at).map(|()| true)
}

/// Replaces a majority of the initial members, or those that are left, and starts their machines again with empty disks.
pub(super) fn reinit_founders(cluster: &mut Cluster) -> Checked<bool> {
    if cluster.remaining_founders() == 0 {
        start_anew(cluster)?;
    }
    let mut retired = Vec::new();
    while 2 * retired.len() <= cluster.founders.len()
        && let Some(founder) =
            cluster.servers.iter().position(|it| cluster.founders.contains_key(&it.settings.id))
    {
        retired.push(replace_voter(cluster, founder)?);
        cluster.settle()?;
    }
    retired.iter_mut().try_for_each(reinitialize)?;
    // After a move, the running servers of raftd still have the former address in their configuration.
    let are_fenced = cluster.target.is_service() || !cluster.has(Feature::MoveServer);
    let mut retired = run_outsiders(cluster, retired, are_fenced)?;
    if cluster.target.is_service() {
        restore_alone(cluster, retired.remove(0))?;
    }
    Ok(true)
}

/// Restores a backup on the machine of a replaced initial member. A `Service` is restored as the only member of its
/// cluster, so only the inquiries of the running cluster can stop it.
fn restore_alone(cluster: &mut Cluster, mut server: Server) -> Checked {
    let restore = Task::Restore(back_up(cluster)?.path);
    server.settings.founders = [(server.settings.id, server.settings.host)].into();
    cluster.outsiders.push(server);
    let mut restores = 1;
    while restored_server_leads(cluster, &restore)? {
        require!(
            OneCluster,
            restores < MAX_RESTORES,
            "{} was restored beside a quorum {restores} times, and has led a second cluster each time",
            cluster.outsiders[0].name
        );
        restores += 1;
    }
    cluster.outsiders.drain(..).for_each(|mut it| it.disable());
    Ok(())
}

/// Restores the only outsider, and starts it. Returns false if the restore is refused, or the server is fenced.
fn restored_server_leads(cluster: &mut Cluster, restore: &Task) -> Checked<bool> {
    let server = &mut cluster.outsiders[0];
    server.wipe()?;
    if server.run(restore)?.is_err() {
        return Ok(false);
    }
    server.is_enabled = true;
    cluster.wait_for("a restored server to be fenced, or to lead", |it| {
        let status = it.outsiders[0].status();
        let decided = status.filter(|it| it.is_leader() || it.raises(AlarmKind::Fenced));
        Ok(decided.map(|it| it.is_leader()))
    })
}

pub(super) fn reinitialize(server: &mut Server) -> Checked {
    server.wipe()?;
    if server.settings.target == Target::Raftd {
        must(server, &Task::Init)?;
    }
    Ok(())
}

/// Runs servers that are not members for a while, and returns them. A write that one of them acknowledges has to be in the cluster.
fn run_outsiders(
    cluster: &mut Cluster,
    outsiders: Vec<Server>,
    are_fenced: bool,
) -> Checked<Vec<Server>> {
    cluster.expected_alarms.insert(AlarmKind::SplitBrain);
    cluster.outsiders = outsiders;
    cluster.outsiders.iter_mut().for_each(|it| it.is_enabled = true);
    cluster.configure()?;
    let is_up =
        |it: &mut Server| it.status().is_some_and(|it| !are_fenced || it.raises(AlarmKind::Fenced));
    cluster.wait_for("servers outside the cluster to start, or to be fenced", |it| {
        // An old majority may take writes until it has reached the cluster, so only the outcome is judged.
        Ok(it.outsiders.iter_mut().all(is_up).then_some(()))
    })?;
    cluster.await_writes(if are_fenced { 10 } else { 60 })?;
    for at in 0..cluster.outsiders.len() {
        let key = cluster.outsiders[at].name.clone();
        let write = Request::call(&key, Operation::Put { value: "".into() });
        let is_split = cluster.outsiders[at].ask(&write).is_ok()
            && cluster.call(0, &key, Operation::Get)? == Answer::Missing;
        require!(
            OneCluster,
            !is_split,
            "{key} has acknowledged a write that the cluster does not have"
        );
    }
    cluster.outsiders.iter_mut().for_each(Server::disable);
    Ok(std::mem::take(&mut cluster.outsiders))
}
