//! Measures the memory use of a search, and computes default memory limits from the machine, its cgroup and `ulimit`.

use std::collections::HashMap;
use std::fs;
use std::time::{Duration, Instant};

use itertools::Itertools as _;

/// The minimum time between two measurements of descendant processes. Each measurement is expensive: it reads a file in
/// `/proc` for every process on the machine.
const SCAN_INTERVAL: Duration = Duration::from_millis(500);

/// Measures the resident memory of this process and, optionally, of its descendants.
#[derive(Default)]
pub struct Memory {
    /// The time at which the next measurement of the descendant processes is due, and their total memory in bytes at
    /// the last measurement. `None` if descendants are not counted.
    descendants: Option<(Instant, u64)>,
}

impl Memory {
    /// Creates a `Memory` that, on Linux, also counts the memory of all descendants of this process.
    pub fn with_descendants() -> Memory {
        Memory { descendants: Some((Instant::now(), 0)) }
    }

    /// Returns the resident memory in bytes, or 0 if the operating system does not report it.
    pub fn in_use(&mut self) -> u64 {
        if self.descendants.is_some_and(|(due, _)| due <= Instant::now()) {
            self.descendants = Some((Instant::now() + SCAN_INTERVAL, of_descendants()));
        }
        let own = memory_stats::memory_stats().map_or(0, |stats| stats.physical_mem as u64);
        own + self.descendants.map_or(0, |(_, bytes)| bytes)
    }
}

/// Returns the default memory limit in bytes: half of the memory of the machine or of its container, whichever is
/// smaller, or 4 GB if neither is known.
pub fn default_limit() -> u64 {
    let read = |path, name| field(&fs::read_to_string(path).ok()?, name);
    let sizes = [
        read("/proc/meminfo", "MemTotal:").map(|kib| kib * 1024),
        read("/sys/fs/cgroup/memory.max", ""),
        read("/sys/fs/cgroup/memory/memory.limit_in_bytes", ""),
    ];
    sizes.into_iter().flatten().min().map_or(4_000_000_000, |it| it / 2)
}

/// The limits set by `ulimit -v` and `ulimit -d`, in bytes. An allocation that exceeds them aborts the program, so a
/// search must stop earlier.
#[derive(Clone, Copy, Default)]
pub(crate) struct Ulimit {
    address_space: Option<u64>,
    data: Option<u64>,
}

impl Ulimit {
    pub(crate) fn of_this_process() -> Ulimit {
        let limits = fs::read_to_string("/proc/self/limits").unwrap_or_default();
        Ulimit {
            address_space: field(&limits, "Max address space"),
            data: field(&limits, "Max data size"),
        }
    }

    /// Returns the memory use at which a search must stop, or `None` if neither `ulimit` is set. It is a third of the
    /// available memory, because a hash table that doubles its capacity briefly needs three times its old size.
    pub(crate) fn memory_limit(self) -> Option<u64> {
        let for_data = self.address_space.map(|cap| cap.saturating_sub(reserved().unwrap_or(0)));
        for_data.into_iter().chain(self.data).min().map(|cap| cap / 3)
    }
}

/// Returns the bytes of address space that are mapped but contain no data. They count towards `ulimit -v`, and the C
/// library reserves 64 MiB per thread.
fn reserved() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    Some(field(&status, "VmSize:")?.saturating_sub(field(&status, "VmData:")?) * 1024)
}

fn of_descendants() -> u64 {
    let folders = fs::read_dir("/proc").into_iter().flatten().flatten();
    let processes = folders.filter_map(|folder| {
        let id: u64 = folder.file_name().to_str()?.parse().ok()?;
        let status = fs::read_to_string(folder.path().join("status")).ok()?;
        Some((field(&status, "PPid:")?, (id, field(&status, "VmRSS:")? * 1024)))
    });
    let mut children: HashMap<u64, Vec<(u64, u64)>> = processes.into_group_map();
    let (mut family, mut sum) = (vec![(std::process::id().into(), 0)], 0);
    while let Some((id, bytes)) = family.pop() {
        sum += bytes;
        family.extend(children.remove(&id).unwrap_or_default());
    }
    sum
}

fn field(status: &str, name: &str) -> Option<u64> {
    status.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}
