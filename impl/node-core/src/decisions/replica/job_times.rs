//! How long the disk, or the state machine, takes for its jobs. Each works on one job at a time.

use std::time::Duration;

use raft_core::{LogWrite, Write};

use crate::messages::server_health::JobHealth;
use crate::types::log_bytes;

/// The time of a write of up to this many bytes is taken for that of its fsync.
const SMALL_WRITE: u64 = 1 << 20;

/// The number of slow jobs in a row that raise an alarm.
const SLOW_JOBS: usize = 3;

/// The time after which finished jobs no longer raise an alarm.
const FORGOTTEN: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug)]
pub(super) struct Job {
    pub(super) began: Duration,
    pub(super) entries: usize,
    /// Whether the job is so small that its time is mostly overhead.
    pub(super) is_small: bool,
}

pub(super) fn write_job(began: Duration, writes: &[Write]) -> Job {
    let (mut count, mut bytes) = (0, 0);
    for write in writes {
        if let Some(LogWrite::Append { entries, .. }) = &write.log {
            (count, bytes) = (count + entries.len(), bytes + log_bytes(entries));
        }
    }
    Job { began, entries: count, is_small: count == 1 || bytes <= SMALL_WRITE }
}

/// The sums over the jobs that have ended in the current period.
#[derive(Clone, Copy, Debug, Default)]
struct Period {
    time: Duration,
    jobs: u32,
    entries: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct JobTimes {
    running: Option<Job>,
    /// The times of the latest jobs, newest first.
    recent: [Duration; SLOW_JOBS],
    last_end: Duration,
    period: Period,
    measured: JobHealth,
}

impl JobTimes {
    pub(super) fn begin(&mut self, job: Job) {
        self.running = Some(job);
    }

    /// Lets the running job begin only now. Returns whether there is one.
    pub(super) fn restart(&mut self, now: Duration) -> bool {
        self.running.as_mut().map(|job| job.began = now).is_some()
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Ends the running job, and returns it.
    pub(super) fn end(&mut self, now: Duration) -> Option<Job> {
        let time = self.elapsed(now);
        let job = self.running.take()?;
        self.recent.rotate_right(1);
        (self.recent[0], self.last_end) = (time, now);
        self.measured.overhead = if job.is_small { time } else { self.measured.overhead.min(time) };
        self.period.time += time;
        self.period.jobs += 1;
        self.period.entries += job.entries;
        Some(job)
    }

    /// Returns how long the running job has taken so far.
    pub(super) fn elapsed(&self, now: Duration) -> Duration {
        self.running.map_or(Duration::ZERO, |job| now.saturating_sub(job.began))
    }

    pub(super) fn last(&self) -> Duration {
        self.recent[0]
    }

    pub(super) fn shortest_recent(&self) -> Duration {
        self.recent.into_iter().min().unwrap_or_default()
    }

    /// Computes the means of a period, and returns whether it had any jobs. Otherwise the earlier means stay.
    pub(super) fn end_period(&mut self) -> bool {
        let Period { time, jobs, entries } = std::mem::take(&mut self.period);
        if jobs > 0 {
            self.measured.per_job = time / jobs;
            self.measured.per_entry = time / u32::try_from(entries.max(1)).unwrap_or(u32::MAX);
        }
        jobs > 0
    }

    /// Returns what other servers are told. A job counts as slow from half of `timeout`, and as hung from three times that timeout.
    pub(super) fn health(&self, now: Duration, timeout: Duration) -> JobHealth {
        let latest = self.last().max(self.elapsed(now));
        let is_slow = self.shortest_recent() >= timeout / 2 && now < self.last_end + FORGOTTEN;
        let hangs = self.elapsed(now) >= timeout.saturating_mul(3);
        // Admission control must know of a slow fsync before the first command has waited for it.
        let so_far =
            self.running.filter(|job| job.is_small).map_or(Duration::ZERO, |_| self.elapsed(now));
        let overhead = self.measured.overhead.max(so_far);
        JobHealth { latest, overhead, alarm: (is_slow || hangs).then_some(latest), ..self.measured }
    }
}
