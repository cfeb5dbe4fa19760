//! The fuzz target: the real servers that a worker tests, each behind its own driver connection.
//!
//! Invariant: a response depends only on the server's input history, its [`Path`]. That allows caching, and restoring
//! any server by replay. Multithreaded servers may break this invariant, so their states are checked after each replay.

mod cache;
mod deadline;
mod packet;
mod path;
mod protocol;
mod response;
mod tally;

use std::sync::Arc;

use raft_driver::{Connection, Driver, DriverError};

use crate::fuzz_target::cache::Cache;

pub(crate) use deadline::{Deadline, out_of_time};
pub(crate) use packet::{Packet, kind};
pub(crate) use path::{MAX_SERVERS, Path, Topology, hash, place};
pub(crate) use protocol::ProtocolError;
pub(crate) use response::Response;
pub use tally::Tally;

/// The maximum number of replays to restore a multithreaded server's state, unless `Target::explores` is set.
const TRIES: usize = 3;

#[derive(Default)]
struct Slot<'d> {
    connection: Option<Box<dyn Connection + 'd>>,
    /// The hash of the live server's input history (`Link::key`), or `None` if the server must be started afresh.
    at: Option<u64>,
}

/// A reason for a failed step that is not the driver's fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Interruption {
    TimeIsOver,
    /// Replaying a multithreaded server led to a different state.
    ServerDiffers,
}

pub(crate) struct Target<'d> {
    pub(crate) driver: &'d dyn Driver,
    slots: [Slot<'d>; MAX_SERVERS],
    pub(crate) cache: Cache,
    pub(crate) has_threads: bool,
    pub(crate) deadline: Option<Deadline<'d>>,
    /// Set during random runs and calibration. They get no grace period at the deadline, and no retry of a diverged replay.
    pub(crate) explores: bool,
    pub(crate) interruption: Option<Interruption>,
    /// The number of steps. Cache hits count too, so that the number depends only on the random seed.
    pub(crate) steps: u64,
    /// The number of requests to the driver.
    pub(crate) requests: u64,
    /// The number of runs discarded because a replay diverged.
    pub(crate) dropped: u64,
    /// The counts of replies to clients since this field was last reset.
    pub(crate) tally: Tally,
    /// Whether any response has had a `timer` field.
    pub(crate) shows_timers: bool,
}

impl<'d> Target<'d> {
    pub(crate) fn new(driver: &'d dyn Driver) -> Target<'d> {
        Target {
            driver,
            slots: Default::default(),
            cache: Cache::default(),
            has_threads: false,
            deadline: None,
            explores: false,
            interruption: None,
            steps: 0,
            requests: 0,
            dropped: 0,
            tally: Tally::default(),
            shows_timers: false,
        }
    }

    pub(crate) fn timed_out(&self) -> bool {
        self.interruption == Some(Interruption::TimeIsOver)
    }

    /// Returns `Ok(None)` if `result` failed because the replay of a multithreaded server diverged.
    pub(crate) fn unless_dropped<T>(
        &self,
        result: Result<T, DriverError>,
    ) -> Result<Option<T>, DriverError> {
        match result {
            Err(_) if self.interruption == Some(Interruption::ServerDiffers) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Replaces the driver connections, and returns the old ones.
    pub(crate) fn exchange(
        &mut self,
        connections: impl IntoIterator<Item = Box<dyn Connection + 'd>>,
    ) -> Vec<Box<dyn Connection + 'd>> {
        let mut new = connections.into_iter();
        let replace = |host| std::mem::replace(host, Slot { connection: new.next(), at: None });
        self.slots.iter_mut().map(replace).filter_map(|host| host.connection).collect()
    }

    /// Discards the cache and the live servers, so that the next run uses fresh servers.
    pub(crate) fn forget(&mut self) {
        self.cache.invalidate();
        self.slots.iter_mut().for_each(|host| host.at = None);
    }

    pub(crate) fn connection(&mut self, server: u64) -> Result<&mut dyn Connection, DriverError> {
        let slot = &mut self.slots[place(server)].connection;
        let connection = slot.take().map_or_else(|| self.driver.connect(), Ok)?;
        Ok(&mut **slot.insert(connection))
    }

    pub(crate) fn response(&mut self, path: &Path) -> Result<Arc<Response>, DriverError> {
        self.interruption = None;
        if let Some(deadline) = self.deadline {
            if if self.explores { deadline.is_over() } else { deadline.is_overdue() } {
                self.interruption = Some(Interruption::TimeIsOver);
                return Err(out_of_time());
            }
            deadline.control.progress.add(0, 1);
        }
        self.steps += 1;
        let response = match self.cache.current.get(&path.key) {
            Some(known) => Arc::clone(known),
            None => self.new_response(path)?,
        };
        if self.has_threads {
            path.seen.get_or_init(|| response.fingerprint());
        }
        Ok(response)
    }

    fn new_response(&mut self, path: &Path) -> Result<Arc<Response>, DriverError> {
        if self.has_threads {
            self.retrace(path)?;
        }
        let response = Arc::new(self.ask(path)?);
        self.cache.insert(path, &response);
        Ok(response)
    }

    /// Replays the longest previously executed prefix of `path` on a multithreaded server, and checks the resulting state.
    fn retrace(&mut self, path: &Path) -> Result<(), DriverError> {
        let Some((last, seen)) = path.prefixes().find_map(|it| Some((it, *it.seen.get()?))) else {
            return Ok(());
        };
        if self.slots[place(path.server)].at == Some(last.key) {
            return Ok(());
        }
        for _ in 0..if self.explores { 1 } else { TRIES } {
            if self.ask(last)?.fingerprint() == seen {
                return Ok(());
            }
            self.slots[place(path.server)].at = None;
        }
        // The cached response, rather than the replay, may be the outlier, so clear the cache.
        self.cache.current.clear();
        (self.dropped, self.interruption) = (self.dropped + 1, Some(Interruption::ServerDiffers));
        Err(DriverError {
            problem: "a run of the multithreaded driver does not reproduce on fresh servers"
                .to_owned(),
            request: Some(last.request(None).to_string()),
            advice: "make the driver wait until all threads are idle before it responds".to_owned(),
            ..DriverError::default()
        })
    }

    fn ask(&mut self, path: &Path) -> Result<Response, DriverError> {
        let request = path.request(self.slots[place(path.server)].at.take());
        self.requests += 1;
        let asked = self.connection(path.server).and_then(|connection| {
            let answer = connection.ask(&request)?;
            let request = || Some(request.to_string());
            Response::new(path, answer, connection.host_output())
                .map_err(|error| DriverError { request: request(), ..error })
        });
        let slot = &mut self.slots[place(path.server)];
        match &asked {
            Ok(Response::Done { host, .. }) => {
                slot.at = Some(path.key);
                self.shows_timers |= host.timer.is_some();
            }
            Ok(Response::Panicked(_)) => {}
            Err(_) => *slot = Slot::default(),
        }
        asked.map_err(|error| {
            let request = error.request.as_ref().map(|_| path.request(None).to_string());
            DriverError { request, ..error }
        })
    }
}
