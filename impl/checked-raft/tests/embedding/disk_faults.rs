//! Damaged and full disks: repair from memory, self-healing, salvage, and space admission.

use std::fs;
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
use raft_testing::PATIENCE;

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
    let config = pipes.config("a", &ABC).self_healing().existing_data_only();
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
async fn with_full_disks_a_follower_takes_only_queries_and_deletes_until_there_is_space() {
    let (site, free) = (Site::of(3), Arc::new(AtomicU64::new(0)));
    let servers = site.start_all::<Notes>();
    for server in servers.values() {
        let free = free.clone();
        server.node().adjust_space(move |space| Space {
            free: space.reserve + free.load(Ordering::Relaxed),
            ..space
        });
        server.join(PATIENCE).await.unwrap();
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
