//! The long runs lead a server through histories in which real Rafts have failed.
//!
//! Each host follows the stages of one history in its first number, and panics at its end.

use raft_driver::{Entry, Input, Output, Role, Server as _, View};

use crate::subjects::{Host, Hosted, hunt, names, steps};

/// Takes a step, and returns the views before and after it.
fn step(it: &mut Hosted, input: &Input, out: &mut Output) -> (View, View) {
    let before = it.server.view();
    it.server.input(input, out);
    (before, it.server.view())
}

/// Goes on to the next stage, if the step is one of that stage.
fn advance(it: &mut Hosted, stages: &[bool]) {
    let stage = &mut it.numbers[0];
    *stage += u64::from(stages[usize::try_from(*stage).unwrap()]);
    assert!(*stage < stages.len() as u64, "the history is complete");
}

fn installs(before: &View, after: &View) -> bool {
    after.snapshot.index > before.commit
}

fn wins(before: &View, after: &View) -> bool {
    before.role != Role::Leader && after.role == Role::Leader
}

fn last_change(view: &View) -> Option<&Entry> {
    view.log.iter().rfind(|entry| entry.voters.is_some())
}

/// Returns in how many of four seeds the history is complete within 80,000 steps.
fn seeds_that_reach(input: fn(&mut Hosted, &Input, &mut Output)) -> usize {
    let reaches = |seed: &u64| {
        let mut options = steps(80_000);
        (options.seed, options.until_first) = (*seed, true);
        let report = hunt(&Host { input, ..Host::plain() }, &options);
        names(&report).iter().any(|name| name.ends_with("the history is complete"))
    };
    (1..=4).filter(reaches).count()
}

#[test]
#[ignore = "merge: four long hunts"]
fn a_snapshot_arrives_again_after_a_later_change_and_its_server_then_leads() {
    let history = |it: &mut Hosted, input: &Input, out: &mut Output| {
        let (before, after) = step(it, input, out);
        let is_snapshot = matches!(input, Input::Receive { message, .. } if message.starts_with("{\"install_snapshot\""));
        let arrives_again = is_snapshot && last_change(&before).is_some();
        advance(it, &[installs(&before, &after), arrives_again, wins(&before, &after)]);
    };
    assert!(seeds_that_reach(history) >= 3);
}

#[test]
#[ignore = "merge: four long hunts"]
fn a_change_of_another_leader_is_overwritten_and_its_follower_then_leads() {
    let history = |it: &mut Hosted, input: &Input, out: &mut Output| {
        let (before, after) = step(it, input, out);
        let gets_change = after.role == Role::Follower
            && after.log.len() > before.log.len()
            && after.log.last().is_some_and(|it| it.voters.is_some());
        let loses_change = before.role == Role::Follower
            && before.snapshot == after.snapshot
            && !matches!(input, Input::Restart { .. })
            && last_change(&before).is_some_and(|it| !after.log.contains(it));
        advance(it, &[gets_change, loses_change, wins(&before, &after)]);
    };
    assert!(seeds_that_reach(history) >= 3);
}
