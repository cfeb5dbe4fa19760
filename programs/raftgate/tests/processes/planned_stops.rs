//! Servers are stopped by an operator. The leader hands over first, so nobody waits for an election.

use super::clients::Load;
use super::cluster::{Cluster, IDS, others};
use super::latency::Writers;
use super::verdict::{Floor, judge};

#[test]
#[ignore = "merge: repeated failures of real servers"]
fn each_server_is_stopped_and_started_again_and_no_write_waits_for_an_election() {
    let mut cluster = Cluster::without_election_timeouts(0);
    let writers = Writers::start(&cluster);
    // Each server in turn, and then the leader each time.
    for stopped in IDS.map(Some).into_iter().chain([None; 3]) {
        let id = stopped.unwrap_or_else(|| cluster.leader());
        cluster.terminate(id);
        let rest: Vec<u64> = others(id).collect();
        cluster.leader_among(&rest);
        cluster.start(id);
        cluster.wait_for("the server to follow", |cluster| {
            cluster.status(id).filter(|status| status.leader.is_some()).map(drop)
        });
    }
    writers.assert_no_write_waited_for_an_election(&cluster);
    cluster.restore_election_timeouts();
    let load = Load::start(&cluster, 13);
    judge(&mut cluster, load, Floor { answered: 50, elections: 6, kills: 0, resets: 0 });
}

#[test]
#[ignore = "merge: repeated transfers between real servers under load"]
fn a_drained_server_does_not_lead_while_another_one_can() {
    let mut cluster = Cluster::started("");
    let load = Load::start(&cluster, 15);
    let drained = cluster.leader();
    let next = cluster.wait_for("the next leader", |cluster| {
        cluster.runtime.block_on(cluster.client_of(drained).drain(true)).ok()?.leader
    });
    assert_ne!(next, drained);
    cluster.kill(next);
    let third = others(next).find(|id| *id != drained).expect("there are three");
    // The drained server may have to lead at first, if only its log has everything that is committed.
    cluster.wait_for("the third server to lead", |cluster| {
        cluster.status(third).filter(|status| status.role == "leader").map(drop)
    });
    assert!(cluster.status(drained).expect("it runs").draining);
    cluster.runtime.block_on(cluster.client_of(drained).drain(false)).expect("it answers");
    assert!(!cluster.status(drained).expect("it runs").draining);
    judge(&mut cluster, load, Floor { answered: 50, elections: 3, kills: 1, resets: 0 });
}
