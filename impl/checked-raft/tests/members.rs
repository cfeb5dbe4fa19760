//! Servers that join and leave, and what a watch shows of that.

use std::time::Duration;

use checked_raft::node::MemberChangeError;
use checked_raft::{CallError, NodeId, Role, Service, block_on};
use raft_testing::{WAIT_TIMEOUT, wait_for};

use crate::support::{Site, Sum, leader};

#[test]
fn a_server_votes_when_its_join_returns_also_under_a_leader_that_is_no_founder() {
    let site = Site::of(2);
    let mut servers = site.start_all::<Sum>();
    block_on(servers[&1].submit_as("early", 7)).unwrap();
    for id in [3, 4] {
        let new = site.start::<Sum>(id);
        block_on(new.join(WAIT_TIMEOUT)).unwrap();
        assert!(new.watch().now().members.is_voter(NodeId(id)));
        assert_eq!(new.query_stale(()), Ok(7));
        assert_eq!(block_on(new.submit_as("early", 7)), Ok(7));
        servers.insert(id, new);
        let transfer_leadership =
            || block_on(servers[&leader(&servers)].node().transfer(Some(NodeId(3))));
        wait_for("the new leader", || transfer_leadership().ok());
    }
}

#[test]
fn a_server_that_removes_itself_sees_that_and_its_id_is_not_taken_again() {
    let site = Site::of(3);
    let mut servers = site.start_all::<Sum>();
    let first = leader(&servers);
    let leaving = servers.remove(&first).unwrap();
    block_on(leaving.query(())).unwrap();
    block_on(leaving.remove_server(first)).unwrap();
    assert!(block_on(leaving.watch().until(|it| it.is_removed)).is_some());
    let other = &servers[&(first % 3 + 1)];
    let refusal = CallError::Members(MemberChangeError::WasRemoved(NodeId(first)));
    assert_eq!(block_on(other.add_server(first, &site.address(first), WAIT_TIMEOUT)), Err(refusal));
    assert_eq!(block_on(other.submit(1)), Ok(1));
}

#[test]
fn a_server_that_does_not_run_never_votes() {
    let site = Site::initialized(1);
    let config = site.config(1).tune(|it| it.bounds.request_timeout = Duration::from_secs(1));
    let server = Service::<Sum>::start(config).unwrap();
    block_on(server.join(WAIT_TIMEOUT)).unwrap();
    let added = wait_for("a request that the leader has begun", || {
        let added = block_on(server.add_server(2, &site.address(2), Duration::ZERO));
        (added != Err(CallError::Unavailable)).then_some(added)
    });
    assert_eq!(added, Err(CallError::Unknown), "it has become a learner, which is an effect");
    assert!(!server.watch().now().members.is_voter(NodeId(2)));
}

#[test]
fn a_watch_shows_the_leader_and_the_applied_index_and_ends_with_its_server() {
    let site = Site::of(1);
    let server = site.start::<Sum>(1);
    let mut watch = server.watch();
    let elected = block_on(watch.until(|it| it.role == Role::Leader && it.applied.0 > 0)).unwrap();
    assert_eq!(elected.leader, Some(NodeId(1)));
    block_on(server.submit(1)).unwrap();
    assert_eq!(block_on(watch.changed()).unwrap().applied, elected.applied.next());
    drop(server);
    assert_eq!(block_on(watch.until(|_| false)), None);
}

/// Starts the servers 1 to 3, and returns when all can serve.
fn three_members(site: &Site) -> Vec<Service<Sum>> {
    let servers: Vec<Service<Sum>> = (1..=3).map(|id| site.start(id)).collect();
    for server in &servers {
        block_on(server.join(WAIT_TIMEOUT)).unwrap();
    }
    servers
}

#[test]
fn a_founder_has_its_state_again_when_its_join_returns() {
    let site = Site::of(1);
    block_on(site.start::<Sum>(1).submit(7)).unwrap();
    let server = site.start::<Sum>(1);
    block_on(server.join(WAIT_TIMEOUT)).unwrap();
    assert_eq!(server.query_stale(()), Ok(7));
}

#[test]
fn a_join_without_a_majority_times_out() {
    let site = Site::of(3);
    assert_eq!(block_on(site.start::<Sum>(1).join(Duration::ZERO)), Err(CallError::Unavailable));
}

#[test]
fn a_join_says_that_its_server_was_removed_while_it_was_down() {
    let site = Site::of(3);
    let mut servers = three_members(&site);
    servers.pop();
    block_on(servers[0].remove_server(3)).unwrap();
    let removed = CallError::Members(MemberChangeError::WasRemoved(NodeId(3)));
    assert_eq!(block_on(site.start::<Sum>(3).join(WAIT_TIMEOUT)), Err(removed));
}

#[test]
fn a_join_says_why_the_others_refuse_its_server() {
    let site = Site::of(2);
    let mut servers = site.start_all::<Sum>();
    block_on(servers[&2].submit(1)).unwrap();
    servers.remove(&2);
    std::fs::remove_dir_all(site.home.path().join("2")).unwrap();
    let joined = block_on(site.start::<Sum>(2).join(WAIT_TIMEOUT));
    assert!(
        matches!(&joined, Err(CallError::Refused(why)) if why.contains("new id")),
        "{joined:?}"
    );
}

#[test]
fn servers_that_have_moved_find_each_other_later_without_a_founder() {
    let mut site = Site::of(1);
    drop(three_members(&site));
    let _former_ports = site.relocate();
    for server in &three_members(&site) {
        let is_stored = |id| {
            server
                .node()
                .members()
                .address(NodeId(id))
                .is_some_and(|it| it.peer == site.address(id))
        };
        wait_for("the new addresses", || (is_stored(2) && is_stored(3)).then_some(()));
    }
    let servers = [2, 3].map(|id| site.start::<Sum>(id));
    assert_eq!(block_on(servers[0].submit(1)), Ok(1));
}
