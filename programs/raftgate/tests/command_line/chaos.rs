//! `raftgate chaos`.

use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use raft_cli::options::shell_word;
use raft_testing::{assert_exit, json, stderr, stdout};

use super::command;
use super::repository::Repository;
use crate::processes::program::{raftctl, raftd};

fn chaos(options: &str) -> std::process::Command {
    let mut command = command(&["chaos"]);
    command.args(options.split(' '));
    command
}

#[test]
fn a_run_that_passes_counts_its_effects_and_leaves_no_files() {
    let out = tempfile::tempdir().unwrap();
    let options =
        "--seed 1 --runs 1 --target disk-fixed --only kill,idempotency-keys,reads --json -";
    let output = chaos(options).arg("--out").arg(out.path()).output().unwrap();
    assert_exit(&output, 0);
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(report["runs"][0]["effects"]["kill"].as_u64() >= Some(10), "{report}");
    assert_eq!(out.path().read_dir().unwrap().count(), 0);
}

#[test]
fn a_backup_that_raftctl_has_reported_survives_a_power_loss() {
    let mut command = chaos("--seed 1 --runs 1 --target raftd --only backups --shrink 0s");
    let output = command.arg("--programs").arg(raftd().parent().unwrap()).output().unwrap();
    assert_exit(&output, 0);
}

#[test]
fn a_server_that_cannot_restart_is_reported_with_its_files_and_the_one_feature_that_shows_it() {
    let home = tempfile::tempdir().unwrap();
    let [wrapper, results] = ["raftd", "results.json"].map(|it| home.path().join(it));
    let script = "#!/bin/sh\n[ $1 = run ] && ! mkdir lock && exit 3\nexec \"$RAFTD\" \"$@\"\n";
    std::fs::write(&wrapper, script).unwrap();
    std::fs::set_permissions(&wrapper, std::fs::Permissions::from_mode(0o700)).unwrap();
    symlink(raftctl(), home.path().join("raftctl")).unwrap();
    let mut command =
        chaos("--seed 1 --runs 1 --jobs 1 --target raftd --only kill,kill-all --shrink 10m");
    command.env("RAFTD", raftd()).arg("--programs").arg(home.path());
    let output =
        command.arg("--out").arg(home.path()).arg("--json").arg(&results).output().unwrap();
    assert_exit(&output, 1);
    for text in [
        "raftgate chaos --target raftd --seed 1 --only kill,kill-all",
        "VIOLATED: keeps-running. It needs no more than",
    ] {
        assert!(stdout(&output).contains(text), "{}", stdout(&output));
    }
    let smallest = &json(&results)["smallest"];
    assert!(smallest["features"].as_array().unwrap().len() < 2, "{smallest}");
    for file in ["timeline.log", "server-1.log"] {
        assert!(Path::new(smallest["files"].as_str().unwrap()).join(file).is_file(), "{file}");
    }
}

#[test]
fn a_raftgate_that_cargo_has_built_never_takes_the_raftd_beside_it_on_trust() {
    let files =
        [("out/release/raftgate.d", ""), ("out/release/raftd", ""), ("out/release/raftctl", "")];
    let home = Repository::with(&files);
    home.shell(&format!("cp {} out/release", shell_word(env!("CARGO_BIN_EXE_raftgate"))));
    home.write_program("cargo", "echo \"$@\" >&2; exit 1");
    let mut chaos = std::process::Command::new(home.path("out/release/raftgate"));
    chaos.args(["chaos", "--target", "raftd"]).env("CARGO", home.path("cargo"));
    let output = chaos.current_dir(home.path("")).output().unwrap();
    assert_exit(&output, 2);
    for text in ["build --locked --profile release --target-dir", "cannot build raftd"] {
        assert!(stderr(&output).contains(text), "{}", stderr(&output));
    }
}

#[test]
fn a_selection_that_cannot_run_is_refused_with_advice() {
    for (options, advice) in [
        ("--only partitions", "did you mean"),
        ("--target raftd --only poison", "no selected target has"),
        ("--programs /nonexistent", "there is no raftd"),
    ] {
        let output = chaos(options).output().unwrap();
        assert_exit(&output, 2);
        assert!(stderr(&output).contains(advice), "{}", stderr(&output));
    }
}

#[test]
fn no_run_begins_if_the_loader_ignores_the_library_that_injects_faults() {
    let temporary = tempfile::TempDir::with_prefix("with space").unwrap();
    let mut command = chaos("--runs 1 --target memory-fixed --only kill");
    let output = command.env("TMPDIR", temporary.path()).output().unwrap();
    assert_exit(&output, 2);
    for text in ["has not loaded the library that injects faults", "set TMPDIR"] {
        assert!(stderr(&output).contains(text), "{}", stderr(&output));
    }
}
