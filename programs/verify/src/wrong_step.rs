//! Formats the report on a step (one transition of one server) that violates a safety or progress requirement.

use std::fmt::Write as _;

use raft_steps::{Failure as WrongStep, Fault};
use raft_support::text_width::wrap;
use raft_view::asked_rules::Listening;
use raft_view::protocol::Protocol;

use crate::moved_step;

/// Formats the violated requirement and the single-server step that violates it. If `lists_rules`, it adds the Raft rules that
/// raft-core evaluates during that step. The step is executed by `mutant` (raft-core with an injected bug) if given, and
/// otherwise by raft-core.
pub fn explain(
    WrongStep { case, fault, .. }: &WrongStep,
    mutant: Option<&dyn Protocol>,
    lists_rules: bool,
) -> String {
    let (title, sentence) = match fault {
        Fault::Broken(obligation, _) => (
            format!("A step violates the obligation {}", obligation.name()),
            format!("{} ({})", obligation.sentence(), obligation.source()),
        ),
        Fault::Stalls(obligation, _) => (
            format!("A step violates the progress obligation {}", obligation.name()),
            format!("{} ({})", obligation.sentence(), obligation.source()),
        ),
        Fault::Moved(_) => (
            "A step fails with large numbers".to_owned(),
            "The step below is correct, and must behave identically when its numbers are shifted up. Look for a \
             cast, a narrow integer type or a threshold."
                .to_owned(),
        ),
        _ => (
            "A step leads to a state that is not well-formed".to_owned(),
            "Steps from such a state are not checked. If the state is harmless, allow it in well_formed.rs and \
             states.rs of model/steps."
                .to_owned(),
        ),
    };
    let out = format!(
        "\n{}\n{}\n\n",
        wrap(&format!("X {title}: {}.", fault.wrong()), ""),
        wrap(&sentence, "    ")
    );
    let protocol = mutant.unwrap_or(&raft_core::Paper);
    let mut parts = case.describe(protocol);
    if let Fault::Moved(offsets) = fault {
        parts.extend(moved_step::describe(case, protocol, *offsets));
    }
    if !lists_rules {
        return out + &with_headings(&parts);
    }
    let rules = Listening::default();
    // The step is rerun only to record which rules it evaluates, so its result is ignored.
    let _ = case.judge(&rules);
    let answers: Vec<String> = rules
        .asked()
        .iter()
        .map(|(rule, answer)| format!("{} {}", rule.name(), answer.text()))
        .collect();
    let whose = if mutant.is_some() { "in the unchanged raft-core: " } else { "" };
    let answers =
        if answers.is_empty() { "none is evaluated".to_owned() } else { answers.join(", ") };
    parts.push(("rules", vec![format!("{whose}{answers}")]));
    out + &with_headings(&parts)
}

/// Formats groups of lines, each with a heading in its left margin.
pub fn with_headings(parts: &[(&str, Vec<String>)]) -> String {
    let mut out = String::new();
    for (heading, lines) in parts {
        for (place, line) in lines.iter().enumerate() {
            let heading = if place == 0 { heading } else { "" };
            let _ = writeln!(out, "    {heading:8}{}", wrap(line, &" ".repeat(12)).trim_start());
        }
    }
    out
}
