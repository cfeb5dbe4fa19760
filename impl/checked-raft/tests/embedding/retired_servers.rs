//! Servers with fixed ids that return after their cluster has moved on: empty, from an old volume, or salvaged.

use std::path::PathBuf;

use checked_raft::node::MemberChangeError;
use checked_raft::{Alarm, CallError, Config, Service, ServiceError};
use raft_testing::{WAIT_TIMEOUT, copy_directory};

use super::pipes::{has_alarm, joined, soon};
use crate::support::{Site, Sum};

/// A cluster of the initial members 1, 2 and 3, which has applied the command 7.
struct Cluster {
    site: Site,
    servers: Vec<Service<Sum>>,
}

impl Cluster {
    async fn new() -> Cluster {
        let site = Site::of(3);
        let [a, b, c] = [1, 2, 3].map(|id| joined(site.config(id)));
        let servers = Vec::from(<[_; 3]>::from(tokio::join!(a, b, c)));
        servers[0].submit(7).await.unwrap();
        Cluster { site, servers }
    }

    fn folder(&self, id: u64) -> PathBuf {
        self.site.home.path().join(id.to_string())
    }

    async fn stop(&mut self, id: u64) {
        let at = self.servers.iter().position(|it| it.id() == id).unwrap();
        self.servers.remove(at).shutdown().await.unwrap();
    }

    async fn wipe(&mut self, id: u64) {
        self.stop(id).await;
        std::fs::remove_dir_all(self.folder(id)).unwrap();
    }

    /// Replaces each of these initial members by the server with an id three above, and wipes it.
    async fn retire(&mut self, ids: &[u64]) {
        for &id in ids {
            let successor = joined(self.site.config(id + 3)).await;
            successor.remove_server(id).await.unwrap();
            self.servers.push(successor);
            self.wipe(id).await;
        }
    }

    /// Stops a server, and leaves it nothing of its log but a snapshot.
    async fn lose_log(&mut self, id: u64) {
        let server = self.servers.iter().find(|it| it.id() == id).unwrap();
        server.query(()).await.unwrap();
        server.snapshot().await.unwrap();
        self.stop(id).await;
        std::fs::remove_file(self.folder(id).join("raft/log-a")).unwrap();
    }

    /// Asserts that servers 2 and 3, which are a majority of the initial members, are fenced before they form a cluster.
    async fn assert_fences_empty_founders(&self) {
        for server in [2, 3].map(|id| self.site.start::<Sum>(id)) {
            soon(has_alarm(&server, |it| matches!(it, Alarm::Fenced(_)))).await;
            assert!(matches!(server.submit(1).await, Err(CallError::Fenced(_))));
            assert_eq!(server.query_stale(()), Ok(0));
        }
    }
}

fn was_removed(joined: &Result<(), CallError>) -> bool {
    matches!(joined, Err(CallError::Members(MemberChangeError::WasRemoved(_))))
}

#[tokio::test]
async fn two_replaced_initial_members_that_start_empty_form_no_second_cluster() {
    let mut cluster = Cluster::new().await;
    cluster.retire(&[2, 3]).await;
    cluster.assert_fences_empty_founders().await;
    assert!(was_removed(&cluster.site.start::<Sum>(2).join(WAIT_TIMEOUT).await));
    assert_eq!(cluster.servers[0].submit(1).await, Ok(8));
}

#[tokio::test]
async fn a_cluster_without_any_initial_member_is_found_by_those_that_start_empty() {
    let mut cluster = Cluster::new().await;
    cluster.retire(&[2, 3, 1]).await;
    cluster.assert_fences_empty_founders().await;
}

#[tokio::test]
async fn a_wiped_majority_stays_fenced_after_the_last_server_with_data_has_stopped() {
    let mut cluster = Cluster::new().await;
    let has_met_all = || {
        let peers = std::fs::read_to_string(cluster.folder(1).join("raft/peers"));
        peers.is_ok_and(|it| it.lines().skip(1).count() == 2)
    };
    raft_testing::wait_for("all handshakes", || has_met_all().then_some(()));
    cluster.wipe(2).await;
    cluster.wipe(3).await;
    cluster.assert_fences_empty_founders().await;
    cluster.stop(1).await;
    let joined = cluster.site.start::<Sum>(2).join(WAIT_TIMEOUT).await;
    assert!(matches!(joined, Err(CallError::Refused(_))), "{joined:?}");
}

#[tokio::test]
async fn a_second_cluster_that_formed_unseen_raises_alarms_on_both_sides_and_stops_neither() {
    let mut cluster = Cluster::new().await;
    cluster.retire(&[2, 3]).await;
    for id in [1, 5, 6] {
        cluster.stop(id).await;
    }
    cluster.site.initialize(2);
    cluster.site.initialize(3);
    let [a, b] = [2, 3].map(|id| joined(cluster.site.config(id)));
    let (second, _third) = tokio::join!(a, b);
    let [a, b, c] = [1, 5, 6].map(|id| joined(cluster.site.config(id)));
    let (first, _fifth, _sixth) = tokio::join!(a, b, c);
    for (side, sum) in [(first, 8), (second, 1)] {
        soon(has_alarm(&side, |it| matches!(it, Alarm::SplitBrain(_)))).await;
        assert_eq!(side.submit(1).await, Ok(sum));
    }
}

