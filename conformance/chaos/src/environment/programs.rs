//! The executables that a run starts.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use raft_support::process::output;
use tempfile::TempDir;

use super::disk::Disk;

/// The subcommand with which the running program has to call [`service_main`](crate::service_main).
pub const SERVICE_COMMAND: &str = "chaos-service";

/// The servers under test, and the library that is preloaded into them.
#[derive(Debug)]
pub struct Programs {
    pub(crate) service: PathBuf,
    pub(crate) raftd: PathBuf,
    pub(crate) raftctl: PathBuf,
    pub(crate) preload: PathBuf,
    _build: TempDir,
}

impl Programs {
    /// Takes `raftd` and `raftctl` from a directory, compiles the preloaded library, and raises this process's limit
    /// on open files for the proxies.
    ///
    /// # Errors
    ///
    /// Fails without a C compiler or a temporary directory. The kind is [`io::ErrorKind::Unsupported`] if the library cannot
    /// be loaded from that directory.
    pub fn prepare(directory: &Path) -> io::Result<Programs> {
        rlimit::increase_nofile_limit(1 << 16)?;
        let (directory, build) = (std::path::absolute(directory)?, tempfile::tempdir()?);
        let [preload, main, cache] =
            ["preload.so", "preload.c", "page_cache.c"].map(|it| build.path().join(it));
        fs::write(&main, include_str!("preload.c"))?;
        fs::write(&cache, include_str!("page_cache.c"))?;
        let mut cc = Command::new("cc");
        output(cc.args(["-shared", "-fPIC", "-pthread", "-o"]).args([&preload, &main, &cache]))
            .map_err(|why| io::Error::other(format!("cc: {why}")))?;
        let (service, disk) = (std::env::current_exe()?, Disk::create(build.path(), false)?);
        let mut probe = Command::new(&service);
        disk.attach(probe.arg("--help"), &preload);
        let _ = disk.run(&mut probe, Duration::from_mins(1))?;
        let [raftd, raftctl] = ["raftd", "raftctl"].map(|it| directory.join(it));
        Ok(Programs { service, raftd, raftctl, preload, _build: build })
    }
}
