//! The lassos of `can-recover`, and the test of fairness that every lasso must pass.

use std::path::Path;
use std::sync::Arc;

use raft_checker::check::{LivenessReport, check};
use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::control::Control;
use raft_checker::evidence::mutants::{self, Mutant};
use raft_checker::fair_runs::{Answer, Fairness};
use raft_checker::query::{Kind, Query};
use raft_checker::runs::corpus::Counterexample;
use raft_checker::runs::lasso::{Lasso, LassoError};
use raft_core::{
    Config, Effect, HaltReason, Index, Input, Message, Node, NodeId, Paper, PersistentState,
};
use raft_trace::{Action, ClusterTrace, LassoMarks, Subject};
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::{Memory, Protocol};

use super::cases::usual;

fn mutant(id: &str) -> Mutant {
    mutants::all().into_iter().find(|it| it.id == id).unwrap()
}

fn built_in(name: &str) -> BoundedConfig {
    Catalog::embedded().unwrap().choose(&[name.to_owned()], None).unwrap().remove(0)
}

fn recovery(config: &BoundedConfig, id: Option<&str>) -> LivenessReport {
    let mut options = usual();
    options.skipped = PropertySet::all().without([Property::CanRecover].into_iter().collect());
    options.mutant = id.map(|id| Arc::new(mutant(id)) as _);
    let checked = check(config, &options, &Control::default());
    checked.unwrap().recovery.unwrap()
}

fn lasso(config: &str, id: &str) -> Lasso {
    let report = recovery(&built_in(config), Some(id));
    assert_eq!(report.answer, Answer::Violated, "{id}");
    report.lasso.unwrap()
}

#[test]
fn a_loop_that_random_timers_leave_violates_recovery_with_fixed_members() {
    let LassoMarks { can_leave, is_violation, .. } = lasso("recover-2-snapshot", "LV-01").marks;
    assert!(can_leave && is_violation);
}

#[test]
fn a_loop_after_a_membership_change_violates_recovery_only_on_demand() {
    let file = "recover = true\nspares = 2\nbounds = { terms = 1, commands = 0, crashes = 1, members = [{ voters = [1], learners = [2, 3] }] }";
    let answers = ["", "\nfairness.every-run = true"].map(|setting| {
        let config =
            BoundedConfig::parse(Path::new("own.toml"), &format!("{file}{setting}")).unwrap();
        let report = recovery(&config, None);
        (report.answer, report.lasso.unwrap().marks.is_violation)
    });
    assert_eq!(answers, [(Answer::ProbabilityOne, false), (Answer::Violated, true)]);
}

#[test]
fn bugs_that_only_cost_an_election_fail_the_clause_of_that_name() {
    for (config, id) in
        [("recover-3", "EL-17"), ("recover-3-snapshot", "LV-07"), ("recover-2-snapshot", "LV-11")]
    {
        let lasso = lasso(config, id);
        assert!(matches!(lasso.trace.actions.last(), Some(Action::ElectionTimeout { .. })), "{id}");
        assert!(lasso.explain(usize::MAX).contains("no needless election"), "{id}");
    }
}

/// A bug: the leader answers every reply with new heartbeats.
struct Echo;

