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
    assert!(said.contains("--servers 4") && said.contains("--resume saved"), "{said}");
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
