//! Two clusters that were recovered from copies of one directory. They have the same name, ids and disks.

use checked_raft::{Config, Service};
use raft_testing::{WAIT_TIMEOUT, copy_directory};

use super::pipes::{Pipes, joined, soon};
use crate::support::Sum;

#[tokio::test]
async fn a_recovered_server_keeps_its_state_when_the_leader_of_another_recovery_dials_it() {
    let pipes = Pipes::new();
    let config = |id, own: &str, founder: &str| {
        Config::new("test", id, pipes.folder(own), [(1, founder)])
            .address(own)
            .transport(&pipes.transport(own))
            .tune(|it| it.bounds.request_timeout = WAIT_TIMEOUT)
    };
    joined(config(1, "a", "a")).await.shutdown().await.unwrap();
    copy_directory(&pipes.folder("a"), &pipes.folder("x"));

    Service::<Sum>::recover(config(1, "a", "a")).await.unwrap();
    let production = joined(config(1, "a", "a")).await;
    assert_eq!(production.submit(1).await, Ok(1));

    // Staging cannot reach production, so its recovery finds no rival. Being later, it has the higher indexes.
    let to_production = pipes.names.lock().unwrap().remove("a").unwrap();
    Service::<Sum>::recover(config(1, "x", "x")).await.unwrap();
    let first = joined(config(1, "x", "x")).await;
    let staging = [joined(config(2, "y", "x")).await, joined(config(3, "z", "x")).await];
    first.shutdown().await.unwrap();
    assert_eq!(staging[0].submit(100).await, Ok(100));
    for server in &staging {
        server.snapshot().await.unwrap();
    }

    // Production gets the IP address of its twin. The ticks leave time for several dials.
    pipes.lead("x", &to_production);
    for _ in 0..12 {
        soon(production.node().next_tick()).await.unwrap();
    }
    assert_eq!((production.query_stale(()), production.members().len()), (Ok(1), 1));
    assert_eq!(staging[0].query(()).await, Ok(100));
}
