//! What a driver offers of its host: each check finds its bug, and leaves a right host alone.

use std::sync::atomic::{AtomicU64, Ordering};

use raft_driver::{Control, Input, Output, Server as _, StopReason};
use raft_hunt::{Error, Feature, Finding, Script, hunt_with, replay};

use crate::embedding::{Embedding, Flaw};
use crate::subjects::{Host, Hosted, Offering, hunt, mutant, names, steps, until_first};

/// Hunts until a finding has this name, as its cause or its effect. Its script has to show the same again.
fn finds(flaw: Flaw, name: &str) -> Finding {
    let (raft, control) = (Embedding::new(Some(flaw)), Control::default());
    let is_it = |it: &Finding| it.effect.iter().chain([&it.cause]).any(|it| it.name() == name);
    let stop = |it: &Finding| _ = is_it(it).then(|| control.stop(StopReason::Interrupted));
    // Every change of raft-core reshuffles the seeded runs, so the limit is well above what a flaw usually takes.
    let report = hunt_with(&raft, &steps(500_000), &control, &stop).unwrap();
    let finding = report.findings.iter().find(|it| is_it(it)).unwrap_or_else(|| panic!("{report}"));
    let again = replay(&raft, &Script::parse(&finding.script.to_string()).unwrap()).unwrap();
    assert!(again.findings.iter().any(is_it), "{}", finding.script);
    finding.clone()
}

#[test]
fn a_right_host_that_offers_everything_raises_no_alarm() {
    let report = hunt(&Embedding::new(None), &steps(30_000));
    assert!(report.found_nothing() && report.notes.is_empty(), "{report}");
    assert!(report.features.ends_with(&[Feature::Retries, Feature::Clock, Feature::Leases]));
}

#[test]
fn a_message_that_does_not_wait_for_a_slow_write_is_found() {
    let finding = finds(Flaw::SendsBeforeWrite, "promise-waits-for-disk: vote");
    assert!(finding.script.to_string().contains("holds: write"));
}

#[test]
fn a_failed_write_that_is_ignored_is_found_and_shown() {
    let finding = finds(Flaw::IgnoresError, "promise-waits-for-disk: vote");
    assert!(
        finding.run.steps.iter().any(|it| it.text().ends_with("ERROR in its next step: write"))
    );
}

#[test]
fn a_command_that_is_done_too_early_is_followed_until_it_is_lost() {
    assert_eq!(
        finds(Flaw::DoneWhenAppended, "done-is-never-lost").cause.name(),
        "done-is-committed"
    );
}

#[test]
#[ignore = "merge: a long hunt"]
fn a_refused_command_that_is_applied_is_found() {
    finds(Flaw::RefusedWhenDeposed, "refused-is-never-applied");
}

#[test]
fn a_retry_that_is_applied_again_is_found() {
    finds(Flaw::AppliesRetries, "retry-counts-once");
}

#[test]
#[ignore = "merge: a long hunt"]
fn a_new_member_that_leads_without_a_vote_is_found() {
    assert!(
        finds(Flaw::LearnersCampaign, "only-voters-lead").script.to_string().contains("founders")
    );
}

#[test]
#[ignore = "merge: a long hunt"]
fn a_stale_read_by_a_lease_is_found_in_a_run_without_timers_by_hand() {
    assert!(!finds(Flaw::EndlessLease, "reads").script.to_string().contains("election timeout"));
}

#[test]
#[ignore = "merge: a long hunt"]
fn a_read_by_a_lease_during_a_transfer_is_found() {
    assert!(finds(Flaw::LeaseDuringTransfer, "reads").script.to_string().contains("hands over"));
}

#[test]
#[ignore = "merge: a long hunt"]
fn a_stall_after_a_promotion_that_is_not_committed_is_found() {
    let mut options = until_first();
    options.servers = vec![4];
    let report = hunt(&Embedding::new(Some(Flaw::LearnersNeverCampaign)), &options);
    assert!(names(&report).iter().any(|it| it.starts_with("can-recover")), "{report}");
}

#[test]
#[ignore = "merge: a long hunt"]
fn timeouts_that_are_not_random_are_found_with_the_stated_time() {
    let finding = finds(Flaw::EqualTimeouts, "can-recover: too late");
    assert!(finding.cause.detail.contains("within 60 election timeouts"));
}

#[test]
#[ignore = "merge: a long hunt"]
fn a_timer_that_pre_votes_reset_is_found() {
    finds(Flaw::AnyMessageResetsTimer, "timer-runs-out");
}

#[test]
fn a_follower_that_catches_up_only_by_a_command_is_found() {
    finds(Flaw::NoRepairWithoutCommand, "can-recover: only by a command");
}

