//! Formats the explanation below the table of a counterexample: the statement of the violated property, the step that
//! violated it, and the rules that the server consulted in that step.

use std::fmt::Write as _;

use itertools::Itertools as _;
use raft_core::Rule;
use raft_support::text_width::wrap_to;
use raft_trace::Settings;
pub use raft_view::asked_rules::list_rules;
use raft_view::notation::describe_action;
use raft_view::properties::{Property, committed_on_majority};
use raft_view::protocol::Protocol;

use crate::cluster::unfolded_server::UnfoldedServer;
use crate::runs::failed_clause::Rerun;
use crate::runs::replay::{Replay, ReplayedStep};

/// Describes the violated properties, and lists the rules that were consulted. No line of prose is wider than `width`
/// or than [`WIDTH`](raft_support::text_width::WIDTH).
pub fn explain(replay: &Replay, width: usize) -> String {
    explain_violation(replay, width) + &explain_asked_rules(replay, width)
}

/// Lists the rules that were consulted in the violating step, and in the earlier step that it contradicts.
#[doc(hidden)]
pub fn explain_asked_rules(replay: &Replay, width: usize) -> String {
    let steps = replay.violation().map(|(place, _)| place).into_iter().chain(replay.contradicted());
    steps.map(|place| explain_rules(&replay.steps[place], place, width)).collect()
}

/// Describes the violated properties, and names the earlier step that the violation contradicts.
pub fn explain_violation(replay: &Replay, width: usize) -> String {
    describe_violation(replay, None, width)
}

/// Like [`explain_violation`], but also names the clause that fails. For a liveness property, it says what is stuck and
/// shows the steps that repeat. `settings` and `protocol` must be the ones that the run was replayed with.
#[doc(hidden)]
pub fn explain_clauses(
    replay: &Replay,
    settings: &Settings,
    protocol: &dyn Protocol,
    width: usize,
) -> String {
    describe_violation(replay, Some(&Rerun { replay, settings, protocol }), width)
}

fn describe_violation(replay: &Replay, rerun: Option<&Rerun<'_>>, width: usize) -> String {
    let (place, broken) = match replay.violation() {
        Some((place, broken)) => (Some(place), broken),
        None => (None, replay.broken_in_last_state()),
    };
    let when =
        place.map_or_else(|| "in the initial state".to_owned(), |it| format!("at step {}", it + 1));
    let mut out = String::new();
    for property in broken.iter() {
        let _ = writeln!(out, "X {} is violated {when}.", property.name());
        let _ = writeln!(out, "{}", wrap_to(property.sentence(), "    ", width));
        if let (Property::CommittedOnMajority, Some(place)) = (property, place) {
            let cluster = &replay.steps[place].after;
            let servers: Vec<UnfoldedServer> =
                cluster.servers.iter().map(UnfoldedServer::of).collect();
            let disks: Vec<_> = servers.iter().map(UnfoldedServer::disk).collect();
            if let Some(first) = committed_on_majority::shortfalls(&disks, &cluster.history).next()
            {
                let _ = writeln!(out, "{}", wrap_to(&first.to_string(), "    ", width));
            }
        }
        if let (Property::CanRecover, Some(stuck)) = (property, &replay.stuck) {
            let majority = stuck.majority.iter().join(" and ");
            let alone =
                if stuck.majority.len() < replay.start.servers.len() { " alone" } else { "" };
            let _ = writeln!(out, "    {majority} cannot recover{alone}.");
        }
        if let (Property::RecoversOnAnyGraph, Some(unsettled)) = (property, &replay.unsettled) {
            let _ = writeln!(out, "{}", wrap_to(&unsettled.to_string(), "    ", width));
        }
        if let Some(clause) = rerun.and_then(|it| it.clause(property, place?)) {
            let _ = writeln!(
                out,
                "{}",
                wrap_to(&format!("The clause that fails: {clause}."), "    ", width)
            );
        } else if let Some(stall) = rerun.and_then(|it| it.stall(property)) {
            out += &stall.describe(width);
        }
    }
    if let Some(earlier) = replay.contradicted() {
        let _ = writeln!(out, "> It contradicts what happened at step {}.", earlier + 1);
    }
    out
}

/// Lists the rules that a step consulted, and the rules of its handler that it did not consult.
fn explain_rules(step: &ReplayedStep, place: usize, width: usize) -> String {
    let title = format!("Rules at step {} ({}):", place + 1, describe_action(&step.action));
    let mut out = format!("\n{}\n{}", wrap_to(&title, "", width), list_rules(&step.asked));
    let not_asked: Vec<String> = step.not_asked().into_iter().map(Rule::name).collect();
    if !not_asked.is_empty() {
        out.push_str("  in the handler, but not evaluated at this step:\n");
        let _ = writeln!(out, "{}", wrap_to(&not_asked.join(", "), "    ", width));
    }
    out
}
