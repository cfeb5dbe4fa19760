//! The text below the table of a failing run: the sentence of the broken property, the step that
//! broke it, and the rules that were asked in that step.

use std::fmt::Write as _;

use itertools::Itertools as _;
use raft_core::Rule;
use raft_support::text_width::wrap_to;
pub use raft_view::asked_rules::list_rules;
use raft_view::notation::describe_action;
use raft_view::properties::{Property, committed_on_majority};

use crate::node_properties::UnfoldedServer;
use crate::runs::replay::{Replay, ReplayedStep};

/// Describes the broken properties in words, and lists the rules that were asked. No line of prose
/// is wider than `width`, nor than [`WIDTH`](raft_support::text_width::WIDTH).
pub fn explain(replay: &Replay, width: usize) -> String {
    let steps = replay.violation().map(|(place, _)| place).into_iter().chain(replay.contradicted());
    let rules = steps.map(|place| explain_rules(&replay.steps[place], place, width));
    explain_violation(replay, width) + &rules.collect::<String>()
}

/// Describes the broken properties in words, and names the step that the violation contradicts.
pub fn explain_violation(replay: &Replay, width: usize) -> String {
    let Some((place, broken)) = replay.violation() else {
        return String::new();
    };
    let mut out = String::new();
    for property in broken.iter() {
        let _ = writeln!(out, "X {} is violated at step {}.", property.name(), place + 1);
        let _ = writeln!(out, "{}", wrap_to(property.sentence(), "    ", width));
        if property == Property::CommittedOnMajority {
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
            let _ = writeln!(out, "    {majority} cannot recover alone.");
        }
        if let (Property::RecoversOnAnyGraph, Some(unsettled)) = (property, &replay.unsettled) {
            let _ = writeln!(out, "{}", wrap_to(&unsettled.to_string(), "    ", width));
        }
    }
    if let Some(earlier) = replay.contradicted() {
        let _ = writeln!(out, "> It contradicts what happened at step {}.", earlier + 1);
    }
    out
}

/// Lists the rules that a step asked, and the rules of its handler that it did not ask.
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
