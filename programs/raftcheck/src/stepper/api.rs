//! The requests of the page, and their answers: a function from one to the other.
//!
//! | request | answer |
//! | --- | --- |
//! | `GET /` | the page |
//! | `GET /api/starts` | the configurations and the scenarios, and the start that the user has named |
//! | `POST /api/view {start, actions, at}` | the run, with the cluster at a step |
//! | `POST /api/witness {start, property}` | a shortest run that tests the property, or why there is none |
//! | `POST /api/answer {scenario, question}` | the answer to a question of a scenario, and runs that decide it |
//! | `POST /api/trace {text}` | the start and the actions of a trace file |
//!
//! A start is `{"configuration": NAME}`, `{"scenario": NAME}` or `{"trace": SETTINGS}`.

use std::num::NonZero;
use std::sync::{Mutex, TryLockError};
use std::time::Duration;

use raft_checker::check::{Options, Strategy, witness_run};
use raft_checker::config::BoundedConfig;
use raft_checker::control::{Control, StopReason};
use raft_checker::runs::stepper::Stepper;
use raft_checker::runs::trace_file;
use raft_checker::scenario::ask::{Witness, answer};
use raft_checker::scenario::file::QueriedScenario;
use raft_checker::scenario::question::Answer as AnswerToQuestion;
use raft_cli::options::{did_you_mean, similar};
use raft_support::watchdog::watched;
use raft_trace::{Action, ClusterTrace, Settings};
use raft_view::properties::Property;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::http::{Answer, MOST_BYTES, Refused, Request, check_sender};
use super::page::PAGE;

/// The time for a search, while a person waits for it. A test must not depend on the speed of its machine.
const SEARCH_TIME: Duration = Duration::from_secs(if cfg!(test) { 120 } else { 5 });

/// The configuration with which a person begins who has named none.
const FIRST: &str = "election-3";

/// What can be asked.
pub(crate) struct Api {
    configs: Vec<BoundedConfig>,
    scenarios: Vec<QueriedScenario>,
    /// The start to begin with.
    first: Start,
    /// Held while a search runs: one at a time has all threads.
    searching: Mutex<()>,
}

