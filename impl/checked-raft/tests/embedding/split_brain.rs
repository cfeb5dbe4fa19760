//! The guards against a second cluster, as a program sees them. `raft-host-models` replays many more situations.

use std::io::Cursor;

use checked_raft::node::MemberChangeError;
use checked_raft::{Alarm, CallError, Config, Service, ServiceError};
use raft_testing::{WAIT_TIMEOUT, copy_directory};

use super::pipes::{ABC, Pipes, await_obstacle, has_alarm, joined, soon};
use crate::support::{Site, Sum};

async fn three(config: impl Fn(u64) -> Config) -> [Service<Sum>; 3] {
    let [a, b, c] = [1, 2, 3].map(|id| joined(config(id)));
    tokio::join!(a, b, c).into()
}

async fn stop(servers: &[Service<Sum>]) {
    for server in servers {
        server.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn a_manual_bootstrap_happens_once_and_not_again_after_the_seeds_are_wiped() {
    let pipes = Pipes::new();
    let config = pipes.config("a", &["a"]);
    let (server, requested) =
        tokio::join!(joined(config.clone()), Service::<Sum>::bootstrap(config.clone()));
    requested.unwrap();
    let again = Service::<Sum>::bootstrap(config.clone()).await;
    assert!(matches!(again, Err(ServiceError::Refused(_))), "{again:?}");
    pipes.wipe("a", &server).await;
    await_obstacle(config, "call `Service::bootstrap`").await;
}

#[tokio::test]
async fn of_servers_that_all_restore_a_backup_and_start_at_once_at_most_one_takes_writes() {
    let pipes = Pipes::new();
    let (_, backup) = pipes.start("old", &["old"]).await.backup(Vec::new()).await.unwrap();
    for own in ABC {
        Service::<Sum>::restore(pipes.config(own, &ABC), Cursor::new(backup.clone()))
            .await
            .unwrap();
    }
    let [a, b, c] = ABC.map(async |own| {
        let server = Service::<Sum>::open(pipes.config(own, &ABC)).await.unwrap();
        let writes = tokio::select! {
            written = server.submit(1) => written.is_ok(),
            () = has_alarm(&server, |it| matches!(it, Alarm::Fenced(_))) => false,
        };
        (server, writes)
    });
    let outcomes: [_; 3] = tokio::join!(a, b, c).into();
    assert!(outcomes.iter().filter(|(_, writes)| *writes).count() <= 1);
}

#[tokio::test]
#[ignore = "merge: several replacements of real servers"]
async fn a_member_rejoins_after_all_others_were_replaced_while_it_was_down() {
    let pipes = Pipes::new();
    let mut servers = Vec::from(pipes.start_all().await);
    servers.push(pipes.start("d", &ABC).await);
    pipes.start("e", &ABC).await.shutdown().await.unwrap();
    for (server, own) in servers.iter_mut().zip(["a", "b", "c", "d"]) {
        pipes.wipe(own, server).await;
        *server = pipes.start(own, &ABC).await;
    }
    assert_eq!(pipes.start("e", &ABC).await.submit(1).await, Ok(1));
}

#[tokio::test]
async fn a_new_server_joins_through_its_seeds_after_all_of_its_contacts_were_replaced() {
    let pipes = Pipes::new();
    let mut servers = pipes.start_all().await;
    Service::<Sum>::open(pipes.config("d", &ABC)).await.unwrap().shutdown().await.unwrap();
    for (server, own) in servers.iter_mut().zip(ABC) {
        pipes.wipe(own, server).await;
        *server = pipes.start(own, &ABC).await;
    }
    assert_eq!(pipes.start("d", &ABC).await.members().len(), 4);
}

#[tokio::test]
async fn with_fixed_ids_a_copy_stays_fenced_after_its_original_has_stopped() {
    let site = Site::of(3);
    stop(&three(|id| site.config(id)).await).await;
    let folder = site.home.path().join("copy");
    copy_directory(&site.home.path().join("1"), &folder);
    let [original, _second, _third] = three(|id| site.config(id)).await;
    let config = Config::new(
        "test",
        1,
        folder,
        [(1, 4), (2, 2), (3, 3)].map(|(id, at)| (id, site.address(at))),
    );
    for _ in 0..2 {
        let copy = Service::<Sum>::open(config.clone()).await.unwrap();
        assert!(matches!(copy.join(WAIT_TIMEOUT).await, Err(CallError::Fenced(_))));
        assert!(matches!(copy.submit(1).await, Err(CallError::Fenced(_))));
        stop(&[copy, original.clone()]).await;
    }
    assert!(matches!(Service::<Sum>::confirm_move(config).await, Err(ServiceError::Refused(_))));
}

#[tokio::test]
async fn with_fixed_ids_a_recovery_is_refused_beside_a_quorum() {
    let site = Site::of(3);
    let servers = three(|id| site.config(id)).await;
    stop(&servers[..1]).await;
    assert!(matches!(Service::<Sum>::recover(site.config(1)).await, Err(ServiceError::Refused(_))));
    assert_eq!(joined(site.config(1)).await.members().len(), 3);
}

#[tokio::test]
async fn with_fixed_ids_the_old_majority_is_fenced_after_a_recovery() {
    let site = Site::of(3);
    let servers = three(|id| site.config(id)).await;
    let has_met_all = |id: u64| {
        let peers = std::fs::read_to_string(site.home.path().join(format!("{id}/raft/peers")));
        peers.is_ok_and(|it| it.lines().skip(1).count() == 2)
    };
    raft_testing::wait_for("all handshakes", || (1..=3).all(has_met_all).then_some(()));
    stop(&servers).await;
    Service::<Sum>::recover(site.config(1)).await.unwrap();
    let survivor = joined(site.config(1)).await;
    for old in [2, 3].map(|id| site.start::<Sum>(id)) {
        soon(has_alarm(&old, |it| matches!(it, Alarm::Fenced(_)))).await;
        assert!(matches!(
            old.join(WAIT_TIMEOUT).await,
            Err(CallError::Members(MemberChangeError::WasRemoved(_)))
        ));
        assert!(matches!(old.submit(1).await, Err(CallError::Fenced(_))));
    }
    assert_eq!(survivor.submit(1).await, Ok(1));
}
