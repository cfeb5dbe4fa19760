//! Decides which strategy `raftcheck check` asks for, and refuses a `--strategy` that cannot be obeyed.

use std::sync::Arc;

use raft_checker::any_network::Scale;
use raft_checker::check::{Options, obstacle_to_cells};
use raft_checker::config::{BoundedConfig, ConfigError, Network, Strategy};
use raft_checker::evidence::mutants::Mutant;
use raft_view::properties::PropertySet;

use crate::args::CheckArgs;
use crate::failure::{Failure, refuse_without_effect};

/// Everything outside a configuration that decides how it is searched.
pub(crate) struct ChosenSearch<'a> {
    pub(crate) args: &'a CheckArgs,
    pub(crate) mutant: Option<&'a Mutant>,
    /// The built-in configurations, or none with `--configs`.
    pub(crate) built_in: &'a [BoundedConfig],
    pub(crate) scale: Scale,
}

impl ChosenSearch<'_> {
    pub(crate) fn options(&self, config: &BoundedConfig) -> Options<'static> {
        let args = self.args;
        Options {
            strategy: self.strategy(config),
            network: args.network.map(Network::from),
            threads: args.search.threads.number(),
            symmetry: !args.no_symmetry,
            requires_symmetry: args.require_symmetry,
            seed: args.seed.unwrap_or_default(),
            skipped: match self.mutant {
                // A built-in property would end the search before the user's invariant is put to the test.
                Some(_) => PropertySet::all(),
                None => PropertySet::default(),
            },
            mutant: self.mutant.map(|it| Arc::new(it.clone()) as _),
            counts_actions: args.coverage,
            demands_all_actions: args.bounds.sets_a_bound(),
            scale: self.scale.clone(),
            ..Options::default()
        }
    }

    fn strategy(&self, config: &BoundedConfig) -> Option<Strategy> {
        let network = self.network(config);
        let mut named = self.args.strategy.into_iter().chain(config.strategy);
        match named.find(|it| it.suits(network)) {
            named if network == Network::Bounded || named == Some(Strategy::Simulation) => named,
            // The baseline leaves out the built-in configurations that are too large for the exact search.
            named @ Some(Strategy::Layered) if self.only_compares() && self.is_built_in(config) => {
                named
            }
            _ if self.option_for_exact_search().is_some() => Some(Strategy::Exact),
            None if self.is_built_in(config) => Some(Strategy::Exact),
            named => named.or(Some(Strategy::Automatic)),
        }
    }

    pub(crate) fn network(&self, config: &BoundedConfig) -> Network {
        self.args.network.map_or(config.network, Network::from)
    }

    /// Returns the search that checks a configuration, at least if it is large and no alarm is false.
    pub(crate) fn engine(&self, config: &BoundedConfig) -> Strategy {
        let options = self.options(config);
        match options.strategy_for(config) {
            Strategy::Layered | Strategy::Automatic => {
                obstacle_to_cells(config, &options).map_or(Strategy::Layered, |_| Strategy::Exact)
            }
            other => other,
        }
    }

    /// Returns a sentence if an option forces the exact search on bounds that another could check sooner.
    pub(crate) fn slower_engine(&self, config: &BoundedConfig) -> Option<String> {
        let option =
            self.option_for_exact_search().or(self.args.coverage.then_some("--coverage"))?;
        let options = Options { counts_actions: false, ..self.options(config) };
        let has_choice = self.network(config) == Network::Any
            && self.args.strategy.is_none()
            && config.strategy != Some(Strategy::Exact)
            && !self.is_built_in(config)
            && obstacle_to_cells(config, &options).is_none();
        has_choice.then(|| format!("The exact search runs, because of {option}. For large bounds, the default search is far faster."))
    }

    /// Refuses a strategy where it would be ignored, and a cluster that is too large for the search that has to run.
    pub(crate) fn refuse_useless_strategy(&self, chosen: &[BoundedConfig]) -> Result<(), Failure> {
        let (asked, is_any) =
            (self.args.strategy, |it: &&BoundedConfig| self.network(it) == Network::Any);
        refuse_without_effect(
            asked == Some(Strategy::Simulation) && !self.scale.is_plain(),
            "--strategy simulation",
            "with checkpoints or several processes",
        )?;
        let is_too_large = |it: &&BoundedConfig| {
            it.needs_layers()
                && !matches!(self.engine(it), Strategy::Layered | Strategy::Simulation)
        };
        if let Some(config) = chosen.iter().find(is_too_large) {
            return Err(ConfigError::TooLarge(config.name.clone()).into());
        }
        let option = match asked {
            Some(Strategy::Exact) => "--strategy exact",
            Some(Strategy::Layered) => "--strategy layered",
            _ => return Ok(()),
        };
        refuse_without_effect(
            !chosen.iter().any(|it| is_any(&it)),
            option,
            "with a bounded network",
        )?;
        let refusal = chosen
            .iter()
            .filter(|it| is_any(it) && asked != Some(Strategy::Exact))
            .find_map(|it| {
                let what =
                    self.option_for_exact_search().or(obstacle_to_cells(it, &self.options(it)))?;
                Some(Failure::NeedsExactSearch { option, config: it.name.clone(), what })
            });
        refusal.map_or(Ok(()), Err)
    }

    fn only_compares(&self) -> bool {
        self.scale.is_plain() && self.args.transitions.is_none()
    }

    fn option_for_exact_search(&self) -> Option<&'static str> {
        let all = [
            (!self.scale.is_plain(), "checkpoints and several processes"),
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
        look: impl FnOnce(&ChosenSearch<'_>, &[BoundedConfig]) -> T,
    ) -> T {
        let args = &Line::try_parse_from(["check"].into_iter().chain(line.split_whitespace()))
            .unwrap()
            .args;
        let catalog = Catalog::embedded().unwrap();
        let search =
            ChosenSearch { args, mutant: None, built_in: catalog.all(), scale: Scale::default() };
        look(&search, &chosen_configs::choose(&catalog, args).unwrap())
    }

    #[test]
    fn only_a_search_that_the_user_has_defined_may_switch() {
        for (line, engine) in [
            ("election-3", Strategy::Exact),
            ("election-3 --network any", Strategy::Exact),
            ("election-3 --strategy layered", Strategy::Layered),
            ("election-3 --strategy merged", Strategy::Layered),
            ("election-3 --terms 3", Strategy::Automatic),
            ("figure-3 --network any", Strategy::Automatic),
            ("--servers 5", Strategy::Automatic),
            ("--servers 5 --strategy exact", Strategy::Exact),
            ("--servers 5 --transitions all.txt", Strategy::Exact),
        ] {
            assert_eq!(
                with_line(line, |search, chosen| search.strategy(&chosen[0]).unwrap()),
                engine,
                "{line}"
            );
        }
    }

    #[test]
    fn listed_properties_stay_required_unless_a_flag_narrows_the_bounds() {
        let is_required = |line| with_line(line, |_, chosen| chosen[0].properties.is_some());
        let lines = ["election-3 --terms 4", "election-3 --reads 1", "election-3 --crashes 1"];
        assert_eq!(lines.map(is_required), [true, true, false]);
    }

    #[test]
    fn crashes_are_unbounded_unless_the_user_bounds_them() {
        let crashes = |line| with_line(line, |_, chosen| chosen[0].bounds.crashes);
        let lines = ["--terms 1", "--in-flight 3", "election-3 --network bounded --terms 1"];
        assert_eq!(lines.map(crashes), [u8::MAX; 3]);
    }

    #[test]
    fn no_configuration_of_a_tier_switches() {
        for line in ["--tier smoke", "--tier nightly", "--tier deep"] {
            with_line(line, |search, chosen| {
                for it in chosen {
                    assert_eq!(
                        search.strategy(it).unwrap_or(Strategy::Exact),
                        it.strategy.unwrap_or(Strategy::Exact),
                        "{}",
                        it.name
                    );
                }
            });
        }
    }
}
