//! Existing data: imported, or wrongly given to a server as its initial state.

use std::path::{Path, PathBuf};
use std::time::Duration;

use checked_raft::{
    Alarm, CallError, Config, InMemory, Index, NodeError, OpenWith, Service, ServiceError, State,
    StateWithContext,
};
use raft_node_core::storage::directory::OsDirectory;
use raft_testing::WAIT_TIMEOUT;
use rusqlite::Connection;
use serde::{Deserialize, Serialize};

use super::example::state::{self, Notes, Query};
use super::pipes::{ABC, Pipes, joined, soon};
use crate::support::{Site, Sum};

type Outcome = Result<(), Box<dyn std::error::Error + Send + Sync>>;

/// A sum that begins with its context.
#[derive(Debug, Serialize, Deserialize)]
struct Seeded<const VERSION: u32>(u64);

impl<const VERSION: u32> StateWithContext for Seeded<VERSION> {
    type Context = u64;
    type Command = u64;
    type Answer = u64;
    type Query = ();
    type Reply = u64;

    const VERSION: u32 = VERSION;

    fn new(seed: &u64) -> Self {
        Seeded(*seed)
    }

    fn apply(&mut self, _: &u64, _: Index, amount: u64) -> u64 {
        self.0 += amount;
        self.0
    }

    fn query(&self, _: &u64, (): ()) -> u64 {
        self.0
    }
}

type Server<const VERSION: u32 = 0> = Service<InMemory<Seeded<VERSION>>>;

fn filled_database(path: PathBuf) -> PathBuf {
    let sql = "CREATE TABLE notes (key TEXT PRIMARY KEY, text TEXT, expires INTEGER);
               INSERT INTO notes VALUES ('milk', 'two litres', NULL)";
    Connection::open(&path).unwrap().execute_batch(sql).unwrap();
    path
}

fn database(site: &Site, id: u64) -> PathBuf {
    site.home.path().join(format!("{id}.sqlite"))
}

async fn notes(site: &Site, id: u64) -> Service<Notes> {
    site.initialize(id);
    Service::open_with(site.config(id), database(site, id)).await.unwrap()
}

async fn has_milk(server: &Service<Notes>) -> bool {
    server.join(WAIT_TIMEOUT).await.unwrap();
    server.query(Query::Text { key: "milk".into() }).await.unwrap().is_some()
}

/// A join notices a refusal only when its request has timed out.
async fn refusal<S: OpenWith>(config: Config, context: S::Context) -> String {
    let config = config.tune(|it| it.bounds.request_timeout = Duration::from_secs(1));
    let server = Service::<S>::open_with(config, context).await.unwrap();
    match server.join(WAIT_TIMEOUT).await {
        Err(CallError::Refused(why)) if why.contains("`Service::import`") => why,
        other => panic!("{other:?}"),
    }
}

async fn import_file(config: Config, file: impl AsRef<Path>) -> Outcome {
    Service::<Notes>::import(config, state::existing(file.as_ref())?).await?;
    Ok(())
}

#[tokio::test]
async fn an_imported_state_reaches_every_server_and_a_second_import_is_refused() -> Outcome {
    let pipes = Pipes::new();
    let config = pipes.config("b", &ABC);
    Service::<Sum>::import(config, Sum(1000)).await?;
    let again = |own| Service::<Sum>::import(pipes.config(own, &ABC), Sum(1));
    assert!(matches!(again("b").await, Err(ServiceError::Node(NodeError::DataExists { .. }))));
    let servers = pipes.start_all().await;
    for server in &servers {
        assert_eq!(server.query(()).await, Ok(1000));
    }
    assert!(matches!(again("d").await, Err(ServiceError::Refused(_))));
    Ok(())
}

#[tokio::test]
async fn an_import_replaces_whatever_the_contexts_begin_with() -> Outcome {
    let site = Site::of(1);
    <Server>::import(site.config(1), Seeded(1000)).await?;
    let _first = <Server>::open_with(site.config(1), 1).await?;
    let second = <Server>::open_with(site.config(2), 2).await?;
    second.join(WAIT_TIMEOUT).await?;
    assert_eq!(second.query(()).await, Ok(1000));
    Ok(())
}

