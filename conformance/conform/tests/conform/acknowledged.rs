use raft_proptest::raft_core::{Index, Payload};
use raft_proptest::{Property, label, prop_assert};
use std::collections::BTreeSet;

fn acknowledged_commands_survive() -> Property {
    let property = Property::with_history(BTreeSet::new(), |acknowledged, _, _, after| {
        for leader in after.nodes().filter(|node| node.is_leader()) {
            let (log, base, term) = (&leader.log, leader.log.base().index, leader.current_term);
            for (index, entry) in (base.0 + 1..=leader.last_applied.0).zip(log.entries()) {
                if entry.term == term && matches!(entry.payload, Payload::Command(_)) {
                    acknowledged.insert((Index(index), entry.clone(), leader.id()));
                }
            }
            for (index, entry, by) in acknowledged.iter().filter(|it| it.1.term < term) {
                prop_assert!(*index <= base || log.entry(*index) == Some(entry), "it is lost");
                if *by != leader.id() {
                    label("the leader changed");
                }
            }
        }
        Ok(())
    });
    property.cover(15, "the leader changed")
}

const SMALL: &str = "servers = 3\nbounds = { terms = 2, commands = 1, heartbeats = 0 }";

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
