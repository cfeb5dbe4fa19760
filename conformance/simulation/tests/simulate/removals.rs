//! An operator removes a server while others are down. Whatever the leader answers, clients get answers after it.

use raft_core::NodeId;
use raft_core::quorum::majority;
use raft_simulation::cluster::host::Survives;
use raft_simulation::cluster::http::HttpRequest;
use raft_simulation::cluster::{Cluster, Options};

use crate::support::{SECOND, done, elected, propose, put};

/// Asks the leaders to remove a server until one of them has done or refused it. Returns the status of the answer.
fn remove(cluster: &mut Cluster, server: NodeId) -> u16 {
    let path = format!("/v1/members/{}", server.0);
    let request = HttpRequest { method: "DELETE", path, headers: Vec::new(), body: Vec::new() };
    for _ in 0..10 {
        for leader in cluster.leaders() {
            cluster.request(leader, &request).unwrap();
        }
        cluster.run_for(2 * SECOND).unwrap();
        let mut answers = cluster.take_answered().into_iter().map(|answer| answer.response.status);
        if let Some(status) = answers.find(|status| [200, 409].contains(status)) {
            return status;
        }
    }
    panic!("no leader has decided")
}

/// Proposes a command at every leader. Returns whether one is applied within two seconds.
fn answers(cluster: &mut Cluster) -> bool {
    let asked = propose(cluster, &put("key", "value"));
    cluster.run_for(2 * SECOND).unwrap();
    done(cluster, &asked) > 0
}

#[test]
fn no_removal_keeps_the_clients_from_getting_answers() {
    for (servers, down) in [(3, 0), (3, 1), (4, 0), (4, 1), (5, 0), (5, 1), (5, 2)] {
        // The leader, a follower that works, and the last server, which is the first to be down.
        for place in [0, 1, servers - 1] {
            let (mut cluster, leader) = elected(Options::new(servers as u64, place as u64));
            let mut ids = vec![leader];
            ids.extend(cluster.ids().filter(|id| *id != leader));
            for id in &ids[servers - down..] {
                cluster.crash(*id, Survives::All).unwrap();
            }
            let works = place < servers - down;
            let left = servers - down - usize::from(works);
            let expected = if left >= majority(servers - 1) { 200 } else { 409 };
            let case = format!("{down} of {servers} are down, {} is removed", ids[place]);
            assert_eq!(remove(&mut cluster, ids[place]), expected, "{case}");
            assert!(answers(&mut cluster), "{case}");
            assert_eq!(cluster.broken(), None, "{case}");
        }
    }
}
