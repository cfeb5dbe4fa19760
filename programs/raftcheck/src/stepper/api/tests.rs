//! The answers to the requests of the page, and to requests that are not of the page.

use raft_checker::config::Catalog;
use raft_checker::scenario::catalog;
use raft_checker::scenario::stepper::MAX_STEPS;

use super::*;

const PAGE_OF_ADDRESS: &str = "http://127.0.0.1:3000";

fn api() -> Api {
    let scenarios = catalog::all().expect("they are valid");
    Api::new(Catalog::embedded().expect("they are valid").all().to_vec(), scenarios)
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
    let catalog = Catalog::embedded().expect("they are valid");
    let mut own = catalog.all().to_vec().remove(1);
    own.about = "Mine.".to_owned();
    let mut api = api();
    api.begin_with_configuration(own);
    let count = api.configs.len();
    assert_eq!((count, api.configs[0].about.as_str()), (catalog.all().len(), "Mine."));
}

#[test]
fn the_invariants_of_a_configuration_are_judged_from_the_first_step_of_its_script() {
    let file = "script = ['n1 election timeout', 'n2 <- n1', 'n1 <- n2']\ninvariants = ['not n1 at 1', 'n2 term < 2']";
    let mut api = api();
    api.begin_with_configuration(
        BoundedConfig::parse("own.toml".as_ref(), file).expect("it is valid"),
    );
    let body = json!({ "start": { "configuration": "own" }, "actions": [] }).to_string();
    let answer = api.answer(&request("POST", "/api/view", body.as_bytes()));
    let queries = &serde_json::from_str::<Value>(&answer.body).expect("JSON")["queries"];
    let shown = json!([queries[0]["decided_at"], queries[0]["entries"], queries[1]["decided_at"]]);
    assert_eq!(shown, json!([3, [[1, 1]], null]));
}

#[test]
fn a_run_starts_from_a_scenario_and_keeps_its_conditions() {
    let start = json!({ "scenario": "figure-8-c" });
    let possible = |actions: &Value| {
        let (status, seen) = view(&start, actions);
        assert_eq!(status, 200, "{seen}");
        let texts = seen["possible"].as_array().expect("a list").iter();
        texts.map(|choice| choice["text"].as_str().expect("text").to_owned()).collect::<Vec<_>>()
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
    let mut count = 0;
    for path in raft_testing::corpus() {
        let (name, text) = (path.display(), std::fs::read_to_string(&path).expect("it is there"));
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
        assert!(reason.starts_with("a cluster needs 1 to 5 servers"), "{reason}");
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
    let timeouts = vec![json!({ "election_timeout": { "server": 1 } }); MAX_STEPS + 1];
    let reason = refused(view(&election(), &json!(timeouts)), 400);
    assert_eq!(reason, "the run has 201 steps, but the limit is 200");
}

/// A name of a file is no configuration, so the page cannot read files.
#[test]
fn unknown_names_are_refused() {
    let named = |name: &str| view(&json!({ "configuration": name }), &json!([]));
    let reason = refused(named("election-22"), 400);
    assert!(reason.contains("did you mean election-2"), "{reason}");
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/configs/election-2.toml");
    assert!(refused(named(path), 400).contains("unknown configuration"));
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
        let huge = vec![b' '; MAX_BYTES + 1];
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
    for host in ["", "evil.example:3000", "localhost.evil.example", "127.0.0.1.evil.example:1"] {
        assert_eq!(status(Some(host), None), 403, "{host}");
    }
    assert_eq!(status(None, None), 403);
    assert_eq!(status(Some("127.0.0.1:3000"), Some(PAGE_OF_ADDRESS)), 200);
    for origin in ["http://evil.example", "http://127.0.0.1:4000", "null"] {
        assert_eq!(status(Some("127.0.0.1:3000"), Some(origin)), 403, "{origin}");
    }
}
