//! A majority of the initial members loses its disks, and starts again with its old ids.
//!
//! These servers could elect a leader among themselves, and only the survivor knows that they have run before. They have to
//! believe it, whether or not its configuration has an address in common with theirs.

use std::time::{Duration, Instant};

use itertools::Itertools as _;
use raft_kv::api::AlarmKind;
use raft_linearizability::Operation;
use rand::seq::SliceRandom as _;

use super::disasters::{VOTERS, back_up, common_index, lose_quorum, recover_survivor, start_anew};
use super::operator_errors::reinitialize;
use crate::cluster::{Cluster, must};
use crate::feature::Target;
use crate::protocol::{Request, Routing, Status, Task};
use crate::server::Server;
use crate::violation::{Checked, require};

/// The time that running servers get to hear the survivor. They usually need less than a second.
const INQUIRY_TIMEOUT: Duration = Duration::from_secs(15);

/// The time in which a majority that created a cluster by itself would have listened, asked the others and elected a leader.
const UNREQUESTED_WAIT: Duration = Duration::from_secs(3);

/// Wipes the majority once for each routing, and then recovers the survivor.
pub(super) fn wipe_majority(cluster: &mut Cluster) -> Checked<bool> {
    if cluster.remaining_founders() < VOTERS {
        start_anew(cluster)?;
    }
    let (usual, common) = (cluster.routing, common_index(cluster)?);
    // The middle id is alone at its site.
    let middle = cluster.founders.keys().nth(1).copied();
    let survivor = cluster.servers.iter().position(|it| Some(it.settings.id) == middle);
    let (kept, mut lost) = lose_quorum(cluster, survivor.expect("all founders remain"), common)?;
    lost.retain(|it| cluster.founders.contains_key(&it.settings.id));
    cluster.outsiders = lost;

    // With the usual routing, the survivor has met the others at those addresses. The last routing stays for the recovery.
    let mut routings = [Routing::Direct, Routing::Nat, Routing::Gateways];
    routings[1..].shuffle(&mut cluster.random);
    routings.sort_by_key(|it| *it != usual);
    for routing in routings {
        set_routing(cluster, routing)?;
        start_wiped(cluster)?;
    }
    recover_survivor(cluster, kept, Vec::new())?;
    cluster.settle()?;
    await_fences(cluster, "wiped, and the survivor has been recovered")?;
    // A `Service` is restored as a single server, without seeds. `reinit_founders` tries that.
    if cluster.target == Target::Raftd {
        cluster.expecting(&[AlarmKind::SplitBrain], start_restored)?;
    }
    cluster.outsiders.drain(..).for_each(|mut it| it.disable());
    set_routing(cluster, usual)?;
    cluster.disable_all();
    cluster.enable_all();
    Ok(true)
}

/// Sets the routing for the next start of each server.
fn set_routing(cluster: &mut Cluster, routing: Routing) -> Checked {
    cluster.shared.journal.note(format_args!("routing: {routing:?}"));
    cluster.routing = routing;
    cluster.outsiders.iter_mut().for_each(|it| it.settings.routing = routing);
    Ok(cluster.configure()?)
}

/// Starts the majority with empty disks, while the survivor runs. Then stops the survivor, and restarts the majority.
fn start_wiped(cluster: &mut Cluster) -> Checked {
    cluster.outsiders.iter_mut().try_for_each(reinitialize)?;
    // raftd does not start without data, and `raftd init` has just requested a cluster.
    if cluster.target.is_service() {
        start_without_survivor(cluster)?;
    }
    cluster.start(0)?;
    start_outsiders(cluster)?;
    // Servers that merely wait are not harmless: the operator's next step sets them free.
    let end = Instant::now() + INQUIRY_TIMEOUT;
    cluster.wait_for("the wiped servers to hear the survivor", |it| {
        Ok((are_fenced(it, "wiped, and the survivor runs")? || Instant::now() > end).then_some(()))
    })?;
    cluster.servers[0].disable();
    cluster.outsiders.iter_mut().for_each(|it| _ = it.kill());
    await_fences(cluster, "wiped, and the survivor has been stopped for its recovery")
}

fn start_outsiders(cluster: &mut Cluster) -> Checked {
    cluster.outsiders.iter_mut().for_each(|it| it.is_enabled = true);
    cluster.wait_until("the wiped servers to start", |it| {
        it.outsiders.iter_mut().all(|it| it.status().is_some())
    })
}

/// Nobody can tell the majority that it has run before. It has to wait all the same, because nobody has asked for a cluster.
fn start_without_survivor(cluster: &mut Cluster) -> Checked {
    cluster.servers[0].disable();
    start_outsiders(cluster)?;
    let end = Instant::now() + UNREQUESTED_WAIT;
    cluster.wait_for("the end of the wait without the survivor", |it| {
        are_fenced(it, "wiped, and the survivor is down")?;
        Ok((Instant::now() > end).then_some(()))
    })
}

/// Restores a backup on the former majority, while the cluster has a quorum without it.
fn start_restored(cluster: &mut Cluster) -> Checked {
    let restore = Task::Restore(back_up(cluster)?.path);
    for server in &mut cluster.outsiders {
        server.wipe()?;
        must(server, &restore)?;
    }
    let term = cluster.leader()?.1.term;
    cluster.outsiders.iter_mut().for_each(|it| it.is_enabled = true);
    let result = await_fences(cluster, "restored beside a quorum");
    cluster.outsiders.iter_mut().for_each(Server::disable);
    // A restore may succeed if the cluster was electing a leader at that moment.
    if result.is_err() && cluster.leader()?.1.term > term { Ok(()) } else { result }
}

fn await_fences(cluster: &mut Cluster, situation: &str) -> Checked {
    let what = format!("the fences of initial members that were {situation}");
    cluster.wait_for(&what, |it| Ok(are_fenced(it, situation)?.then_some(())))
}

/// Returns whether the whole majority is fenced. Until then, none of it may acknowledge a write.
fn are_fenced(cluster: &mut Cluster, situation: &str) -> Checked<bool> {
    let statuses = cluster.outsiders.iter_mut().map(Server::status).collect_vec();
    for (server, status) in cluster.outsiders.iter_mut().zip(&statuses) {
        let write = Request::call(&server.name, Operation::Put { value: "".into() });
        require!(
            OneCluster,
            !status.as_ref().is_some_and(Status::is_leader) || server.ask(&write).is_err(),
            "{} has acknowledged a write in a second cluster. It and another initial member were {situation}. The routing is {:?}",
            server.name,
            cluster.routing
        );
    }
    Ok(statuses.iter().all(|it| it.as_ref().is_some_and(|it| it.raises(AlarmKind::Fenced))))
}
