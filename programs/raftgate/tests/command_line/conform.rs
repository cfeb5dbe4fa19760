//! `raftgate conform`: exit codes, output, and files that must not be overwritten.

use std::fs::{self, File};
use std::path::Path;
use std::process::Output;

use raft_checker::config::BoundedConfig;
use raft_checker::fair_runs::Fairness;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::lasso::Lasso;
use raft_core::Paper;
use raft_testing::{corpus, json, stderr, stdout};
use raft_trace::ClusterTrace;

use super::conform_traces::large_probe;

fn conform(arguments: &[&str]) -> Output {
    super::run(&[&["conform"], arguments].concat())
}

fn fits(text: &str) {
    for line in text.lines() {
        assert!(line.is_ascii() && line.len() <= 100, "{line}");
    }
}

#[test]
#[ignore = "merge: every input of a configuration, on failing disks"]
fn a_configuration_that_conforms_ends_with_0() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("result.json");
    let output = conform(&["any-graph-3", "--json", &path.display().to_string()]);
    let out = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{out}{}", stderr(&output));
    for part in [
        "CONFORMS: all 686 local transitions",
        "686 of them are new",
        " 0 hidden-state collisions",
        "Not covered",
    ] {
        assert!(out.contains(part), "{part} is missing:\n{out}");
    }
    fits(&out);
    let json = json(&path);
    assert_eq!(json["verdict"], "CONFORMS");
    assert_eq!(json["configs"][0]["covered"], 686);
    assert_eq!(json["configs"][0]["tried_before"], 0);
    assert_eq!(json["hidden_state_collisions"], 0);
}

#[test]
#[ignore = "merge: the log store and the transfers, on failing disks"]
fn a_sample_says_that_it_is_one_and_counts_the_rest() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("result.json");
    let output = conform(&["any-graph-3", "--sample", "8", "--json", &path.display().to_string()]);
    let (out, json) = (stdout(&output), json(&path));
    assert_eq!(output.status.code(), Some(0), "{out}{}", stderr(&output));
    assert!(out.contains("SAMPLED: ") && !out.contains("CONFORMS"), "{out}");
    fits(&out);
    assert_eq!(json["verdict"], "SAMPLED");
    assert_eq!(json["configs"][0]["complete"], false);
    let [covered, rest] =
        [&json["covered"], &json["left_out"]["not_sampled"]].map(|it| it.as_u64().unwrap());
    assert!(0 < covered && covered < rest);
    assert_eq!(json["known"], covered + rest);
}

#[test]
fn a_run_that_is_cut_short_ends_with_6() {
    // The configuration is large, so that the work cannot end before the limit is noticed.
    let output = conform(&["commit-3", "--time-limit", "1ms"]);
    let out = stdout(&output);
    assert_eq!(output.status.code(), Some(6), "{out}");
    assert!(out.contains("INCOMPLETE: ") && out.contains("the time limit was reached"), "{out}");
    fits(&out);
}

#[test]
fn a_trace_that_conforms_ends_with_0() {
    let path = &corpus()[0];
    let output = conform(&["--trace", &path.display().to_string()]);
    let out = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{out}{}", stderr(&output));
    assert!(out.contains("CONFORMS: "), "{out}");
    fits(&out);
}

#[test]
fn a_saved_lasso_replays_on_the_production_node() {
    let settings = BoundedConfig::named("lasso").settings;
    let query = Query::parse(Kind::Liveness, "eventually n1 leads", settings.servers).unwrap();
    let stem = ClusterTrace { settings, about: String::new(), actions: Vec::new() };
    let lasso = Lasso::find(&stem, Some(&query), &Paper, Fairness::default());
    let lasso = lasso.expect("another server can lead for ever");
    assert!(lasso.marks.loop_start.is_some());
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("lasso.jsonl");
    fs::write(&path, lasso.to_bytes(query.subject())).expect("it can be written");
    let output = conform(&["--trace", &path.display().to_string()]);
    let out = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{out}{}", stderr(&output));
    assert!(out.contains("CONFORMS: "), "{out}");
}

#[test]
fn a_difference_ends_with_3_and_what_is_saved_leads_to_it_again() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = |name: &str| directory.path().join(name);
    let written = large_probe().write(File::create(file("probe.jsonl")).expect("a file"));
    written.expect("it can be written");
    let (trace, saved) = (file("probe.jsonl"), file("short.jsonl"));
    let (trace, saved) = (trace.display().to_string(), saved.display().to_string());

    let result = file("result.json").display().to_string();
    let output = conform(&["--trace", &trace, "--save", &saved, "--json", &result]);
    let out = stdout(&output);
    assert_eq!(output.status.code(), Some(3), "{out}{}", stderr(&output));
    assert!(out.contains("DIVERGED on n1") && out.contains("X differs: "), "{out}");
    let json = json(Path::new(&result));
    assert_eq!((&json["verdict"], &json["divergence"]["server"]), (&"DIVERGED".into(), &1.into()));

    let lines = |path: &str| fs::read_to_string(path).expect("it is there").lines().count();
    assert!(lines(&saved) < lines(&trace));
    let again = conform(&["--trace", &saved]);
    assert_eq!(again.status.code(), Some(3), "{}", stderr(&again));

    // The saved file is not overwritten.
    let before = fs::read(&saved).expect("it is there");
    let refused = conform(&["--trace", &trace, "--save", &saved]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(stderr(&refused).contains("already exists"));
    assert_eq!(fs::read(&saved).expect("it is there"), before);
}

#[test]
fn what_cannot_be_read_ends_with_2_and_a_reason() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("cut.jsonl");
    let whole = fs::read(&corpus()[0]).expect("a trace");
    fs::write(&path, &whole[..whole.len() / 2]).expect("it can be written");
    let path = path.display().to_string();
    let empty = directory.path().display().to_string();
    let cases: [(&[&str], &str); 6] = [
        (&["elektion-2"], "election-2"),
        (&["--trace", "nowhere.jsonl"], "nowhere.jsonl"),
        (&["--trace", &path], "truncated"),
        (&["--trace", &path, "election-2"], "cannot be used with"),
        (&["--configs", &empty], "contains no *.toml file"),
        (&["--threads", "0"], "--threads"),
    ];
    for (arguments, reason) in cases {
        let output = conform(arguments);
        let error = stderr(&output);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {error}");
        assert!(error.contains(reason), "{arguments:?}: {error}");
        assert!(output.stdout.is_empty());
    }
}
