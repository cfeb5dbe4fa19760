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
//!
//! Every other site that the user visits can send requests to a server on the user's machine. A site
//! that makes its own name point to this machine could even read the answers. So the `Host` of a request
//! has to be an address or `localhost`, which no site can have as its name, and the `Origin`, if there is
//! one, has to be this page.

use std::net::IpAddr;
use std::num::NonZero;
use std::sync::{Mutex, TryLockError};
use std::time::Duration;

use raft_checker::check::{Options, Strategy, witness_run};
use raft_checker::config::BoundedConfig;
use raft_checker::control::{Control, StopReason};
use raft_checker::runs::stepper::Stepper;
use raft_checker::runs::trace_file;
use raft_checker::scenario::ask::{Witness, ask};
use raft_checker::scenario::file::Scenario;
use raft_checker::scenario::question::Answer as AnswerToQuestion;
use raft_cli::options::{did_you_mean, similar};
use raft_support::watchdog::watched;
use raft_trace::{Action, ClusterTrace, Settings};
use raft_view::properties::Property;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::page::PAGE;

/// The most bytes of a body.
pub(crate) const MOST_BYTES: usize = 1 << 20;

/// The time for a search, while a person waits for it.
const SEARCH_TIME: Duration = Duration::from_secs(5);

/// The configuration with which a person begins who has named none.
const FIRST: &str = "election-3";

/// A request.
pub(crate) struct Request<'a> {
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    pub(crate) host: Option<&'a str>,
    pub(crate) origin: Option<&'a str>,
    pub(crate) body: &'a [u8],
}

/// An answer.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) content_type: &'static str,
    pub(crate) body: String,
}

/// What can be asked.
pub(crate) struct Api {
    configs: Vec<BoundedConfig>,
    scenarios: Vec<Scenario>,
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

/// A request that cannot be answered, and why.
struct Refused(u16, String);

impl<E: std::error::Error> From<E> for Refused {
    fn from(error: E) -> Refused {
        Refused::bad(&error.to_string())
    }
}

impl Refused {
    fn bad(reason: &str) -> Refused {
        Refused(400, reason.to_owned())
    }
}

impl Answer {
    /// Returns an answer that says what is wrong.
    pub(crate) fn error(status: u16, reason: &str) -> Answer {
        Answer::json(status, &json!({ "error": reason }))
    }

