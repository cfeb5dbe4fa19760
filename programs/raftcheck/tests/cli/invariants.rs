//! Bounds and queries as flags.

use raft_testing::{assert_exit, parse_json, stderr, stdout};

use crate::support::{SMALL, counts, folder_with, raftcheck};

#[test]
fn a_violated_invariant_has_a_trace_that_violates_it_again() {
    for more in [&["--reachable", "n1 leads"], &["--mutant", "EL-02"]] {
        let (folder, _) = folder_with("own.toml", "invariants = ['never n1 leads and n2 leads']");
        let output =
            raftcheck(&[&["check", "own.toml", "--json", "-"][..], more].concat(), folder.path());
        assert_exit(&output, 1);
        let report = parse_json(&stdout(&output));
        let replay =
            ["replay", report["queries"][0]["trace"].as_str().unwrap(), "--html", "run.html"];
        assert_exit(&raftcheck(&replay, folder.path()), 1);
        assert!(
            std::fs::read_to_string(folder.path().join("run.html"))
                .unwrap()
                .contains("n1 is leader, n2 is leader")
        );
    }
}

#[test]
fn flags_override_a_file_as_an_edit_would() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let edited =
        SMALL.replace("servers = 3", "servers = 2").replace("proposals = 0", "proposals = 1");
    std::fs::write(folder.path().join("edited.toml"), edited).unwrap();
    for line in ["check small.toml --servers 2 --commands 1 --json a", "check edited.toml --json b"]
    {
        assert_exit(&raftcheck(&line.split(' ').collect::<Vec<_>>(), folder.path()), 0);
    }
    assert_eq!(counts(&folder.path().join("a")), counts(&folder.path().join("b")));
}

#[test]
fn fewer_servers_than_a_query_names_are_refused() {
    let (folder, _) = folder_with("own.toml", "reachable = ['n3 leads']");
    assert_exit(&raftcheck(&["check", "own.toml", "--servers", "2"], folder.path()), 2);
}

#[test]
fn the_error_for_a_huge_invariant_is_short() {
    let (folder, _) =
        folder_with("own.toml", &format!("\ninvariants = ['{}']", "é ".repeat(333_333)));
    let error = stderr(&raftcheck(&["check", "own.toml"], folder.path()));
    assert!(error.len() < 1000 && error.contains("own.toml:2:"), "{error}");
}

#[test]
fn a_stopped_search_says_how_to_resume_and_only_with_its_own_invariants() {
    let (folder, _) = folder_with("own.toml", "servers = 5");
    let run = |more: &[&str]| {
        raftcheck(&[&["check", "own.toml", "--time-limit", "0.2"], more].concat(), folder.path())
    };
    let said = stdout(&run(&["--checkpoint", "saved"]));
    assert!(said.contains("--servers=4") && said.contains("--resume saved"), "{said}");
    assert_exit(&run(&["--resume", "saved", "--invariant", "anybody term > 0"]), 2);
    assert_exit(&run(&["--resume", "saved"]), 6);
}

#[test]
fn a_scenario_has_the_whole_language_and_reports_vacuous_answers() {
    for (question, code, said) in [
        ("never stale read served", 5, "the bounds allow no read"),
        ("always n1 leads and n2 leads implies n1 term != n2 term", 5, "is never true"),
        ("always forall server s: s is precandidate implies s commit <= s last", 0, "all states"),
        ("always n1 term <= n2 term", 0, "n1 election timeout"),
    ] {
        let head =
            "stability.pre_vote = true\nservers = { n1 = 'T0 []', n2 = 'T0 []' }\nbounds.terms = 1";
        let (folder, _) =
            folder_with("own.toml", &format!("{head}\n[[question]]\nask = '{question}'"));
        let output = raftcheck(&["ask", "own.toml"], folder.path());
        assert_exit(&output, code);
        assert!(stdout(&output).contains(said), "{}", stdout(&output));
    }
}

