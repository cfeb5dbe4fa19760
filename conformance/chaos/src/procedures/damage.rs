//! Damage to a server's files, and what the fault model promises for it.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use itertools::Itertools as _;
use raft_kv::api::AlarmKind;
use raft_node_core::storage::snapshot_store::SnapshotName;
use raft_node_core::storage::{ACKNOWLEDGED_FILE, LOG_FILES, SNAPSHOT_DIRECTORY};
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};

use super::membership::replace_disk_of;
use crate::cluster::Cluster;
use crate::environment::files::{self, Contents, Damage};
use crate::environment::process::Process;
use crate::feature::Feature;
use crate::protocol::Task;
use crate::server::{HANG_TIMEOUT, Server};
use crate::violation::{Checked, require};

/// The small files that, by the manual, a server may lose.
const EXPENDABLE: [&str; 3] = ["answers", "commit-ages", "failed-entries"];

/// Returns the files with data that are directly in a directory.
fn files_in(directory: &Path) -> Vec<PathBuf> {
    let has_data =
        |it: &PathBuf| it.parent() == Some(directory) && it.metadata().is_ok_and(|it| it.len() > 0);
    files::below(directory).into_iter().filter(has_data).collect()
}

pub(super) fn logs(server: &Server) -> Vec<PathBuf> {
    LOG_FILES.map(|it| server.raft_directory().join(it)).into()
}

fn snapshot_index(path: &Path) -> Option<u64> {
    Some(path.file_name()?.to_str()?.parse::<SnapshotName>().ok()?.last_included.index.0)
}

pub(super) fn snapshots(server: &Server) -> Vec<PathBuf> {
    let files = files_in(&server.raft_directory().join(SNAPSHOT_DIRECTORY));
    files.into_iter().filter(|it| snapshot_index(it).is_some()).collect()
}

/// Returns whatever else lies beside the log, so that a new kind of file is tested too.
fn small_files(server: &Server) -> Vec<PathBuf> {
    let is_other = |it: &Path| {
        LOG_FILES
            .iter()
            .chain(&[ACKNOWLEDGED_FILE])
            .chain(&EXPENDABLE)
            .any(|name| it.ends_with(name))
            || it.to_string_lossy().ends_with("-new")
    };
    files_in(&server.raft_directory()).into_iter().filter(|it| !is_other(it)).collect()
}

pub(super) fn damage(
    cluster: &mut Cluster,
    at: usize,
    file: &Path,
    kinds: &[Damage],
) -> Checked<Damage> {
    let kind = kinds[cluster.random.random_range(0..kinds.len())];
    cluster.expected_alarms.extend([AlarmKind::DiskDamaged, AlarmKind::SnapshotDamaged]);
    cluster.servers[at].note(format_args!("{kind:?}: {}", file.display()));
    cluster.servers[at].disk.cache.write_back()?;
    kind.apply(file, &mut cluster.random)?;
    Ok(kind)
}

/// Damages each small file of a stopped server in turn, and puts it back. Each start has to fail and name the file.
pub(super) fn check_small_files(cluster: &mut Cluster, at: usize) -> Checked {
    for file in small_files(&cluster.servers[at]) {
        let (intact, name) =
            (fs::read(&file)?, file.file_name().unwrap_or_default().to_string_lossy());
        let kind = damage(cluster, at, &file, &Damage::ALL)?;
        let result = cluster.try_start(at)?;
        let is_named = result.as_ref().is_err_and(|log| log.contains(&*name));
        require!(
            NoSilentFailure,
            is_named,
            "the file `{name}` was {kind:?}, and the start does not report it: {:?}",
            result.map(|it| it.alarms)
        );
        fs::write(&file, intact)?;
    }
    Ok(())
}