    fn json(status: u16, value: &Value) -> Answer {
        Answer { status, content_type: "application/json", body: value.to_string() }
    }
}

impl Api {
    /// Takes the configurations and the scenarios to choose from. The page begins with [`FIRST`], or with
    /// the first configuration.
    pub(crate) fn new(configs: Vec<BoundedConfig>, scenarios: Vec<Scenario>) -> Api {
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
    pub(crate) fn begin_with_scenario(&mut self, named: Scenario) {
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
            _ => return Err(Refused(404, format!("there is no {path:?}"))),
        };
        if request.method != method {
            return Err(Refused(405, format!("{path} is asked for with {method}")));
        }
        if request.body.len() > MOST_BYTES {
            return Err(Refused(413, format!("a request has at most {MOST_BYTES} bytes")));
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
        let describe = |scenario: &Scenario| {
            let questions = scenario.questions.iter().map(|asked| asked.text.as_str());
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
            Start::Scenario(name) => Stepper::of_scenario(self.find_scenario(name)?),
            Start::Trace(settings) => Stepper::of_run(settings, &request.actions)?,
        };
        let view = stepper.view(&request.actions, request.at.unwrap_or(usize::MAX));
        Ok(json!(view?))
    }

    fn witness(&self, request: &WitnessRequest) -> Result<Value, Refused> {
        let Start::Configuration(name) = &request.start else {
            return Err(Refused::bad("a shortest run is looked for within a configuration"));
        };
        let config = self.find(name)?;
        let witness = request.property.witness();
        let options = Options {
            strategy: Strategy::Level,
            threads: std::thread::available_parallelism().map_or(1, NonZero::get),
            symmetry: true,
            network: None,
        };
        let found = self.search(|control| witness_run(config, witness, options, control))?;
        let (name, sought) = (&config.name, witness.name());
        Ok(match found {
            Ok(Some(mut trace)) => {
                trace.actions.drain(..Stepper::new(config).script().len().min(trace.actions.len()));
                json!({ "actions": trace.actions })
            }
            Ok(None) => json!({
                "actions": null,
                "because": format!("No run within the bounds of {name} reaches {sought}."),
            }),
            Err(_) => json!({
                "actions": null,
                "because": format!(
                    "No run that reaches {sought} was found within {} seconds. Go on with \
                     `raftcheck trace {name} --witness {sought}`, or take a smaller configuration.",
                    SEARCH_TIME.as_secs()
                ),
            }),
        })
    }

    fn answer_question(&self, request: &AnswerRequest) -> Result<Value, Refused> {
        let scenario = self.find_scenario(&request.scenario)?;
        if request.question >= scenario.questions.len() {
            return Err(Refused::bad("the scenario has no such question"));
        }
        let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
        let answers = self.search(|control| ask(scenario, threads, control))?;
        let answered = &answers.questions[request.question];
        let script = Stepper::of_scenario(scenario).script().len();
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

    fn find_scenario(&self, name: &str) -> Result<&Scenario, Refused> {
        self.scenarios.iter().find(|scenario| scenario.name() == name).ok_or_else(|| {
            let near = similar(name, self.scenarios.iter().map(Scenario::name));
            let help = did_you_mean(&near, "no name is like it");
            Refused::bad(&format!("there is no scenario {name:?}; {help}"))
        })
    }

    /// Finds a configuration by its name. A name is no path here: the page may not read files.
    fn find(&self, name: &str) -> Result<&BoundedConfig, Refused> {
        self.configs.iter().find(|config| config.name == name).ok_or_else(|| {
            let near = similar(name, self.configs.iter().map(|config| config.name.as_str()));
            let help = did_you_mean(&near, "no name is like it");
            Refused::bad(&format!("there is no configuration {name:?}; {help}"))
        })
    }
}

/// Refuses the requests of other sites.
fn check_sender(request: &Request<'_>) -> Result<(), Refused> {
    let host = request.host.unwrap_or_default();
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|letter| letter.is_ascii_digit()) => name,
        _ => host,
    };
    let address = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
    if !name.eq_ignore_ascii_case("localhost") && address.parse::<IpAddr>().is_err() {
        return Err(Refused(403, "open the page by its address, or as localhost".to_owned()));
    }
    if request.origin.is_some_and(|origin| origin != format!("http://{host}")) {
        return Err(Refused(403, "another site has sent this request".to_owned()));
    }
    Ok(())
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
mod tests {
    use raft_checker::config::Catalog;
    use raft_checker::runs::stepper::MOST_STEPS;
    use raft_checker::scenario::catalog;

    use super::*;

    const PAGE_OF_ADDRESS: &str = "http://127.0.0.1:3000";

    fn api() -> Api {
        let scenarios = catalog::embedded().expect("they are sound");
        Api::new(Catalog::embedded().expect("they are sound").all().to_vec(), scenarios)
    }

    fn request<'a>(method: &'a str, path: &'a str, body: &'a [u8]) -> Request<'a> {
        let (host, origin) = (Some("127.0.0.1:3000"), Some(PAGE_OF_ADDRESS));
        Request { method, path, host, origin, body }
    }

    fn get(path: &str) -> Answer {
        api().answer(&request("GET", path, b""))
    }

    fn post(path: &str, body: &Value) -> (u16, Value) {
        let answer = api().answer(&request("POST", path, body.to_string().as_bytes()));
        assert_eq!(answer.content_type, "application/json");
        (answer.status, serde_json::from_str(&answer.body).expect("JSON"))
    }

    fn view(start: &Value, actions: &Value) -> (u16, Value) {
        post("/api/view", &json!({ "start": start, "actions": actions }))
    }

    /// Checks that a request is refused, and returns the reason.
    fn refused((status, answer): (u16, Value), expected: u16) -> String {
        assert_eq!(status, expected, "{answer}");
        answer["error"].as_str().expect("a reason").to_owned()
    }

    fn corpus(name: &str) -> String {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/corpus");
        std::fs::read_to_string(format!("{folder}/{name}.jsonl")).expect("it is there")
    }

    fn election() -> Value {
        json!({ "configuration": "election-2" })
    }

