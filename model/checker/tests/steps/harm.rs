//! The way from a wrong step to its harm, and back to its cause.

use itertools::Itertools as _;
use raft_checker::check::trace;
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::evidence::damage::{self, Damage, Harm};
use raft_checker::evidence::symptoms;
use raft_checker::runs::cause::Cause;
use raft_checker::runs::replay::Replay;
use raft_checker::search::bounded_cluster::script;
use raft_core::{Input, Paper, Role, Rule};
use raft_trace::ClusterTrace;
use raft_view::properties::Property;

use super::mistakes::{failure, mutant};
use crate::variants::{Answer, Changed};

fn config(text: &str) -> BoundedConfig {
    BoundedConfig::parse("own.toml".as_ref(), text).unwrap()
}

/// Searches for the harm of a mutant's first wrong step in a slice. Without `has_bug`, the servers run raft-core.
fn search(id: &str, slice: &str, cluster: &str, has_bug: bool) -> Option<Damage> {
    let mutant = mutant(id);
    let wrong = failure(&mutant, slice, 1);
    damage::search(&wrong, has_bug.then_some(&mutant), &config(cluster), 0, &Control::default())
}

fn scripted(text: &str) -> ClusterTrace {
    let config = config(text);
    config.check_script().unwrap();
    trace(&config, script(&config), "")
}

#[test]
fn the_search_goes_on_from_an_auxiliary_invariant_and_its_trace_replays_to_the_harm() {
    // A second vote breaks vote-once at least one step before it can elect anybody.
    let Damage { harm, trace, .. } =
        search("EL-02", "votes", "bounds = { terms = 3, commands = 0 }", true).unwrap();
    let replay = Replay::run_of_mutant(&mutant("EL-02"), &trace.settings, &trace.actions).unwrap();
    let (last, broken) = replay.violation().unwrap();
    assert!(trace.settings.except.contains(Property::VoteOnce));
    assert_eq!((harm, last + 1), (Harm::Unsafe, trace.actions.len()));
    assert!(broken.iter().all(|it| Harm::of(it) == Harm::Unsafe));
}

#[test]
fn raft_core_shows_no_harm_and_no_symptom() {
    let with_everything = "spares = 1\nstability = { pre_vote = true, check_quorum = true }\n[bounds]\nterms = 4\nreads = 2\n\
        snapshots = 'any'\ntransfers = 'any'\nchanges = 3\nmembers = [{ voters = [1, 2], learners = [3] }, { voters = [1, 2, 3] }]";
    for cluster in ["bounds.terms = 4", with_everything] {
        assert!(search("EL-02", "votes", cluster, false).is_none(), "{cluster}");
    }
}

#[test]
fn the_cause_is_the_wrong_step_that_matters_and_not_an_earlier_one() {
    // The first vote for an empty log elects nobody.
    let mut run = scripted(
        "bounds = { terms = 3, commands = 0 }\nscript = ['n1 election timeout', 'n2 <- n1', 'n1 <- n2', 'n2 <- n1', \
        'n1 <- n2', 'n3 election timeout', 'n3 election timeout', 'n3 election timeout', 'n1 <- n3 vote? t2', 'n2 <- n3 vote? t3']",
    );
    let bug = mutant("EL-04");
    let replay = Replay::run_of_mutant(&bug, &run.settings, &run.actions).unwrap();
    run.actions.push(raft_trace::Action::Deliver(replay.steps[9].sent[0].clone()));
    let cause = Cause::of(&run, &bug).unwrap();
    assert_eq!(cause.wrong_steps, [8, 9]);
    assert!(cause.sentences().starts_with("The cause is step 10,"), "{}", cause.sentences());
}

#[test]
fn a_run_of_raft_core_has_no_wrong_step() {
    for path in raft_testing::corpus() {
        let run = raft_checker::runs::trace_file::read(&path).unwrap();
        assert_eq!(Cause::of(&run, &Paper), None, "{}", path.display());
    }
}

#[test]
fn a_leader_that_steps_down_although_a_majority_has_answered_shows_a_symptom() {
    let resigns = Changed(|node, input, effects| {
        raft_core::step(&Answer(Rule::StepDownWithoutQuorum, true), node, input, effects);
    });
    let forgets_at_promotion = Changed(|node, input, effects| {
        if let (Input::ChangeMembers { .. }, Role::Leader(leadership)) = (&input, &mut node.role) {
            leadership.answered.clear();
        }
        raft_core::step(&Paper, node, input, effects);
    });
    let run = scripted(
        "servers = 2\nspares = 1\nstability.check_quorum = true\nbounds = { members = [{ voters = [1], learners = [2] }] }\n\
        script = ['n1 election timeout', 'n1 <- operator', 'n2 <- n1', 'n1 <- n2', 'n2 <- n1', 'n1 <- n2', 'n2 <- n1', 'n1 <- n2']",
    );
    let cluster = Replay::run(&run.settings, &run.actions).unwrap().steps.pop().unwrap().after;
    let found = [&resigns, &forgets_at_promotion]
        .map(|it| symptoms::find(&run.settings, it, &cluster).unwrap().description);
    assert!(
        found.iter().all(|it| it.starts_with("A needless step-down")),
        "{}",
        found.iter().join("\n")
    );
}
