//! What the runs need from the machine: current servers, and the right to mount small file systems.

use std::io::ErrorKind;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use raft_chaos::{Feature, Plan, Programs, Target};
use raft_cli::cargo::{build_like, executable, is_in_target_directory};
use raft_support::process::output;

use crate::failure::Failure;

/// Set in the process that runs in a mount namespace of its own, to the directory of the servers.
const IN_NAMESPACE: &str = "RAFTGATE_IN_NAMESPACE";

const SERVERS: [&str; 2] = ["raftd", "raftctl"];

/// If a plan fills disks, this starts the program anew in a namespace.
pub(super) fn prepare(plans: &[Plan], programs: Option<&Path>) -> Result<Programs, Failure> {
    if !cfg!(target_os = "linux") {
        return Err(Failure::input(
            "this test needs Linux",
            "run it in a container or a virtual machine",
        ));
    }
    let own = std::env::current_exe()
        .map_err(|source| Failure::Read { path: "raftgate".into(), source })?;
    let directory = if let Some(directory) = std::env::var_os(IN_NAMESPACE) {
        directory.into()
    } else {
        let directory = servers(plans, programs, &own)?;
        if plans.iter().any(|it| it.features.contains(&Feature::FullDisk)) {
            let reason = enter_namespace(&own, &directory);
            return Err(Failure::input(
                format!("cannot create a mount namespace for full disks: {reason}"),
                "allow unprivileged user namespaces, or pass --without full-disk",
            ));
        }
        directory
    };
    Programs::prepare(&directory).map_err(|error| match error.kind() {
        ErrorKind::Unsupported => Failure::input(
            format!("{error}, from {}", std::env::temp_dir().display()),
            "set TMPDIR to a directory that has no space or colon in its path, and is not mounted with noexec",
        ),
        _ => Failure::input(
            format!("cannot build the library that injects faults: {error}"),
            "install a C compiler as `cc`",
        ),
    })
}

/// Returns the directory of raftd and raftctl: the one that the user names, or else that of this program.
fn servers(plans: &[Plan], named: Option<&Path>, own: &Path) -> Result<PathBuf, Failure> {
    let directory = named.or(own.parent()).unwrap_or(own);
    if plans.iter().all(|it| it.target != Target::Raftd) {
        return Ok(directory.to_owned());
    }
    if named.is_none() && is_cargo_output(own) {
        return build_servers(own);
    }
    if let Some(missing) = SERVERS.iter().find(|it| !directory.join(it).is_file()) {
        let what = format!("there is no {missing} in {}", directory.display());
        return Err(Failure::input(what, "install raft-kv, or name its directory with --programs"));
    }
    Ok(directory.to_owned())
}

/// Returns the root of the sources from which this program was built. An installed program may have none.
fn sources() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns whether a program is where cargo has built it, and not installed. The dep-info file shows that also after
/// `cargo run --target-dir`.
fn is_cargo_output(program: &Path) -> bool {
    program.with_extension("d").is_file() || is_in_target_directory(program, &sources())
}

/// Lets cargo bring the servers up to date, because an old raftd would pass for the changed sources. Returns their
/// directory.
fn build_servers(own: &Path) -> Result<PathBuf, Failure> {
    let mut build = build_like(own, &sources());
    build.args(SERVERS.map(|it| format!("--bin={it}")));
    let mut raftd = executable(&mut build, "raftd").map_err(|reason| {
        let what = format!("cannot build raftd and raftctl. {reason}");
        Failure::input(what.trim_end(), "fix the errors above, or pass --programs")
    })?;
    raftd.pop();
    Ok(raftd)
}

/// Returns only if it fails, with the reason.
fn enter_namespace(program: &Path, servers: &Path) -> String {
    let unshare = || {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount"]).env(IN_NAMESPACE, servers);
        command
    };
    match output(unshare().arg("true")) {
        Ok(_) => unshare().arg(program).args(std::env::args_os().skip(1)).exec().to_string(),
        Err(reason) => reason,
    }
}
