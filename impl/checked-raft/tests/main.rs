//! The tests of checked-raft, as one program.

mod bootstrap;
mod calls;
mod check_in_runtime;
mod clusters;
mod embedding;
mod files;
mod guide;
mod keys;
mod large_states;
#[path = "../examples/locks.rs"]
#[expect(dead_code, reason = "only its test is used here")]
mod locks;
#[path = "../../../release/manual/service.rs"]
mod manual_of_the_last_release;
mod members;
mod mistakes;
mod proptest_variables;
#[path = "../examples/queue/state.rs"]
mod queue;
mod readme;
mod released;
mod right_states;
mod simulation;
mod support;
mod tls;
mod upgrades;
mod values;
mod version_gate;
