//! The layered search misses no safety bug: neither one of the kill matrix, nor one that is aimed at its assumptions.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_checker::check::{Options, Verdict};
use raft_checker::config::{BoundedConfig, Catalog, Strategy};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::runs::replay::Replay;
use raft_checker::search::layered::{Alarm, Condition};
use raft_core::{
    Config, Effect, HaltReason, Index, Input, Node, Pace, Paper, PersistentState, ReadId,
    ReadRefusal, Role, Term, TermAt,
};
use raft_testing::by_tier;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::{Memory, Protocol};

use super::{ONE_THREAD, search};
use crate::checks::{checked, mutant, over_any_network};
use crate::invariants::config;
use crate::kill_matrix::{NIGHTLY, SMOKE, WITH_FUTURES, safety_kills, safety_violations};

#[derive(Clone, Copy, Debug)]
enum Bug {
    /// A read waits for the leader's first commit, outlives the leadership, and is served after the next election.
    ParkedRead,
    /// A leader applies its log when it is elected.
    ApplyOnElection,
    /// A deposed leader takes for committed what any follower has acknowledged.
    CommitOnLeaving,
    /// At a heartbeat, a leader commits what it has sent to all followers.
    SentIsStored,
    /// A follower applies other entries than its log has.
    AppliesOther,
}

impl Protocol for Bug {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        let (before, is_heartbeat) = (node.clone(), input == Input::Heartbeat);
        Paper.step(node, memory, input, effects);
        let is_elected = node.is_leader() && !before.is_leader();
        match (self, &before.role, &node.role) {
            (Bug::ParkedRead, ..) => park_read(node, memory, is_elected, effects),
            (Bug::ApplyOnElection, ..) if is_elected => {
                let first =
                    std::mem::replace(&mut node.apply_requested, node.log.last_index()).next();
                effects.push(Effect::Apply {
                    first,
                    entries: node.log.entries_from(first, usize::MAX).to_vec(),
                });
            }
            (Bug::CommitOnLeaving, Role::Leader(led), _)
                if node.current_term > before.current_term =>
            {
                let best = led.followers.values().map(|it| it.match_index).max().unwrap();
                node.commit_index = node.commit_index.max(best.min(node.log.last_index()));
            }
            (Bug::SentIsStored, _, Role::Leader(leads)) if is_heartbeat => {
                let sent = leads.followers.values().map(|it| it.next_index.prev()).min().unwrap();
                let replicates = leads.followers.values().all(|it| it.pace == Pace::Replicate);
                if replicates && node.log.term_at(sent) == TermAt::Present(node.current_term) {
                    node.commit_index = node.commit_index.max(sent);
                }
            }
            (Bug::AppliesOther, _, Role::Follower { .. }) => {
                for effect in effects {
                    if let Effect::Apply { entries, .. } = effect {
                        entries[0].term = Term(9);
                    }
                }
            }
            _ => {}
        }
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        Paper.restart(config, disk, applied)
    }
}

fn park_read(node: &mut Node, memory: &mut Memory, is_elected: bool, effects: &mut Vec<Effect>) {
    let own = node.id();
    if let [Effect::ReadRefused { id, reason: ReadRefusal::NothingCommittedInTerm }] = effects[..]
        && let Role::Leader(leadership) = &mut node.role
    {
        memory.insert(own, Index(id.0));
        leadership.read_round.0 += 1;
        effects.clear();
    } else if is_elected && let Some(read) = memory.remove(&own) {
        effects.push(Effect::ReadReady { id: ReadId(read.0), read_index: Index::ZERO });
    }
}

fn bounds(servers: u64, bounds: &str) -> BoundedConfig {
    config(&format!("servers = {servers}\nbounds = {{ {bounds} }}"))
}

fn aimed_bugs() -> [(Bug, BoundedConfig, Option<Alarm>); 5] {
    let unsortable = |it| Some(Alarm::Unsortable(it));
    [
        (
            Bug::ParkedRead,
            bounds(3, "terms = 3, commands = 0, reads = 1"),
            unsortable(Condition::ServesInTerm),
        ),
        (
            Bug::ApplyOnElection,
            bounds(3, "terms = 2, commands = 0"),
            unsortable(Condition::DecidesByCommit),
        ),
        (Bug::CommitOnLeaving, bounds(4, "terms = 2, commands = 0"), None),
        (Bug::SentIsStored, bounds(3, "terms = 2, commands = 1"), None),
        (Bug::AppliesOther, bounds(3, "terms = 1, commands = 0"), None),
    ]
}

#[test]
fn a_broken_assumption_raises_an_alarm_even_if_all_properties_are_skipped() {
    for (bug, config, alarm) in aimed_bugs().into_iter().filter(|it| it.2.is_some()) {
        assert_eq!(
            search(&config, Arc::new(bug), PropertySet::all(), ONE_THREAD).alarm.map(|it| it.0),
            alarm,
            "{bug:?}"
        );
    }
}

