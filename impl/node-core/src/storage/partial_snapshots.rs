//! The snapshots of which a server has received a part. Each leader has a snapshot of its own, so when leaders
//! change, several of them are continued in turns.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crc32fast::Hasher;

/// The greatest number of them: one for each other server of five.
pub(crate) const PARTS: usize = 4;

/// A file all of whose bytes this process has written, without a failed sync.
#[derive(Debug)]
struct Part {
    file: String,
    length: u64,
    checksum: Hasher,
    used: Instant,
}

/// The partial files that can be continued without being read, the latest first.
#[derive(Debug)]
pub(crate) struct Parts {
    parts: VecDeque<Part>,
    began: Instant,
}

impl Default for Parts {
    fn default() -> Parts {
        Parts { parts: VecDeque::new(), began: Instant::now() }
    }
}

impl Parts {
    pub(crate) fn note(&mut self, file: &str, length: u64, checksum: Hasher) {
        self.take(file);
        self.parts.push_front(Part {
            file: file.to_owned(),
            length,
            checksum,
            used: Instant::now(),
        });
        self.parts.truncate(PARTS);
    }

    /// Forgets a file. Returns its length and its checksum.
    pub(crate) fn take(&mut self, file: &str) -> Option<(u64, Hasher)> {
        self.parts.remove(self.rank(file)).map(|part| (part.length, part.checksum))
    }

    /// Returns the number of files that were used later.
    pub(crate) fn rank(&self, file: &str) -> usize {
        self.parts.iter().take_while(|part| part.file != file).count()
    }

    /// Returns the time for which this process has not used a file.
    pub(crate) fn unused_for(&self, file: &str) -> Duration {
        self.parts.get(self.rank(file)).map_or(self.began, |part| part.used).elapsed()
    }
}
