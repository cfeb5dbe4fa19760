//! Neither the prophecy about writes nor the guesses that take every value hide a bug.

use std::sync::Arc;

use raft_checker::check::{Options, Verdict};
use raft_checker::config::{BoundedConfig, Strategy};
use raft_checker::query::Kind;
use raft_checker::runs::corpus::Counterexample;
use raft_checker::runs::replay::Replay;
use raft_checker::search::layered::{Alarm, Condition};
use raft_testing::repository;
use raft_trace::DiskMode;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::SharedProtocol;

use super::aimed_bugs::{DiskBug, GuessBug};
use super::{ONE_THREAD, of_raft_core, search};
use crate::checks::{checked, mutant, over_any_network};
use crate::invariants::{config, with_query};

const QUEUED: &str = "disk = 'queued'";
const SEPARATE: &str = "disk = 'queued'\napply = 'separate'";
const STABLE: &str = "stability = { pre_vote = true, check_quorum = true }";

/// A bug, a cluster in which it does harm, and a property that it violates there.
struct Harm(String, SharedProtocol, BoundedConfig, Property);

fn cluster(settings: &str, [terms, commands]: [u8; 2], more: &str) -> BoundedConfig {
    config(&format!("{settings}\n[bounds]\nterms = {terms}\ncommands = {commands}\n{more}"))
}

fn harms() -> Vec<Harm> {
    use {DiskBug as D, GuessBug as G, Property as P};
    let (crashes, faults) = ("crashes = 'any'", "crashes = 'any'\nsnapshots = 'any'");
    let of_disks = [
        (D::ParksGap, cluster(QUEUED, [1, 1], "crashes = 0"), P::CommittedOnMajority),
        (D::RestoresEarly, cluster(SEPARATE, [1, 0], faults), P::NobodyHalts),
        (D::DropsUnsyncedTail, cluster(QUEUED, [1, 1], crashes), P::PromiseIsDurable),
        (D::NoticeIsForAll, cluster(QUEUED, [1, 1], crashes), P::CommittedOnMajority),
        (D::CompactionIsSync, cluster(QUEUED, [1, 1], faults), P::DiskIsFact),
        (D::OldNoticeClearsVote, cluster(QUEUED, [2, 0], crashes), P::VoteOnce),
        (D::InstallIsDurable, cluster(QUEUED, [1, 0], faults), P::PromiseIsDurable),
        (D::NewTermForgetsUnsynced, cluster(QUEUED, [2, 0], crashes), P::DiskIsFact),
        (D::JoinsPendingVote, cluster(QUEUED, [2, 0], crashes), P::VotesAreFacts),
        (D::SnapshotReplyIsEarly, cluster(QUEUED, [1, 0], faults), P::PromiseIsDurable),
    ];
    let of_guesses = [
        (G::TableSurvives, cluster("servers = 2", [3, 1], ""), P::MatchIsFact),
        (G::ProbeIsMatch, cluster("", [3, 1], ""), P::CommitNotStalled),
        (G::SnapshotSentIsStored, cluster("", [1, 1], faults), P::MatchIsFact),
        (G::TransferWhenSent, cluster("", [2, 1], "transfers = 1"), P::TransferEnds),
        (G::ReadByContact, cluster("stability.check_quorum = true", [2, 0], "reads = 1"), P::Reads),
        (G::AckCreditsPipeline, cluster("", [1, 2], ""), P::CommittedOnMajority),
        (G::RequestIsContact, cluster(STABLE, [2, 0], ""), P::NoCaptiveLeader),
    ];
    let two = cluster("servers = 2\ndisk = 'queued'", [1, 1], "crashes = 0");
    let mut all = vec![Harm("RE-01".into(), Arc::new(mutant("RE-01")), two, P::PromiseIsDurable)];
    all.extend(of_disks.map(|(bug, at, harm)| Harm(format!("{bug:?}"), Arc::new(bug), at, harm)));
    all.extend(of_guesses.map(|(bug, at, harm)| Harm(format!("{bug:?}"), Arc::new(bug), at, harm)));
    all
}

#[test]
fn each_bug_raises_an_alarm_with_its_property_alone_and_with_a_bound_on_pending_writes() {
    let mut missed = Vec::new();
    for Harm(name, bug, mut config, property) in harms() {
        let others = PropertySet::all().without([property].into_iter().collect());
        let bound = (config.settings.disk == DiskMode::Queued).then_some(3);
        for (skipped, bound) in [(PropertySet::default(), None), (others, None), (others, bound)] {
            config.bounds.pending_writes = bound;
            let holds = search(&config, Arc::clone(&bug), skipped, ONE_THREAD).alarm.is_none();
            missed.extend(holds.then(|| (name.clone(), skipped.is_empty(), bound)));
        }
    }
    assert_eq!(missed, []);
}

