//! Reads the configuration that a check is given.

use std::path::Path;

use raft_checker::config::claim::Fault;
use raft_checker::config::{BoundedConfig, Catalog, ConfigError, ConfigErrors, Network};
use raft_checker::runs::lenient::Test;
use raft_checker::runs::scope::Scope;
use raft_checker::search::run_translation::actions;
use raft_support::name::{Meant, did_you_mean, name_or_file};
use raft_support::text;
use raft_view::notation::describe_action;

use crate::closure::Claim;
use crate::tally::Tally;

#[derive(Clone)]
pub(crate) struct Configuration {
    pub(crate) config: BoundedConfig,
    pub(crate) wanted: Wanted,
    /// Whether it has a bound on heartbeats that applies over any network.
    pub(crate) bounds_heartbeats: bool,
}

/// The network of a check.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// The configuration names it, or bounds the duplicates or the messages in flight.
    Named(Network),
    /// Any network, as long as the closure allows that.
    Default,
    BoundedByClosure,
}

impl Configuration {
    /// Takes the name of a built-in configuration, the path of a file, or the text of one.
    pub(crate) fn read(config: &str) -> Result<Configuration, String> {
        if config.contains('=') && !Path::new(config).is_file() {
            return Configuration::parse(Path::new("configuration"), config);
        }
        let catalog = Catalog::embedded().map_err(|it| it.to_string())?;
        match name_or_file(config, catalog.all().iter().map(|it| it.name.as_str())) {
            Meant::Known(name) => {
                let config = catalog.find(name).map_err(|it| it.to_string())?;
                Ok(Configuration {
                    wanted: Wanted::Named(config.network),
                    config,
                    bounds_heartbeats: false,
                })
            }
            Meant::File(path) => {
                let unreadable = |source| ConfigError::Io { path: path.to_owned(), source };
                let text = text::read_settings(path).map_err(|it| unreadable(it).to_string())?;
                Configuration::parse(path, &text)
            }
            Meant::Nothing(similar) => Err(format!(
                "there is no configuration {config:?}; {}",
                did_you_mean(&similar, "`raftcheck list` shows the names")
            )),
        }
    }

    fn parse(path: &Path, text: &str) -> Result<Configuration, String> {
        let config = BoundedConfig::parse(path, text).map_err(|it: ConfigErrors| it.to_string())?;
        let keys = toml::de::DeTable::parse(text).map(toml::Spanned::into_inner);
        let has = |key: &str| match &keys {
            Ok(keys) => {
                keys.contains_key(key)
                    || keys.get("bounds").is_some_and(|it| it.get_ref().get(key).is_some())
            }
            // Only the checker's more tolerant reader accepts this text.
            Err(_) => text.contains(key),
        };
        let is_named = ["network", "in_flight", "duplicates"].into_iter().any(has);
        let wanted = if is_named { Wanted::Named(config.network) } else { Wanted::Default };
        Ok(Configuration { config, wanted, bounds_heartbeats: !is_named && has("heartbeats") })
    }

    pub(crate) fn network(&self) -> Network {
        match self.wanted {
            Wanted::Named(network) => network,
            Wanted::Default => Network::Any,
            Wanted::BoundedByClosure => Network::Bounded,
        }
    }

    /// Returns the configuration whose own claims a search checks after the closure. Queries keep the network that
    /// `raftcheck check` gives them, so that both agree.
    pub(crate) fn of_own_claims(&self) -> BoundedConfig {
        let mut config = self.config.clone();
        if config.queries.is_empty() && self.wanted == Wanted::BoundedByClosure {
            config.network = Network::Bounded;
        }
        config
    }

    /// Returns the runs that it permits.
    ///
    /// # Errors
    ///
    /// If its script is not possible under the paper's rules, or under the claim's assumptions.
    pub(crate) fn scope(&self, claim: &Claim) -> Result<Scope, String> {
        let config = BoundedConfig { network: self.network(), ..self.config.clone() };
        config.check_script().map_err(|it| it.to_string())?;
        let script = actions(&config, claim.protocol(), Vec::new());
        claim.with_test(&Tally::default(), |test| {
            let run =
                Test { checks_built_in: false, ..test }.run_actions(&config.settings, &script);
            let taken = script.iter().zip(&run.actions).take_while(|(a, b)| a == b).count();
            match script.get(taken).filter(|_| run.violation.is_none() || taken < run.actions.len())
            {
                Some(step) => Err(format!(
                    "Step {} of the script, {:?}, breaks assume_step!.",
                    taken + 1,
                    describe_action(step)
                )),
                None => Ok(()),
            }
        })?;
        let mut scope = Scope { settings: config.settings, bounds: config.bounds, script };
        if config.network == Network::Any {
            scope = scope.over_any_network();
        }
        if self.bounds_heartbeats {
            scope.bounds.heartbeats = self.config.bounds.heartbeats;
        }
        Ok(scope)
    }

    /// Describes the network of the check and the faults that it excludes, to follow the word "over".
    pub(crate) fn describe_network(&self) -> String {
        let config = BoundedConfig { network: self.network(), ..self.config.clone() };
        let heartbeats = format!("any network (heartbeats {})", config.bounds.heartbeats);
        let text = describe_network(&config);
        if self.bounds_heartbeats { text.replacen("any network", &heartbeats, 1) } else { text }
    }
}

/// Describes the network of a configuration and the faults that it excludes, to follow the word "over".
pub(crate) fn describe_network(config: &BoundedConfig) -> String {
    let BoundedConfig { network, bounds, .. } = config;
    let network = match network {
        Network::Any => "any network".to_owned(),
        Network::Bounded => format!(
            "a bounded network (in_flight {}, heartbeats {}, duplicates {})",
            bounds.in_flight, bounds.heartbeats, bounds.duplicates
        ),
    };
    Fault::excluded_by(config).into_iter().fold(network, |text, it| text + ", " + it.absence())
}
