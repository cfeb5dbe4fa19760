//! After a recovery reads have to end, wherever they do in a calm cluster.

use raft_driver::{Input, Output, Role, Server as _, View};
use raft_hunt::{Script, replay};

use crate::subjects::{Host, Hosted, Offering, hunt, names, steps, until_first};

type Handler = fn(&mut Hosted, &Input, &mut Output);

fn at_any_server(input: Handler) -> Offering {
    Offering(Host { input, ..Host::plain() }, |it| it.any_server = true)
}

/// Passes on every input but the reads that arrive while a condition holds.
fn drop_reads(it: &mut Hosted, input: &Input, out: &mut Output, when: impl Fn(&View) -> bool) {
    if !matches!(input, Input::Read { .. }) || !when(&it.server.view()) {
        it.server.input(input, out);
    }
}

/// Returns whether a server is a learner of a cluster with one voter.
fn learns_from_sole_voter(view: &View) -> bool {
    let voters = view.log.iter().rev().find_map(|entry| entry.voters.as_ref());
    view.role != Role::Leader && voters.is_some_and(|it| it.len() == 1)
}

fn finds(input: Handler, name: &str) {
    let (raft, mut options) = (at_any_server(input), until_first());
    options.servers = vec![3];
    let report = hunt(&raft, &options);
    assert_eq!(names(&report), [name], "{report}");
    let script = Script::parse(&report.findings[0].script.to_string()).unwrap();
    assert_eq!(replay(&raft, &script).unwrap().findings[0].cause.name(), name);
}

fn finds_nothing(input: Handler) {
    let report = hunt(&at_any_server(input), &steps(10_000));
    assert!(report.found_nothing(), "{report}");
}

#[test]
fn a_later_leader_that_ends_no_read_is_found() {
    finds(|it, input, out| drop_reads(it, input, out, |it| it.term > 2), "read-ends: leader");
}

#[test]
fn a_follower_that_ends_no_read_after_a_snapshot_is_found() {
    let input: Handler = |it, input, out| {
        drop_reads(it, input, out, |it| it.role != Role::Leader && it.snapshot.index > 0);
    };
    finds(input, "read-ends: follower");
}

#[test]
fn a_learner_of_a_sole_voter_that_ends_no_read_is_found_and_replayed_with_two_servers() {
    let input: Handler = |it, input, out| drop_reads(it, input, out, learns_from_sole_voter);
    finds(input, "read-ends: learner");
    let script = "servers 2; n1 election timeout; n2 <- n1 vote?; n1 <- n2 vote; n2 <- n1 append; \
                  n1 <- n2 ack; n1 <- operator: members 1+2";
    let script = Script::parse(&script.replace("; ", "\n")).unwrap();
    let replay = replay(&at_any_server(input), &script).unwrap();
    assert_eq!(replay.findings[0].cause.name(), "read-ends: learner");
}

#[test]
#[ignore = "merge: a long hunt"]
fn a_driver_may_ignore_all_reads_or_those_at_followers_and_learners() {
    finds_nothing(|it, input, out| drop_reads(it, input, out, |_| true));
    finds_nothing(|it, input, out| drop_reads(it, input, out, |it| it.role != Role::Leader));
}

#[test]
fn a_deposed_leader_may_drop_its_reads() {
    finds_nothing(|it, input, out| {
        it.server.input(input, out);
        out.refused_reads.retain(|id| *input == Input::Read { id: *id });
    });
}

#[test]
fn a_new_leader_may_drop_more_reads_than_a_quick_trial_has() {
    finds_nothing(|it, input, out| {
        it.numbers[0] += u64::from(matches!(input, Input::Read { .. }));
        let reads = it.numbers[0];
        drop_reads(it, input, out, |it| it.term > 1 && it.role == Role::Leader && reads < 8);
    });
}

#[test]
fn without_a_clock_a_follower_may_queue_reads_behind_a_lost_one() {
    finds_nothing(|it, input, out| {
        let is_lost = matches!(input, Input::Read { .. }) && it.server.view().last_index() == 0;
        it.numbers[0] += u64::from(is_lost);
        let waits = it.numbers[0] > 0;
        drop_reads(it, input, out, |it| waits && it.role != Role::Leader);
    });
}
