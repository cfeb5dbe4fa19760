//! Applied commands with their indexes, and the task of the leader.

use std::time::Duration;

use checked_raft::{CallError, Event, Index, NodeId, Service};
use tokio::sync::{mpsc, oneshot};

use super::pipes::{ABC, Pipes, joined, leader, soon};
use crate::support::{Site, Sum};

#[tokio::test]
async fn each_server_publishes_each_command_once_at_the_index_that_all_its_callers_get() {
    let pipes = Pipes::new();
    let servers = pipes.start_all().await;
    let (subscriptions, mut expected) = (servers.each_ref().map(Service::subscribe), Vec::new());
    for (command, server) in (1..).zip(&servers) {
        let name = || Some(("client", command).into());
        let (index, answer) = server.submit_indexed(name(), command).await.unwrap();
        for other in &servers {
            assert_eq!(other.submit_indexed(name(), command).await, Ok((index, answer)));
        }
        expected.push(Event::Applied { index, command, answer: Some(answer) });
    }
    for mut subscription in subscriptions {
        for event in &expected {
            assert_eq!(soon(subscription.next()).await.as_ref(), Some(event));
        }
    }
}

#[tokio::test]
async fn a_subscription_resumes_after_an_index_and_ends_with_its_server() {
    let site = Site::of(1);
    let server = joined(site.config(1)).await;
    let (unseen, _) = server.submit_indexed(None, 1).await.unwrap();
    assert_eq!(
        server.subscribe_after(Index::ZERO).next().await,
        Some(Event::Gap { through: unseen })
    );
    let (index, _) = server.submit_indexed(None, 2).await.unwrap();
    server.shutdown().await.unwrap();
    let mut resumed = server.subscribe_after(unseen);
    assert_eq!(resumed.next().await, Some(Event::Applied { index, command: 2, answer: Some(3) }));
    assert_eq!(soon(resumed.next()).await, None);
}

#[tokio::test]
async fn a_snapshot_from_the_leader_is_a_gap() {
    let pipes = Pipes::new();
    let first = pipes.start("a", &["a"]).await;
    first.submit(1).await.unwrap();
    let through = first.snapshot().await.unwrap();
    soon(async { while first.node().status().await.unwrap().snapshot_index < through {} }).await;
    let second = Service::<Sum>::open(pipes.config("b", &ABC)).await.unwrap();
    let mut subscription = second.subscribe();
    second.join(raft_testing::PATIENCE).await.unwrap();
    assert!(
        matches!(soon(subscription.next()).await, Some(Event::Gap { through: it }) if it >= through)
    );
}

#[tokio::test]
async fn a_query_waits_for_its_index_and_not_for_ever() {
    let site = Site::of(1);
    let server =
        joined(site.config(1).tune(|it| it.bounds.request_timeout = Duration::from_secs(3))).await;
    let (index, _) = server.submit_indexed(None, 1).await.unwrap();
    assert_eq!(
        tokio::try_join!(server.query_after(index.next(), ()), server.submit(2)),
        Ok((3, 3))
    );
    assert_eq!(server.query_after(Index(u64::MAX), ()).await, Err(CallError::Unavailable));
}

#[tokio::test]
async fn the_task_of_the_leader_is_dropped_with_the_leadership_and_begins_at_the_next_leader() {
    let pipes = Pipes::new();
    let (servers, (begins, mut begun)) = (pipes.start_all().await, mpsc::unbounded_channel());
    let runners = servers.clone().map(|server| {
        let begins = begins.clone();
        tokio::spawn(async move {
            let task = || async {
                let (_runs, dropped) = oneshot::channel::<()>();
                begins.send((NodeId(server.id()), dropped)).unwrap();
                std::future::pending::<()>().await;
            };
            server.while_leader(task).await;
        })
    });
    let (first, dropped) = soon(begun.recv()).await.unwrap();
    soon(async {
        while !leader(&servers).await.node().transfer(None).await.is_ok_and(|it| it != first) {}
    })
    .await;
    assert!(soon(dropped).await.is_err());
    while soon(begun.recv()).await.unwrap().0 == first {}
    for (server, runner) in servers.iter().zip(runners) {
        server.shutdown().await.unwrap();
        soon(runner).await.unwrap();
    }
}
