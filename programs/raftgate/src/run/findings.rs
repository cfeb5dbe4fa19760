//! Stores the findings of an exploration as nightly checks, so that a bug which one seed has found stays tested.

use std::path::Path;

use itertools::Itertools as _;
use raft_cli::file::Destination;

use super::results::{CheckResult, Status};
use crate::failure::Failure;
use crate::repository::PLAN;

/// One bug can fail many seeds or tests of a check.
const MAX_FINDINGS_OF_A_CHECK: usize = 3;

/// Appends a check to the plan for each finding that it lacks. Returns their names.
pub(super) fn store(
    root: &Path,
    results: &[CheckResult],
    seed: u32,
) -> Result<Vec<String>, Failure> {
    let path = root.join(PLAN);
    let mut plan = std::fs::read_to_string(&path)
        .map_err(|source| Failure::Read { path: path.clone(), source })?;
    let mut names = Vec::new();
    let quoted = |text: &str| toml::Value::from(text).to_string();
    for result in results.iter().filter(|it| matches!(it.status, Status::Failed | Status::Diverged))
    {
        for (number, command) in (1..).zip(commands(result)) {
            let name = format!("{}, seed {seed}, finding {number}", result.name);
            let command = format!("command = {}", quoted(command));
            if plan.contains(&quoted(&name)) || plan.contains(&command) {
                continue;
            }
            plan += &[
                "\n[[check]]",
                &format!("name = {}", quoted(&name)),
                &format!("about = {}", quoted(&result.about)),
                "tiers = [\"nightly\", \"deep\"]",
                &format!("budget = \"{:.0}s\"", result.budget_seconds.ceil()),
                &command,
                "",
            ]
            .join("\n");
            names.push(name);
        }
    }
    if !names.is_empty() {
        Destination::new(&path, true)?.write(plan.as_bytes())?;
    }
    Ok(names)
}

/// Returns the commands that repeat the failures of a check: those that it has printed after `rerun:`, or else its own.
fn commands(result: &CheckResult) -> Vec<&str> {
    let printed = result.output.lines().filter_map(|line| line.trim().strip_prefix("rerun:"));
    let printed = printed.map(str::trim).unique().take(MAX_FINDINGS_OF_A_CHECK).collect_vec();
    if printed.is_empty() { vec![&result.command] } else { printed }
}