#[tokio::test]
async fn an_imported_database_is_not_changed_and_overwrites_no_other() -> Outcome {
    let site = Site::of(1);
    let source = database(&site, 3);
    std::fs::write(&source, "")?;
    assert!(
        import_file(site.config(1), &source)
            .await
            .unwrap_err()
            .to_string()
            .contains("no such table")
    );
    let empty = Service::<Notes>::open_with(site.config(1), database(&site, 1)).await;
    assert!(matches!(empty, Err(ServiceError::Node(NodeError::UnfinishedData { .. }))));

    let before = std::fs::read(filled_database(source.clone()))?;
    import_file(site.config(1), &source).await?;
    assert_eq!(std::fs::read(&source)?, before);
    let servers = [notes(&site, 1).await, notes(&site, 2).await];
    assert!(has_milk(&servers[0]).await && has_milk(&servers[1]).await);
    assert!(refusal::<Notes>(site.config(3), source).await.contains("n3 has more data"));
    Ok(())
}

#[tokio::test]
async fn the_applied_index_of_another_library_is_refused_by_a_start_and_continued_by_an_import()
-> Outcome {
    let (site, foreign) = (Site::of(1), Index(1 << 50));
    let source = filled_database(database(&site, 1));
    let connection = Connection::open(&source)?;
    connection.execute("CREATE TABLE raft AS SELECT ? AS applied", [i64::MAX])?;
    let start = Service::<Notes>::open_with(Site::of(1).config(1), source.clone()).await;
    assert!(start.unwrap_err().to_string().contains("`Service::import`"));

    let (machine, _) = Notes::open_with(OsDirectory::at(site.home.path())?, source)?;
    let import = || Service::<Notes>::import(site.config(1), machine.snapshot().unwrap());
    assert!(import().await.unwrap_err().to_string().contains("with index 0"));
    connection.execute("UPDATE raft SET applied = ?", [foreign.0])?;
    assert_eq!(import().await?, foreign);
    let first = notes(&site, 1).await;
    assert!(has_milk(&notes(&site, 2).await).await && first.snapshot().await? > foreign);
    Ok(())
}

#[tokio::test]
async fn a_filled_initial_member_and_two_empty_ones_refuse_each_other() {
    let site = Site::of(3);
    filled_database(database(&site, 1));
    let servers = [notes(&site, 2).await, notes(&site, 3).await];
    assert!(
        refusal::<Notes>(site.config(1), database(&site, 1)).await.contains("n1 has more data")
    );
    let _filled = notes(&site, 1).await;
    soon(async {
        while !servers[1].alarms().await.iter().any(|it| matches!(it.1, Alarm::Refused(_))) {
            servers[1].node().next_tick().await.unwrap();
        }
    })
    .await;
}

#[tokio::test]
async fn a_filled_server_admits_no_empty_one_even_after_a_restart_until_it_has_a_snapshot()
-> Outcome {
    let site = Site::of(1);
    filled_database(database(&site, 1));
    assert!(has_milk(&notes(&site, 1).await).await);
    let first = notes(&site, 1).await;
    assert!(
        refusal::<Notes>(site.config(2), database(&site, 2)).await.contains("n1 has more data")
    );
    assert!(has_milk(&first).await);
    first.snapshot().await?;
    first.query(Query::FirstExpired { now: 0 }).await?;
    assert!(has_milk(&notes(&site, 2).await).await);
    Ok(())
}

#[tokio::test]
async fn a_context_must_give_the_same_initial_state_at_a_join_and_at_a_restart() -> Outcome {
    let site = Site::of(1);
    let _first = <Server>::open_with(site.config(1), 7).await?;
    <Server>::bootstrap(site.config(1)).await?;
    refusal::<InMemory<Seeded<0>>>(site.config(2), 8).await;
    <Server>::open_with(site.config(2), 7).await?.join(WAIT_TIMEOUT).await?;
    let restart = <Server>::open_with(site.config(2), 8).await;
    assert!(restart.unwrap_err().to_string().contains("its original context"));
    Ok(Server::<1>::open_with(site.config(2), 8).await?.join(WAIT_TIMEOUT).await?)
}

#[tokio::test]
async fn an_upgrade_that_changes_the_default_separates_no_members() -> Outcome {
    #[derive(Debug, Default, Serialize, Deserialize)]
    struct Upgraded(u64, bool);

    impl State for Upgraded {
        type Command = u64;
        type Answer = ();
        type Query = ();
        type Reply = ();

        fn apply(&mut self, _: u64) {}
        fn query(&self, (): ()) {}
    }

    let site = Site::of(2);
    let (_first, second) = tokio::join!(joined(site.config(1)), joined(site.config(2)));
    second.shutdown().await?;
    Ok(site.start::<Upgraded>(2).join(WAIT_TIMEOUT).await?)
}
