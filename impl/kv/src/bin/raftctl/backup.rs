//! `raftctl backup`: saves a snapshot of the leader in a file.

use std::fs::File;
use std::io::Write as _;
use std::time::Duration;

use raft_cli::progress::{Progress, Share};
use raft_kv::api::StoredSnapshot;
use raft_kv::client::{Client, Error};
use raft_node::storage::directory::OsDirectory;
use raft_node::storage::snapshot_store::SnapshotStore;

use crate::args::BackupArgs;
use crate::cluster::{Cluster, leader};
use crate::failure::{Exit, Failure};
use crate::output;

/// The time between two questions whether a snapshot is complete.
const PAUSE: Duration = Duration::from_millis(50);

pub(crate) async fn run(cluster: &Cluster, args: &BackupArgs) -> Result<Exit, Failure> {
    save(cluster, args).await.map_err(|failure| match failure {
        Failure::Client(Error::Unknown { reason } | Error::Unavailable { reason, .. }) => {
            Failure::NoBackup(reason)
        }
        failure => failure,
    })
}

async fn save(cluster: &Cluster, args: &BackupArgs) -> Result<Exit, Failure> {
    let seen = cluster.survey(Duration::from_secs(2)).await;
    let server = leader(&seen).ok_or(Failure::NoLeader)?;
    let mut client = cluster.client_of(&server.address)?;
    let mut progress = Progress::new();
    // While a file is copied, a later snapshot may take its place.
    let name = loop {
        let snapshot = fresh_snapshot(&mut client, &mut progress).await?;
        match copy(&mut client, &snapshot, args, &mut progress).await {
            Err(Failure::Client(Error::Refused { failure, .. }))
                if failure.error == "no_snapshot" => {}
            copied => break copied.map(|()| snapshot.name)?,
        }
    };
    progress.clear();
    output::print(&format!("{}\n", args.folder.path().join(name).display()))?;
    Ok(Exit::Fine)
}

/// Makes a server take a snapshot, and waits until it is on its disk. The server begins none while it takes
/// an earlier one, so it is asked again.
async fn fresh_snapshot(
    client: &mut Client,
    progress: &mut Progress,
) -> Result<StoredSnapshot, Failure> {
    let mut wanted = None;
    loop {
        let index = client.snapshot().await?.index;
        let wanted = *wanted.get_or_insert(index);
        match client.latest_snapshot().await {
            Ok(snapshot) if snapshot.index >= wanted => return Ok(snapshot),
            Err(Error::Refused { failure, .. }) if failure.error == "no_snapshot" => {}
            answer => drop(answer?),
        }
        progress.show("waiting for the leader to take a snapshot", None);
        tokio::time::sleep(PAUSE).await;
    }
}

/// Copies a snapshot. Its file has its name only when all of it is there.
async fn copy(
    client: &mut Client,
    snapshot: &StoredSnapshot,
    args: &BackupArgs,
    progress: &mut Progress,
) -> Result<(), Failure> {
    let StoredSnapshot { name, bytes, .. } = snapshot;
    let folder = args.folder.path();
    let (path, part) = (folder.join(name), folder.join(format!("{name}.part")));
    let failed = |source| Failure::Write { path: part.clone(), source };
    let directory = OsDirectory::at(folder).map_err(failed)?;
    let mut file = File::create(&part).map_err(failed)?;
    let mut offset = 0;
    loop {
        let next = client.part_of_snapshot(name, offset).await?;
        if next.is_empty() {
            break;
        }
        file.write_all(&next).map_err(failed)?;
        offset += next.len() as u64;
        progress.show("copying the snapshot", Some(Share { done: offset, all: *bytes }));
    }
    file.sync_all().map_err(failed)?;
    std::fs::rename(&part, &path).map_err(failed)?;
    let store = SnapshotStore::new(directory, u64::MAX);
    if name.parse().is_ok_and(|name| store.verify(name).is_ok()) {
        return Ok(());
    }
    std::fs::remove_file(&path).map_err(failed)?;
    Err(Failure::Damaged { path })
}
