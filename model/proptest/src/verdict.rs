//! Checks a configuration's own claims as `raftcheck check` does: its queries, the built-in properties, and that none of
//! them is vacuous.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_checker::check::{self, LivenessReport, Options, QueryReport, Report, Verdict};
use raft_checker::config::{BoundedConfig, Network, Strategy};
use raft_checker::fair_runs::Answer;
use raft_checker::query::Kind;
use raft_checker::runs::lenient::Test;
use raft_support::text_width::wrap;
use raft_trace::ClusterTrace;
use raft_view::checklist::{Case, Checklist};
use raft_view::exit_code::Exit;
use raft_view::properties::PropertySet;
use raft_view::verdict::Incomplete;

use crate::closure::Claim;
use crate::configuration::describe_network;
use crate::progress::{MAX_STATES, supervised, threads};
use crate::report::{describe_end, describe_query};

/// Returns sentences about what holds, and under which assumptions.
///
/// # Errors
///
/// The report, unless the verdict is HOLDS.
pub(crate) fn check(config: &BoundedConfig, claim: &Claim) -> Result<Vec<String>, String> {
    let strategy = match config.network {
        Network::Any => config.strategy.unwrap_or(Strategy::Automatic),
        Network::Bounded => Strategy::Level,
    };
    let mut options =
        Options { strategy: Some(strategy), threads: threads(), ..Options::default() };
    if let Some(mutant) = &claim.mutant {
        (options.mutant, options.skipped) =
            (Some(Arc::new(mutant.clone()) as _), PropertySet::all());
    }
    let checked = supervised(MAX_STATES, |control| check::check(config, &options, control));
    let checked = checked.map_err(|error| error.to_string())?;
    let own = Case::checked(&config.name, checked.summary.verdict.exit(), "");
    let checklist: Checklist = [own].into_iter().chain(checked.skipped()).collect();
    match checked.summary.verdict {
        Verdict::Holds if checklist.exit() != Exit::Fine => Err(describe_gaps(&checklist)),
        Verdict::Holds => Ok(describe_pass(config, &checked)),
        Verdict::Violated => Err(describe_violation(&checked, claim)),
        Verdict::Vacuous => Err(describe_vacuity(&checked)),
        Verdict::Incomplete => {
            let reason = checked.summary.incomplete_because.unwrap_or(Incomplete::Unfinished);
            Err(wrap(&format!("INCOMPLETE: {reason}. Lower the bounds."), ""))
        }
    }
}

/// Describes a test that fails only because it has skipped something.
pub(crate) fn describe_gaps(checklist: &Checklist) -> String {
    wrap(&format!("{}: {}", checklist.exit().verdict(), checklist.gaps().join(" ")), "")
}

/// Names the built-in properties that a configuration leaves out, if there are any.
pub(crate) fn describe_except(config: &BoundedConfig) -> Option<String> {
    let names = config.settings.except.iter().map(raft_trace::Property::name).join(", ");
    (!names.is_empty()).then(|| format!("Not checked, because of `except`: {names}."))
}

/// Says what a search with an assumption has checked beside the closure.
pub(crate) fn describe_assumption(config: &BoundedConfig) -> Vec<String> {
    let holds = "The built-in properties of states and steps, and the configuration's queries, hold under the assumption.";
    let futures = config.runs_schedules().then_some(
        "Not checked, because they cannot follow it: the properties that run the cluster forward from a state.",
    );
    [holds].into_iter().chain(futures).map(str::to_owned).chain(describe_except(config)).collect()
}

fn describe_pass(config: &BoundedConfig, checked: &Report) -> Vec<String> {
    let mut notes = Vec::from_iter(describe_except(config));
    let in_part = checked.cells.iter().flat_map(|it| &it.unchecked).map(|it| it.name()).join(", ");
    notes.extend((!in_part.is_empty()).then(|| format!("Not checked in every state: {in_part}.")));
    if !checked.queries.is_empty() {
        let network = describe_network(config);
        notes.push(format!("The configuration's queries hold over {network}."));
    }
    let of_queries = checked.queries.iter().map(|it| (&*it.query.text, it.liveness.as_ref()));
    for (name, report) in of_queries.chain([("can-recover", checked.recovery.as_ref())]) {
        if let Some(LivenessReport { answer, assumption, .. }) = report {
            let is_sure = *answer == Answer::EveryFairRun;
            let when = if is_sure { "in every fair run" } else { "only with probability 1" };
            notes.extend([format!("`{name}` holds {when}."), assumption.clone()]);
        }
    }
    notes.extend(checked.queries.iter().flat_map(|it| it.notes.clone()).unique());
    if checked.is_mutant_idle {
        notes.push("The mutant changes no step within these bounds.".to_owned());
    }
    notes
}

fn describe_violation(checked: &Report, claim: &Claim) -> String {
    let show = |trace: Option<&ClusterTrace>, what: &str, details: &str| {
        let Some(ClusterTrace { settings, actions, .. }) = trace else {
            return format!("X {what}:\n    {details}");
        };
        let test = Test { checks_built_in: false, ..Test::of(claim.protocol()) };
        describe_end(&test.run_actions(settings, actions), what, details)
    };
    let is_violated = |it: &&QueryReport| it.verdict == Verdict::Violated;
    let report = if let Some(QueryReport { query, run, values, .. }) =
        checked.queries.iter().find(is_violated)
    {
        let what = match query.kind {
            Kind::Liveness => "A liveness property is violated if the faults end",
            _ => "An invariant is violated",
        };
        show(run.as_ref(), what, &describe_query(&query.text, values))
    } else {
        let (property, violation) = (checked.summary.property, checked.summary.violation.as_ref());
        let details = property.map(|it| format!("{}: {}", it.name(), it.sentence()));
        let details = wrap(&details.unwrap_or_default(), "");
        show(violation.map(|it| &it.trace), "A built-in property is violated", &details)
    };
    format!(
        "The configuration is VIOLATED.\n\n{report}\n`raftcheck check` explains this in detail."
    )
}

fn describe_vacuity(checked: &Report) -> String {
    let of_query = |it: &QueryReport| Some(format!("`{}`: {}", it.query.text, it.reason.as_ref()?));
    let missed = checked.summary.properties_missed.iter();
    let reasons = (checked.idle_actions.iter().cloned())
        .chain(checked.queries.iter().filter_map(of_query))
        .chain(missed.map(|it| format!("the bounds never exercise the property {}", it.name())));
    reasons.map(|it| wrap(&format!("VACUOUS: {it}."), "")).join("\n")
}
