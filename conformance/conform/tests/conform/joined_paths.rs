//! Sequences that the test puts together, and that no cluster produces, are no divergence.

use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_conform::{CompletedTests, LeftOut, Progress, Sample, conform_sample};
use raft_core::{Message, NodeId, Term, TimeoutNow};
use raft_trace::{Action, Envelope};

use crate::support::{Author, config, conforms};

fn left_out_of(config: &BoundedConfig) -> LeftOut {
    let (tried, control) = (CompletedTests::default(), Control::default());
    let (conformed, left_out) =
        conform_sample(config, Sample::ALL, &tried, 2, &control, &Progress::default());
    assert!(conformed.complete && !conformed.diverged(), "{:#?}", conformed.divergence);
    assert_eq!(conformed.covered(), conformed.known());
    left_out
}

#[test]
#[ignore = "merge: every input of a configuration, on failing disks"]
fn a_transition_that_contradicts_its_shortest_path_is_tried_after_another() {
    let mut config = config("learner-3");
    config.bounds.crashes = 0;
    assert!(left_out_of(&config).impossible_paths > 0);
}

#[test]
#[ignore = "merge: every input of a configuration, on failing disks"]
fn a_pair_that_cannot_be_a_batch_is_tried_step_by_step() {
    let mut config = config("everything-2");
    (config.bounds.crashes, config.bounds.reads, config.bounds.snapshots) = (0, 0, 0);
    assert!(left_out_of(&config).impossible_batches > 0);
}

#[test]
fn a_trace_may_have_a_heartbeat_right_after_a_transfer_to_the_sole_voter() {
    let mut author = Author::of(config("everything-2").settings);
    let (server, heir) = (NodeId(1), NodeId(2));
    author.elect();
    author.act(Action::ChangeMembers { server, voters: [heir].into(), learners: [].into() });
    author.deliver_all();
    let message = Message::TimeoutNow(TimeoutNow { term: Term(1) });
    let transfer = Action::Deliver(Envelope { from: server, to: heir, message });
    author.trace.actions.extend([transfer, Action::Heartbeat { server: heir }]);
    conforms(&author.trace);
}
