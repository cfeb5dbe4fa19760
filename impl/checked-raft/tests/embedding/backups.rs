//! Backups, restores and recoveries of services with real files.

use std::io::{Cursor, Read};

use checked_raft::{BackupError, Config, Event, Index, NodeError, Service, ServiceError};

use super::pipes::{ABC, Pipes, joined, soon};
use crate::support::{Site, Sum};

async fn restore(config: Config, backup: &[u8]) -> Result<Index, ServiceError> {
    Service::<Sum>::restore(config, Cursor::new(backup.to_vec())).await
}

async fn backup_of_seven() -> Vec<u8> {
    let site = Site::of(1);
    let server = joined(site.config(1)).await;
    server.submit(7).await.unwrap();
    server.backup(Vec::new()).await.unwrap().1
}

#[tokio::test]
async fn a_restored_cluster_has_the_sessions_of_the_backup_and_higher_indexes_than_any_before() {
    let pipes = Pipes::new();
    let mut servers = pipes.start_all().await;
    let kept = servers[0].submit_indexed(Some("kept".into()), 7).await.unwrap();
    let (last, backup) = servers[1].backup(Vec::new()).await.unwrap();
    let (mut forgotten, _) = servers[0].submit_indexed(None, 100).await.unwrap();
    for first in ["c", "a"] {
        for (own, server) in ABC.iter().zip(&servers) {
            pipes.wipe(own, server).await;
        }
        assert_eq!(restore(pipes.config(first, &ABC), &backup).await.unwrap(), last);
        servers = pipes.start_all().await;
        assert!(matches!(
            soon(servers[1].subscribe_after(forgotten).next()).await,
            Some(Event::Gap { .. })
        ));
        assert_eq!(servers[1].submit_indexed(Some("kept".into()), 7).await, Ok(kept));
        let (index, sum) = servers[1].submit_indexed(None, 1).await.unwrap();
        assert!(index > forgotten && sum == 8, "{index} after {forgotten}: {sum}");
        forgotten = index;
    }
}

#[tokio::test]
async fn a_recovered_server_keeps_its_log_and_its_sessions_and_takes_empty_servers() {
    let pipes = Pipes::new();
    let [a, b, c] = pipes.start_all().await;
    let kept = c.submit_indexed(Some("kept".into()), 7).await.unwrap();
    c.query(()).await.unwrap();
    assert!(Service::<Sum>::recover(pipes.config("c", &ABC)).await.is_err(), "it still runs");
    c.shutdown().await.unwrap();
    let (forgotten, _) = a.submit_indexed(None, 100).await.unwrap();
    tokio::join!(pipes.wipe("a", &a), pipes.wipe("b", &b));

    let last = Service::<Sum>::last_entry(pipes.config("c", &ABC)).await.unwrap();
    assert_eq!(Service::<Sum>::recover(pipes.config("c", &ABC)).await.unwrap(), last);
    let [a, _b, _c] = pipes.start_all().await;
    assert_eq!(a.submit_indexed(Some("kept".into()), 7).await, Ok(kept));
    let (index, sum) = a.submit_indexed(None, 1).await.unwrap();
    assert!(index.since(forgotten) > 1_000_000_000_000 && sum == 8, "{index}: {sum}");
}

#[tokio::test]
async fn a_backup_with_any_byte_changed_missing_or_added_is_refused_and_leaves_nothing_in_the_way()
{
    let (site, backup) = (Site::of(1), backup_of_seven().await);
    let flipped =
        |place: usize| [&backup[..place], &[backup[place] ^ 0x10], &backup[place + 1..]].concat();
    let damaged = (0..backup.len()).flat_map(|place| [flipped(place), backup[..place].to_vec()]);
    for bytes in damaged.chain([[&backup[..], &[0]].concat()]) {
        let error = restore(site.config(1), &bytes).await.unwrap_err();
        assert!(
            matches!(error, ServiceError::Backup(BackupError::Damaged | BackupError::NoBackup)),
            "{error}"
        );
    }
    restore(site.config(1), &backup).await.unwrap();
    assert_eq!(joined(site.config(1)).await.query_stale(()), Ok(7));
}

#[tokio::test]
async fn a_restore_refuses_another_service_other_founders_and_a_folder_with_data() {
    let (site, backup) = (Site::of(1), backup_of_seven().await);
    let foreign = restore(site.config(1).tune(|it| it.cluster = "other".into()), &backup).await;
    assert!(matches!(foreign, Err(ServiceError::Backup(BackupError::Foreign(_)))));
    let of_three = restore(Site::of(3).config(1), &backup).await;
    assert!(matches!(of_three, Err(ServiceError::Node(NodeError::Config(_)))));
    joined(site.config(1)).await.submit(1).await.unwrap();
    let over_data = restore(site.config(1), &backup).await;
    assert!(matches!(over_data, Err(ServiceError::Node(NodeError::DataExists { .. }))));
    assert_eq!(joined(site.config(1)).await.query_stale(()), Ok(1));
}

#[tokio::test]
async fn commands_and_snapshots_go_on_while_the_writer_of_a_backup_is_blocked() {
    let (site, restored) = (Site::of(1), Site::of(1));
    let server = joined(site.config(1)).await;
    // The names make the backup larger than the buffer of a pipe.
    for number in 0..400 {
        server.submit_as(format!("{number:128}"), 1).await.unwrap();
    }
    let ((mut reader, writer), source) = (std::io::pipe().unwrap(), server.clone());
    let backup =
        std::thread::spawn(move || checked_raft::block_on(source.backup(writer)).unwrap().0);
    let mut first = [0];
    reader.read_exact(&mut first).unwrap();
    server.submit(1).await.unwrap();
    server.snapshot().await.unwrap();
    let last = Service::<Sum>::restore(restored.config(1), Cursor::new(first).chain(reader)).await;
    assert_eq!(last.unwrap(), backup.join().unwrap());
    assert_eq!(joined(restored.config(1)).await.query_stale(()), Ok(400));
}
