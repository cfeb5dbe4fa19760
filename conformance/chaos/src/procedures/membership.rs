//! Replacing and moving servers.

use raft_kv::api::AlarmKind;
use rand::RngExt as _;

use crate::cluster::{Cluster, must};
use crate::feature::Feature;
use crate::protocol::{Request, Settings, Task};
use crate::server::{Role, Server};
use crate::violation::Checked;

pub(super) fn replace_server(cluster: &mut Cluster) -> Checked<bool> {
    cluster.schedule_faults()?;
    let old = cluster.any_voter_except(&[]);
    replace_voter(cluster, old).map(|_| true)
}

/// Replaces a voter, which runs until it is removed or fails before. Returns it.
pub(super) fn replace_voter(cluster: &mut Cluster, old: usize) -> Checked<Server> {
    let (new, role) = (cluster.servers.len(), cluster.voter_role());
    cluster.add(None, if role == Role::Added { Role::Learner } else { role })?;
    let statuses = cluster.converge()?;
    cluster.servers[new].role = role;
    let (id, host, replaced) =
        (statuses[new].id, cluster.servers[new].settings.host, statuses[old].id);
    let request = match role {
        Role::Added => Request::Promote { id, host, replaces: Some(replaced) },
        _ => Request::Remove { id: replaced },
    };
    if cluster.random.random_ratio(1, 3) {
        cluster.servers[old].disable();
    }
    let at = cluster.any_voter_except(&[old]);
    cluster.insist(at, &request)?;
    cluster.note_removal(replaced);
    let retired = cluster.retire(old)?;
    cluster.configure()?;
    Ok(retired)
}

pub(super) fn replace_disk(cluster: &mut Cluster) -> Checked<bool> {
    cluster.schedule_faults()?;
    let at = cluster.any_server();
    replace_disk_of(cluster, at).map(|()| true)
}

/// Starts an empty server with a new id at the address of a member.
pub(super) fn replace_disk_of(cluster: &mut Cluster, at: usize) -> Checked {
    let old = cluster.retire(at)?;
    let role = if old.role == Role::Learner { old.role } else { cluster.voter_role() };
    cluster.add(Some(old.settings.host), role)
}

/// By the manual, a server cannot move if its peers authenticate it by its address.
fn is_bound_to_address(cluster: &Cluster) -> bool {
    cluster.target.uses_discovery() && cluster.has(Feature::Tls)
}

pub(super) fn move_server(cluster: &mut Cluster) -> Checked<bool> {
    if is_bound_to_address(cluster) {
        return Ok(false);
    }
    cluster.schedule_faults()?;
    let at = cluster.any_server();
    cluster.stop(at)?;
    relocate(cluster, at)?;
    if !cluster.target.is_service() {
        record_address(cluster, at)?;
    } else if cluster.founders.contains_key(&cluster.servers[at].settings.id) {
        // The others read an initial member's address from their configuration.
        cluster.disable_all();
    }
    cluster.enable_all();
    await_confirmation(cluster)
}

pub(super) fn move_all(cluster: &mut Cluster) -> Checked<bool> {
    let has_founder = cluster.remaining_founders() > 0;
    // With fixed ids, a service is configured only with the addresses of its initial members.
    let is_lost = cluster.target.is_service() && !cluster.target.uses_discovery() && !has_founder;
    if is_lost || is_bound_to_address(cluster) {
        return Ok(false);
    }
    cluster.disable_all();
    (0..cluster.servers.len()).try_for_each(|at| relocate(cluster, at))?;
    if cluster.target.uses_discovery() {
        let at = cluster.any_server();
        must(&cluster.servers[at], &Task::ConfirmMove)?;
    }
    cluster.enable_all();
    cluster.schedule_faults()?;
    await_confirmation(cluster)?;
    // The last step of raftd's procedure. Its status already shows the new addresses, but its log does not have them.
    if !cluster.target.is_service() {
        (0..cluster.servers.len()).try_for_each(|at| record_address(cluster, at))?;
    }
    Ok(true)
}

fn record_address(cluster: &mut Cluster, at: usize) -> Checked {
    let Settings { id, host, .. } = cluster.servers[at].settings;
    let other = cluster.any_voter_except(&[at]);
    cluster.insist(other, &Request::AddLearner { id, host })?;
    Ok(())
}

fn relocate(cluster: &mut Cluster, at: usize) -> Checked {
    let settings = &mut cluster.servers[at].settings;
    settings.host = cluster.network.new_host();
    cluster.founders.entry(settings.id).and_modify(|it| *it = settings.host);
    cluster.certify(&cluster.servers[at])?;
    Ok(cluster.configure()?)
}

/// A moved server is fenced until a member confirms the move.
fn await_confirmation(cluster: &mut Cluster) -> Checked<bool> {
    cluster.expecting(&[AlarmKind::Fenced], |_| Ok(true))
}