#[test]
fn each_bug_that_is_aimed_at_the_search_is_violated_with_a_run_that_replays() {
    for (bug, config, _) in aimed_bugs() {
        assert!(
            search(&config, Arc::new(bug), PropertySet::default(), ONE_THREAD).alarm.is_some(),
            "{bug:?}"
        );
        let options =
            Options { mutant: Some(Arc::new(bug)), ..over_any_network(Strategy::Layered) };
        let summary = checked(&config, &options).summary;
        assert_eq!(summary.verdict, Verdict::Violated, "{bug:?}");
        let trace = summary.violation.unwrap().trace;
        let replay = Replay::run_of_mutant(&bug, &trace.settings, &trace.actions).unwrap();
        assert!(replay.steps.iter().any(|it| !it.broken.is_empty()), "{bug:?}");
    }
}

fn assert_violated_with_runs(kills: Vec<(Mutant, BoundedConfig)>) {
    for (mutant, config) in kills {
        let mut options = over_any_network(Strategy::Layered);
        options.skipped = WITH_FUTURES.into_iter().collect();
        options.mutant = Some(Arc::new(mutant.clone()));
        let (checked, id) = (checked(&config, &options), &mutant.id);
        assert!(checked.cells.is_some(), "{id} got the exact search");
        assert_eq!(checked.summary.verdict, Verdict::Violated, "{id}");
        let trace = checked.summary.violation.expect(id).trace;
        let replay = Replay::run_of_mutant(&mutant, &trace.settings, &trace.actions).expect(id);
        let is_unsafe = |property: Property| !WITH_FUTURES.contains(&property);
        assert!(replay.steps.iter().any(|it| it.broken.iter().any(is_unsafe)), "{id}");
    }
}

/// Returns the term of the alarm if only one property is checked.
fn alarm_of_only(property: Property, id: &str, config: &BoundedConfig) -> Option<Term> {
    let skipped = PropertySet::all().without([property].into_iter().collect());
    let (alarm, term) = search(config, Arc::new(mutant(id)), skipped, ONE_THREAD).alarm?;
    assert_eq!(alarm, Alarm::Broken(property.bit()), "{id}");
    Some(term)
}

#[test]
fn the_bug_of_figure_8_breaks_leader_completeness_in_term_4_and_not_before() {
    let config = bounds(3, "terms = 4, commands = 0");
    assert_eq!(alarm_of_only(Property::LeaderCompleteness, "CO-01", &config), Some(Term(4)));
}

#[test]
fn the_bug_of_figure_8_is_violated_in_the_cluster_that_the_paper_draws() {
    let config = Catalog::embedded().unwrap().find("figure-8-5").unwrap();
    assert_violated_with_runs(vec![(mutant("CO-01"), config)]);
}

#[test]
fn a_stale_read_is_found_although_sorting_moves_it_before_the_commit() {
    let config = bounds(3, "terms = 2, commands = 0, reads = 1");
    assert_eq!(alarm_of_only(Property::Reads, "RD-01", &config), Some(Term(2)));
}

/// Returns the kills that the search can try. A run from empty disks can take the steps of a script.
fn kills(section: &str) -> Vec<(Mutant, BoundedConfig)> {
    let mut all = safety_kills(section);
    for (_, config) in &mut all {
        config.script.clear();
    }
    all
}

#[test]
fn every_safety_mutant_of_the_default_configurations_raises_an_alarm() {
    let kills = kills(SMOKE);
    assert!(kills.len() >= 70, "only {} mutants were tried", kills.len());
    let holds = |(mutant, config): &&(_, _)| {
        search(config, Arc::new(Mutant::clone(mutant)), PropertySet::default(), ONE_THREAD)
            .alarm
            .is_none()
    };
    let missed = kills.iter().filter(holds).map(|(mutant, _)| &mutant.id).collect_vec();
    assert!(missed.is_empty(), "{missed:?}");
}

#[test]
#[ignore = "merge: a search for each property of each mutant"]
fn every_safety_mutant_raises_an_alarm_with_each_of_its_properties_alone() {
    let all = [SMOKE, NIGHTLY].into_iter().flat_map(safety_violations).collect_vec();
    assert!(all.len() >= 100, "only {} violations were understood", all.len());
    let mut missed = Vec::new();
    for (mutant, property, config) in all {
        let (id, others) =
            (mutant.id.clone(), PropertySet::all().without([property].into_iter().collect()));
        let alarm = search(&config, Arc::new(mutant), others, ONE_THREAD).alarm;
        missed.extend(alarm.is_none().then_some((id, property)));
    }
    assert_eq!(missed, []);
}

#[test]
#[ignore = "merge: a whole check of each mutant"]
fn every_safety_mutant_is_violated_with_a_run_that_replays() {
    let mut larger = safety_kills(NIGHTLY);
    assert!(larger.len() >= 30, "only {} rows of the kill matrix were understood", larger.len());
    // A few of the others take long.
    larger.truncate(by_tier([8, 8, usize::MAX]));
    assert_violated_with_runs([safety_kills(SMOKE), larger].concat());
}
