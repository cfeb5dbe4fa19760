//! Applied commands with their indexes, and the task of the leader.

use std::task::{Context, Waker};
use std::time::Duration;

use checked_raft::{CallError, Event, Index, NodeId, Service};
use tokio::sync::{mpsc, oneshot};

use super::pipes::{ABC, Pipes, joined, leader, soon};
use crate::queue::{Command, Queue};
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
        Some(Event::Applied { index: unseen, command: 1, answer: Some(1) })
    );
    let (index, _) = server.submit_indexed(None, 2).await.unwrap();
    server.shutdown().await.unwrap();
    let mut resumed = server.subscribe_after(unseen);
    assert_eq!(resumed.next().await, Some(Event::Applied { index, command: 2, answer: Some(3) }));
    assert_eq!(soon(resumed.next()).await, None);
    let mut in_the_log = server.subscribe_after(Index::ZERO);
    assert_eq!((in_the_log.next().await, in_the_log.position()), (None, Index::ZERO));
}

#[tokio::test]
async fn after_a_restart_a_subscription_resumes_from_the_log_without_the_retries_in_it() {
    let site = Site::of(1);
    let server = joined(site.config(1)).await;
    for command in [1, 1, 2, 2, 3] {
        server.submit_as(("client", command), command).await.unwrap();
    }
    server.shutdown().await.unwrap();
    let server = joined(site.config(1)).await;
    let mut resumed = server.subscribe_after(Index::ZERO);
    server.submit(4).await.unwrap();
    for expected in [(1, 1), (2, 3), (3, 6), (4, 10)] {
        let event = soon(resumed.next()).await;
        assert!(
            matches!(event, Some(Event::Applied { command, answer: Some(sum), .. }) if (command, sum) == expected),
            "{event:?}"
        );
    }
}

#[tokio::test]
async fn an_on_disk_state_that_replays_nothing_resumes_without_retries_and_without_answers() {
    let site = Site::of(1);
    let server = site.start::<Queue>(1);
    for job in ["a", "a", "b"] {
        server.submit_as(job, Command::Push(job.to_owned())).await.unwrap();
    }
    server.shutdown().await.unwrap();
    let server = site.start::<Queue>(1);
    let mut resumed = server.subscribe_after(Index::ZERO);
    for expected in ["a", "b"] {
        let event = soon(resumed.next()).await;
        assert!(
            matches!(&event, Some(Event::Applied { command: Command::Push(job), answer: None, .. }) if job == expected),
            "{event:?}"
        );
    }
}

#[tokio::test]
async fn a_subscription_that_resumes_before_the_log_begins_with_a_gap() {
    let site = Site::of(1);
    let server = joined(site.config(1)).await;
    server.submit(1).await.unwrap();
    let compacted = server.snapshot().await.unwrap();
    soon(async { while server.node().status().await.unwrap().snapshot_index < compacted {} }).await;
    let (through, _) = server.submit_indexed(None, 2).await.unwrap();
    assert_eq!(server.subscribe_after(Index::ZERO).next().await, Some(Event::Gap { through }));
}

#[tokio::test]
async fn a_subscription_ends_at_a_removed_server() {
    let pipes = Pipes::new();
    let [kept, _other, removed] = pipes.start_all().await;
    let mut subscription = removed.subscribe();
    soon(async { while kept.remove_server(removed.id()).await.is_err() {} }).await;
    assert_eq!(soon(subscription.next()).await, None);
}

#[tokio::test]
async fn every_waiter_learns_of_a_failure_even_after_one_was_cancelled() {
    let site = Site::of(1);
    let server = joined(site.config(1)).await;
    server.submit(u64::MAX).await.unwrap();
    server.submit(1).await.unwrap_err();
    server.node().ended().await;
    let _ = std::pin::pin!(server.stopped()).poll(&mut Context::from_waker(Waker::noop()));
    for end in [server.stopped().await, server.shutdown().await, server.wait()] {
        assert!(end.unwrap_err().to_string().contains("a sum that fits"));
    }
    assert_eq!(server.query_local(()).await, Err(CallError::Stopped));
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
    second.join(raft_testing::WAIT_TIMEOUT).await.unwrap();
    assert!(
        matches!(soon(subscription.next()).await, Some(Event::Gap { through: it }) if it >= through)
    );
}

#[tokio::test]
async fn a_query_waits_for_its_index_and_not_for_ever() {
    let site = Site::of(1);
    let server = joined(site.config(1)).await;
    let (index, _) = server.submit_indexed(None, 1).await.unwrap();
    assert_eq!(
        tokio::try_join!(server.query_after(index.next(), ()), server.submit(2)),
        Ok((3, 3))
    );
    server.shutdown().await.unwrap();
    let config = site.config(1).tune(|it| it.bounds.request_timeout = Duration::from_millis(50));
    let server = Service::<Sum>::open(config).await.unwrap();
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
