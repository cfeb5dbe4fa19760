//! Starts cargo from a program that cargo has started, without causing a rebuild.

use std::process::Command;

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
