//! The rounds of a run. Each begins with a healthy cluster under load, and does what the manual says.

mod damage;
mod disasters;
mod divergence;
mod maintenance;
mod membership;
mod neighbours;
mod operator_errors;
mod slow_links;
mod wiped_majority;

use crate::cluster::Cluster;
use crate::feature::{Feature, Kind};
use crate::violation::Checked;
pub(crate) use disasters::bootstrap;
pub(crate) use maintenance::finish_upgrade;

/// Plays the round of a feature, until the cluster is healthy again.
pub(crate) fn play(cluster: &mut Cluster, feature: Feature) -> Checked {
    if feature.kind() == Kind::Fault {
        cluster.tolerate(feature)?;
        cluster.settle()?;
        match feature {
            Feature::FullDisk => maintenance::fill_all_disks(cluster)?,
            Feature::Partition => neighbours::reuse_addresses(cluster)?,
            _ => return Ok(()),
        }
        return cluster.settle();
    }
    // Each returns whether it has had its effect.
    let procedure: fn(&mut Cluster) -> Checked<bool> = match feature {
        Feature::TwoVersions => maintenance::upgrade_and_roll_back,
        Feature::Tls => maintenance::rotate_certificates,
        Feature::RollingRestart => maintenance::rolling_restart,
        Feature::Transfer => maintenance::transfer,
        Feature::SlowLink => slow_links::cross,
        Feature::SlowClients => slow_links::trickle,
        Feature::FullLog => maintenance::full_log,
        Feature::ReplaceServer => membership::replace_server,
        Feature::ReplaceDisk => membership::replace_disk,
        Feature::MoveServer => membership::move_server,
        Feature::MoveAll => membership::move_all,
        Feature::Damage => damage::while_stopped,
        Feature::Scrub => damage::while_running,
        Feature::SelfHealing => damage::self_healing,
        Feature::Divergence => divergence::diverge,
        Feature::Poison => disasters::poison,
        Feature::Restore => disasters::restore,
        Feature::Import => disasters::import,
        Feature::Recover => disasters::recover,
        Feature::Salvage => disasters::salvage,
        Feature::OverwriteData => operator_errors::overwrite_data,
        Feature::RecoverBesideQuorum => operator_errors::recover_beside_quorum,
        Feature::StartRemoved => operator_errors::start_removed,
        Feature::StartCopy => operator_errors::start_copy,
        Feature::StartSuperseded => operator_errors::start_superseded,
        Feature::ReuseId => operator_errors::reuse_id,
        Feature::SalvageBesideQuorum => operator_errors::salvage_beside_quorum,
        Feature::ReinitFounders => operator_errors::reinit_founders,
        Feature::WipeMajority => wiped_majority::wipe_majority,
        _ => unreachable!("{feature} has no round"),
    };
    let had_effect = procedure(cluster)?;
    cluster.settle()?;
    if had_effect {
        cluster.count(feature);
    }
    // Whatever has happened to the members, the gate has to know them.
    maintenance::probe_version_gate(cluster).map(drop)
}