    #[test]
    fn the_page_and_the_configurations_are_there() {
        let page = get("/");
        assert_eq!((page.status, page.content_type), (200, "text/html; charset=utf-8"));
        assert!(page.body.starts_with("<!DOCTYPE html>"));
        let listed: Value = serde_json::from_str(&get("/api/starts").body).expect("JSON");
        assert_eq!(listed["start"]["configuration"], FIRST);
        let all = listed["configurations"].as_array().expect("a list");
        assert!(all.iter().any(|config| config["name"] == "election-2"));
    }

    #[test]
    fn the_file_of_the_user_comes_first() {
        let catalog = Catalog::embedded().expect("they are sound");
        let own = BoundedConfig { about: "Mine.".to_owned(), ..catalog.all()[1].clone() };
        let mut api = api();
        api.begin_with_configuration(&own);
        let count = api.configs.len();
        assert_eq!((count, api.configs[0].about.as_str()), (catalog.all().len(), "Mine."));
    }

    #[test]
    fn a_run_starts_from_a_scenario_and_keeps_its_conditions() {
        let start = json!({ "scenario": "figure-8-c" });
        let possible = |actions: &Value| {
            let (status, seen) = view(&start, actions);
            assert_eq!(status, 200, "{seen}");
            let texts = seen["possible"].as_array().expect("a list").iter();
            texts
                .map(|choice| choice["text"].as_str().expect("text").to_owned())
                .collect::<Vec<_>>()
        };
        let timeout = |server: u64| json!({ "election_timeout": { "server": server } });
        let first = possible(&json!([]));
        assert!(first.contains(&"n1 election timeout".to_owned()), "{first:?}");
        assert!(!first.iter().any(|text| text.starts_with("n5")), "n5 never starts again");
        let third = possible(&json!([timeout(1), timeout(3)]));
        assert!(!third.iter().any(|text| text.contains("election timeout")), "{third:?}");
        refused(view(&json!({ "scenario": "figure-77" }), &json!([])), 400);
    }

    #[test]
    fn a_question_of_a_scenario_is_answered_with_a_run() {
        let ask = |question: usize| {
            post("/api/answer", &json!({ "scenario": "figure-8-c", "question": question }))
        };
        assert_eq!(ask(0).1, json!({ "answer": "yes", "runs": [] }), "no run decides a never");
        let (status, answered) = ask(1);
        assert_eq!((status, &answered["answer"]), (200, &json!("yes")), "{answered}");
        let run = &answered["runs"][0];
        assert!(run.as_array().is_some_and(|run| !run.is_empty()), "{answered}");
        assert_eq!(view(&json!({ "scenario": "figure-8-c" }), run).0, 200);
        refused(ask(99), 400);
    }

    #[test]
    fn a_run_goes_on_with_the_actions_that_are_possible() {
        let (status, mut seen) = view(&election(), &json!([]));
        assert_eq!(status, 200, "{seen}");
        let mut actions = Vec::new();
        for _ in 0..6 {
            actions.push(seen["possible"][0]["action"].clone());
            let next = view(&election(), &json!(actions));
            assert_eq!(next.0, 200, "{}", next.1);
            seen = next.1;
        }
        assert_eq!((&seen["at"], &seen["script"]), (&6.into(), &0.into()));
        assert_eq!(seen["steps"].as_array().map(Vec::len), Some(6));
        assert_eq!(seen["steps"][0]["action"], "n1 election timeout");
        assert!(seen["svg"].as_str().is_some_and(|svg| svg.starts_with("<svg")));
        let body = json!({ "start": election(), "actions": actions, "at": 1 });
        let earlier = post("/api/view", &body).1;
        assert_eq!(earlier["messages"][0]["text"], "n1->n2 vote? t1 log start");
        assert_eq!(earlier["steps"], seen["steps"]);
    }

    #[test]
    fn nothing_is_chosen_within_a_script() {
        let start = json!({ "configuration": "figure-8-end-3" });
        let at = |at| post("/api/view", &json!({ "start": start, "actions": [], "at": at })).1;
        let end = at(None::<usize>);
        assert!(end["script"].as_u64() > Some(0) && end["at"] == end["script"]);
        assert!(end["possible"].as_array().is_some_and(|possible| !possible.is_empty()));
        assert_eq!(at(Some(0))["possible"], json!([]));
    }

