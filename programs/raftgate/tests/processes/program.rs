//! Builds and locates `raftd` and `raftctl`.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use raft_cli::cargo::{build_like, executable};
use raft_testing::repository;

/// Returns the path of the program, built with the profile of this test. After `cargo test`, cargo finds it up to date.
pub(crate) fn raftd() -> &'static Path {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
        let mut build = build_like(env!("CARGO_BIN_EXE_raftgate").as_ref(), &repository(""));
        build.args(["--quiet", "--bin=raftd", "--bin=raftctl"]);
        executable(&mut build, "raftd").expect("raftd can be built")
    });
    &PROGRAM
}

/// Returns the path of `raftctl`, which is built together with `raftd`.
pub(crate) fn raftctl() -> PathBuf {
    raftd().with_file_name(format!("raftctl{}", std::env::consts::EXE_SUFFIX))
}
