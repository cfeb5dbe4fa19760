//! The property test of steps in the manual of 0.7.0, unchanged.

use raft_proptest::{Property, prop_assert};

#[test]
fn a_durable_term_never_falls() {
    let property = Property::of_steps(|before, _action, after| {
        for (old, new) in before.servers.iter().zip(&after.servers) {
            prop_assert!(old.disk.current_term <= new.disk.current_term);
        }
        Ok(())
    });
    let random = property.check_runs(3);
    let all = property.search("servers = 2\nbounds = { terms = 2, commands = 0, crashes = 1 }");
    random.replay_on(raft_conform::production_node);
    all.replay_on(raft_conform::production_node);
}
