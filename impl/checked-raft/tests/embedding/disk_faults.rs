//! Damaged and full disks: repair from memory, self-healing, salvage, and space admission.

use std::fs;
use std::io::Cursor;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use checked_raft::disk::Directory;
use checked_raft::node::Space;
use checked_raft::{
    Alarm, CallError, Config, NodeError, OpenWith, Opened, Replicated, Role, Service, ServiceError,
    State,
};
use raft_core::{Entry, Index, Payload, Term};
use raft_testing::WAIT_TIMEOUT;

use super::example::state as sqlite;
use super::pipes::{ABC, Pipes, joined, soon};
use crate::support::{Site, Sum};

const SECTOR: usize = 512;

fn flip(file: &Path, at: usize) {
    use std::os::unix::fs::FileExt as _;
    let byte = fs::read(file).unwrap()[at] ^ 1;
    fs::File::options().write(true).open(file).unwrap().write_all_at(&[byte], at as u64).unwrap();
}

/// Returns the offset of the last record of a log whose records are short.
fn last_record(log: &Path) -> usize {
    fs::read(log).unwrap().chunks(SECTOR).rposition(|it| it.starts_with(b"RLOG")).unwrap() * SECTOR
}

async fn refusal(config: Config) -> NodeError {
    match Service::<Sum>::open(config.discovery_timeout(Duration::from_millis(300))).await {
        Err(ServiceError::Node(error)) => error,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_file_that_is_damaged_or_removed_under_a_running_server_is_rewritten() {
    let pipes = Pipes::new();
    let (first, _second) = (pipes.start("a", &["a"]).await, pipes.start("b", &["a"]).await);
    first.submit(7).await.unwrap();
    first.shutdown().await.unwrap();
    let files = ["log-a", "log-b", "acknowledged", "seat", "peers", "lifecycle"]
        .map(|it| pipes.folder("a/raft").join(it));
    for removes in [false, true] {
        let server = pipes.start("a", &["a"]).await;
        for file in files.iter().filter(|it| it.metadata().unwrap().len() > 0) {
            if removes { fs::remove_file(file).unwrap() } else { flip(file, 5) }
        }
        server.shutdown().await.unwrap();
    }
    assert_eq!(pipes.start("a", &["a"]).await.query_stale(()), Ok(7));
}

#[tokio::test]
async fn the_periodic_scrub_raises_an_alarm_and_a_later_error_names_the_other_file() {
    let site = Site::of(1);
    let (server, data) = (joined(site.config(1)).await, site.home.path().join("1/raft"));
    flip(&data.join("log-a"), SECTOR + 10);
    let names_log = |it: &Alarm| matches!(it, Alarm::DiskDamaged(what) if what.contains("log-a"));
    soon(async {
        while !server.alarms().await.iter().any(|(_, it)| names_log(it)) {
            server.node().next_tick().await.unwrap();
        }
    })
    .await;
    server.submit(7).await.unwrap();
    server.shutdown().await.unwrap();
    flip(&data.join("log-b"), last_record(&data.join("log-b")) + 10);
    let error = refusal(site.config(1)).await;
    assert!(
        matches!(&error, NodeError::OpenLog { path, .. } if path.ends_with("log-b")),
        "{error}"
    );
}

#[tokio::test]
async fn a_server_heals_three_times_and_keeps_its_damaged_data() {
    let pipes = Pipes::new();
    let [mut a, b, _c] = pipes.start_all().await;
    b.submit(7).await.unwrap();
    let config = pipes.config("a", &ABC).self_healing();
    for (number, file) in (1..).zip(["log-a", "seat", "peers"]) {
        a.shutdown().await.unwrap();
        flip(&pipes.folder("a/raft").join(file), 20);
        let (former, damaged) = (a.id(), fs::read(pipes.folder("a/raft").join(file)).unwrap());
        a = joined(config.clone()).await;
        assert!(!a.members().contains_key(&former));
        assert_eq!((a.query_stale(()), a.members().len()), (Ok(7), 3));
        assert_eq!(
            fs::read(pipes.folder(&format!("a/damaged-{number}/raft/{file}"))).unwrap(),
            damaged
        );
    }
    a.shutdown().await.unwrap();
    flip(&pipes.folder("a/raft/log-a"), 20);
    assert!(matches!(
        Service::<Sum>::open(config).await,
        Err(ServiceError::Node(NodeError::OpenLog { .. }))
    ));
}

#[tokio::test]
async fn data_of_another_service_or_a_file_that_cannot_be_opened_is_not_healed() {
    let pipes = Pipes::new();
    let [a, _b, _c] = pipes.start_all().await;
    a.shutdown().await.unwrap();
    let config = pipes.config("a", &ABC).self_healing();
    refusal(config.clone().tune(|it| it.cluster = "other".into())).await;
    let log = pipes.folder("a/raft/log-b");
    fs::remove_file(&log).and_then(|()| fs::create_dir(&log)).unwrap();
    refusal(config).await;
    assert!(!pipes.folder("a/damaged-1").exists());
}

/// A state that has applied an entry, whatever its directory contains.
struct Elsewhere;

impl Replicated for Elsewhere {
    type Command = ();
    type Answer = ();
    type Query = ();
    type Reply = ();
    type Reader = ();

    fn read((): &(), (): ()) -> Result<(), checked_raft::node::StateMachineError> {
        Ok(())
    }
}

impl OpenWith for Elsewhere {
    type Context = ();

    fn open_with(directory: Arc<dyn Directory>, (): ()) -> Opened<Self> {
        let (mut machine, _) = Sum::open(directory)?;
        machine.apply(Index(1), &[Entry { term: Term(1), payload: Payload::Noop }])?;
        Ok((machine, ()))
    }
}

#[tokio::test]
async fn a_server_whose_state_lives_outside_its_directory_does_not_heal() {
    let pipes = Pipes::new();
    let [a, _b, _c] = pipes.start_all().await;
    a.shutdown().await.unwrap();
    flip(&pipes.folder("a/raft/log-a"), 20);
    fs::write(pipes.folder("a/state/part"), "kept").unwrap();
    let error = Service::<Elsewhere>::open_with(pipes.config("a", &ABC).self_healing(), ())
        .await
        .unwrap_err();
    assert!(error.to_string().contains("outside"), "{error}");
    assert!(pipes.folder("a/state/part").exists() && pipes.folder("a/raft/log-a").exists());
}

/// Returns a stopped server with a snapshot of the command 1, and a record for each of the commands 10, 100 and 1000.
async fn with_snapshot_and_log() -> Site {
    let site = Site::of(1);
    let server = joined(site.config(1)).await;
    server.submit(1).await.unwrap();
    let index = server.snapshot().await.unwrap();
    soon(async { while server.node().status().await.unwrap().snapshot_index < index {} }).await;
    for amount in [10, 100, 1000] {
        server.submit(amount).await.unwrap();
    }
    server.shutdown().await.unwrap();
    site
}

#[tokio::test]
async fn a_salvage_keeps_the_prefix_before_the_damage_and_says_what_it_drops() {
    let site = with_snapshot_and_log().await;
    let log = site.home.path().join("1/raft/log-a");
    flip(&log, last_record(&log) - SECTOR + 10);
    assert!(Service::<Sum>::recover(site.config(1)).await.is_err());
    let preview = Service::<Sum>::salvage_preview(site.config(1)).await.unwrap();
    assert_eq!((preview.dropped_entries, preview.dropped_transactions), (2, 2));
    refusal(site.config(1)).await;
    assert_eq!(Service::<Sum>::salvage(site.config(1)).await.unwrap(), preview);
    assert_eq!(joined(site.config(1)).await.query_stale(()), Ok(11));
}

#[tokio::test]
async fn an_emptied_log_is_refused_and_its_snapshot_can_be_salvaged() {
    let site = with_snapshot_and_log().await;
    for file in ["log-a", "log-b", "acknowledged"] {
        fs::write(site.home.path().join("1/raft").join(file), "").unwrap();
    }
    refusal(site.config(1)).await;
    Service::<Sum>::salvage(site.config(1)).await.unwrap();
    assert_eq!(joined(site.config(1)).await.query_stale(()), Ok(1));
}

#[tokio::test]
async fn a_salvage_that_finds_nothing_intact_fails_and_leaves_the_log_alone() {
    let site = with_snapshot_and_log().await;
    let data = site.home.path().join("1/raft");
    flip(&fs::read_dir(data.join("snapshots")).unwrap().next().unwrap().unwrap().path(), 0);
    let logs = ["log-a", "log-b"].map(|it| data.join(it));
    for log in &logs {
        fs::write(log, "damaged").unwrap();
    }
    let error = Service::<Sum>::salvage(site.config(1)).await.unwrap_err();
    assert!(error.to_string().contains("nothing can be salvaged"), "{error}");
    assert_eq!(logs.map(|it| fs::read(it).unwrap()), [b"damaged"; 2]);
}

#[tokio::test]
async fn a_salvage_skips_a_later_snapshot_that_is_damaged() {
    let site = with_snapshot_and_log().await;
    let data = site.home.path().join("1/raft");
    fs::write(data.join("snapshots/snapshot-100-1-7-00000000"), "damaged").unwrap();
    flip(&data.join("log-a"), last_record(&data.join("log-a")) - SECTOR + 10);
    Service::<Sum>::salvage(site.config(1)).await.unwrap();
    assert_eq!(joined(site.config(1)).await.query_stale(()), Ok(11));
}

#[tokio::test]
async fn what_an_interrupted_restore_has_left_is_not_salvaged() {
    let site = with_snapshot_and_log().await;
    fs::write(site.home.path().join("1/raft/unfinished"), "").unwrap();
    let error = Service::<Sum>::salvage(site.config(1)).await.unwrap_err();
    assert!(matches!(error, ServiceError::Node(NodeError::UnfinishedData { .. })), "{error}");
}

#[tokio::test]
async fn a_restore_is_refused_where_the_state_of_another_server_is_left() {
    let pipes = Pipes::new();
    let (_, backup) = pipes.start("a", &["a"]).await.backup(Vec::new()).await.unwrap();
    fs::create_dir_all(pipes.folder("b/state")).unwrap();
    fs::write(pipes.folder("b/state/part"), "left").unwrap();
    let restored = Service::<Sum>::restore(pipes.config("b", &["b"]), Cursor::new(backup)).await;
    assert!(
        matches!(restored, Err(ServiceError::Node(NodeError::DataExists { .. }))),
        "{restored:?}"
    );
}

#[tokio::test]
async fn a_small_file_that_was_emptied_or_deleted_prevents_the_start() {
    let pipes = Pipes::new();
    let (first, _second) = (pipes.start("a", &["a"]).await, pipes.start("b", &["a"]).await);
    soon(first.watch().until(|it| it.all_upgraded && it.members.members().len() == 2)).await;
    first.shutdown().await.unwrap();
    for name in ["seat", "peers", "lifecycle", "programs", "initial-state"] {
        let file = pipes.folder("a/raft").join(name);
        let intact = fs::read(&file).unwrap();
        for deletes in [false, true] {
            if deletes { fs::remove_file(&file) } else { fs::write(&file, "") }.unwrap();
            let error = refusal(pipes.config("a", &["a"])).await;
            assert!(matches!(&error, NodeError::File { path, .. } if *path == file), "{error}");
        }
        fs::write(file, intact).unwrap();
        // As in the directory of an earlier release, or after a crash before the marker.
        fs::remove_file(pipes.folder(&format!("a/raft/expect-{name}"))).unwrap();
    }
    let _first = pipes.start("a", &["a"]).await;
    assert!(pipes.folder("a/raft/expect-peers").exists());
}

#[tokio::test]
async fn a_recovery_whose_pending_gap_was_deleted_has_to_be_repeated() {
    let site = with_snapshot_and_log().await;
    let data = site.home.path().join("1/raft");
    Service::<Sum>::recover(site.config(1)).await.unwrap();
    fs::remove_file(data.join("pending-gap")).unwrap();
    assert!(refusal(site.config(1)).await.to_string().contains("repeat the recovery"));
    Service::<Sum>::recover(site.config(1)).await.unwrap();
    joined(site.config(1)).await.shutdown().await.unwrap();
    // 0.3.0 leaves the marker when it completes a recovery.
    fs::write(data.join("expect-pending-gap"), "").unwrap();
    assert_eq!(joined(site.config(1)).await.query_stale(()), Ok(1111));
}

#[tokio::test]
async fn each_salvage_keeps_its_own_copy_of_the_log_and_the_snapshot() {
    let site = with_snapshot_and_log().await;
    let data = site.home.path().join("1/raft");
    for contents in ["first", "second"] {
        for file in ["log-a", "log-b", "acknowledged"] {
            fs::write(data.join(file), contents).unwrap();
        }
        Service::<Sum>::salvage(site.config(1)).await.unwrap();
    }
    let snapshot = fs::read_dir(data.join("snapshots")).unwrap().next().unwrap().unwrap();
    joined(site.config(1)).await.shutdown().await.unwrap();
    assert_eq!(fs::read(data.join("before-salvage-0/log-a")).unwrap(), b"first");
    assert!(data.join("before-salvage-0").join(snapshot.file_name()).exists());
}

/// Opens a server whose database is outside its `Directory`.
async fn with_database(site: &Site, name: &str) -> Result<Service<sqlite::Notes>, ServiceError> {
    site.initialize(1);
    Service::open_with(site.config(1), site.home.path().join(name)).await
}

#[tokio::test]
async fn a_state_that_is_one_entry_ahead_of_a_salvaged_log_is_refused() {
    let site = Site::of(1);
    let server = with_database(&site, "old").await.unwrap();
    for now in [1, 2] {
        server.submit(sqlite::Command::Expire { now }).await.unwrap();
    }
    server.shutdown().await.unwrap();
    let log = site.home.path().join("1/raft/log-a");
    flip(&log, last_record(&log) + 10);
    for _ in 0..2 {
        Service::<sqlite::Notes>::salvage(site.config(1)).await.unwrap();
        let error = with_database(&site, "old").await.unwrap_err();
        assert!(error.to_string().contains("the recovered log ends"), "{error}");
    }
    with_database(&site, "new").await.unwrap();
}

#[tokio::test]
async fn a_state_from_before_a_restore_is_not_overwritten() {
    let site = Site::of(1);
    let server = with_database(&site, "old").await.unwrap();
    let backup = std::io::Cursor::new(server.backup(Vec::new()).await.unwrap().1);
    server.shutdown().await.unwrap();
    fs::remove_dir_all(site.home.path().join("1")).unwrap();
    Service::<sqlite::Notes>::restore(site.config(1), backup).await.unwrap();
    let error = with_database(&site, "old").await.unwrap_err();
    assert!(error.to_string().contains("before the restore"), "{error}");
    with_database(&site, "new").await.unwrap();
}

/// Adds a note, or deletes all.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
struct Notes(Vec<String>);

impl State for Notes {
    type Command = Option<String>;
    type Answer = ();
    type Query = ();
    type Reply = usize;

    fn apply(&mut self, note: Option<String>) {
        match note {
            Some(note) => self.0.push(note),
            None => self.0.clear(),
        }
    }

    fn query(&self, (): ()) -> usize {
        self.0.len()
    }

    fn frees_space(note: &Option<String>) -> bool {
        note.is_none()
    }
}

#[tokio::test]
async fn a_server_without_a_leader_judges_by_its_own_disk() {
    let site = Site::of(2);
    let [server, other] = [1, 2].map(|id| site.start::<Notes>(id));
    server.submit(None).await.unwrap();
    server.node().adjust_space(|space| Space { free: space.reserve, ..space });
    soon(async { while server.submit(Some("note".to_owned())).await.is_ok() {} }).await;
    other.shutdown().await.unwrap();
    soon(server.watch().until(|it| it.leader.is_none())).await;
    for _ in 0..2 {
        server.node().next_tick().await.unwrap();
    }
    let refusal = server.submit(Some("note".to_owned())).await;
    assert!(matches!(refusal, Err(CallError::NoSpace(_))), "{refusal:?}");
}

#[tokio::test]
async fn with_full_disks_a_follower_takes_only_queries_and_deletes_until_there_is_space() {
    let (site, free) = (Site::of(3), Arc::new(AtomicU64::new(0)));
    let servers = site.start_all::<Notes>();
    for server in servers.values() {
        let free = free.clone();
        server.node().adjust_space(move |space| Space {
            free: space.reserve + free.load(Ordering::Relaxed),
            ..space
        });
        server.join(WAIT_TIMEOUT).await.unwrap();
    }
    let follower = servers.values().find(|it| it.watch().now().role != Role::Leader).unwrap();
    let add = || follower.submit(Some("note".to_owned()));
    soon(async { while !matches!(add().await, Err(CallError::NoSpace(_))) {} }).await;
    assert_eq!((follower.submit(None).await, follower.query(()).await), (Ok(()), Ok(0)));
    free.store(1 << 40, Ordering::Relaxed);
    soon(async {
        while add().await.is_err() {
            follower.node().next_tick().await.unwrap();
        }
    })
    .await;
    assert_eq!(follower.query(()).await, Ok(1));
}
