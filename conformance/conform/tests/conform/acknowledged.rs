use raft_proptest::{Property, label, prop_assert};
use std::collections::BTreeSet;

fn acknowledged_commands_survive() -> Property {
    let property = Property::of_clients(|clients, cluster| {
        for leader in cluster.nodes().filter(|node| node.is_leader()) {
            let (log, mut former_leaders) = (&leader.log, BTreeSet::new());
            for it in clients.acknowledged.iter().filter(|it| it.term < leader.current_term) {
                let has_it = log.entry(it.index) == Some(&it.entry);
                prop_assert!(has_it || it.index <= log.base().index, "it is lost");
                former_leaders.insert(it.server);
            }
            if former_leaders.iter().any(|server| *server != leader.id()) {
                label("the leader changed");
            }
        }
        Ok(())
    });
    property.cover(15, "the leader changed")
}

const SMALL: &str =
    "servers = 3\nbounds = { terms = 2, commands = 1, crashes = 0, heartbeats = 0 }";

#[test]
fn no_acknowledged_command_is_lost() {
    let property = acknowledged_commands_survive();
    property.check_runs(3).replay_on(raft_conform::production_node);
    property.search(SMALL).replay_on(raft_conform::production_node);
}

#[test]
#[should_panic(expected = "it is lost")]
fn a_vote_for_an_outdated_log_loses_one() {
    acknowledged_commands_survive().mutant("EL-04").search(SMALL);
}