#[tokio::test]
async fn replaced_members_that_return_on_old_volumes_stop_without_an_alarm() {
    let mut cluster = Cluster::new().await;
    let homes = tempfile::tempdir().unwrap();
    for id in [2, 3] {
        cluster.stop(id).await;
        copy_directory(&cluster.folder(id), &homes.path().join(id.to_string()));
        cluster.servers.push(joined(cluster.site.config(id)).await);
    }
    cluster.retire(&[2, 3]).await;
    for id in [2, 3] {
        copy_directory(&homes.path().join(id.to_string()), &cluster.folder(id));
    }
    let impatient = |id| cluster.site.config(id).tune(|it| it.bounds.request_timeout /= 30);
    for old in [2, 3].map(|id| Service::<Sum>::start(impatient(id)).unwrap()) {
        while !old.watch().now().is_removed {
            old.node().next_tick().await.unwrap();
        }
        assert!(old.submit(1).await.is_err());
        assert!(!old.alarms().await.iter().any(|(_, it)| matches!(it, Alarm::Fenced(_))));
    }
}

#[tokio::test]
async fn a_salvage_that_has_lost_the_members_is_refused_beside_their_quorum() {
    let mut cluster = Cluster::new().await;
    cluster.retire(&[2, 3]).await;
    assert_refuses_salvage(cluster, 6).await;
}

#[tokio::test]
async fn a_salvage_of_the_only_initial_member_is_refused_beside_those_that_have_joined() {
    let (site, mut servers) = (Site::of(1), Vec::new());
    for id in [1, 2, 3] {
        servers.push(joined(site.config(id)).await);
    }
    assert_refuses_salvage(Cluster { site, servers }, 3).await;
}

/// Has server 1 lose its log once it has recorded the `newest` member.
async fn assert_refuses_salvage(mut cluster: Cluster, newest: u64) {
    let lifecycle = cluster.folder(1).join("raft/lifecycle");
    let address = cluster.site.address(newest);
    let remembers = |file: Vec<u8>| file.windows(address.len()).any(|it| it == address.as_bytes());
    raft_testing::wait_for("the record", || {
        std::fs::read(&lifecycle).ok().filter(|it| remembers(it.clone()))
    });
    cluster.lose_log(1).await;
    let salvage = Service::<Sum>::salvage(cluster.site.config(1)).await;
    assert!(matches!(salvage, Err(ServiceError::Refused(_))), "{salvage:?}");
}

#[tokio::test]
async fn a_salvaged_server_that_knows_no_member_is_fenced_by_the_quorum_that_asks_for_it() {
    let mut cluster = Cluster::new().await;
    cluster.retire(&[2, 3]).await;
    cluster.lose_log(1).await;
    for file in ["lifecycle", "expect-lifecycle"] {
        std::fs::remove_file(cluster.folder(1).join("raft").join(file)).unwrap();
    }
    Service::<Sum>::salvage(cluster.site.config(1)).await.unwrap();
    let salvaged = cluster.site.start::<Sum>(1);
    soon(has_alarm(&salvaged, |it| matches!(it, Alarm::Fenced(_)))).await;
    assert_eq!(cluster.servers[0].submit(1).await, Ok(8));
}

#[tokio::test]
async fn an_initial_member_that_is_salvaged_without_its_log_fences_the_members_that_return() {
    let mut cluster = Cluster::new().await;
    let has_recorded_its_disk = || {
        let peers = std::fs::read_to_string(cluster.folder(2).join("raft/peers")).ok()?;
        let disk = peers.lines().find_map(|it| it.strip_prefix("1 "))?;
        let disk = postcard::to_vec(&u64::from_str_radix(disk, 16).unwrap()).unwrap();
        let record = std::fs::read(cluster.folder(1).join("raft/lifecycle")).ok()?;
        record.windows(disk.len()).any(|it| it == disk).then_some(())
    };
    raft_testing::wait_for("the record", has_recorded_its_disk);
    cluster.lose_log(1).await;
    cluster.stop(2).await;
    cluster.stop(3).await;
    Service::<Sum>::salvage(cluster.site.config(1)).await.unwrap();
    let _salvaged = joined(cluster.site.config(1)).await;
    for old in [2, 3].map(|id| cluster.site.start::<Sum>(id)) {
        soon(has_alarm(&old, |it| matches!(it, Alarm::Fenced(_)))).await;
    }
}

#[tokio::test]
async fn an_initialized_majority_starts_beside_a_stranger_at_the_third_address() {
    let site = Site::of(3);
    let alone = Config::new("test", 3, site.home.path().join("3"), [(3, site.address(3))]);
    let _stranger = joined(alone).await;
    site.initialize(1);
    site.initialize(2);
    let [a, b] = [1, 2].map(|id| joined(site.config(id)));
    let (first, _second) = tokio::join!(a, b);
    assert_eq!(first.submit(1).await, Ok(1));
}
