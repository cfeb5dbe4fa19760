//! The target of the aliases `cargo verify` and `cargo gate`. It runs `cargo run` for the workspace's root manifest.
//! Its first argument selects the program, and the others are that program's.
//!
//! Below the root, cargo selects only the package of the current directory, which has no such program. An alias cannot
//! name the root manifest, because its path would be relative. It could name the program's package, but that package alone
//! gets other features, and so would not share the build of `cargo test`.

use std::env;
use std::path::Path;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    // Read at run time, because the clone may have been copied or moved since it was built.
    let (Some(cargo), Some(package)) = (env::var_os("CARGO"), env::var_os("CARGO_MANIFEST_DIR"))
    else {
        eprintln!("error: start this program with `cargo verify` or `cargo gate`");
        return ExitCode::from(2);
    };
    let root = Path::new(&package).ancestors().nth(3).unwrap_or(Path::new(""));
    let mut command = Command::new(cargo);
    let mut arguments = env::args_os().skip(1);
    command.args(["run", "--locked", "--manifest-path"]).arg(root.join("Cargo.toml"));
    command.args(arguments.next()).arg("--").args(arguments);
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
