//! Lends a worker's driver connections to the exhaustive searches, which saves starting new driver processes.

use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_driver::{About, Answer, Connection, Driver, DriverError, Request};

use crate::fuzz_target::out_of_time;
use crate::fuzzer::shared_state::SharedState;

type Connections<'d> = Vec<Box<dyn Connection + 'd>>;

/// Wraps a driver so that each request updates the progress counter, and fails once the hunt's time is up. The search
/// itself checks its time limit only between states, which may be hundreds of requests apart.
pub(crate) struct ConnectionPool<'l, 'd> {
    driver: &'d dyn Driver,
    shared: &'l SharedState<'l>,
    free: Mutex<Connections<'d>>,
}

impl<'l, 'd> ConnectionPool<'l, 'd> {
    pub(crate) fn new(
        driver: &'d dyn Driver,
        shared: &'l SharedState<'l>,
        free: Connections<'d>,
    ) -> Self {
        ConnectionPool { driver, shared, free: Mutex::new(free) }
    }

    /// Returns the connections that have not failed.
    pub(crate) fn end(self) -> Connections<'d> {
        std::mem::take(&mut self.free())
    }

    fn free(&self) -> MutexGuard<'_, Connections<'d>> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Driver for ConnectionPool<'_, '_> {
    fn connect(&self) -> Result<Box<dyn Connection + '_>, DriverError> {
        let free = self.free().pop();
        let connection = free.map_or_else(|| self.driver.connect(), Ok)?;
        Ok(Box::new(Pooled { pool: self, connection: Some(connection), has_failed: false }))
    }
}

struct Pooled<'l, 'd> {
    pool: &'l ConnectionPool<'l, 'd>,
    /// `None` only during `drop`.
    connection: Option<Box<dyn Connection + 'd>>,
    has_failed: bool,
}

impl Connection for Pooled<'_, '_> {
    fn about(&self) -> About {
        self.connection.as_ref().map_or_default(|it| it.about())
    }

    fn needs_order(&self) -> bool {
        self.connection.as_ref().is_some_and(|it| it.needs_order())
    }

    fn ask(&mut self, request: &Request) -> Result<Answer, DriverError> {
        let shared = self.pool.shared;
        let connection = self.connection.as_mut().filter(|_| shared.is_running());
        shared.deadline.control.progress.add(0, 1);
        connection.ok_or_else(out_of_time)?.ask(request).inspect_err(|_| self.has_failed = true)
    }
}

impl Drop for Pooled<'_, '_> {
    fn drop(&mut self) {
        let intact = self.connection.take().filter(|_| !self.has_failed);
        self.pool.free().extend(intact);
    }
}
