//! The answers to the requests of the page, and to requests that are not of the page.

use raft_checker::config::Catalog;
use raft_checker::scenario::stepper::MAX_STEPS;

use super::*;

const PAGE_OF_ADDRESS: &str = "http://127.0.0.1:3000";

fn api() -> Api {
    Api::new(Offer::built_in())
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

fn open(name: &str, text: &str) -> (u16, Value) {
    post("/api/open", &json!({ "name": name, "text": text }))
}

/// Returns the answer to a request that must succeed.
#[track_caller]
fn fine((status, answer): (u16, Value)) -> Value {
    assert_eq!(status, 200, "{answer}");
    answer
}

fn with_actions(run: &Value, actions: Value) -> Value {
    let mut run = run.clone();
    run["actions"] = actions;
    run
}

/// Returns the first choice after a run whose words begin like this.
fn choice(run: &Value, words: &str) -> Value {
    let all = fine(post("/api/choices", run));
    let is_meant = |it: &&Value| it["words"].as_str().is_some_and(|it| it.starts_with(words));
    all.as_array().and_then(|it| it.iter().find(is_meant)).expect(words).clone()
}

/// Takes these choices, which must be possible.
fn after(mut run: Value, choices: &[&str]) -> Value {
    for words in choices {
        let chosen = choice(&run, words);
        assert_eq!(chosen["obstacle"], Value::Null, "{words}");
        run["actions"].as_array_mut().expect("a list").push(chosen["action"].clone());
    }
    run
}

fn start(label: &str) -> Value {
    json!(Offer::built_in().into_iter().find(|it| it.label.starts_with(label)).expect(label).run)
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

fn configuration(name: &str) -> Value {
    json!(Run::of_configuration(&Catalog::embedded().unwrap().find(name).unwrap()))
}

fn scenario(name: &str) -> Value {
    json!(Run::of_scenario(&raft_checker::scenario::catalog::open(name).expect(name)))
}

const ELECTION: [&str; 3] =
    ["n1: Time out", "Deliver \u{201c}n1 to n2", "Deliver \u{201c}n2 to n1"];

#[test]
fn the_page_is_there_and_each_of_its_starts_opens() {
    let page = get("/");
    assert_eq!((page.status, page.content_type), (200, "text/html; charset=utf-8"));
    let listed: Value = serde_json::from_str(&get("/api/starts").body).expect("JSON");
    for offer in listed.as_array().expect("a list") {
        assert_eq!(fine(post("/api/run", &offer["run"]))["page"]["is_violated"], false);
    }
}

#[test]
fn the_first_start_takes_a_command_a_snapshot_and_a_crash() {
    let commit = ["Deliver \u{201c}n1 to n2", "Deliver \u{201c}n2 to n1"];
    let requests = ["n1: Client command", "n1: Snapshot", "n1: Crash", "n1: Restart"];
    fine(post("/api/run", &after(start("three"), &[&ELECTION[..], &commit, &requests].concat())));
}

#[test]
fn an_action_that_is_not_possible_says_why() {
    let elected = after(start("three"), &ELECTION);
    for (run, words, reason) in [
        (start("three"), "n1: Client command", "Only a leader"),
        (elected.clone(), "n1: Time out", "n1 leads"),
        (elected.clone(), "n1: Snapshot", "has applied no entry"),
        (after(elected, &["n2: Crash"]), "Deliver \u{201c}n1 to n2", "n2 is down"),
        (after(configuration("election-3"), &ELECTION), "n1: Client command", "The bounds"),
        (
            after(configuration("election-3"), &["n1: Time out"; 2]),
            "n1: Time out",
            "term 2, the last",
        ),
        (with_actions(&configuration("figure-8-end-3"), json!([])), "n1: Time out", "are fixed"),
        (scenario("figure-8-c"), "n5: Restart", "rules that out"),
    ] {
        let obstacle = choice(&run, words)["obstacle"].to_string();
        assert!(obstacle.contains(reason), "{words}: {obstacle}");
    }
}

#[test]
fn the_start_with_a_bug_elects_two_leaders_as_its_text_says() {
    let second = ["n3: Time out", "Deliver \u{201c}n3 to n2", "Deliver \u{201c}n2 to n3"];
    let page =
        &fine(post("/api/run", &after(start("a bug"), &[ELECTION, second].concat())))["page"];
    assert_eq!(page["details"]["properties"][0]["violated_at"], 6);
}

#[test]
fn figure_8_has_an_uncommitted_entry_on_a_majority() {
    let page = &fine(post("/api/run", &start("Figure 8")))["page"];
    let servers =
        page["states"].as_array().and_then(|it| it.last()?.as_array()).expect("the last state");
    let holders = servers.iter().filter(|it| it["entries"][1]["is_command"] == true).count();
    assert_eq!((holders, &servers[0]["role"]), (3, &json!("leader")));
    assert!(servers.iter().all(|it| it["commit_index"].as_u64() < Some(2)));
}

#[test]
fn a_run_carries_its_configuration_and_not_only_the_name() {
    let run = fine(open("replication-3.toml", "servers = 5\nexcept = ['vote-once']"));
    let page = &fine(post("/api/run", &run))["page"];
    assert_eq!(page["states"][0].as_array().map(Vec::len), Some(5));
    assert_eq!(page["details"]["properties"][Property::VoteOnce as usize]["is_left_out"], true);
}

#[test]
fn the_invariants_of_a_configuration_are_judged_from_the_first_step_of_its_script() {
    let file = "script = ['n1 election timeout', 'n2 <- n1', 'n1 <- n2']\ninvariants = ['n2 term < 2', 'not n1 at 1']";
    let answer = fine(post("/api/run", &fine(open("own.toml", file))));
    let Value::Array(queries) = &answer["queries"] else { panic!("{answer}") };
    let shown =
        json!([queries[0]["decided_at"], queries[1]["decided_at"], answer["page"]["violating"]]);
    assert_eq!(shown, json!([null, 3, [[1, 1]]]));
    assert!(answer["trace"].as_str().is_some_and(|it| it.contains(r#""invariant":"not n1 at 1""#)));
}

#[test]
fn a_scenario_has_a_trace_only_if_it_begins_with_empty_disks() {
    assert_eq!(fine(post("/api/run", &scenario("figure-7")))["trace"], Value::Null);
    assert!(fine(post("/api/run", &scenario("figure-10")))["trace"].is_string());
}

#[test]
fn a_wrong_step_is_marked_before_it_violates_a_property() {
    let second_vote = ["n3: Time out", "Deliver \u{201c}n3 to n2"];
    let run = after(start("a bug"), &[&ELECTION[..], &second_vote].concat());
    let page = &fine(post("/api/run", &run))["page"];
    assert_eq!(page["verdict"], "5 steps: no property is violated so far, but a step is wrong.");
    assert_eq!((&page["is_violated"], &page["rows"][4]["mark"]), (&json!(false), &json!(">")));
}

#[test]
fn raft_core_raises_no_alarm_in_random_runs_of_any_start_or_scenario() {
    let mut rng = fastrand::Rng::with_seed(0);
    let scenarios = raft_checker::scenario::catalog::all().unwrap();
    let starts = Offer::built_in().into_iter().map(|it| it.run);
    let starts = starts.filter(|it| it.subject.mutant.is_none());
    for mut run in starts.chain(scenarios.iter().map(Run::of_scenario)) {
        let stepper = run.open().unwrap().stepper;
        for _ in 0..80 {
            let mut possible = stepper.choices(&run.actions, &Paper).unwrap();
            possible.retain(|it| it.obstacle.is_none() && !matches!(it.action, Action::Drop(_)));
            run.actions.extend(rng.choice(possible).map(|it| it.action));
        }
        let page = &fine(post("/api/run", &json!(run)))["page"];
        let verdict = page["verdict"].as_str().unwrap();
        assert!(
            verdict.ends_with("nothing is violated."),
            "{}: {}",
            page["about"],
            page["explanation"]
        );
    }
}

#[test]
fn a_question_of_a_scenario_is_answered_with_a_run() {
    let run = scenario("figure-8-c");
    let ask = |question: usize| {
        post("/api/answer", &json!({ "start": run["start"], "question": question }))
    };
    assert_eq!(ask(0).1, json!({ "answer": "yes", "runs": [] }), "no run decides a never");
    let found = fine(ask(1))["runs"][0].clone();
    assert!(found.as_array().is_some_and(|it| !it.is_empty()), "{found}");
    fine(post("/api/run", &with_actions(&run, found)));
    refused(ask(99), 400);
}

#[test]
fn a_witness_is_a_run_whose_last_step_puts_the_property_at_risk() {
    for (name, property) in
        [("election-2", Property::VoteOnce), ("figure-8-end-3", Property::LeaderCompleteness)]
    {
        let run = configuration(name);
        let found = fine(post(
            "/api/witness",
            &json!({ "start": run["start"], "property": property }),
        ))["actions"]
            .clone();
        let steps = found.as_array().map(Vec::len);
        let page = &fine(post("/api/run", &with_actions(&run, found)))["page"];
        assert_eq!(page["details"]["properties"][property as usize]["at_risk_at"], json!(steps));
    }
}

#[test]
fn a_witness_beyond_the_bounds_is_said_to_be_so() {
    let body = json!({ "start": configuration("election-2")["start"], "property": "reads" });
    assert_eq!(
        fine(post("/api/witness", &body))["because"],
        "No run within these bounds puts reads at risk."
    );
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
fn every_trace_of_the_corpus_opens() {
    let mut paths = raft_testing::corpus();
    paths.push(raft_testing::repository(
        "specs/corpus/counterexamples/two-leaders-in-one-term.jsonl",
    ));
    assert!(paths.len() > 5);
    for path in paths {
        fine(post(
            "/api/run",
            &fine(open("pasted", &std::fs::read_to_string(&path).expect("it is there"))),
        ));
    }
}

#[test]
fn a_trace_may_be_pasted_with_what_stands_around_it() {
    let whole = corpus("vote-survives-a-crash");
    let expected = fine(open("pasted", &whole));
    for text in [
        format!("\n  \n{whole}\n \n"),
        format!("\u{feff}{}", whole.replace('\n', "\r\n")),
        format!("```json\n{whole}```"),
    ] {
        assert_eq!(fine(open("pasted", &text)), expected, "{text}");
    }
}

#[test]
fn a_damaged_trace_is_refused_with_its_line() {
    let trace = |text: &str| refused(open("pasted", text), 400);
    let whole = corpus("vote-survives-a-crash");
    assert!(trace(&whole[..whole.len() - 5]).contains("truncated"));
    assert!(trace(&whole.replace("\"step\":2,", "\"step\":7,")).starts_with("line 3"));
    let impossible = whole.replace("{\"election_timeout\":{\"server\":1}}", "\"x\"");
    assert!(trace(&impossible).starts_with("line 2"));
}

#[test]
fn clusters_beyond_all_bounds_are_refused() {
    let run = with_actions(&fine(open("pasted", &corpus("vote-survives-a-crash"))), json!([]));
    let with = |key: &str, value| {
        let mut run = run.clone();
        run["start"]["trace"]["settings"][key] = value;
        post("/api/run", &run)
    };
    for servers in [0, 8, u64::MAX] {
        assert!(
            refused(with("servers", json!(servers)), 400)
                .starts_with("a cluster needs 1 to 7 servers")
        );
    }
    fine(with("limits", json!({ "batch": u64::MAX, "window": u64::MAX, "reads": 0 })));
    refused(with("limits", json!({ "batch": 0, "window": 1, "reads": 0 })), 400);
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
    for path in ["/api/run", "/api/choices"] {
        let reason = |actions| {
            refused(post(path, &with_actions(&configuration("election-2"), actions)), 400)
        };
        for action in &impossible {
            assert!(reason(json!([action])).starts_with("step 1 is not possible"));
        }
        let long = json!({ "propose": { "server": 1, "command": "a".repeat(65) } });
        assert_eq!(reason(json!([long])), "the command of step 1 is longer than 64 bytes");
        let timeouts = vec![json!({ "election_timeout": { "server": 1 } }); MAX_STEPS + 1];
        assert_eq!(reason(json!(timeouts)), "the run has 2001 steps, but the limit is 2000");
    }
}

#[test]
fn the_name_of_a_file_is_never_read_as_a_path() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/configs/election-2.toml");
    assert!(refused(open(path, ""), 400).contains("empty"));
}

#[test]
fn bodies_that_are_no_request_are_refused() {
    let deep = "[".repeat(100_000);
    for path in ["/api/open", "/api/run", "/api/choices", "/api/witness", "/api/answer"] {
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
    assert_eq!(get("/api/run").status, 405);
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
