//! A twin deployment, with the same cluster name, ids and CA, whose servers get IP addresses that the cluster still dials.
//!
//! No operator errs. So neither deployment may change the other's data, membership or participation. The one exception is
//! an empty initial member with a fixed id, which cannot tell a stale seed from the loss of its disk.

use itertools::Itertools as _;
use raft_kv::api::AlarmKind;
use raft_linearizability::{Answer, Operation};
use rand::RngExt as _;

use super::operator_errors::reinitialize;
use crate::cluster::{Cluster, must};
use crate::feature::Target;
use crate::protocol::{CANARY_KEY, Host, Reply, Request, Routing, Status, Task};
use crate::server::Role;
use crate::violation::{Checked, require};

/// The key that only the twin has.
const TWIN_KEY: &str = "twin";

/// The number of misdirected connections for which each phase lasts. A server retries several times a second.
const STRAY_CONNECTIONS: u64 = 3;

/// A dial from the first host to the second arrives at the third.
type Detour = (Host, Host, Host);

/// Lets dials reach the twin, and the twin's reach the cluster: while it is empty, during its bootstrap, and afterwards.
pub(super) fn reuse_addresses(cluster: &mut Cluster) -> Checked {
    let before = cluster.converge()?;
    create_twin(cluster)?;
    let first = cluster.random.random_range(0..cluster.outsiders.len());
    cluster.outsiders[first].is_enabled = true;
    let (inward, outward) = (into_twin(cluster, first), out_of_twin(cluster, first));
    misdirect(cluster, &[&inward[..], &outward].concat())?;
    check_cluster(cluster, &before)?;
    let may_be_fenced = !cluster.target.uses_discovery() && !outward.is_empty();
    check_twin(cluster, may_be_fenced)?;
    let must_wait = cluster.target.uses_discovery() && cluster.outsiders.len() > 1;
    require!(
        OneCluster,
        !must_wait || cluster.outsiders[first].status().is_none(),
        "an empty server of the twin has joined the cluster"
    );

    // The bootstrap of a `Service` needs all seeds.
    repair(cluster, &outward);
    if may_be_fenced {
        reinitialize(&mut cluster.outsiders[first])?;
    }
    cluster.outsiders.iter_mut().for_each(|it| it.is_enabled = true);
    if cluster.target.is_service() {
        cluster.wait_until("the twin to start", |it| {
            it.outsiders.iter().all(|it| it.process.is_some())
        })?;
        let result = cluster.outsiders[0].run(&Task::Init)?;
        require!(OneCluster, result.is_ok(), "the twin cannot bootstrap: {result:?}");
    }
    call_twin(cluster, first, TWIN_KEY, Operation::Put { value: "".into() }, &before)?;
    repair(cluster, &inward);

    let any = cluster.random.random_range(0..cluster.outsiders.len());
    let detours = [into_twin(cluster, any), out_of_twin(cluster, any)].concat();
    misdirect(cluster, &detours)?;
    repair(cluster, &detours);
    for at in 0..cluster.outsiders.len() {
        let own = call_twin(cluster, at, TWIN_KEY, Operation::Get, &before)?;
        let foreign = call_twin(cluster, at, CANARY_KEY, Operation::Get, &before)?;
        require!(
            OneCluster,
            own != Answer::Missing && foreign == Answer::Missing,
            "the twin has lost its write, or has one of the cluster"
        );
    }
    let foreign = cluster.call(0, TWIN_KEY, Operation::Get)?;
    require!(OneCluster, foreign == Answer::Missing, "the cluster has a write of its twin");
    cluster.outsiders.drain(..).for_each(|mut it| it.disable());
    Ok(())
}

/// Creates an empty server for each initial member of the cluster, at a new host.
fn create_twin(cluster: &mut Cluster) -> Checked {
    let ids = cluster.founders.keys().copied().collect_vec();
    let seeds = ids.into_iter().map(|id| (id, cluster.network.new_host())).collect_vec();
    for (id, host) in seeds.clone() {
        let mut server = cluster.new_server(Some(host), Role::Joining)?;
        let settings = &mut server.settings;
        (settings.id, settings.seeds, settings.routing) = (id, seeds.clone(), Routing::Direct);
        settings.founders = seeds.iter().copied().collect();
        cluster.certify(&server)?;
        if cluster.target == Target::Raftd {
            must(&server, &Task::Init)?;
        }
        server.note("belongs to the twin");
        cluster.outsiders.push(server);
    }
    Ok(cluster.configure()?)
}

