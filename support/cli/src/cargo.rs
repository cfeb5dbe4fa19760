//! Starts cargo from a program that cargo has started, without causing a rebuild, and asks it where files are.
//!
//! The user may move the target directory and the build directory, and the layout of the latter is private to cargo.
//! So paths come from cargo's own JSON output.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use raft_support::process::output;
use serde::Deserialize;

/// The beginnings of the names of variables that `cargo run` and `cargo test` set about the package of the
/// program. To build scripts, they would look like a change.
const ABOUT_THE_PACKAGE: [&str; 4] =
    ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_CRATE_", "CARGO_PRIMARY_"];

/// Returns a command that starts cargo. It finds what a call by the user has built, and does not build it again.
#[must_use]
pub fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    for (name, _) in std::env::vars_os() {
        let is_set_by_cargo = |name: &str| ABOUT_THE_PACKAGE.iter().any(|it| name.starts_with(it));
        if name.to_str().is_some_and(is_set_by_cargo) {
            cargo.env_remove(name);
        }
    }
    cargo
}

/// Returns the target directory of the workspace that contains `directory`, or `None` if cargo finds no workspace.
#[doc(hidden)]
pub fn target_directory(directory: &Path) -> Option<PathBuf> {
    #[derive(Deserialize)]
    struct Metadata {
        target_directory: PathBuf,
    }
    let arguments = ["metadata", "--no-deps", "--format-version=1"];
    let text = output(cargo().args(arguments).current_dir(directory)).ok()?;
    serde_json::from_str::<Metadata>(&text).ok().map(|it| it.target_directory)
}

/// Returns a `cargo build` of the workspace at `root`, with the profile and target directory of a program that cargo
/// has built there. Both can be read from the documented path of a program, `TARGET/[TRIPLE/]PROFILE/NAME`.
#[doc(hidden)]
pub fn build_like(program: &Path, root: &Path) -> Command {
    let mut build = cargo();
    build.args(["build", "--locked"]).current_dir(root).stderr(Stdio::inherit());
    let mut directories = program.ancestors().skip(1);
    if let Some(profile) = directories.next().and_then(Path::file_name).filter(|it| *it != "debug")
    {
        build.arg("--profile").arg(profile);
    }
    // Cargo cannot tell of a `--target-dir` that an earlier command had.
    if let Some(target) = directories.next().filter(|_| !is_in_target_directory(program, root)) {
        build.arg("--target-dir").arg(target);
    }
    build
}

/// Returns whether a program is where cargo puts those of the workspace at `root`.
#[doc(hidden)]
pub fn is_in_target_directory(program: &Path, root: &Path) -> bool {
    let target = target_directory(root).and_then(|it| it.canonicalize().ok());
    let mut candidates = program.ancestors().skip(2).take(2).flat_map(Path::canonicalize);
    target.is_some_and(|target| candidates.any(|it| it == target))
}

/// Runs a `cargo build`, and returns the path of the binary or example `name`, which is then up to date.
///
/// # Errors
///
/// If cargo fails, with its standard error unless the command redirects that; or if it builds no such program.
#[doc(hidden)]
pub fn executable(build: &mut Command, name: &str) -> Result<PathBuf, String> {
    #[derive(Deserialize)]
    struct Artifact {
        target: Target,
        executable: PathBuf,
    }
    #[derive(Deserialize)]
    struct Target {
        name: String,
    }
    let messages = output(build.arg("--message-format=json-render-diagnostics"))?;
    let mut artifacts = messages.lines().flat_map(serde_json::from_str::<Artifact>);
    let found = artifacts.find(|it| it.target.name == name);
    found.map(|it| it.executable).ok_or_else(|| format!("cargo has built no program {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_rebuilt_with_its_profile_and_in_its_target_directory() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path();
        let manifest = "workspace = {}\npackage = { name = 'one', edition = '2024' }\n\
                        bin = [{ name = 'one', path = 'main.rs' }]";
        std::fs::write(root.join("Cargo.toml"), manifest).unwrap();
        let run = |mut build: Command, text: &str| {
            std::fs::write(root.join("main.rs"), format!("fn main() {{ print!({text:?}); }}"))
                .unwrap();
            build.arg("--quiet").current_dir(root).env("CARGO_BUILD_BUILD_DIR", "a build");
            let program = executable(&mut build, "one").unwrap();
            assert_eq!(output(&mut Command::new(&program)).unwrap(), text);
            program
        };
        let mut first = cargo();
        first.args(["build", "--release", "--target-dir", "a target"]);
        let program = run(first, "old");
        assert!(!is_in_target_directory(&program, root));
        assert_eq!(run(build_like(&program, root), "new"), program);
    }
}
