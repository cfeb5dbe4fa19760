//! What the runs need from the machine: current servers, and the right to mount small file systems.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use raft_chaos::{Feature, Plan, Programs, Target};
use raft_cli::cargo::cargo;
use raft_support::process::output;

use crate::failure::Failure;
use crate::run::is_current;

/// Set in the process that runs in a mount namespace of its own.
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
    let directory = programs.or(own.parent()).unwrap_or(&own);
    if std::env::var_os(IN_NAMESPACE).is_none() {
        if plans.iter().any(|it| it.target == Target::Raftd) {
            if programs.is_none() {
                build_servers(directory)?;
            }
            if let Some(missing) = SERVERS.iter().find(|it| !directory.join(it).is_file()) {
                let what = format!("there is no {missing} in {}", directory.display());
                return Err(Failure::input(
                    what,
                    "install raft-kv, or name its directory with --programs",
                ));
            }
        }
        if plans.iter().any(|it| it.features.contains(&Feature::FullDisk)) {
            let what = format!(
                "cannot create a mount namespace for full disks: {}",
                enter_namespace(&own)
            );
            return Err(Failure::input(
                what,
                "allow unprivileged user namespaces, or pass --without full-disk",
            ));
        }
    }
    Programs::prepare(directory).map_err(|error| {
        Failure::input(
            format!("cannot build the library that injects faults: {error}"),
            "install a C compiler as `cc`",
        )
    })
}

/// In a build directory, an old raftd would pass for the changed sources.
fn build_servers(directory: &Path) -> Result<(), Failure> {
    let (Some(target), Some(profile)) = (directory.parent(), directory.file_name()) else {
        return Ok(());
    };
    if !directory.join(".fingerprint").is_dir()
        || SERVERS.iter().all(|it| is_current(&directory.join(it)))
    {
        return Ok(());
    }
    let mut build = cargo();
    build.current_dir(crate::repository::root()?).args([
        "build",
        "--bin=raftd",
        "--bin=raftctl",
        "--profile",
    ]);
    build
        .arg(if profile == "debug" { "dev".as_ref() } else { profile })
        .arg("--target-dir")
        .arg(target);
    if build.status().is_ok_and(|it| it.success()) {
        return Ok(());
    }
    Err(Failure::input(
        "cannot build raftd and raftctl",
        "fix the errors above, or pass --programs",
    ))
}

/// Returns only if it fails, with the reason.
fn enter_namespace(program: &Path) -> String {
    let unshare = || {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount"]).env(IN_NAMESPACE, "1");
        command
    };
    match output(unshare().arg("true")) {
        Ok(_) => unshare().arg(program).args(std::env::args_os().skip(1)).exec().to_string(),
        Err(reason) => reason,
    }
}
