//! Lends the connections of a thread to its searches, so that those need not wait for a driver to start.

use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_driver::{About, Answer, Connection, Driver, DriverError, Request};

use crate::fuzzer::shared_state::Board;
use crate::target::deadline::out_of_time;

type Connections<'d> = Vec<Box<dyn Connection + 'd>>;

/// A driver whose requests count as progress, and fail when the hunt ends: a search looks at its own control only
/// between two states, which may be hundreds of requests apart.
pub(crate) struct Lender<'l, 'd> {
    driver: &'d dyn Driver,
    board: &'l Board<'l>,
    free: Mutex<Connections<'d>>,
}

impl<'l, 'd> Lender<'l, 'd> {
    pub(crate) fn new(driver: &'d dyn Driver, board: &'l Board<'l>, free: Connections<'d>) -> Self {
        Lender { driver, board, free: Mutex::new(free) }
    }

    /// Returns the connections that have not failed.
    pub(crate) fn end(self) -> Connections<'d> {
        std::mem::take(&mut self.free())
    }

    fn free(&self) -> MutexGuard<'_, Connections<'d>> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Driver for Lender<'_, '_> {
    fn connect(&self) -> Result<Box<dyn Connection + '_>, DriverError> {
        let free = self.free().pop();
        let connection = free.map_or_else(|| self.driver.connect(), Ok)?;
        Ok(Box::new(Loan { lender: self, connection: Some(connection), has_failed: false }))
    }
}

struct Loan<'l, 'd> {
    lender: &'l Lender<'l, 'd>,
    /// It is there until the loan is dropped.
    connection: Option<Box<dyn Connection + 'd>>,
    has_failed: bool,
}

impl Connection for Loan<'_, '_> {
    fn about(&self) -> About {
        self.connection.as_ref().map(|it| it.about()).unwrap_or_default()
    }

    fn needs_order(&self) -> bool {
        self.connection.as_ref().is_some_and(|it| it.needs_order())
    }

    fn ask(&mut self, request: &Request) -> Result<Answer, DriverError> {
        let board = self.lender.board;
        let connection = self.connection.as_mut().filter(|_| board.is_open());
        board.clock.control.progress.add(0, 1);
        connection.ok_or_else(out_of_time)?.ask(request).inspect_err(|_| self.has_failed = true)
    }
}

impl Drop for Loan<'_, '_> {
    fn drop(&mut self) {
        let sound = self.connection.take().filter(|_| !self.has_failed);
        self.lender.free().extend(sound);
    }
}
