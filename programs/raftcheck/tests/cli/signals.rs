//! Ctrl-C and SIGTERM.

use std::process::Child;

use raft_testing::{assert_exit, end_with, json, ps, stdout, wait_for};

use crate::support::{SMALL, complaints, folder_with, folder_with_endless, start};

/// Waits until a process has computed for a tenth of a second, so that its search has counted states.
fn at_work(child: Child) -> Child {
    wait_for("ten ticks of CPU time", || {
        if cfg!(target_os = "macos") {
            // Minutes, seconds and hundredths.
            return (ps(child.id(), &["-o", "time="]).trim() >= "0:00.10").then_some(());
        }
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", child.id())).ok()?;
        let ticks: u64 = stat.rsplit_once(") ")?.1.split(' ').nth(11)?.parse().ok()?;
        (ticks >= 10).then_some(())
    });
    child
}

#[test]
fn a_signal_ends_a_check_with_what_was_counted() {
    let folder = folder_with_endless();
    for (signal, network, strategy) in [
        ("INT", "--network=bounded", "level"),
        ("TERM", "--network=bounded", "dfs"),
        ("INT", "--network=bounded", "simulation"),
        ("TERM", "--network=any", "exact"),
        ("INT", "--network=any", "layered"),
    ] {
        let name = format!("{strategy}.json");
        let arguments = [
            "check",
            "endless.toml",
            "small-not-begun.toml",
            "--time-limit=1h",
            network,
            "--strategy",
            strategy,
            "--json",
            &name,
        ];
        let other = folder.path().join("small-not-begun.toml");
        std::fs::write(other, SMALL).expect("the folder is ours");
        let (output, _) = end_with(signal, at_work(start(&arguments, folder.path())));
        assert_exit(&output, 6);
        let text = stdout(&output);
        assert!(text.contains("INCOMPLETE: ") && text.contains("it was interrupted"), "{text}");
        assert!(text.contains("Not started: small-not-begun"), "{text}");
        assert_eq!(complaints(&output), "");
        let report = json(&folder.path().join(name));
        assert_eq!((&report["verdict"], &report["exit_code"]), (&"INCOMPLETE".into(), &6.into()));
        assert!(report["configs"][0]["distinct_states"].as_u64() > Some(0), "{report}");
        assert_eq!(report["configs_not_begun"], serde_json::json!(["small-not-begun"]));
    }
}

#[test]
fn a_signal_ends_mutants() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let child = start(&["mutants", "--json", "mutants.json"], folder.path());
    let (output, _) = end_with("INT", child);
    assert_exit(&output, 6);
    assert!(stdout(&output).contains("INCOMPLETE: "), "{}", stdout(&output));
    let report = json(&folder.path().join("mutants.json"));
    assert_eq!(report["verdict"], "INCOMPLETE");
    assert!(report["mutants_not_tried"].as_u64() > Some(0), "{report}");
}

#[test]
fn an_interrupted_first_command_ends_with_its_verdict() {
    let folder = folder_with_endless();
    let (output, _) = end_with("INT", start(&["--configs", "."], folder.path()));
    assert_exit(&output, 6);
    let text = stdout(&output);
    let last = text.lines().next_back().unwrap_or_default();
    assert!(last.starts_with("INCOMPLETE: the check of single steps"), "{text}");
    assert!(!text.contains("HOLDS"), "{text}");
}