#[test]
#[ignore = "merge: several checks, each twice"]
fn the_printed_settings_are_flags_that_repeat_the_check() {
    let file = "servers = 3\nspares = 1\nbatch = 2\nwindow = 3\ndisk = 'queued'\napply = 'separate'\n\
        stability.check_quorum = true\nbounds = { terms = 1, commands = 0, heartbeats = 0, duplicates = 1, \
        in_flight = 2, members = [{ voters = [1, 2], learners = [3] }] }";
    let (folder, _) = folder_with("own.toml", file);
    let said = stdout(&raftcheck(&["check", "own.toml", "-v", "--json", "a"], folder.path()));
    let settings =
        said.split_once("Settings:").and_then(|it| it.1.split_once(", without")).unwrap().0;
    let again = ["check", "--json", "b"].into_iter().chain(settings.split_whitespace());
    assert_exit(&raftcheck(&again.collect::<Vec<_>>(), folder.path()), 0);
    assert_eq!(counts(&folder.path().join("a")), counts(&folder.path().join("b")));
}

#[test]
fn an_idle_mutant_is_reported_with_the_flag_that_shows_its_bug() {
    let (folder, _) = folder_with(
        "own.toml",
        "servers = 2\nbounds.terms = 1\ninvariants = ['n1 commit <= n1 last']",
    );
    let said = stdout(&raftcheck(&["check", "own.toml", "--mutant", "PE-04"], folder.path()));
    assert!(said.contains("changed no step") && said.contains("--disk=queued"), "{said}");
}

