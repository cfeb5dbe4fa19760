//! The target of the alias `cargo verify`. It runs `cargo run --example verify` for the workspace's root manifest.
//!
//! Below the root, cargo selects only the package of the current directory, which has no such example. An alias cannot
//! name the root manifest, because its path would be relative. It could name the example's package, but that package alone
//! gets other features, and so would not share the build of `cargo test`.

use std::env;
use std::path::Path;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    // Read at run time, because the clone may have been copied or moved since it was built.
    let (Some(cargo), Some(package)) = (env::var_os("CARGO"), env::var_os("CARGO_MANIFEST_DIR"))
    else {
        eprintln!("error: start this program with `cargo verify`");
        return ExitCode::from(2);
    };
    let root = Path::new(&package).ancestors().nth(3).unwrap_or(Path::new(""));
    let mut command = Command::new(cargo);
    command
        .args(["run", "--locked", "--example", "verify", "--manifest-path"])
        .arg(root.join("Cargo.toml"));
    command.arg("--").args(env::args_os().skip(1));
    // To a build script, the variables that describe this package would look like a change.
    for (name, _) in env::vars_os() {
        if name
            .to_str()
            .is_some_and(|it| it.starts_with("CARGO_PKG_") || it.starts_with("CARGO_MANIFEST_"))
        {
            command.env_remove(name);
        }
    }
    #[cfg(unix)]
    let status: std::io::Result<std::process::ExitStatus> =
        Err(std::os::unix::process::CommandExt::exec(&mut command));
    #[cfg(not(unix))]
    let status = command.status();
    let code = status.map_err(|error| eprintln!("error: cannot run cargo: {error}"));
    ExitCode::from(code.ok().and_then(|it| u8::try_from(it.code()?).ok()).unwrap_or(2))
}