    #[test]
    fn a_witness_is_a_shortest_run() {
        let (status, found) =
            post("/api/witness", &json!({ "start": election(), "property": "vote-once" }));
        assert_eq!(status, 200, "{found}");
        let reached = view(&election(), &found["actions"]).1;
        let properties = reached["properties"].as_array().expect("a list");
        let vote = properties.iter().find(|p| p["name"] == "vote-once").expect("it is listed");
        assert_eq!(vote["witnessed_at"], json!(found["actions"].as_array().map(Vec::len)));
        let none = post("/api/witness", &json!({ "start": election(), "property": "reads" })).1;
        assert_eq!(none["because"], "No run within the bounds of election-2 reaches read-served.");
    }

    #[test]
    fn a_witness_after_a_script_is_a_run_from_its_end() {
        let start = json!({ "configuration": "figure-8-end-3" });
        let body = json!({ "start": start, "property": "leader-completeness" });
        let (status, found) = post("/api/witness", &body);
        assert_eq!(status, 200, "{found}");
        assert_eq!(view(&start, &found["actions"]).0, 200, "{found}");
    }

    #[test]
    fn a_search_ends_in_time() {
        let stopped = within(Duration::ZERO, |control| {
            while control.stopped().is_none() {
                std::thread::yield_now();
            }
            control.stopped()
        });
        assert_eq!(stopped, Some(StopReason::TimeLimit));
    }

