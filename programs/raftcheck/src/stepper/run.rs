//! A run as the page sends it. It names no file and no built-in configuration, so a link to it means the same everywhere.

use std::path::Path;

use raft_checker::config::{BoundedConfig, Catalog, ConfigErrors};
use raft_checker::evidence::mutants::{self, Mutant};
use raft_checker::query::Query;
use raft_checker::runs::trace_file;
use raft_checker::scenario::file::Scenario;
use raft_checker::scenario::stepper::{Stepper, check_sizes};
use raft_cli::text;
use raft_trace::{Action, ClusterTrace, Settings, Subject};
use serde::{Deserialize, Serialize};

use super::http::Refused;

/// A cluster, what it is judged by, and its steps from the first one.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Run {
    pub(crate) start: Start,
    pub(crate) subject: Subject,
    pub(crate) actions: Vec<Action>,
}

/// The cluster of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Start {
    Configuration { name: String, text: String },
    Scenario { name: String, text: String },
    Trace { settings: Settings, about: String },
}

/// The parts of a run, parsed and validated.
pub(super) struct Opened {
    pub(super) stepper: Stepper,
    pub(super) about: String,
    pub(super) mutant: Option<Mutant>,
    /// That of the subject comes first.
    pub(super) queries: Vec<Query>,
}

impl Run {
    pub(crate) fn of_configuration(config: &BoundedConfig) -> Run {
        let start = Start::Configuration { name: config.name.clone(), text: config.to_toml() };
        Run { start, subject: Subject::default(), actions: Stepper::new(config).script }
    }

    pub(crate) fn of_scenario(scenario: &Scenario) -> Run {
        let start =
            Start::Scenario { name: scenario.name().to_owned(), text: scenario.text.clone() };
        Run { start, subject: Subject::default(), actions: Stepper::of_scenario(scenario).script }
    }

    /// Reads a trace, a scenario or a configuration.
    pub(crate) fn of_file(path: &Path, text: &str) -> Result<Run, Refused> {
        // No file of TOML has a line that begins with a brace. A trace may be quoted, or have a byte order mark.
        if text.lines().any(|it| it.trim_start_matches('\u{feff}').starts_with("{\""))
            || text.trim_start().starts_with('{')
        {
            let ClusterTrace { settings, about, actions } = trace_file::parse(text)?;
            return Ok(Run {
                start: Start::Trace { settings, about },
                subject: Subject::of(text).unwrap_or_default(),
                actions,
            });
        }
        if text.contains("[[question]]") {
            return Ok(Run::of_scenario(&Scenario::parse(path, text)?));
        }
        let config = BoundedConfig::parse(path, text).map_err(ConfigErrors::first)?;
        config.check_script()?;
        Ok(Run::of_configuration(&config))
    }

    pub(super) fn open(&self) -> Result<Opened, Refused> {
        check_sizes(&self.actions)?;
        let (stepper, about, own_queries) = match &self.start {
            Start::Trace { settings, about } => {
                (Stepper::of_run(settings, &self.actions)?, about.clone(), Vec::new())
            }
            Start::Scenario { .. } => {
                let scenario = self.start.scenario()?;
                let about = format!("{} Bounds: {}.", scenario.config.about, scenario.bounds());
                (Stepper::of_scenario(&scenario), about, Vec::new())
            }
            Start::Configuration { .. } => {
                let config = self.start.configuration()?;
                (Stepper::new(&config), config.about, config.queries)
            }
        };
        let of_subject = Query::of_subject(&self.subject).map(|(kind, text)| {
            Query::parse(kind, text, stepper.settings.servers)
                .map_err(|it| Refused::bad(&format!("the query: {}", it.message)))
        });
        let mut queries = Vec::from_iter(of_subject.transpose()?);
        let others =
            own_queries.into_iter().filter(|it| queries.iter().all(|first| first.text != it.text));
        queries.extend(others.collect::<Vec<_>>());
        let mutant = self
            .subject
            .mutant
            .as_ref()
            .map(|id| crate::mutants::find(&mutants::all(), id).cloned());
        Ok(Opened { stepper, about, mutant: mutant.transpose()?, queries })
    }
}

impl Start {
    pub(super) fn configuration(&self) -> Result<BoundedConfig, Refused> {
        let Start::Configuration { name, text } = self else {
            return Err(Refused::bad("this needs a configuration, not a scenario or a trace"));
        };
        Ok(BoundedConfig::parse(Path::new(&format!("{name}.toml")), text)
            .map_err(ConfigErrors::first)?)
    }

    pub(super) fn scenario(&self) -> Result<Scenario, Refused> {
        let Start::Scenario { name, text } = self else {
            return Err(Refused::bad("this needs a scenario"));
        };
        Ok(Scenario::parse(Path::new(&format!("{name}.toml")), text)?)
    }
}

/// A run to begin with, and its name in the page's list.
#[derive(Serialize)]
pub(crate) struct Offer {
    pub(crate) label: String,
    pub(crate) run: Run,
}

impl Offer {
    /// Returns the starts for a newcomer.
    pub(crate) fn built_in() -> Vec<Offer> {
        let own = |name: &str, text| Run::of_file(Path::new(name), text).ok();
        let figure_7 = raft_checker::scenario::catalog::open("figure-7").ok();
        let mut double_vote = own("double-vote", include_str!("starts/double-vote.toml"));
        if let Some(run) = &mut double_vote {
            run.subject.mutant = Some("EL-02".to_owned());
        }
        let all = [
            (
                "three servers: elections, commands, crashes and snapshots",
                own("three", include_str!("starts/three.toml")),
            ),
            (
                "five servers: the same, and two may fail",
                own("five", include_str!("starts/five.toml")),
            ),
            (
                "Figure 7: which of seven logs can win an election?",
                figure_7.as_ref().map(Run::of_scenario),
            ),
            (
                "Figure 8: an entry on a majority can still be lost",
                own("figure-8", include_str!("starts/figure-8.toml")),
            ),
            ("a bug: servers that vote twice in a term", double_vote),
        ];
        all.into_iter()
            .map(|(label, run)| Offer {
                label: label.to_owned(),
                run: run.expect("a test opens each"),
            })
            .collect()
    }

    /// Returns a start for each configuration in a user's folder.
    pub(crate) fn of_catalog(catalog: &Catalog) -> Vec<Offer> {
        let offer =
            |it: &BoundedConfig| Offer { label: it.name.clone(), run: Run::of_configuration(it) };
        catalog.all().iter().map(offer).collect()
    }

    pub(crate) fn of_file(path: &Path, run: Run) -> Offer {
        Offer { label: text::name(path), run }
    }
}
