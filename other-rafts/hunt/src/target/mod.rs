//! The real servers of one thread: a connection to the driver for each, and a cache of their answers.
//!
//! Only a Raft with threads has its views compared, so they need not be complete.

mod cache;
pub(crate) mod deadline;
pub(crate) mod packet;
pub(crate) mod path;
pub(crate) mod protocol;
pub(crate) mod response;
pub(crate) mod tally;

use std::sync::Arc;

use raft_driver::{Connection, Driver, DriverError};

use crate::target::cache::Cache;
use crate::target::deadline::{Clock, out_of_time};
use crate::target::path::{MOST_SERVERS, Path, place};
use crate::target::response::Reaction;
use crate::target::tally::Tally;

/// How often a server with threads is started for a step that must not be dropped lightly, as one of a confirmation.
const TRIES: usize = 3;

#[derive(Default)]
struct Host<'d> {
    connection: Option<Box<dyn Connection + 'd>>,
    /// The key of the path that its server has taken, if that can go on.
    at: Option<u64>,
}

/// The reason why a step has failed, although the driver keeps the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Excuse {
    TimeIsOver,
    /// A new server with threads has not got to where the run had seen it.
    ServerDiffers,
}

/// The servers of one thread.
pub(crate) struct Hosts<'d> {
    driver: &'d dyn Driver,
    slots: [Host<'d>; MOST_SERVERS],
    pub(crate) cache: Cache,
    pub(crate) has_threads: bool,
    pub(crate) clock: Option<Clock<'d>>,
    /// Whether steps fail as soon as the time is over, or a server differs. Otherwise they fail when it is overdue, or
    /// several have differed.
    pub(crate) explores: bool,
    /// Why the last step has failed, if it was for one of these reasons.
    pub(crate) excuse: Option<Excuse>,
    /// The number of steps, also of those that the cache has answered. So it is the same in every hunt with one seed.
    pub(crate) steps: u64,
    /// The number of requests to the driver.
    pub(crate) requests: u64,
    /// The number of runs that were dropped because a server differed.
    pub(crate) dropped: u64,
    /// The replies to clients since this was last reset.
    pub(crate) tally: Tally,
    /// Whether any answer has had a `timer`.
    pub(crate) shows_timers: bool,
}

impl<'d> Hosts<'d> {
    pub(crate) fn new(driver: &'d dyn Driver) -> Hosts<'d> {
        Hosts {
            driver,
            slots: Default::default(),
            cache: Cache::default(),
            has_threads: false,
            clock: None,
            explores: false,
            excuse: None,
            steps: 0,
            requests: 0,
            dropped: 0,
            tally: Tally::default(),
            shows_timers: false,
        }
    }

    /// Returns whether the last step has failed because the time was over.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.excuse == Some(Excuse::TimeIsOver)
    }

    /// Returns the result of some runs; none if they have ended at a server that differs.
    pub(crate) fn unless_dropped<T>(
        &self,
        result: Result<T, DriverError>,
    ) -> Result<Option<T>, DriverError> {
        match result {
            Err(_) if self.excuse == Some(Excuse::ServerDiffers) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Takes connections in the place of its own, which it returns.
    pub(crate) fn exchange(
        &mut self,
        connections: impl IntoIterator<Item = Box<dyn Connection + 'd>>,
    ) -> Vec<Box<dyn Connection + 'd>> {
        let mut new = connections.into_iter();
        let replace = |host| std::mem::replace(host, Host { connection: new.next(), at: None });
        self.slots.iter_mut().map(replace).filter_map(|host| host.connection).collect()
    }

    /// Forgets all answers and servers, so that the next run is taken by new ones.
    pub(crate) fn forget(&mut self) {
        self.cache.invalidate();
        self.slots.iter_mut().for_each(|host| host.at = None);
    }

    /// Returns the connection for a server.
    pub(crate) fn connection(&mut self, server: u64) -> Result<&mut dyn Connection, DriverError> {
        let slot = &mut self.slots[place(server)].connection;
        let connection = slot.take().map_or_else(|| self.driver.connect(), Ok)?;
        Ok(&mut **slot.insert(connection))
    }

    pub(crate) fn reaction(&mut self, path: &Path) -> Result<Arc<Reaction>, DriverError> {
        self.excuse = None;
        if let Some(clock) = self.clock {
            if if self.explores { clock.is_over() } else { clock.is_overdue() } {
                self.excuse = Some(Excuse::TimeIsOver);
                return Err(out_of_time());
            }
            clock.control.progress.add(0, 1);
        }
        self.steps += 1;
        let reaction = match self.cache.current.get(&path.key) {
            Some(known) => Arc::clone(known),
            None => self.new_reaction(path)?,
        };
        if self.has_threads {
            path.seen.get_or_init(|| reaction.fingerprint());
        }
        Ok(reaction)
    }

    fn new_reaction(&mut self, path: &Path) -> Result<Arc<Reaction>, DriverError> {
        if self.has_threads {
            self.retrace(path)?;
        }
        let reaction = Arc::new(self.ask(path)?);
        self.cache.insert(path, &reaction);
        Ok(reaction)
    }

    /// Brings a server with threads to where the run has seen it last, before the end of a path.
    fn retrace(&mut self, path: &Path) -> Result<(), DriverError> {
        let Some((last, seen)) = path.beginnings().find_map(|it| Some((it, *it.seen.get()?)))
        else {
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
        // The cache may have the rare answer.
        self.cache.current.clear();
        (self.dropped, self.excuse) = (self.dropped + 1, Some(Excuse::ServerDiffers));
        Err(DriverError {
            problem: "a run of the multithreaded driver does not reproduce on fresh servers"
                .to_owned(),
            request: Some(last.request(None).to_string()),
            advice: "make the driver wait until all threads are idle before it responds".to_owned(),
        })
    }

    fn ask(&mut self, path: &Path) -> Result<Reaction, DriverError> {
        let request = path.request(self.slots[place(path.server)].at.take());
        self.requests += 1;
        let asked = self.connection(path.server).and_then(|connection| {
            let answer = connection.ask(&request)?;
            let request = || Some(request.to_string());
            Reaction::new(path, answer, connection.host_output())
                .map_err(|error| DriverError { request: request(), ..error })
        });
        let slot = &mut self.slots[place(path.server)];
        match &asked {
            Ok(Reaction::Done { host, .. }) => {
                slot.at = Some(path.key);
                self.shows_timers |= host.timer.is_some();
            }
            Ok(Reaction::Panicked(_)) => {}
            Err(_) => *slot = Host::default(),
        }
        asked.map_err(|error| {
            let request = error.request.as_ref().map(|_| path.request(None).to_string());
            DriverError { request, ..error }
        })
    }
}
