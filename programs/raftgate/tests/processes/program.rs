//! Builds and locates `raftd` and `raftctl`.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use raft_cli::cargo::cargo;

/// Returns the path of the program, built with the profile of this test.
pub(crate) fn raftd() -> &'static Path {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(build);
    &PROGRAM
}

/// Returns the path of `raftctl`, which is built together with `raftd`.
pub(crate) fn raftctl() -> PathBuf {
    raftd().with_file_name(format!("raftctl{}", std::env::consts::EXE_SUFFIX))
}

/// Builds the programs with cargo, because only cargo knows whether an existing file is up to date.
/// If it is, this takes no time.
fn build() -> PathBuf {
    let test = std::env::current_exe().expect("a test is a file");
    // <target>/<profile>/deps/<test>
    let place = test.ancestors().nth(2).expect("cargo puts tests into a folder of a profile");
    let target = place.parent().expect("a profile's folder stands in the target folder");
    let profile = match place.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "test",
        Some(name) => name,
    };
    // With the examples, cargo chooses the features of libraries as for tests. So it finds the programs that
    // `cargo test` has built.
    let mut cargo = cargo();
    cargo.args(["build", "--quiet", "--workspace", "--examples"]);
    cargo.args(["--bin", "raftd", "--bin", "raftctl"]);
    cargo.args(["--profile", profile]);
    cargo.arg("--target-dir").arg(target).current_dir(env!("CARGO_MANIFEST_DIR"));
    let status = cargo.status().expect("cargo can be started");
    assert!(status.success(), "raftd cannot be built: {cargo:?}");
    let program = place.join(format!("raftd{}", std::env::consts::EXE_SUFFIX));
    assert!(program.is_file(), "cargo has built no {}", program.display());
    program
}
