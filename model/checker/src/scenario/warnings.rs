//! Warnings about answers that may mislead, for example because the initial state is unreachable in Raft, or because
//! the settings leave a question only one possible answer.

use raft_view::protocol::Protocol;

use super::file::{Scenario, ScenarioQuery};
use super::impossible_start::impossible_start;
use crate::config::trivial_queries::fixed_by_settings;
use crate::query::footprint::Footprint;
use crate::query::run_states::RunStates;

pub(super) const IDLE_MUTANT: &str = "The mutant changed no step, so these answers say nothing about it. Try larger \
    bounds, disk = \"queued\", apply = \"separate\" or [stability].";

pub(super) fn of_start(scenario: &Scenario) -> Option<String> {
    let reason = impossible_start(scenario)?;
    Some(format!(
        "No run of Raft leads to this start: {reason}. So the answers need not be true of Raft."
    ))
}

/// Returns the warnings for a question none of whose goals was reached. `number` is the question's number, counted from
/// 1.
pub(super) fn of_unreached(
    scenario: &Scenario,
    protocol: &dyn Protocol,
    number: usize,
    asked: &ScenarioQuery,
) -> Vec<String> {
    let footprint = Footprint::of(&asked.form.goals());
    let fixed = fixed_by_settings(&footprint, &scenario.config, &scenario.start);
    let fixed =
        fixed.iter().map(|it| format!("For question {number}, {}. Try {}.", it.what, it.key));
    let script = scenario.after_script(protocol).actions;
    let in_script = match &asked.form.goals()[..] {
        [goal] if !script.is_empty() => {
            RunStates::of(scenario.start.clone(), &scenario.config.settings, protocol, &script)
                .first_evidence(goal)
        }
        _ => None,
    };
    let in_script = in_script.map(|it| {
        let moment = if it.step == 0 { "before".to_owned() } else { format!("after step {} of", it.step) };
        format!("The answer to question {number} holds only after the script: the state {moment} the script contradicts it.")
    });
    fixed.chain(asked.blind_spots.iter().cloned()).chain(in_script).collect()
}
