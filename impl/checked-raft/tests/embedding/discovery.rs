//! Servers that get their ids by themselves. All run on one thread of tokio, so a call that blocked would hang.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use checked_raft::{Config, NodeError, Service, ServiceError};
use raft_testing::WAIT_TIMEOUT;

use super::pipes::{ABC, Pipes, await_obstacle, joined, obstacle, soon};
use crate::support::{Site, Sum};

fn members(servers: &[Service<Sum>]) -> BTreeMap<u64, String> {
    servers.iter().map(Service::id).zip(ABC.map(String::from)).collect()
}

#[tokio::test]
async fn one_configuration_founds_a_cluster_and_replaces_each_of_its_disks_in_turn() {
    let pipes = Pipes::new();
    let mut servers = pipes.start_all().await;
    for (sum, place) in (1..).zip([0, 1, 2, 0]) {
        assert_eq!(servers[place].submit(1).await, Ok(sum));
        let former = servers[place].id();
        pipes.wipe(ABC[place], &servers[place]).await;
        servers[place] = pipes.start(ABC[place], &ABC).await;
        assert_ne!(servers[place].id(), former);
        assert_eq!(servers[place].members(), members(&servers));
        assert_eq!(servers[place].query_stale(()), Ok(sum));
    }
    for server in &servers {
        server.shutdown().await.unwrap();
    }
    assert_eq!(members(&pipes.start_all().await), members(&servers));
}

#[tokio::test]
async fn the_only_initial_member_joins_the_later_ones_after_it_has_lost_its_disk() {
    let site = Site::of(0);
    let folder = |own: u64| site.home.path().join(own.to_string());
    let config = |own, seed| {
        Config::discover("test", site.address(own), folder(own), [site.address(seed)])
            .discovery_timeout(WAIT_TIMEOUT)
            .tune(|it| it.bounds.request_timeout = WAIT_TIMEOUT)
    };
    let began = Instant::now();
    let first = joined(config(1, 1)).await;
    assert!(began.elapsed() >= Duration::from_secs(1), "a seed listens before it bootstraps");
    let _others = (joined(config(2, 1)).await, joined(config(3, 2)).await);
    first.submit(7).await.unwrap();
    first.shutdown().await.unwrap();
    std::fs::remove_dir_all(folder(1)).unwrap();
    // On a busy machine, the members may need more than that second to reach the seed.
    let first = joined(config(1, 1)).await;
    assert_eq!((first.query_stale(()), first.members().len()), (Ok(7), 3));
}

#[tokio::test]
async fn no_cluster_is_founded_while_an_initial_member_is_silent() {
    let pipes = Pipes::new();
    let _second = tokio::spawn(Service::<Sum>::open(pipes.config("b", &ABC)));
    await_obstacle(pipes.config("a", &ABC), "\"c\" does not answer").await;
}

#[tokio::test]
async fn no_cluster_is_founded_beside_a_server_that_has_lost_its_majority() {
    let pipes = Pipes::new();
    let [a, b, c] = pipes.start_all().await;
    tokio::join!(pipes.wipe("a", &a), pipes.wipe("b", &b));
    soon(c.watch().until(|it| it.leader.is_none())).await;
    let second = tokio::spawn(Service::<Sum>::open(pipes.config("b", &ABC)));
    await_obstacle(pipes.config("a", &ABC), "\"c\" has data but no leader").await;
    assert!(!second.is_finished());
}

#[tokio::test]
async fn a_server_does_not_choose_between_two_clusters() {
    let pipes = Pipes::new();
    let _both = tokio::join!(pipes.start("a", &["a"]), pipes.start("b", &["b"]));
    await_obstacle(pipes.config("c", &ABC), "different clusters").await;
}

#[tokio::test]
async fn a_server_that_only_claims_the_address_of_a_member_does_not_replace_it() {
    let pipes = Pipes::new();
    let [a, _b, c] = pipes.start_all().await;
    let config = pipes
        .config("twin", &ABC)
        .address("c")
        .tune(|it| it.bounds.request_timeout = Duration::from_secs(1));
    let twin = Service::<Sum>::open(config).await.unwrap();
    assert!(twin.join(Duration::from_secs(2)).await.is_err());
    a.query(()).await.unwrap();
    let voters = a.watch().now().members.voters.iter().map(|id| id.0).collect::<Vec<_>>();
    assert!(voters.contains(&c.id()) && !voters.contains(&twin.id()));
}

#[tokio::test]
async fn an_initial_member_moves_to_another_address_with_its_data() {
    let pipes = Pipes::new();
    let [_a, _b, c] = pipes.start_all().await;
    c.shutdown().await.unwrap();
    std::fs::rename(pipes.folder("c"), pipes.folder("d")).unwrap();
    assert_eq!(pipes.start("d", &ABC).await.members()[&c.id()], "d");
}

#[tokio::test]
async fn a_server_joins_a_cluster_with_fixed_ids_by_an_address() {
    let site = Site::of(1);
    let first = joined(site.config(1)).await;
    first.submit(7).await.unwrap();
    let config =
        Config::discover("test", site.address(2), site.home.path().join("2"), [site.address(1)]);
    assert_eq!(joined(config).await.query_stale(()), Ok(7));
}

#[tokio::test]
async fn an_id_is_not_used_again_when_only_the_log_is_gone() {
    let pipes = Pipes::new();
    pipes.start("a", &["a"]).await.shutdown().await.unwrap();
    let data = pipes.folder("a").join("raft");
    let identity_bytes = std::fs::read(data.join("seat")).unwrap();
    std::fs::remove_dir_all(&data).and_then(|()| std::fs::create_dir(&data)).unwrap();
    std::fs::write(data.join("seat"), identity_bytes).unwrap();
    let opened = Service::<Sum>::open(pipes.config("a", &["a"])).await;
    assert!(matches!(opened, Err(ServiceError::Node(NodeError::NoData { .. }))), "{opened:?}");
}

#[tokio::test]
async fn a_start_that_is_cancelled_ends_its_search_and_frees_the_folder() {
    let pipes = Pipes::new();
    let opening = Service::<Sum>::open(pipes.config("a", &ABC).discovery_timeout(Duration::MAX));
    assert!(tokio::time::timeout(Duration::from_millis(300), opening).await.is_err());
    await_obstacle(pipes.config("a", &["a"]), "all seeds are empty").await;
}

#[tokio::test]
async fn seeds_that_cannot_be_right_are_refused_at_once() {
    let (pipes, long) = (Pipes::new(), "x".repeat(261));
    for seeds in [&[][..], &[""], &["a\n"], &[&long]] {
        let why = obstacle(pipes.config("a", seeds)).await;
        assert!(why.starts_with("invalid configuration"), "{why}");
    }
}

#[tokio::test]
async fn empty_servers_that_disagree_about_the_seeds_bootstrap_no_cluster() {
    let pipes = Pipes::new();
    tokio::select! {
        opened = Service::<Sum>::open(pipes.config("b", &ABC)) => panic!("{opened:?}"),
        () = await_obstacle(pipes.config("a", &["a", "b"]), "has different seeds") => {}
    }
}
