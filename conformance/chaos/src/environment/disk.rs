//! A server's disk: the registers of `preload.c`, its unsynced changes, and a small file system that can fill up.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use raft_support::process::output;

use super::power_loss::PageCache;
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
}

pub(crate) struct Disk {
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
        registers.set_len(4 * (Register::FailedOpens as u64 + 1))?;
        if can_fill {
            mount(&volume, &format!("size={CAPACITY}"))?;
        }
        let cache = PageCache::create(&volume, &directory.join("undo"))?;
        Ok(Disk { registers, cache, may_lose_power: true, tmpfs: can_fill.then_some(volume) })
    }

    /// Tells the preloaded library of a process about this disk. The process has to start in the server's directory.
    pub(crate) fn attach(&self, command: &mut Command) {
        self.cache.attach(command.env("CHAOS_DISK", REGISTERS));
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
