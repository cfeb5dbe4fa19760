//! The memory that a search takes.

use std::collections::HashMap;
use std::fs;
use std::time::{Duration, Instant};

use itertools::Itertools as _;

/// The time between two looks at other processes. Each look reads a file for every process of the machine.
const PAUSE: Duration = Duration::from_millis(500);

/// A gauge of the memory that this process holds.
#[derive(Default)]
pub struct Memory {
    /// If descendants count: the time for the next look at them, and their bytes at the last one.
    descendants: Option<(Instant, u64)>,
}

impl Memory {
    /// Returns a gauge that on Linux also counts all processes that descend from this one.
    pub fn with_descendants() -> Memory {
        Memory { descendants: Some((Instant::now(), 0)) }
    }

    /// Returns the bytes in use; 0 where the system does not say.
    pub fn in_use(&mut self) -> u64 {
        if self.descendants.is_some_and(|(due, _)| due <= Instant::now()) {
            self.descendants = Some((Instant::now() + PAUSE, of_descendants()));
        }
        let own = memory_stats::memory_stats().map_or(0, |stats| stats.physical_mem as u64);
        own + self.descendants.map_or(0, |(_, bytes)| bytes)
    }
}

/// Returns the default limit in bytes: half of what the machine or its container has, or 4 GB where that is unknown.
pub fn default_limit() -> u64 {
    let read = |path, name| field(&fs::read_to_string(path).ok()?, name);
    let sizes = [
        read("/proc/meminfo", "MemTotal:").map(|kib| kib * 1024),
        read("/sys/fs/cgroup/memory.max", ""),
        read("/sys/fs/cgroup/memory/memory.limit_in_bytes", ""),
    ];
    sizes.into_iter().flatten().min().map_or(4_000_000_000, |it| it / 2)
}

/// Returns the limit in bytes that `ulimit -v` or `ulimit -d` leave for the memory in use, if one of them is set.
///
/// They count address space. The program and its threads take some of it, and a table that doubles needs three times
/// its size for a moment.
pub(crate) fn limit_within_ulimit() -> Option<u64> {
    let limits = fs::read_to_string("/proc/self/limits").ok()?;
    let caps = ["Max address space", "Max data size"].map(|name| field(&limits, name));
    caps.into_iter().flatten().min().map(|cap| cap / 3)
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
