//! Random runs of the whole cluster within the bounds of a configuration, from the first start on.
//! They are longer than the paths to single transitions. Each server of each run is compared after
//! each of its steps.

use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::runs::lenient::Test;
use raft_checker::stateright_model::StaterightModel;
use raft_core::Paper;
use raft_trace::{Action, ClusterTrace, Settings};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use stateright::Model;

use super::Found;
use super::fault_variant::stable_hash;
use super::production_node::without_idle_steps;
use super::server_projection::Projected;
use super::shrink_trace::shrink;
use super::trace_replay::{Effort, ReplayCounts};
use crate::refinement_mapping::Refinement;

/// The number of runs.
const RUNS: u64 = 32;

/// The maximum number of steps in a run.
const MAX_STEPS: usize = 80;

/// The number of runs of a configuration that gets no other test, and the phases of the generator in each.
const FAR_RUNS: u64 = 64;
const PHASES: u64 = 12;

/// Production combines further reads into one round, which the model does not do.
const MAX_PENDING_READS: usize = 3;

/// The numbers of runs and steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Walks {
    /// Runs.
    pub runs: u64,
    /// Steps of servers in these runs.
    pub steps: u64,
}

/// Performs the random runs of a configuration, until a difference is found or the check is
/// stopped.
pub fn walk(
    config: &BoundedConfig,
    refinement: &Refinement,
    control: &Control,
) -> (Walks, Option<Found>) {
    let model = StaterightModel::new(config.clone());
    let prefix = raft_checker::search::bounded_cluster::script(config);
    let run = |seed| prefix.iter().cloned().chain(random(&model, seed)).collect();
    replay_runs(config, (RUNS, &run), refinement, control)
}

/// Like [`walk`], but with longer runs from the generator of the property tests. They have the configuration's settings,
/// and go beyond its bounds.
pub(crate) fn walk_far(
    config: &BoundedConfig,
    refinement: &Refinement,
    control: &Control,
) -> (Walks, Option<Found>) {
    let mut config = config.clone();
    config.settings.limits.reads = MAX_PENDING_READS;
    replay_runs(&config, (FAR_RUNS, &|seed| generated(&config.settings, seed)), refinement, control)
}

fn generated(settings: &Settings, seed: u64) -> Vec<Action> {
    let phases: Vec<u64> = (0..PHASES).map(|phase| stable_hash((seed, phase))).collect();
    without_idle_steps(&Test::of(&Paper).run_phases(settings, seed, &phases).trace(String::new()))
        .actions
}

fn replay_runs(
    config: &BoundedConfig,
    (runs, run): (u64, &dyn Fn(u64) -> Vec<Action>),
    refinement: &Refinement,
    control: &Control,
) -> (Walks, Option<Found>) {
    let mut walks = Walks::default();
    for number in (0..runs).take_while(|_| control.stopped().is_none()) {
        let actions = run(stable_hash((&config.name, number)));
        let about = format!("random run {number} of {}", config.name);
        let trace = ClusterTrace { settings: config.settings.clone(), about, actions };
        walks.runs += 1;
        for projected in Projected::of(&trace) {
            walks.steps += projected.actions.len() as u64;
            let tried = |projected: &Projected<'_>| {
                projected.replay(
                    refinement,
                    Effort::default(),
                    control,
                    &mut ReplayCounts::default(),
                )
            };
            if let Some(found) = tried(&projected) {
                return (walks, Some(shrink(&projected, found, 1, tried)));
            }
        }
    }
    (walks, None)
}

pub(crate) fn random(model: &StaterightModel, seed: u64) -> Vec<Action> {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut done = Vec::new();
    let Some(mut state) = model.init_states().pop() else { return done };
    let mut possible = Vec::new();
    while done.len() < MAX_STEPS {
        possible.clear();
        model.actions(&state, &mut possible);
        // The loss of a message is not a step of a server, so most losses are left out.
        possible.retain(|action| !matches!(action, Action::Drop(_)) || random.random_ratio(1, 8));
        let mut next = None;
        while next.is_none() && !possible.is_empty() {
            let action = possible.swap_remove(random.random_range(0..possible.len()));
            next = model.next_state(&state, action.clone()).map(|state| (state, action));
        }
        let Some((reached, action)) = next else { break };
        state = reached;
        done.push(action);
    }
    done
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use raft_checker::config::Catalog;
    use raft_checker::evidence::coverage::ACTIONS;
    use raft_core::Message;
    use raft_view::notation::action_kind;

    use super::*;

    #[test]
    fn the_runs_of_a_large_configuration_have_its_features_and_batches() {
        let settings = Catalog::embedded().unwrap().find("production-3").unwrap().settings;
        let actions: Vec<Action> =
            (0..FAR_RUNS).flat_map(|it| generated(&settings, stable_hash(it))).collect();
        let kinds: BTreeSet<_> = actions.iter().map(action_kind).collect();
        // All kinds except the three that need a queued disk or a separate state machine.
        assert_eq!(kinds.len(), ACTIONS.len() - 3, "{kinds:?}");
        let mut messages = actions.iter().filter_map(|action| match action {
            Action::Deliver(envelope) => Some(&envelope.message),
            _ => None,
        });
        assert!(
            messages.any(|it| matches!(it, Message::AppendEntries(it) if it.entries.len() > 2))
        );
    }
}
