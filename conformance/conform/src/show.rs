//! Formats divergences between production and the model: the trace, the diverging step, the injected fault, and the
//! fields that differ. The output is plain ASCII, at most 100 columns wide.

use std::fmt::Write as _;

use raft_support::text_width::{WIDTH, cut, wrap};
use raft_view::notation::describe_action;

use super::Found;
use super::snapshot_transfer::Scenario;
use crate::lockstep::{Difference, Divergence};

/// The number of steps that are shown from the beginning of a long trace, and from its end.
const ENDS: (usize, usize) = (3, 13);

/// The maximum number of differing fields to print.
const MAX_DIFFERENCES: usize = 6;

/// The maximum number of lines to print for one value.
const MAX_LINES: usize = 2;

/// Returns the report of a difference, in at most about thirty lines. `again` says how to reproduce
/// it.
pub fn divergence(name: &str, found: &Found, again: &str) -> String {
    let Found { divergence, trace, server, variant } = found;
    let mut out = format!("{name} DIVERGED on {server}, {variant}\n\n  step  action\n");
    let count = trace.actions.len();
    let left_out = ENDS.0..count.saturating_sub(ENDS.1).max(ENDS.0);
    for (place, action) in trace.actions.iter().enumerate() {
        if left_out.len() > 1 && left_out.contains(&place) {
            if place == left_out.start {
                let _ = writeln!(out, "   ...  {} more", left_out.len());
            }
            continue;
        }
        let mark = if place + variant.steps() >= count { 'X' } else { ' ' };
        let line = format!("{mark} {:4}  {}", place + 1, describe_action(action));
        let _ = writeln!(out, "{}", clip(&line, WIDTH));
    }
    out.push('\n');
    out.push_str(&values(divergence));
    let _ = writeln!(out, "\n{}", wrap(again, ""));
    out
}

/// Returns the report of a transfer that went wrong.
pub fn transfer(name: &str, scenario: &Scenario) -> String {
    let Scenario { name: snapshot, disturbance, divergence } = scenario;
    let values = values(divergence);
    format!(
        "{name} DIVERGED in a transfer of {snapshot}:\n{}\n\n{values}",
        wrap(disturbance, "    ")
    )
}

/// Returns the parts that differ, each with the values of the model and the node.
pub fn values(divergence: &Divergence) -> String {
    let mut out = format!("{}\n", wrap(&format!("X differs: {}", divergence.field), ""));
    let differences = divergence.differences();
    for Difference { path, model, node } in differences.iter().take(MAX_DIFFERENCES) {
        if !path.is_empty() {
            let _ = writeln!(out, "{}", clip(&format!("  where   {path}"), WIDTH));
        }
        let _ = writeln!(out, "  model   {}", lines(model.as_deref()));
        let _ = writeln!(out, "  node    {}", lines(node.as_deref()));
    }
    if differences.len() > MAX_DIFFERENCES {
        let _ = writeln!(out, "  and {} more differences", differences.len() - MAX_DIFFERENCES);
    }
    out
}

/// Returns a value in a few lines, indented except for the first.
fn lines(value: Option<&str>) -> String {
    let value = value.filter(|value| !value.is_empty()).unwrap_or("nothing");
    let room = WIDTH - 10;
    let letters: Vec<char> = clip(value, room * MAX_LINES).chars().collect();
    let lines = letters.chunks(room).map(|line| line.iter().collect::<String>());
    lines.collect::<Vec<_>>().join("\n          ")
}

/// Returns a text in ASCII that fits into the width. A text that is too long is cut and ends with
/// `..`.
fn clip(text: &str, width: usize) -> String {
    let ascii = |letter: char| match letter {
        ' '..='~' => letter.to_string(),
        _ => letter.escape_default().to_string(),
    };
    cut(&text.chars().map(ascii).collect::<String>(), width)
}