impl Protocol for Echo {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        let is_reply =
            matches!(input, Input::Receive { message: Message::AppendEntriesReply(_), .. });
        Protocol::step(&Paper, node, memory, input, effects);
        if is_reply {
            Protocol::step(&Paper, node, memory, Input::Heartbeat, effects);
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

#[test]
fn messages_that_never_stop_are_shown_as_a_livelock() {
    let settings = built_in("election-2").settings;
    let stem = ClusterTrace { settings, about: String::new(), actions: Vec::new() };
    let lasso = Lasso::find(&stem, None, &Echo, Fairness::default()).unwrap();
    assert!(lasso.marks.is_violation && lasso.explain(usize::MAX).contains("livelock"));
}

#[test]
fn a_kept_lasso_recurs_with_its_bug_and_not_without_it() {
    for id in ["LV-01", "LV-08", "LV-11"] {
        let file = String::from_utf8(lasso("recover-2-snapshot", id).to_bytes(Subject::default()))
            .unwrap();
        let kept = Counterexample::parse(&file).unwrap();
        assert!(
            kept.recurrence(&mutant(id)).is_some() && kept.recurrence(&Paper).is_none(),
            "{id}"
        );
    }
}

/// In LV-01's loop, a stale candidate resets the other server's timer. Under the paper's rules it does not.
#[test]
fn a_loop_in_which_a_timer_never_runs_out_is_refused() {
    let Lasso { trace, marks, .. } = lasso("recover-2-snapshot", "LV-01");
    assert!(Lasso::check(trace.clone(), marks, None, &mutant("LV-01")).is_ok());
    assert!(matches!(Lasso::check(trace, marks, None, &Paper), Err(LassoError::Starved(_))));
}

/// The lasso of `eventually n1 leads` for two servers: n2 leads, and sends heartbeats for ever.
fn stable_leader() -> (ClusterTrace, LassoMarks, Query) {
    let file =
        "servers = 2\nliveness = ['eventually n1 leads']\nbounds = { terms = 1, commands = 0 }";
    let config = BoundedConfig::parse(Path::new("own.toml"), file).unwrap();
    let checked = check(&config, &usual(), &Control::default());
    let report = checked.unwrap().queries.remove(0);
    let Lasso { trace, marks, .. } = report.liveness.unwrap().lasso.unwrap();
    (trace, marks, report.query)
}

fn error_after(change: impl FnOnce(&mut Vec<Action>, &mut LassoMarks)) -> LassoError {
    let (mut trace, mut marks, query) = stable_leader();
    change(&mut trace.actions, &mut marks);
    Lasso::check(trace, marks, Some(&query), &Paper).unwrap_err()
}

#[test]
fn a_loop_that_does_not_close_is_refused() {
    assert_eq!(error_after(|actions, _| drop(actions.pop())), LassoError::NoLoop);
}

#[test]
fn a_loop_without_the_heartbeat_is_refused() {
    let error = error_after(|actions, marks| marks.loop_start = Some(actions.len()));
    assert!(matches!(error, LassoError::Starved(_)), "{error}");
}

#[test]
fn a_message_that_is_lost_after_the_faults_is_refused() {
    let lose_last = |actions: &mut Vec<Action>, _: &mut LassoMarks| {
        let Some(Action::Deliver(envelope)) = actions.pop() else {
            panic!("the loop ends with a reply")
        };
        actions.push(Action::Drop(envelope));
    };
    assert!(matches!(error_after(lose_last), LassoError::Fault(_)));
}

#[test]
fn a_timeout_before_the_next_heartbeat_is_refused() {
    let (mut trace, marks, _) = stable_leader();
    let query = Query::parse(Kind::Liveness, "eventually n1 term = 9", 2).unwrap();
    trace.actions.push(Action::ElectionTimeout { server: NodeId(1) });
    let steps = trace.actions.len();
    assert_eq!(
        Lasso::check(trace, marks, Some(&query), &Paper).unwrap_err(),
        LassoError::EarlyTimeout(steps)
    );
}

#[test]
fn a_run_that_reaches_the_goal_is_refused() {
    let (trace, marks, _) = stable_leader();
    let query = Query::parse(Kind::Liveness, "eventually everybody applied 1", 2).unwrap();
    assert_eq!(Lasso::check(trace, marks, Some(&query), &Paper).unwrap_err(), LassoError::Reached);
}

#[test]
fn a_loop_that_claims_to_have_no_way_out_is_refused_if_it_has_one() {
    let Lasso { trace, mut marks, .. } = lasso("recover-2-snapshot", "LV-01");
    marks.can_leave = false;
    assert_eq!(
        Lasso::check(trace, marks, None, &mutant("LV-01")).unwrap_err(),
        LassoError::CanLeave
    );
}