#[test]
fn a_time_limit_ends_the_evaluation_of_one_state() {
    let log = "a1 ".repeat(200);
    let file = format!(
        "servers.n1 = 'T1 v1 [{log}]'\nbounds.terms = 1\n[[question]]\nask = 'always forall index a, b, c, d, e, f: a > 0'"
    );
    let (folder, _) = folder_with("own.toml", &file);
    let output = raftcheck(&["ask", "own.toml", "--time-limit", "0.2"], folder.path());
    assert_exit(&output, 6);
    assert!(stdout(&output).contains("For a smaller search"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "merge: a search that fills its memory"]
fn a_search_stops_before_it_runs_out_of_address_space() {
    let folder = tempfile::tempdir().unwrap();
    // With the larger cap, the C library can reserve address space for each thread, which leaves less for the search.
    for (kilobytes, strategy) in [(300_000, "exact"), (400_000, "exact"), (400_000, "layered")] {
        let check =
            format!("check --servers 5 --terms 5 --disk queued --threads 2 --strategy {strategy}");
        let line = format!("ulimit -v {kilobytes}; exec \"$0\" {check}");
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", &line, env!("CARGO_BIN_EXE_raftcheck")]).current_dir(folder.path());
        let output = shell.output().unwrap();
        assert_exit(&output, 6);
        assert!(stdout(&output).contains("--strategy simulation"));
    }
}

#[test]
fn a_scenario_warns_of_a_start_that_no_run_reaches() {
    for (servers, warning) in [
        (["T3 [-1 -2]", "T3 v2 [-1 -3]", "T3 v2 [-1 -2]"], Some("n3 cannot have voted for n2")),
        (["T2 [-1]", "T2 v2 []", "T2 v2 [-1]"], Some("n3 cannot have voted for n2")),
        (["T1 v1 [-1]", "T1 v1 [-1 a1]", "T1 []"], Some("n1 lacks entries")),
        (["T3 [-1 -2]", "T3 v2 [-1 -3]", "T3 v2 [-1]"], None),
        (["T4 v1 [-1 -2 -4]", "T3 v2 [-1 -3]", "T4 v1 [-1 -2]"], None),
    ] {
        let [n1, n2, n3] = servers;
        let file = format!(
            "servers = {{ n1 = '{n1}', n2 = '{n2}', n3 = '{n3}' }}\nbounds.terms = 1\n[[question]]\nask = 'can n1 is up'"
        );
        let said =
            stdout(&raftcheck(&["ask", "own.toml"], folder_with("own.toml", &file).0.path()));
        let said = said.replace('\n', " ");
        assert!(
            said.contains(warning.unwrap_or("")) && said.contains("WARNING") == warning.is_some(),
            "{said}"
        );
    }
}

#[test]
fn a_scenario_warns_of_an_answer_that_its_own_script_contradicts() {
    let file = "servers = { n1 = 'T0 []', n2 = 'T0 []' }\nscript = ['n1 election timeout', 'n2 <- n1', 'n1 <- n2']\n\
        bounds.terms = 1\n[[question]]\nask = 'never n1 campaigns'";
    let said = stdout(&raftcheck(&["ask", "own.toml"], folder_with("own.toml", file).0.path()));
    assert!(said.contains("holds only after the script"), "{said}");
}

#[test]
fn a_scenario_warns_of_a_default_that_makes_its_question_or_its_mutant_trivial() {
    for (settings, is_trivial) in [("", true), ("disk = 'queued'", false)] {
        let file = format!(
            "{settings}\nservers = {{ n1 = 'T0 []', n2 = 'T0 []' }}\nbounds.terms = 1\n\
            [[question]]\nask = 'always n1 disk term <= n1 term'"
        );
        let (folder, _) = folder_with("own.toml", &file);
        let said = stdout(&raftcheck(&["ask", "own.toml", "--mutant", "PE-04"], folder.path()));
        assert_eq!(
            [said.contains("durable at once"), said.contains("changed no step")],
            [is_trivial; 2],
            "{said}"
        );
    }
}

#[test]
fn a_violated_liveness_property_is_saved_and_has_a_trace_that_replays() {
    let folder = tempfile::tempdir().unwrap();
    let flags =
        ["check", "--servers", "2", "--liveness", "eventually n1 leads", "--save", "own.toml"];
    let replay = ["replay", "raftcheck-traces/own-liveness.jsonl"];
    for arguments in [&flags[..], &["check", "own.toml"], &replay] {
        let output = raftcheck(arguments, folder.path());
        assert_exit(&output, 1);
        let text = stdout(&output);
        assert!(text.contains("`eventually n1 leads` is VIOLATED."), "{text}");
        assert!(text.contains("`n1 leads`") && text.contains("\n| "), "{text}");
    }
}

#[test]
fn a_server_that_is_never_added_makes_the_check_vacuous() {
    let line = "check --servers 2 --spares 1 --terms 1 --members 1,2 --coverage";
    let output =
        raftcheck(&line.split(' ').collect::<Vec<_>>(), tempfile::tempdir().unwrap().path());
    assert_exit(&output, 5);
    let said = stdout(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.contains("n2 must be a learner first") && said.contains("took effect"), "{said}");
}

#[test]
fn a_checkpoint_does_not_hide_that_a_server_is_never_added() {
    let line = "check --servers 2 --spares 1 --terms 1 --members 1,2 --checkpoint saved";
    let folder = tempfile::tempdir().unwrap();
    assert_exit(&raftcheck(&line.split(' ').collect::<Vec<_>>(), folder.path()), 5);
}

#[test]
fn a_line_of_a_script_that_is_not_possible_is_an_error() {
    for line in ["n2 <- n1 vot t1", "n2 <- n1 vote? t2", "n9 restart"] {
        let (folder, _) = folder_with(
            "own.toml",
            &format!("servers = 2\nscript = ['n1 election timeout', '{line}']"),
        );
        let output = raftcheck(&["check", "own.toml"], folder.path());
        assert_exit(&output, 2);
        assert!(stderr(&output).contains("step 2 of the script"), "{}", stderr(&output));
    }
}

#[test]
fn a_script_over_any_network_may_leave_many_messages_in_flight() {
    let file = "script = ['n1 election timeout', 'n2 election timeout']\nbounds = { terms = 1, commands = 0 }";
    let output = raftcheck(&["check", "own.toml"], folder_with("own.toml", file).0.path());
    assert_exit(&output, 0);
    assert!(!stdout(&output).contains("SKIPPED"));
}