    #[test]
    fn every_trace_of_the_corpus_can_be_pasted() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/corpus");
        let mut count = 0;
        for entry in std::fs::read_dir(folder).expect("it is there") {
            let name = entry.expect("a file").file_name().into_string().expect("ASCII");
            let text = corpus(name.trim_end_matches(".jsonl"));
            let (status, trace) = post("/api/trace", &json!({ "text": text }));
            assert_eq!(status, 200, "{name}: {trace}");
            assert_eq!(view(&trace["start"], &trace["actions"]).0, 200, "{name}");
            count += 1;
        }
        assert!(count > 5);
    }

    #[test]
    fn a_trace_may_be_pasted_with_what_stands_around_it() {
        let whole = corpus("vote-survives-a-crash");
        let expected = post("/api/trace", &json!({ "text": whole }));
        assert_eq!(expected.0, 200, "{}", expected.1);
        for text in [
            format!("\n  \n{whole}\n \n"),
            format!("\u{feff}{}", whole.replace('\n', "\r\n")),
            format!("```json\n{whole}```"),
        ] {
            assert_eq!(post("/api/trace", &json!({ "text": text })), expected, "{text}");
        }
        let scenario = json!({ "text": "[[question]]\nask = \"can n1 leads\"\n" });
        assert!(refused(post("/api/trace", &scenario), 400).contains("for `raftcheck ask`"));
    }

    #[test]
    fn text_that_is_no_trace_is_refused_with_its_line() {
        let trace = |text: &str| refused(post("/api/trace", &json!({ "text": text })), 400);
        let whole = corpus("vote-survives-a-crash");
        assert!(trace("nonsense").contains("not a cluster trace"));
        assert!(trace(&whole[..whole.len() - 5]).contains("truncated"));
        assert!(trace(&whole.replace("\"step\":2,", "\"step\":7,")).starts_with("line 3"));
        let impossible = whole.replace("{\"election_timeout\":{\"server\":1}}", "\"x\"");
        assert!(trace(&impossible).starts_with("line 2"));
    }

    #[test]
    fn clusters_beyond_all_bounds_are_refused() {
        let text = corpus("vote-survives-a-crash");
        for servers in ["0", "6", "18446744073709551615"] {
            let text = text.replace("\"servers\":3", &format!("\"servers\":{servers}"));
            let reason = refused(post("/api/trace", &json!({ "text": text })), 400);
            assert!(reason.starts_with("a cluster has 1 to 5 servers"), "{reason}");
        }
        let (_, trace) = post("/api/trace", &json!({ "text": text }));
        let mut start = trace["start"].clone();
        start["trace"]["limits"] = json!({ "batch": u64::MAX, "window": u64::MAX, "reads": 0 });
        assert_eq!(view(&start, &json!([])).0, 200);
        start["trace"]["limits"]["batch"] = json!(0);
        refused(view(&start, &trace["actions"]), 400);
    }

    #[test]
    fn actions_that_are_not_possible_are_refused() {
        let impossible = [
            json!({ "heartbeat": { "server": 3 } }),
            json!({ "restart": { "server": u64::MAX } }),
            json!({ "sync": { "server": 1, "writes": u64::MAX } }),
            json!({ "crash": { "server": 1, "writes_kept": u64::MAX, "applied_kept": u64::MAX } }),
            json!({ "deliver": { "from": 1, "to": 2, "message": { "request_vote":
                { "term": u64::MAX, "last_log": { "term": 0, "index": 0 } } } } }),
        ];
        for action in impossible {
            let reason = refused(view(&election(), &json!([action])), 400);
            assert!(reason.starts_with("step 1 is not possible"), "{reason}");
        }
        let long = json!({ "propose": { "server": 1, "command": "a".repeat(65) } });
        let reason = refused(view(&election(), &json!([long])), 400);
        assert_eq!(reason, "the command of step 1 is longer than 64 bytes");
        let timeouts = vec![json!({ "election_timeout": { "server": 1 } }); MOST_STEPS + 1];
        let reason = refused(view(&election(), &json!(timeouts)), 400);
        assert_eq!(reason, "the run has 201 steps, and at most 200 are possible");
    }

    /// A name of a file is no configuration, so the page cannot read files.
    #[test]
    fn unknown_names_are_refused() {
        let named = |name: &str| view(&json!({ "configuration": name }), &json!([]));
        let reason = refused(named("election-22"), 400);
        assert!(reason.contains("did you mean election-2"), "{reason}");
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/configs/election-2.toml");
        assert!(refused(named(path), 400).contains("there is no configuration"));
        let property = json!({ "start": election(), "property": "x" });
        refused(post("/api/witness", &property), 400);
        let settings = post("/api/trace", &json!({ "text": corpus("vote-survives-a-crash") })).1;
        let of_trace = json!({ "start": settings["start"], "property": "vote-once" });
        refused(post("/api/witness", &of_trace), 400);
    }

    #[test]
    fn bodies_that_are_no_request_are_refused() {
        let deep = "[".repeat(100_000);
        for path in ["/api/view", "/api/witness", "/api/answer", "/api/trace"] {
            for body in ["", "{", "[]", "null", "{\"x\":1}", "\u{0}", deep.as_str()] {
                let answer = api().answer(&request("POST", path, body.as_bytes()));
                assert_eq!((answer.status, answer.content_type), (400, "application/json"));
            }
            assert_eq!(api().answer(&request("POST", path, &[0xff, 0xfe])).status, 400);
            let huge = vec![b' '; MOST_BYTES + 1];
            assert_eq!(api().answer(&request("POST", path, &huge)).status, 413);
        }
    }

    #[test]
    fn other_paths_and_methods_are_refused() {
        assert_eq!(get("/nothing").status, 404);
        assert_eq!(get("//").status, 404);
        assert_eq!(get("/?step=1").status, 200);
        assert_eq!(get("/api/view").status, 405);
        for method in ["POST", "OPTIONS", "PUT", "x"] {
            assert_eq!(api().answer(&request(method, "/", b"")).status, 405);
        }
    }

    #[test]
    fn other_sites_are_refused() {
        let status = |host, origin| {
            let (method, path, body) = ("GET", "/api/starts", b"".as_slice());
            api().answer(&Request { method, path, host, origin, body }).status
        };
        for host in ["127.0.0.1:3000", "localhost:3000", "LOCALHOST", "[::1]:3000", "[::1]"] {
            assert_eq!(status(Some(host), None), 200, "{host}");
        }
        for host in ["", "evil.example:3000", "localhost.evil.example", "127.0.0.1.evil.example:1"]
        {
            assert_eq!(status(Some(host), None), 403, "{host}");
        }
        assert_eq!(status(None, None), 403);
        assert_eq!(status(Some("127.0.0.1:3000"), Some(PAGE_OF_ADDRESS)), 200);
        for origin in ["http://evil.example", "http://127.0.0.1:4000", "null"] {
            assert_eq!(status(Some("127.0.0.1:3000"), Some(origin)), 403, "{origin}");
        }
    }
}