/// Where a run starts.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Start {
    /// At the end of the script of a configuration.
    Configuration(String),
    /// At the end of the script of a scenario.
    Scenario(String),
    /// At the first start of a cluster with the settings of a trace.
    Trace(Settings),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ViewRequest {
    start: Start,
    actions: Vec<Action>,
    /// The step to show; without it, the last one.
    at: Option<usize>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WitnessRequest {
    start: Start,
    property: Property,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AnswerRequest {
    scenario: String,
    /// The place of the question in the file, from 0 on.
    question: usize,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TraceRequest {
    text: String,
}

impl Api {
    /// Takes the configurations and the scenarios to choose from. The page begins with [`FIRST`], or with
    /// the first configuration.
    pub(crate) fn new(configs: Vec<BoundedConfig>, scenarios: Vec<QueriedScenario>) -> Api {
        let first = configs.iter().find(|config| config.name == FIRST).or(configs.first());
        let first = first.map(|config| config.name.clone()).unwrap_or_default();
        let first = Start::Configuration(first);
        Api { configs, scenarios, first, searching: Mutex::new(()) }
    }

    /// Begins with a configuration, which may be another one than those to choose from.
    pub(crate) fn begin_with_configuration(&mut self, named: &BoundedConfig) {
        if !self.configs.contains(named) {
            // A file of the user may have the name of one that the program carries.
            self.configs.retain(|config| config.name != named.name);
            self.configs.insert(0, named.clone());
        }
        self.first = Start::Configuration(named.name.clone());
    }

    /// Begins with a scenario, which may be another one than those to choose from.
    pub(crate) fn begin_with_scenario(&mut self, named: QueriedScenario) {
        self.first = Start::Scenario(named.name().to_owned());
        self.scenarios.retain(|scenario| scenario.name() != named.name());
        self.scenarios.insert(0, named);
    }

    /// Answers a request.
    pub(crate) fn answer(&self, request: &Request<'_>) -> Answer {
        let answered = check_sender(request).and_then(|()| self.route(request));
        answered.unwrap_or_else(|Refused(status, reason)| Answer::error(status, &reason))
    }

    fn route(&self, request: &Request<'_>) -> Result<Answer, Refused> {
        let path = request.path.split('?').next().unwrap_or_default();
        let method = match path {
            "/" | "/api/starts" => "GET",
            "/api/view" | "/api/witness" | "/api/answer" | "/api/trace" => "POST",
            _ => return Err(Refused(404, format!("path {path:?} not found"))),
        };
        if request.method != method {
            return Err(Refused(405, format!("{path} requires the method {method}")));
        }
        if request.body.len() > MOST_BYTES {
            return Err(Refused(413, format!("the request body exceeds {MOST_BYTES} bytes")));
        }
        let answer = match path {
            "/" => {
                let content_type = "text/html; charset=utf-8";
                return Ok(Answer { status: 200, content_type, body: PAGE.clone() });
            }
            "/api/starts" => self.starts(),
            "/api/view" => self.view(&read(request.body)?)?,
            "/api/witness" => self.witness(&read(request.body)?)?,
            "/api/answer" => self.answer_question(&read(request.body)?)?,
            _ => trace(&read(request.body)?)?,
        };
        Ok(Answer::json(200, &answer))
    }

    fn starts(&self) -> Value {
        let describe = |config: &BoundedConfig| {
            json!({
                "name": config.name,
                "tier": config.tier.name(),
                "network": config.network.name(),
                "about": config.about,
                "leaves_out": config.leaves_out,
            })
        };
        let configurations: Vec<Value> = self.configs.iter().map(describe).collect();
        let describe = |QueriedScenario { scenario, questions, .. }: &QueriedScenario| {
            let questions = questions.iter().map(|asked| asked.text.as_str());
            json!({
                "name": scenario.name(),
                "about": scenario.config.about,
                "bounds": scenario.bounds(),
                "questions": questions.collect::<Vec<_>>(),
            })
        };
        let scenarios: Vec<Value> = self.scenarios.iter().map(describe).collect();
        json!({ "configurations": configurations, "scenarios": scenarios, "start": self.first })
    }

    fn view(&self, request: &ViewRequest) -> Result<Value, Refused> {
        let stepper = match &request.start {
            Start::Configuration(name) => Stepper::new(self.find(name)?),
            Start::Scenario(name) => Stepper::of_scenario(&self.find_scenario(name)?.scenario),
            Start::Trace(settings) => Stepper::of_run(settings, &request.actions)?,
        };
        let view = stepper.view(&request.actions, request.at.unwrap_or(usize::MAX));
        Ok(json!(view?))
    }

    fn witness(&self, request: &WitnessRequest) -> Result<Value, Refused> {
        let Start::Configuration(name) = &request.start else {
            return Err(Refused::bad(
                "searching for a shortest run requires a configuration, not a scenario or trace",
            ));
        };
        let config = self.find(name)?;
        let witness = request.property.witness();
        let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
        let options = Options { strategy: Strategy::Level, threads, symmetry: true, network: None };
        let found = self.search(|control| witness_run(config, witness, options, control))?;
        let (name, sought) = (&config.name, witness.name());
        let because = match found {
            Ok(Some(trace)) => {
                let script = Stepper::new(config).script().len();
                return Ok(json!({ "actions": trace.actions.get(script..).unwrap_or_default() }));
            }
            Ok(None) => format!("No run within the bounds of {name} reaches {sought}."),
            Err(_) => format!(
                "No run that reaches {sought} was found within {} seconds. Search longer with `raftcheck trace \
                 {name} --witness {sought}`, or choose a smaller configuration.",
                SEARCH_TIME.as_secs()
            ),
        };
        Ok(json!({ "actions": null, "because": because }))
    }

    fn answer_question(&self, request: &AnswerRequest) -> Result<Value, Refused> {
        let scenario = self.find_scenario(&request.scenario)?;
        if request.question >= scenario.questions.len() {
            return Err(Refused::bad("the scenario has no such question"));
        }
        let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
        let answers = self.search(|control| answer(scenario, None, threads, control).0)?;
        let answered = &answers.questions[request.question];
        let script = Stepper::of_scenario(&scenario.scenario).script().len();
        let after_script = |witness: &Witness| witness.actions[script..].to_vec();
        let runs: Vec<Vec<Action>> = answered.witnesses.iter().map(after_script).collect();
        Ok(json!({ "answer": answered.answer.map(AnswerToQuestion::name), "runs": runs }))
    }

    /// Runs a search, unless another one is running. The search is stopped after [`SEARCH_TIME`].
    fn search<T>(&self, search: impl FnOnce(&Control) -> T) -> Result<T, Refused> {
        let _alone = match self.searching.try_lock() {
            Ok(alone) => alone,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
            Err(TryLockError::WouldBlock) => {
                return Err(Refused(503, "another search is running; try again soon".to_owned()));
            }
        };
        Ok(within(SEARCH_TIME, search))
    }

    fn find_scenario(&self, name: &str) -> Result<&QueriedScenario, Refused> {
        named(&self.scenarios, QueriedScenario::name, "scenario", name)
    }

    /// Finds a configuration by its name. A name is no path here: the page may not read files.
    fn find(&self, name: &str) -> Result<&BoundedConfig, Refused> {
        named(&self.configs, |config| &config.name, "configuration", name)
    }
}

/// Finds an item by its name. `kind` says in a refusal what was looked for.
fn named<'a, T>(
    all: &'a [T],
    name_of: fn(&T) -> &str,
    kind: &str,
    name: &str,
) -> Result<&'a T, Refused> {
    all.iter().find(|it| name_of(it) == name).ok_or_else(|| {
        let help = did_you_mean(&similar(name, all.iter().map(name_of)), "no similar name");
        Refused::bad(&format!("unknown {kind} {name:?}; {help}"))
    })
}

fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, Refused> {
    Ok(serde_json::from_slice(body)?)
}

/// Reads a trace file, and checks that the page can show it.
fn trace(request: &TraceRequest) -> Result<Value, Refused> {
    let ClusterTrace { settings, about, actions } = trace_file::parse(&request.text)?;
    let stepper = Stepper::of_run(&settings, &actions)?;
    stepper.view(&actions, 0)?;
    Ok(json!({ "about": about, "start": Start::Trace(settings), "actions": actions }))
}

/// Runs a search, and stops it when the time is up.
fn within<T>(limit: Duration, search: impl FnOnce(&Control) -> T) -> T {
    let control = Control::default();
    watched(limit, || control.stop(StopReason::TimeLimit), || search(&control))
}

#[cfg(test)]
mod tests;
