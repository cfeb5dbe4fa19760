//! What a server with a fixed id does without data, and where it agrees to listen.

use std::fs;
use std::time::Duration;

use checked_raft::{CallError, Config, Service, ServiceError, block_on};
use raft_testing::WAIT_TIMEOUT;

use crate::support::{Site, Sum};

/// Longer than an empty majority would need to listen, ask the others and elect a leader.
const WAIT: Duration = Duration::from_secs(3);

fn start(site: &Site, id: u64) -> Service<Sum> {
    Service::start(site.config(id).tune(|it| it.bounds.request_timeout = WAIT)).unwrap()
}

fn bootstrap(site: &Site, timeout: Duration) -> Result<(), ServiceError> {
    block_on(Service::<Sum>::bootstrap(site.config(1).discovery_timeout(timeout)))
}

/// Returns the site of a stopped cluster that has acknowledged 50, and of which servers 1 and 2 have lost their volumes.
fn without_two_volumes() -> Site {
    let site = Site::of(3);
    let servers = [1, 2, 3].map(|id| Service::<Sum>::start(site.config(id)).unwrap());
    bootstrap(&site, WAIT_TIMEOUT).unwrap();
    block_on(servers[0].submit(50)).unwrap();
    assert_eq!(block_on(servers[2].query(())), Ok(50));
    drop(servers);
    for id in ["1", "2"] {
        fs::remove_dir_all(site.home.path().join(id)).unwrap();
    }
    site
}

#[test]
fn a_majority_without_its_volumes_serves_nothing_and_says_why_also_after_a_restart() {
    let site = without_two_volumes();
    for _ in 0..2 {
        let [one, two] = [1, 2].map(|id| start(&site, id));
        assert_eq!(block_on(one.join(WAIT)), Err(CallError::NoCluster));
        assert_eq!(block_on(two.query(())), Err(CallError::NoCluster));
    }
}

#[test]
fn a_bootstrap_is_not_done_while_an_initial_member_is_down_or_has_data() {
    let site = without_two_volumes();
    let [one, _two] = [1, 2].map(|id| start(&site, id));
    let silent = bootstrap(&site, Duration::from_secs(1));
    assert!(matches!(silent, Err(ServiceError::NoCluster(_))), "{silent:?}");
    assert_eq!(block_on(one.submit(7)), Err(CallError::NoCluster));
    let _three = start(&site, 3);
    let refused = bootstrap(&site, WAIT_TIMEOUT);
    assert!(matches!(refused, Err(ServiceError::Refused(_))), "{refused:?}");
}

#[test]
fn an_initial_member_that_has_missed_the_request_joins_a_cluster_with_a_leader() {
    let site = Site::of(3);
    let [one, _two] = [1, 2].map(|id| site.start::<Sum>(id));
    block_on(one.submit(50)).unwrap();
    let late = Service::<Sum>::start(site.config(3)).unwrap();
    assert_eq!(block_on(late.query(())), Ok(50));
}

#[test]
fn an_empty_server_cannot_be_recovered() {
    let site = Site::of(3);
    start(&site, 1).stop().unwrap();
    let refusal = block_on(Service::<Sum>::recover(site.config(1))).unwrap_err().to_string();
    assert!(refusal.contains("log is empty"), "{refusal}");
}

#[test]
fn a_server_listens_beyond_loopback_without_tls_only_if_that_is_declared_insecure() {
    let site = Site::of(1);
    let everywhere = site.address(1).replace("127.0.0.1", "0.0.0.0").parse().unwrap();
    let (folder, seeds) = (site.home.path().join("1"), [site.address(1)]);
    let refuses = |config: Config| {
        let why = Service::<Sum>::start(config.listen(everywhere)).unwrap_err().to_string();
        assert!(why.contains("`Config::tls_files`, or `insecure_plaintext`"), "{why}");
    };
    refuses(site.config(1));
    refuses(Config::discover("test", site.address(1), &folder, seeds));
    assert!(!folder.exists());
    Service::<Sum>::start(site.config(1).listen(everywhere).insecure_plaintext()).unwrap();
    // Data is no reason to stay open.
    refuses(site.config(1));
}
