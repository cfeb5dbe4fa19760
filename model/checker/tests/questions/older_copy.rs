//! What can happen after a disk has gone back. n1 has led term 1, and has committed x1 with n2; n3 lacks it.

use raft_checker::control::Control;
use raft_checker::scenario::ask::{Verdict, ask};

use super::{parse, with_servers};

#[track_caller]
fn fate_is(n2: &str, fate: &str) {
    let text = with_servers("", ["T1 v1 [-1 x1]", n2, "T1 v1 [-1]"], &[("fate of x1 at 2", fate)]);
    let scenario = parse(&text.replace("max_term = 1", "max_term = 2")).unwrap();
    assert_eq!(ask(&scenario, None, 1, &Control::default()).verdict(), Verdict::Answered);
}

#[test]
fn an_election_with_an_older_copy_can_lose_a_committed_entry() {
    fate_is("T1 v1 [-1]", "either");
}

#[test]
fn no_election_loses_it_after_the_copy_has_caught_up_even_without_its_vote() {
    fate_is("T1 [-1 x1]", "survives");
}
