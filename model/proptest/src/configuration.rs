//! Reads the configuration that a check is given.

use std::path::Path;

use raft_checker::config::claim::Fault;
use raft_checker::config::{BoundedConfig, Catalog, ConfigError, ConfigErrors, Network};
use raft_checker::runs::scope::Scope;
use raft_checker::search::run_translation::actions;
use raft_support::name::{Meant, did_you_mean, name_or_file};
use raft_support::text;
use raft_view::protocol::Protocol;

pub(crate) struct Configuration {
    pub(crate) config: BoundedConfig,
    /// Whether its network was chosen, and is not merely the default. That is true of every built-in configuration.
    pub(crate) names_network: bool,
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
                Ok(Configuration { config, names_network: true })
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
        // A text that only the checker's more tolerant reader accepts is searched for the word instead.
        let names_network =
            keys.map_or_else(|_| text.contains("network"), |it| it.contains_key("network"));
        Ok(Configuration { config, names_network })
    }
}

/// Returns the runs that a configuration permits if its servers run `protocol`.
///
/// # Errors
///
/// If its script is not possible under the paper's rules.
pub(crate) fn scope(config: &BoundedConfig, protocol: &dyn Protocol) -> Result<Scope, String> {
    config.check_script().map_err(|it| it.to_string())?;
    let script = actions(config, protocol, Vec::new());
    let scope = Scope { settings: config.settings.clone(), bounds: config.bounds.clone(), script };
    Ok(if config.network == Network::Any { scope.over_any_network() } else { scope })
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
