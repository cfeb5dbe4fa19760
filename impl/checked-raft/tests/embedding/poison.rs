//! Commands that stop every server.

use std::fmt::Display;
use std::sync::{Arc, RwLock};

use checked_raft::disk::{
    Bytes, Directory, Entry, Payload, SnapshotView, StateMachine, StateMachineError,
};
use checked_raft::{Index, OpenWith, Opened, Replicated, Service, ServiceError, decode};
use raft_testing::WAIT_TIMEOUT;

use super::pipes::{ABC, Pipes, leader, soon};
use crate::support::{Site, Sum};

type Outcome = Result<(), Box<dyn std::error::Error>>;

/// Overflows any sum but 0.
const POISON: u64 = u64::MAX;

/// A sum that fails a whole batch, as a state on a disk does. If it is fixed, it ignores the poison.
struct Batched {
    sum: Box<dyn StateMachine>,
    is_fixed: bool,
}

impl Replicated for Batched {
    type Command = u64;
    type Answer = u64;
    type Query = ();
    type Reply = u64;
    type Reader = Arc<RwLock<Sum>>;

    fn read(sum: &Self::Reader, (): ()) -> Result<u64, StateMachineError> {
        Sum::read(sum, ())
    }
}

impl OpenWith for Batched {
    type Context = bool;

    fn open_with(directory: Arc<dyn Directory>, is_fixed: bool) -> Opened<Batched> {
        let (sum, reader) = Sum::open(directory)?;
        Ok((Box::new(Batched { sum, is_fixed }), reader))
    }
}

impl StateMachine for Batched {
    fn applied(&self) -> Index {
        self.sum.applied()
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        let mut entries = entries.to_vec();
        for entry in &mut entries {
            if let Payload::Command(command) = &mut entry.payload
                && decode::<u64>(command.as_slice())? == POISON
            {
                self.is_fixed.then_some(()).ok_or("a constraint is violated")?;
                *command = checked_raft::encode(&0)?;
            }
        }
        self.sum.apply(first, &entries)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.sum.snapshot()
    }

    fn restore(
        &mut self,
        index: Index,
        data: &mut dyn std::io::Read,
    ) -> Result<(), StateMachineError> {
        self.sum.restore(index, data)
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(())
    }
}

#[track_caller]
fn named_index(error: impl Display) -> Index {
    let text = error.to_string();
    assert!(text.contains("`Service::recover_without`"), "{text}");
    Index(
        text.split_once("the entry of index ")
            .unwrap()
            .1
            .split(' ')
            .next()
            .unwrap()
            .parse()
            .unwrap(),
    )
}

/// Returns a stopped server whose log has a poison command, its retry and a second poison command among others that add up
/// to 111. Also returns the indexes of the two.
async fn poisoned_log() -> (Site, [Index; 2]) {
    let (site, mut indexes) = (Site::initialized(1), Vec::new());
    let server = Service::<Batched>::open_with(site.config(1), true).await.unwrap();
    for (key, amount) in
        [("a", 1), ("b", POISON), ("c", 10), ("b", POISON), ("d", POISON), ("e", 100)]
    {
        indexes.push(server.submit_indexed(Some(key.into()), amount).await.unwrap().0);
    }
    server.shutdown().await.unwrap();
    (site, [indexes[1], indexes[4]])
}

async fn refusal(site: &Site, index: Index) -> String {
    match Service::<Sum>::recover_without(site.config(1), index).await {
        Err(ServiceError::Refused(why)) => why,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_cluster_is_recovered_without_its_poison_and_a_former_member_stays_out() -> Outcome {
    let pipes = Pipes::new();
    let servers = pipes.start_all().await;
    servers[0].submit(5).await?;
    let leader = leader(&servers).await;
    let mut names = ABC;
    names.swap(0, servers.iter().position(|it| it.id() == leader.id()).unwrap());
    leader.submit(POISON).await.unwrap_err();
    let index = named_index(soon(leader.stopped()).await.unwrap_err());
    for server in servers {
        let _ = server.shutdown().await;
    }
    let config = pipes.config(names[0], &ABC);
    let bytes = Service::<Sum>::command_at(config.clone(), index).await?;
    let command: u64 = checked_raft::decode(bytes.as_slice())?;
    assert_eq!(command, POISON);
    Service::<Sum>::recover_without(config.clone(), index).await?;

    std::fs::remove_dir_all(pipes.folder(names[1]))?;
    let (first, second) = tokio::join!(pipes.start(names[0], &ABC), pipes.start(names[1], &ABC));
    let former = Service::<Sum>::open(pipes.config(names[2], &ABC)).await?;
    former.join(WAIT_TIMEOUT).await.unwrap_err();
    assert_eq!((first.submit(1).await, second.query(()).await), (Ok(6), Ok(6)));
    Ok(())
}

#[tokio::test]
async fn each_recovery_drops_one_command_with_its_retries_and_can_be_repeated() -> Outcome {
    let (site, [first, second]) = poisoned_log().await;
    assert_eq!(named_index(soon(site.start::<Sum>(1).stopped()).await.unwrap_err()), first);
    for _ in 0..2 {
        Service::<Sum>::recover_without(site.config(1), first).await?;
    }
    assert_eq!(named_index(Service::<Sum>::open(site.config(1)).await.unwrap_err()), second);
    Service::<Sum>::recover_without(site.config(1), second).await?;
    let server = site.start::<Sum>(1);
    assert_eq!((server.submit_as("c", 10).await, server.query(()).await), (Ok(11), Ok(111)));
    Ok(())
}

#[tokio::test]
async fn a_restart_finds_the_entry_in_a_failed_batch_and_no_other_can_be_dropped() -> Outcome {
    let (site, [first, second]) = poisoned_log().await;
    let open = |is_fixed| Service::<Batched>::open_with(site.config(1), is_fixed);
    assert!(refusal(&site, first).await.contains("has not stopped"));
    soon(open(false).await?.stopped()).await.unwrap_err();
    refusal(&site, first.prev()).await;
    assert_eq!(named_index(soon(open(false).await?.stopped()).await.unwrap_err()), first);
    for wrong in [first.prev(), first.next(), second] {
        assert!(refusal(&site, wrong).await.contains(&format!("index {first}, not")));
    }
    for absent in [Index::ZERO, Index(u64::MAX)] {
        assert!(refusal(&site, absent).await.contains("no command"));
    }
    assert_eq!(open(true).await?.query(()).await, Ok(111));
    assert!(refusal(&site, first).await.contains("has not stopped"), "it is applied now");

    Service::<Batched>::recover(site.config(1)).await?;
    assert_eq!(named_index(open(false).await.unwrap_err()), first);
    Ok(())
}
