//! What the threads of a run report: the timeline, the effects of features, and the first violation.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::{Mutex, OnceLock};

use raft_node_core::threads::lock::Locked as _;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};

use crate::feature::Feature;
use crate::violation::{Checked, Stop};

pub(crate) struct Journal {
    timeline: File,
    effects: Mutex<BTreeMap<Feature, u64>>,
    stop: OnceLock<Stop>,
}

impl Journal {
    pub(crate) fn create(directory: &Path) -> io::Result<Journal> {
        let timeline = File::create(directory.join("timeline.log"))?;
        Ok(Journal { timeline, effects: Mutex::default(), stop: OnceLock::new() })
    }

    /// Adds a line to the timeline. It begins like a line of a server's log, so that `sort` merges them.
    pub(crate) fn note(&self, event: impl Display) {
        let mut time = String::new();
        let _ = SystemTime.format_time(&mut Writer::new(&mut time));
        // No verdict depends on the timeline.
        let _ = (&self.timeline).write_all(format!("{time} {event}\n").as_bytes());
    }

    pub(crate) fn count(&self, feature: Feature) {
        *self.effects.locked().entry(feature).or_default() += 1;
    }

    pub(crate) fn effects(&self) -> BTreeMap<Feature, u64> {
        self.effects.locked().clone()
    }

    /// Makes every later [`check`](Journal::check) fail.
    pub(crate) fn stop(&self, reason: Stop) {
        self.stop.get_or_init(|| reason);
    }

    pub(crate) fn check(&self) -> Checked {
        self.stop.get().cloned().map_or(Ok(()), Err)
    }
}
