//! What a closure sees of the clients.

use raft_proptest::{Action, Property, label, prop_assert};

fn reads_are_fresh() -> Property {
    let property = Property::of_clients(|clients, _| {
        for read in &clients.served {
            prop_assert!(read.applied >= read.acknowledged_before, "it is stale");
            if read.acknowledged_before.0 > 0 {
                label("a read after a write");
            }
        }
        Ok(())
    });
    property.cover(0, "a read after a write").regressions(None)
}

#[test]
#[ignore = "merge: hundreds of random runs"]
fn served_reads_reflect_the_commands_that_were_acknowledged_before_them() {
    reads_are_fresh().check_runs(3);
}

#[test]
fn a_property_has_both_its_history_and_the_clients() {
    let property = Property::with_history_and_clients(false, |crashed, clients, _, action, _| {
        *crashed |= matches!(action, Action::Crash { .. });
        if !clients.acknowledged.is_empty() {
            label(if *crashed { "with a crash" } else { "without" });
        }
        Ok(())
    });
    let property = property.cover(0, "with a crash").cover(0, "without").regressions(None);
    property.search("servers = 2\nbounds = { terms = 1, commands = 1, crashes = 1 }");
}

#[test]
fn a_former_leader_acknowledges_a_command_that_a_later_one_has_committed() {
    let property = Property::of_clients(|clients, _| {
        if clients.acknowledged.iter().any(|it| it.entry.term < it.term) {
            label("late");
        }
        Ok(())
    });
    let config = "servers = 2\nbounds = { terms = 2, commands = 1, crashes = 0, heartbeats = 1 }";
    property.cover(0, "late").regressions(None).search(config);
}

#[test]
fn a_server_that_has_crashed_since_it_accepted_a_command_does_not_acknowledge_it() {
    let property = Property::of_clients(|clients, cluster| {
        prop_assert!(clients.acknowledged.is_empty());
        if cluster.servers[0].state_machine.len() > 1 {
            label("applied");
        }
        Ok(())
    });
    let config = "servers = 2\nbounds = { terms = 2, commands = 1, crashes = 1, heartbeats = 1 }\n\
        script = ['n1 election timeout', 'n2 <- n1 vote?', 'n1 <- n2 vote', 'n1 <- client', 'n1 CRASH']";
    property.cover(0, "applied").regressions(None).search(config);
}
