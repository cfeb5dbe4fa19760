//! A server's disk: the registers of `preload.c`, its unsynced changes, and a small file system that can fill up.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raft_support::process::output;

use super::power_loss::PageCache;
use super::process::output_within;
use crate::protocol::VOLUME;

/// The file of the registers, in a server's directory.
const REGISTERS: &str = "disk-registers";

const CAPACITY: u64 = 256 << 20;

/// The settings and counters of `preload.c`, in its order.
#[derive(Clone, Copy)]
pub(crate) enum Register {
    LatencyMs,
    ExtraLatencyMs,
    IsFailing,
    FsyncsUntilCrash,
    DelayedFsyncs,
    FailedFsyncs,
    Crashes,
    FailedOpens,
    /// The number of processes that have loaded the library.
    Loads,
}

pub(crate) struct Disk {
    directory: PathBuf,
    registers: File,
    pub(crate) cache: PageCache,
    pub(crate) may_lose_power: bool,
    /// The mount point, if the disk can fill up.
    tmpfs: Option<PathBuf>,
}

impl Disk {
    /// Creates a disk in a server's directory. One that `can_fill` needs the right to mount a tmpfs.
    pub(crate) fn create(directory: &Path, can_fill: bool) -> io::Result<Disk> {
        let volume = directory.join(VOLUME);
        fs::create_dir_all(&volume)?;
        let registers = File::create_new(directory.join(REGISTERS))?;
        registers.set_len(4 * (Register::Loads as u64 + 1))?;
        if can_fill {
            mount(&volume, &format!("size={CAPACITY}"))?;
        }
        let cache = PageCache::create(&volume, &directory.join("undo"))?;
        let (directory, tmpfs) = (directory.to_owned(), can_fill.then_some(volume));
        Ok(Disk { directory, registers, cache, may_lose_power: true, tmpfs })
    }

    /// Preloads the library into a process, and tells it about this disk.
    pub(crate) fn attach(&self, command: &mut Command, library: &Path) {
        command.env("LD_PRELOAD", library).env("CHAOS_DISK", self.directory.join(REGISTERS));
        self.cache.attach(command);
    }

    /// Fails unless the library was loaded since [`Register::Loads`] had the value `before`. The loader only warns if it
    /// cannot load a library, and a process without it would meet no fault.
    pub(crate) fn check_loaded(&self, before: u32, program: impl Display) -> io::Result<()> {
        if self.get(Register::Loads)? > before {
            return Ok(());
        }
        let reason = format!("{program} has not loaded the library that injects faults");
        Err(io::Error::new(ErrorKind::Unsupported, reason))
    }

    /// Runs an [attached](Disk::attach) command to its end, as [`output_within`] does.
    pub(crate) fn run(
        &self,
        command: &mut Command,
        limit: Duration,
    ) -> io::Result<Result<String, String>> {
        let loads = self.get(Register::Loads)?;
        let output = output_within(command, limit)?;
        self.check_loaded(loads, command.get_program().display()).map(|()| output)
    }

    pub(crate) fn set(&self, register: Register, value: u32) -> io::Result<()> {
        self.registers.write_all_at(&value.to_ne_bytes(), 4 * register as u64)
    }

    pub(crate) fn get(&self, register: Register) -> io::Result<u32> {
        let mut bytes = [0; 4];
        self.registers.read_exact_at(&mut bytes, 4 * register as u64)?;
        Ok(u32::from_ne_bytes(bytes))
    }

    /// Leaves this many bytes free, as another program on the disk would.
    pub(crate) fn fill(&self, left: u64) -> io::Result<()> {
        let volume = self.volume()?;
        let free = || rustix::fs::statvfs(volume).map(|it| it.f_bavail * it.f_frsize);
        // Shrinking is cheaper than writing, but a tmpfs cannot shrink below what the server writes meanwhile.
        mount(volume, &format!("remount,size={}", CAPACITY - free()? + left.max(16 << 20)))?;
        let mut filler = File::create(volume.join("filler"))?;
        match io::copy(
            &mut File::open("/dev/zero")?.take(free()?.saturating_sub(left)),
            &mut filler,
        ) {
            Err(error) if error.kind() != ErrorKind::StorageFull => Err(error),
            _ => Ok(()),
        }
    }

    /// Undoes [`fill`](Disk::fill).
    pub(crate) fn free(&self) -> io::Result<()> {
        fs::remove_file(self.volume()?.join("filler"))?;
        mount(self.volume()?, &format!("remount,size={CAPACITY}"))
    }

    fn volume(&self) -> io::Result<&Path> {
        self.tmpfs.as_deref().ok_or(ErrorKind::Unsupported.into())
    }
}

fn mount(volume: &Path, options: &str) -> io::Result<()> {
    let mut mount = Command::new("mount");
    mount.args(["-n", "-t", "tmpfs", "-o", options, "chaos"]).arg(volume);
    output(&mut mount).map(drop).map_err(io::Error::other)
}

impl Drop for Disk {
    fn drop(&mut self) {
        if let Some(volume) = &self.tmpfs {
            // Otherwise the mount ends with the namespace.
            let _ = output(Command::new("umount").args(["-n", "-l"]).arg(volume));
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_succeeds_without_the_library_is_an_error() {
        let home = tempfile::tempdir().unwrap();
        let (disk, mut command) = (Disk::create(home.path(), false).unwrap(), Command::new("true"));
        disk.attach(&mut command, &home.path().join("missing.so"));
        let error = disk.run(&mut command, Duration::from_mins(1)).unwrap_err();
        assert_eq!(error.to_string(), "true has not loaded the library that injects faults");
    }
}
