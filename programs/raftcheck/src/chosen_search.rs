//! Decides whether `raftcheck check` runs the exact or the merged search, and refuses a `--strategy` that cannot be obeyed.

use std::sync::Arc;

use raft_checker::check::{Task, obstacle_to_merging};
use raft_checker::config::{BoundedConfig, Engine, Network, QueriedConfig};
use raft_checker::evidence::mutants::Mutant;
use raft_view::properties::PropertySet;

use crate::args::{CheckArgs, StrategyArg};
use crate::failure::{Failure, refuse_without_effect};

/// Everything outside a configuration that decides how it is searched.
pub(crate) struct ChosenSearch<'a> {
    pub(crate) args: &'a CheckArgs,
    pub(crate) mutant: Option<&'a Mutant>,
    /// The built-in configurations, or none with `--configs`.
    pub(crate) built_in: &'a [BoundedConfig],
    /// Whether the search has checkpoints or several processes.
    pub(crate) is_at_scale: bool,
}

impl ChosenSearch<'_> {
    pub(crate) fn task<'q>(&self, queried: &'q QueriedConfig) -> Task<'q> {
        let mut task = Task::new(queried);
        task.skipped = self.args.bounds.except.iter().copied().collect();
        task.reports_idle_actions |= self.args.bounds.sets_a_bound();
        task.counts_actions = self.args.coverage;
        task.engine = match self.args.engine().or(queried.engine) {
            // The baseline leaves out the built-in configurations that are too large for the exact search.
            Some(Engine::Merged) if self.only_compares() && self.is_built_in(&queried.config) => {
                Engine::Merged
            }
            _ if self.option_for_exact_search().is_some() => Engine::Exact,
            Some(engine) => engine,
            None if self.is_built_in(&queried.config) => Engine::Exact,
            None => Engine::Automatic,
        };
        if let Some(mutant) = self.mutant {
            // A built-in property would end the search before the user's invariant is put to the test.
            task.skipped = PropertySet::all();
            task.mutant = Some(Arc::new(mutant.clone()));
        }
        task
    }

    pub(crate) fn network(&self, config: &BoundedConfig) -> Network {
        self.args.network.map_or(config.network, Network::from)
    }

    /// Returns whether the merged search checks a configuration, at least if it is large.
    pub(crate) fn merges(&self, queried: &QueriedConfig) -> bool {
        let task = self.task(queried);
        self.network(&queried.config) == Network::Any
            && task.engine != Engine::Exact
            && obstacle_to_merging(&task).is_none()
    }

    /// Refuses `--strategy exact`, `merged` and `simulation` where they would be ignored.
    pub(crate) fn refuse_useless_strategy(&self, chosen: &[QueriedConfig]) -> Result<(), Failure> {
        refuse_without_effect(
            self.args.strategy == Some(StrategyArg::Simulation) && self.is_at_scale,
            "--strategy simulation",
            "with checkpoints or several processes",
        )?;
        let is_any = |it: &&QueriedConfig| self.network(&it.config) == Network::Any;
        let is_merged = self.args.strategy == Some(StrategyArg::Merged);
        refuse_without_effect(
            self.args.engine().is_some() && !chosen.iter().any(|it| is_any(&it)),
            if is_merged { "--strategy merged" } else { "--strategy exact" },
            "with a bounded network",
        )?;
        let obstacle = chosen.iter().filter(is_any).find_map(|it| {
            let what = self.option_for_exact_search().or(obstacle_to_merging(&self.task(it)))?;
            Some(Failure::NeedsExactSearch { config: it.config.name.clone(), what })
        });
        obstacle.filter(|_| is_merged).map_or(Ok(()), Err)
    }

    fn only_compares(&self) -> bool {
        !self.is_at_scale && self.args.transitions.is_none()
    }

    fn option_for_exact_search(&self) -> Option<&'static str> {
        let all = [
            (self.is_at_scale, "checkpoints and several processes"),
            (self.args.baseline.is_some(), "--baseline"),
            (self.args.transitions.is_some(), "--transitions"),
        ];
        all.into_iter().find_map(|(applies, what)| applies.then_some(what))
    }

    /// Returns whether a built-in configuration is used as it is, over a network for which one of the tiers runs it.
    fn is_built_in(&self, config: &BoundedConfig) -> bool {
        let network = self.network(config);
        let is_same = |it: &BoundedConfig| {
            // A tier that runs a configuration over any network changes these two fields.
            let as_defined = BoundedConfig {
                network: it.network,
                any_network_in: it.any_network_in,
                ..config.clone()
            };
            *it == as_defined && (network == it.network || it.any_network_in.is_some())
        };
        !self.args.has_overrides() && self.built_in.iter().any(is_same)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use clap::Parser;
    use raft_checker::config::Catalog;

    use super::*;
    use crate::chosen_configs;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: CheckArgs,
    }

    /// Parses the arguments of `raftcheck check`, and passes their search and their configurations to `look`.
    pub(crate) fn with_line<T>(
        line: &str,
        look: impl FnOnce(&ChosenSearch<'_>, &[QueriedConfig]) -> T,
    ) -> T {
        let args = &Line::try_parse_from(["check"].into_iter().chain(line.split_whitespace()))
            .unwrap()
            .args;
        let catalog = Catalog::embedded().unwrap();
        let search =
            ChosenSearch { args, mutant: None, built_in: catalog.all(), is_at_scale: false };
        look(&search, &chosen_configs::choose(&catalog, args).unwrap())
    }

    #[test]
    fn only_a_search_that_the_user_has_defined_may_switch() {
        for (line, engine) in [
            ("election-3", Engine::Exact),
            ("election-3 --network any", Engine::Exact),
            ("election-3 --strategy merged", Engine::Merged),
            ("election-3 --terms 3", Engine::Automatic),
            ("figure-3 --network any", Engine::Automatic),
            ("--servers 5", Engine::Automatic),
            ("--servers 5 --strategy exact", Engine::Exact),
            ("--servers 5 --transitions all.txt", Engine::Exact),
        ] {
            assert_eq!(
                with_line(line, |search, chosen| search.task(&chosen[0]).engine),
                engine,
                "{line}"
            );
        }
    }

    #[test]
    fn listed_properties_stay_required_unless_a_flag_narrows_the_bounds() {
        let is_required = |line| with_line(line, |_, chosen| chosen[0].config.properties.is_some());
        let lines = ["election-3 --terms 4", "election-3 --reads 1", "election-3 --crashes 1"];
        assert_eq!(lines.map(is_required), [true, true, false]);
    }

    #[test]
    fn crashes_are_unbounded_unless_the_user_bounds_them_or_only_the_network() {
        let crashes = |line| with_line(line, |_, chosen| chosen[0].config.bounds.crashes);
        let lines = ["--terms 1", "--in-flight 3", "election-3 --network bounded --terms 1"];
        assert_eq!(lines.map(crashes), [u8::MAX, 0, u8::MAX]);
    }

    #[test]
    fn no_configuration_of_a_tier_switches() {
        for line in ["--tier smoke", "--tier nightly", "--tier deep"] {
            with_line(line, |search, chosen| {
                for it in chosen {
                    assert_eq!(
                        search.task(it).engine,
                        it.engine.unwrap_or(Engine::Exact),
                        "{}",
                        it.config.name
                    );
                }
            });
        }
    }
}