#[test]
#[ignore = "merge: a long hunt"]
fn a_report_with_an_attempt_to_recover_is_a_script_that_can_be_continued() {
    let finding = finds(Flaw::NoRepairWithoutCommand, "can-recover: only by a command");
    for width in 40..=100 {
        let shown = finding.show(raft_driver::Style { width, colours: false });
        assert!(shown.contains("From there on"), "{shown}");
        let steps = |more: &str| Script::parse(&format!("{shown}{more}")).map(|it| it.steps());
        assert_eq!(steps(""), Ok(finding.script.steps()), "{shown}");
        assert_eq!(steps("n1 heartbeat"), Ok(finding.script.steps() + 1), "{shown}");
        assert!(steps("n1 dances").is_err(), "{shown}");
    }
}

#[test]
fn a_lease_is_judged_only_while_the_clocks_keep_to_the_drift() {
    let is_found = |wait_of_n1: u64| {
        let script = format!(
            "n1 waits 200 ms; n2 waits 200 ms; n3 waits 200 ms; n2 <- n1 pre-vote?; n1 <- n2 pre-vote to; \
             n2 <- n1 vote?; n1 <- n2 vote; n2 <- n1 append; n3 <- n1 append; n1 <- n2 ack; \
             n1 waits {wait_of_n1} ms; n2 waits 220 ms; n3 waits 220 ms; n3 <- n2 pre-vote? t1; \
             n2 <- n3 pre-vote to; n3 <- n2 vote?; n2 <- n3 vote; n3 <- n2 append; n2 <- n3 ack; \
             n1 <- client: read 1"
        );
        let script = Script::parse(&script.replace("; ", "\n")).unwrap();
        let replay = replay(&Embedding::new(Some(Flaw::EndlessLease)), &script).unwrap();
        replay.findings.iter().any(|it| it.cause.name() == "reads")
    };
    assert_eq!([200, 199].map(is_found), [true, false]);
}

#[test]
fn a_script_that_needs_what_the_driver_does_not_offer_is_refused() {
    for text in ["n1 holds: write", "n1 waits 5 ms", "founders 2\nn1 election timeout"] {
        let result = replay(&Host::plain(), &Script::parse(text).unwrap());
        assert!(matches!(result, Err(Error::NotPossible { step: 1, .. })), "{text}");
    }
}

#[test]
fn an_offer_that_no_answer_makes_good_is_named() {
    let report = hunt(&Offering(Host::plain(), |it| it.errors = true), &steps(1_000));
    assert!(report.notes[0].ends_with("so not checked: `fallible`."), "{report}");
}

/// Lets one of 3,000 inputs be followed by a timeout that nobody has asked for.
fn unsteady(it: &mut Hosted, input: &Input, out: &mut Output) {
    thread_local!(static INPUTS: AtomicU64 = const { AtomicU64::new(0) });
    it.server.input(input, out);
    if INPUTS.with(|count| count.fetch_add(1, Ordering::Relaxed)) % 3_000 == 2_999 {
        it.server.input(&Input::ElectionTimeout, &mut Output::default());
    }
}

#[test]
fn runs_that_threads_do_not_repeat_are_dropped_and_counted() {
    let raft = Offering(Host { input: unsteady, ..Host::plain() }, |it| it.threads = true);
    let report = hunt(&raft, &steps(20_000));
    assert!(report.found_nothing() && report.reach.dropped > 0, "{report}");
}

#[test]
fn a_bug_is_found_in_spite_of_threads() {
    let host = Host { raft: mutant("EL-04"), input: unsteady, ..Host::plain() };
    let report = hunt(&Offering(host, |it| it.threads = true), &until_first());
    assert_eq!(names(&report), ["vote-needs-up-to-date-log"]);
}

#[test]
fn without_that_word_the_error_has_the_request_and_both_answers() {
    static HEARTBEATS: AtomicU64 = AtomicU64::new(0);
    let input = |it: &mut Hosted, input: &Input, out: &mut Output| {
        let is_late = *input == Input::Heartbeat && it.server.view().term > 2;
        assert!(!is_late || HEARTBEATS.fetch_add(1, Ordering::Relaxed) > 0, "only once");
        it.server.input(input, out);
    };
    let error = hunt(&Host { input, ..Host::plain() }, &steps(3_000)).error.unwrap();
    assert!(
        error.differing_fields.iter().any(|it| it == "panic")
            && error.problem.contains("only once"),
        "{error}"
    );
    assert!(error.request.unwrap().ends_with(r#"{"input":"heartbeat"}]}"#));
}