pub(super) fn while_stopped(cluster: &mut Cluster) -> Checked<bool> {
    let at = cluster.any_server();
    let applied = cluster.status(at)?.applied;
    cluster.stop(at)?;
    check_small_files(cluster, at)?;
    let server = &cluster.servers[at];
    let others = [ACKNOWLEDGED_FILE].iter().chain(&EXPENDABLE);
    let others = others.map(|it| server.raft_directory().join(it)).collect();
    let mut files = [logs(server), snapshots(server), others, vec![server.database()]].concat();
    files.retain(|it| it.exists());
    files.shuffle(&mut cluster.random);
    // The damage may be in bytes that the server does not need. It then starts, and all other checks apply.
    for file in files {
        // The checksums of a service's database are the program's business.
        let is_unchecked = cluster.target.is_service() && file == cluster.servers[at].database();
        let intact = fs::read(&file)?;
        damage(cluster, at, &file, if is_unchecked { &Damage::ALL[..2] } else { &Damage::ALL })?;
        let kept = cluster.servers[at].run(&Task::LastEntry)?;
        require!(
            NothingLost,
            kept.as_ref().map_or(true, |it| it.index >= applied),
            "a damaged log that had index {applied} opens with {kept:?}"
        );
        if cluster.try_start(at)?.is_ok() {
            // Until then the server is damaged, and a recovery in the next round would rightly refuse its data.
            if let Some(damaged) = snapshot_index(&file) {
                cluster.wait_until("a scrub to replace the damaged snapshot", |it| {
                    it.servers[at].status().is_some_and(|it| it.compacted > damaged)
                })?;
            }
            return Ok(true);
        }
        fs::write(&file, intact)?;
    }
    replace_disk_of(cluster, at).map(|()| true)
}

/// Damages a running server's files. After its scrub, it has to restart.
pub(super) fn while_running(cluster: &mut Cluster) -> Checked<bool> {
    let at = cluster.any_server();
    // The first scrub comes at a fixed time. The pause before a later one depends on the machine's speed.
    cluster.servers[at].kill();
    cluster.converge()?;
    cluster.servers[at].process.iter_mut().for_each(Process::pause);
    let server = &cluster.servers[at];
    let chosen = [logs(server), small_files(server), snapshots(server)]
        .map(|it| it.choose(&mut cluster.random).cloned());
    for file in chosen.iter().flatten() {
        damage(cluster, at, file, &Damage::ALL)?;
    }
    let [_, small_file, snapshot] = chosen;
    let read = || fs::read(small_file.as_ref()?).ok();
    let (damaged, snapshot) = (read(), snapshot.as_deref().and_then(snapshot_index));
    cluster.servers[at].process.iter_mut().for_each(Process::resume);
    let status = cluster.wait_for("a scrub to repair the files", |it| {
        let is_rewritten = read() != damaged;
        Ok(it.servers[at].status().filter(|it| is_rewritten && Some(it.compacted) > snapshot))
    })?;
    cluster.stop(at)?;
    cluster.start(at)?;
    Ok(status.raises(AlarmKind::DiskDamaged))
}

pub(super) fn self_healing(cluster: &mut Cluster) -> Checked<bool> {
    let leader = cluster.leader()?.0;
    let at = cluster.any_voter_except(&[leader]);
    let other = cluster.any_voter_except(&[leader, at]);
    cluster.stop(at)?;
    let server = &cluster.servers[at];
    let (id, data, directory) = (server.settings.id, server.data(), server.raft_directory());
    let choices = small_files(server)
        .into_iter()
        .map(|it| vec![it])
        .chain([logs(server), logs(server)])
        .collect_vec();
    for file in &choices[cluster.random.random_range(0..choices.len())] {
        damage(cluster, at, file, &Damage::ALL[..2])?;
    }
    let before = Contents::of(small_files(&cluster.servers[at]));

    // The leader still believes in its quorum, but this data may be needed for one.
    cluster.servers[other].disable();
    cluster.servers[at].settings.healing_timeout = Some(Duration::from_millis(300));
    let is_kept = cluster.try_start(at)?.is_err() && before.missing_from(&directory).is_none();
    require!(
        NothingLost,
        is_kept,
        "a server has given up its data, although the others have no quorum"
    );

    cluster.start(other)?;
    cluster.servers[at].settings.healing_timeout = Some(HANG_TIMEOUT);
    let mut healed = cluster.try_start(at)?;
    if healed.is_err() && cluster.has(Feature::OwnDatabase) {
        cluster.servers[at].move_database_aside()?;
        healed = cluster.try_start(at)?;
    }
    cluster.servers[at].settings.healing_timeout = None;
    require!(NothingLost, before.missing_from(&data).is_none(), "self-healing has deleted a file");
    require!(
        Recovers,
        healed.as_ref().is_ok_and(|it| it.id != id),
        "a damaged server has not healed: {healed:?}"
    );
    require!(
        NoSilentFailure,
        healed.is_ok_and(|it| it.raises(AlarmKind::DiskDamaged)),
        "a server has healed without an alarm"
    );
    // The operator has inspected the disk, and permits further healing.
    for entry in fs::read_dir(data)?
        .flatten()
        .filter(|it| it.file_name().to_string_lossy().starts_with("damaged-"))
    {
        fs::remove_dir_all(entry.path())?;
    }
    cluster.schedule_faults().map(|()| true)
}
