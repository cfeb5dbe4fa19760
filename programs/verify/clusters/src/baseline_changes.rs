//! Formats the differences between the results of model checking and the baseline (the last accepted results).

use std::fmt::Write as _;
use std::path::Path;

use raft_checker::evidence::baseline::behaviour::Example;
use raft_checker::evidence::baseline::{Change, ChangedStep, Changes};
use raft_checker::evidence::decisive_answers::RuleAnswers;
use raft_cli::quantity::count;
use raft_support::text_width::wrap;

use crate::step_changes::StepChanges;

/// The maximum number of changed Raft rules, and of changed transition classes, to print per configuration. A class
/// groups the single-server transitions that have the same role, kind of input and kinds of effects.
const MAX_SHOWN: usize = 12;

/// Formats the differences from the baseline, and suggests the command line `bless`, which accepts them. `compared` is
/// the number of configurations compared.
pub(crate) fn show(
    changes: &[Changes],
    steps: Option<&StepChanges>,
    compared: usize,
    baseline: &Path,
    bless: &str,
) -> String {
    let mut out = steps.map_or_default(StepChanges::show);
    for change in changes {
        show_configuration(&mut out, change);
    }
    let (differ, path, steps) =
        (changes.len(), baseline.display(), if steps.is_some() { "single steps and " } else { "" });
    let _ =
        writeln!(out, "CHANGED: {steps}{differ} of {compared} configurations differ from {path}.");
    let advice = format!(
        "A refactoring should cause no difference. To accept the change: {bless}. To see \
         every local transition, run raftcheck check CONFIG --transitions FILE before and after the change, \
         and diff the files."
    );
    let _ = writeln!(out, "{}", wrap(&advice, "    "));
    out
}

/// Formats the differences that the `bless` subcommand has just accepted and written into the baseline.
pub(crate) fn accepted(
    changes: &[Changes],
    steps: Option<&StepChanges>,
    compared: usize,
    baseline: &Path,
) -> String {
    let mut out = String::from("\n") + &steps.map_or_default(StepChanges::show);
    for change in changes {
        show_configuration(&mut out, change);
    }
    let (path, same) = (baseline.display(), compared - changes.len());
    let steps = if steps.is_some() { "single steps and " } else { "" };
    let _ =
        writeln!(out, "ACCEPTED in {path}: {steps}{} changed, {same} unchanged.", changes.len());
    out
}

fn show_configuration(out: &mut String, changes: &Changes) {
    let Changes { name, network, is_new, counts, rules, transitions, example, .. } = changes;
    let _ = writeln!(out, "{name}, {} network", network.name());
    if *is_new {
        let _ = writeln!(out, "    is not in the baseline\n");
        return;
    }
    let (of_liveness, counts): (Vec<_>, Vec<_>) =
        counts.iter().partition(|it| it.liveness_property().is_some());
    for change in &of_liveness {
        let _ = writeln!(out, "{}", wrap(&liveness(change), "  "));
    }
    match example {
        Some(step) => show_step(out, step),
        None if transitions.is_empty() => {}
        None => out.push_str("  the baseline's example transitions are unchanged\n"),
    }
    if of_liveness.is_empty() || changes.other_states || !counts.is_empty() {
        out.push_str("  counts\n");
    }
    if changes.other_states && counts.is_empty() {
        let _ = writeln!(out, "    the number of states is unchanged, but the states differ");
    }
    for change in counts {
        let _ = writeln!(out, "    {:28} {}", change.name, numbers(change));
    }
    if !transitions.is_empty() {
        let _ = writeln!(out, "  local transitions");
    }
    for change in transitions.iter().take(MAX_SHOWN) {
        let _ = writeln!(out, "{}", wrap(&class(change), "    "));
    }
    show_rest(out, transitions.len(), "classes of local transitions");
    if !rules.is_empty() {
        let _ = writeln!(out, "  how often each rule said yes / said no / changed the outcome");
    }
    for change in rules.iter().take(MAX_SHOWN) {
        let [before, now] = [change.before, change.now].map(answers);
        let _ = writeln!(out, "    {:28} {before} -> {now}", change.name);
    }
    show_rest(out, rules.len(), "rules");
    out.push('\n');
}

fn show_step(out: &mut String, step: &ChangedStep) {
    let title = match (&step.before, &step.now) {
        (Some(_), Some(_)) => "a local transition that differs",
        (None, _) => "a new local transition",
        (_, None) => "a local transition that no longer occurs",
    };
    let _ = writeln!(out, "  {title}");
    if let Some(Example { server, input, .. }) = step.before.as_ref().or(step.now.as_ref()) {
        let _ = writeln!(out, "    server  {server}\n    input   {input}");
    }
    for (title, step) in [("before", &step.before), ("now", &step.now)] {
        if let Some(step) = step {
            let _ = writeln!(
                out,
                "    {title:7} {}",
                wrap(&step.effect(), &" ".repeat(12)).trim_start()
            );
        }
    }
}

fn show_rest(out: &mut String, all: usize, what: &str) {
    if all > MAX_SHOWN {
        let _ = writeln!(out, "    and {} more {what}", all - MAX_SHOWN);
    }
}

fn liveness(change: &Change<u64>) -> String {
    let how = |in_every_fair_run: u64| {
        if in_every_fair_run == 0 { "only with probability 1" } else { "in every fair run" }
    };
    let property = change.liveness_property().unwrap_or(&change.name);
    let before =
        change.before.map_or("was not checked".to_owned(), |it| format!("held {}", how(it)));
    let now = change.now.map_or("is not checked".to_owned(), |it| format!("holds {}", how(it)));
    format!("{property} {before}, and now {now}")
}

fn numbers(change: &Change<u64>) -> String {
    let text = |number: Option<u64>| number.map_or_else(|| "none".to_owned(), count);
    format!("{} -> {}", text(change.before), text(change.now))
}

fn answers(answers: Option<RuleAnswers>) -> String {
    answers.map_or_else(
        || "not evaluated".to_owned(),
        |RuleAnswers { yes, no, decisive }| [yes, no, decisive].map(count).join(" / "),
    )
}

fn class(change: &Change<u64>) -> String {
    let (Change { name, before, now }, numbers) = (change, numbers(change));
    match (before, now) {
        (None, Some(now)) => format!("{name}: {}, new", count(*now)),
        (Some(before), None) => format!("{name}: {}, removed", count(*before)),
        (Some(before), Some(now)) if before == now => {
            format!("{name}: {} as before, but some transitions differ", count(*now))
        }
        _ => format!("{name}: {numbers}"),
    }
}