#[test]
#[ignore = "merge: a whole check of each bug"]
fn each_bug_is_violated_with_a_run_that_replays() {
    for Harm(name, bug, config, _) in harms() {
        let options =
            Options { mutant: Some(Arc::clone(&bug)), ..over_any_network(Strategy::Automatic) };
        let summary = checked(&config, &options).summary;
        assert_eq!(summary.verdict, Verdict::Violated, "{name}");
        let trace = summary.violation.unwrap().trace;
        let replay = Replay::run_of_mutant(&*bug, &trace.settings, &trace.actions).unwrap();
        assert!(replay.steps.iter().any(|it| !it.broken.is_empty()), "{name}");
    }
}

/// Nothing else is checked here, so each bug would pass without its condition.
#[test]
fn each_condition_stops_a_bug_although_every_property_is_skipped() {
    use Condition as C;
    let (queued, separate) = (cluster(QUEUED, [1, 1], ""), cluster(SEPARATE, [2, 0], ""));
    let restores = cluster(SEPARATE, [1, 0], "snapshots = 'any'");
    let (asks, atomic) = (format!("{QUEUED}\n{STABLE}"), cluster("", [1, 0], ""));
    let cases: [(SharedProtocol, _, _); 8] = [
        (Arc::new(DiskBug::NoticeIsForAll), &queued, C::NumbersWrites),
        (Arc::new(DiskBug::ParksGap), &queued, C::WaitsForIssuedWrite),
        (Arc::new(DiskBug::VotesEarly), &queued, C::LostTermIsSilent),
        (Arc::new(DiskBug::RestoresEarly), &restores, C::LostTermAppliesNothing),
        (Arc::new(DiskBug::AppliesInUnsyncedTerm), &separate, C::LostTermAppliesNothing),
        (Arc::new(DiskBug::Boasts), &cluster(&asks, [1, 0], ""), C::KnownPreVote),
        (Arc::new(GuessBug::Overshoots), &atomic, C::GuessInRange),
        (Arc::new(GuessBug::SharesPace), &atomic, C::GuessStaysInPlace),
    ];
    let alarms = cases.each_ref().map(|(bug, config, _)| {
        search(config, Arc::clone(bug), PropertySet::all(), ONE_THREAD).alarm.map(|it| it.0)
    });
    assert_eq!(alarms, cases.map(|it| Some(Alarm::Unsortable(it.2))));
}

#[test]
fn a_stale_read_stops_a_search_whose_query_asks_about_reads() {
    let file = "bounds = { terms = 2, commands = 0, reads = 1 }";
    let asked = with_query(file, Kind::Invariant, "never stale read served");
    let alarm = search(&asked, Arc::new(mutant("RD-01")), PropertySet::all(), ONE_THREAD).alarm;
    assert_eq!(alarm.map(|it| it.0), Some(Alarm::Unsortable(Condition::ReadsAreFresh)));
}

#[test]
fn raft_core_raises_no_alarm_with_a_queued_disk_and_a_lagging_state_machine() {
    let config = cluster(SEPARATE, [2, 0], "crashes = 'any'\nsnapshots = 'any'");
    assert_eq!(of_raft_core(&config).alarm, None);
}

#[test]
fn a_bound_on_pending_writes_leaves_out_the_states_with_more() {
    let alarm = |bound: u8| {
        let file = format!("{QUEUED}\nbounds = {{ terms = 2, pending_writes = {bound} }}");
        of_raft_core(&with_query(&file, Kind::Invariant, "forall server s: s writes < 3")).alarm
    };
    assert_eq!([2, 3].map(|it| alarm(it).is_some()), [false, true]);
}

/// `no_kept_counterexample_recurs` runs it on raft-core.
#[test]
fn the_kept_run_of_five_servers_fails_if_a_server_applies_in_a_lost_term() {
    let path = repository("specs/corpus/counterexamples/apply-in-a-lost-term.jsonl");
    let kept = Counterexample::read(&path).unwrap();
    let recurrence = kept.recurrence(&DiskBug::AppliesInUnsyncedTerm).unwrap().to_string();
    assert!(recurrence.contains("nothing-rejected"), "{recurrence}");
}