/// Returns the host of the cluster's server with an id, or else of any of its servers.
fn counterpart(cluster: &mut Cluster, id: u64) -> Host {
    let same = cluster.servers.iter().position(|it| it.settings.id == id);
    let at = same.unwrap_or_else(|| cluster.any_server());
    cluster.servers[at].settings.host
}

/// A server of the twin has the former IP address of one of the cluster, and the others have not noticed.
fn into_twin(cluster: &mut Cluster, at: usize) -> Vec<Detour> {
    let (id, twin) = (cluster.outsiders[at].settings.id, cluster.outsiders[at].settings.host);
    let former = counterpart(cluster, id);
    let others = cluster.servers.iter().map(|it| it.settings.host).filter(|it| *it != former);
    others.map(|from| (from, former, twin)).collect()
}

/// A server of the twin dials the cluster in the place of one of its peers.
fn out_of_twin(cluster: &mut Cluster, at: usize) -> Vec<Detour> {
    let next = (at + 1) % cluster.outsiders.len();
    let [from, to] = [at, next].map(|it| cluster.outsiders[it].settings.clone());
    Vec::from_iter((at != next).then(|| (from.host, to.host, counterpart(cluster, to.id))))
}

/// Begins detours, and waits until they have been used. The cluster has to take writes meanwhile.
fn misdirect(cluster: &mut Cluster, detours: &[Detour]) -> Checked {
    cluster.shared.journal.note(format_args!("dials are misdirected: {detours:?}"));
    for (from, to, target) in detours {
        cluster.network.link(*from, *to).redirect(target.for_peers().into());
    }
    let count = |it: &Cluster| -> u64 {
        detours.iter().map(|(from, to, _)| it.network.link(*from, *to).connections()).sum()
    };
    let (connections, mut polls) = (count(cluster), 0);
    // A connection that is wrongly accepted is not made again.
    cluster.wait_until("misdirected connections", |it| {
        polls += u64::from(count(it) > connections);
        count(it) >= connections + STRAY_CONNECTIONS * detours.len() as u64 || polls > 25
    })?;
    cluster.await_writes(20)
}

fn repair(cluster: &Cluster, detours: &[Detour]) {
    cluster.shared.journal.note(format_args!("dials arrive again: {detours:?}"));
    for (from, to, _) in detours {
        cluster.network.link(*from, *to).redirect(to.for_peers().into());
    }
}

/// Repeats a call at a server of the twin until it succeeds, and checks both deployments meanwhile.
fn call_twin(
    cluster: &mut Cluster,
    at: usize,
    key: &str,
    operation: Operation,
    before: &[Status],
) -> Checked<Answer> {
    let request = Request::call(key, operation);
    cluster.wait_for("the twin to work beside the cluster", |it| {
        let reply = it.outsiders[at].ask(&request);
        check_cluster(it, before)?;
        check_twin(it, false)?;
        Ok(if let Ok(Reply::Answer(answer)) = reply { Some(answer) } else { None })
    })
}

fn check_cluster(cluster: &mut Cluster, before: &[Status]) -> Checked {
    for (server, before) in cluster.servers.iter_mut().zip(before) {
        let Some(status) = server.status() else { continue };
        require!(
            OneCluster,
            status.members.keys().eq(before.members.keys())
                && alarm(&status).is_none_or(|it| cluster.expected_alarms.contains(&it)),
            "the twin has changed {}: {status:?}",
            server.name
        );
    }
    Ok(())
}

fn check_twin(cluster: &mut Cluster, may_be_fenced: bool) -> Checked {
    let hosts = cluster.outsiders.iter().map(|it| Some(it.settings.host)).collect_vec();
    for server in &mut cluster.outsiders {
        let Some(status) = server.status() else { continue };
        require!(
            OneCluster,
            status.members.values().all(|it| hosts.contains(&it.host))
                && alarm(&status).is_none_or(|it| may_be_fenced && it == AlarmKind::Fenced),
            "the cluster has changed {} of its twin: {status:?}",
            server.name
        );
    }
    Ok(())
}

/// Returns an alarm that would page an operator about another cluster.
fn alarm(status: &Status) -> Option<AlarmKind> {
    let mut kinds = status.alarms.iter().map(|it| it.1);
    kinds.find(|it| matches!(it, AlarmKind::Fenced | AlarmKind::SplitBrain))
}
