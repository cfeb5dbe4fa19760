//! The connections to a driver, each with the server that it runs.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use crate::bounds::Bounds;
use crate::interface::driver::{About, Answer, Connection, Driver, DriverError, Request, Start};
use crate::interface::input::Input;
use crate::interface::view::{Role, View};
use crate::learning::event::{Cause, Event, Local, Path};
use crate::learning::observation::Observation;
use crate::learning::transitions::{StateId, Table};
use crate::learning::well_formed::normalise;

/// The connections that no thread uses now.
pub(crate) struct Pool<'d> {
    driver: &'d dyn Driver,
    pub(crate) bounds: &'d Bounds,
    free: Mutex<Vec<Session<'d>>>,
    requests: AtomicU64,
}

/// The number of an automaton, and a state of its table.
pub(crate) type Position = (u64, StateId);

/// A connection with its server.
pub(crate) struct Session<'d> {
    connection: Box<dyn Connection + 'd>,
    /// The state of the server and the path that it took, if it can go on.
    pub(crate) at: Option<(Position, Path)>,
}

/// An output query, in the numbers of a table: what does a server do at the last event of a path?
#[derive(Clone, Copy)]
pub(crate) struct Question<'q> {
    pub(crate) table: &'q Table,
    pub(crate) server: u64,
    pub(crate) path: &'q Path,
    /// The last event, if the server of the connection has taken all others.
    pub(crate) only: Option<Event>,
    /// Whether the server restarts afterwards even if its view has the disk.
    pub(crate) restart: bool,
}

impl<'d> Pool<'d> {
    pub(crate) fn new(driver: &'d dyn Driver, bounds: &'d Bounds) -> Pool<'d> {
        Pool { driver, bounds, free: Mutex::default(), requests: AtomicU64::new(0) }
    }

    pub(crate) fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }

    pub(crate) fn about(&self) -> Result<About, DriverError> {
        let session = self.take(None)?;
        let about = session.connection.about();
        self.give_back(session);
        Ok(about)
    }

    /// Returns whether the bounds have reads, and those rest on a lease. Timers that are fired by hand void it.
    pub(crate) fn reads_by_lease(&self) -> bool {
        // A driver that cannot be started fails again at the next request.
        let Some(Ok(session)) = (self.bounds.reads > 0).then(|| self.take(None)) else {
            return false;
        };
        let clock = session.connection.offers().clock;
        self.give_back(session);
        clock.is_some_and(|it| it.drift.is_some())
    }

    /// Takes a connection; if possible, one whose server is at a position.
    pub(crate) fn take(&self, wanted: Option<Position>) -> Result<Session<'d>, DriverError> {
        let mut free = self.free.lock().unwrap_or_else(PoisonError::into_inner);
        let there = free.iter().rposition(|session| session.at.as_ref().map(|at| at.0) == wanted);
        let session = there.map(|place| free.remove(place)).or_else(|| free.pop());
        drop(free);
        session.map_or_else(|| Ok(Session { connection: self.driver.connect()?, at: None }), Ok)
    }

    pub(crate) fn give_back(&self, session: Session<'d>) {
        self.free.lock().unwrap_or_else(PoisonError::into_inner).push(session);
    }

    /// Asks a question on a connection.
    pub(crate) fn ask(
        &self,
        session: &mut Session<'d>,
        question: Question<'_>,
    ) -> Result<Observation, DriverError> {
        let Question { table, server, path, only, restart } = question;
        let whole = || self.request(table, Some(server), &path.events());
        let request = only.map_or_else(whole, |event| self.request(table, None, &[event]));
        let shown =
            |request: Request, error| DriverError { request: Some(request.to_string()), ..error };
        session.at = None;
        let (output, view) =
            match self.send(session, &request, path).map_err(|error| shown(whole(), error))? {
                Answer::Done(output, view) => (output, Arc::<View>::from(view)),
                Answer::Panicked(text) => return Ok(Observation::Panicked(text)),
            };
        if !restart && view.disk.is_some() {
            return Ok(Observation::Done { output, view, restarted: None });
        }
        let restart = Event::from(Local::Restart);
        let (request, path) = (self.request(table, None, &[restart]), path.then(restart));
        let answer = self
            .send(session, &request, &path)
            .map_err(|error| shown(self.request(table, Some(server), &path.events()), error))?;
        let restarted = match answer {
            Answer::Done(_, restarted) => restarted.into(),
            // The search reports the panic when it takes this restart as a step.
            Answer::Panicked(_) => Arc::new(View { role: Role::Stopped, ..View::clone(&view) }),
        };
        Ok(Observation::Done { output, view, restarted: Some(restarted) })
    }

    /// Sends a request, after which the server has taken a path.
    fn send(
        &self,
        session: &mut Session<'d>,
        request: &Request,
        path: &Path,
    ) -> Result<Answer, DriverError> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        let mut answer = session.connection.ask(request)?;
        if let Answer::Done(output, view) = &mut answer {
            normalise(output, view, self.bounds.servers, path.age())?;
        }
        Ok(answer)
    }

    /// Returns the request that gives events to a new server, or to the present one.
    pub(crate) fn request(&self, table: &Table, new: Option<u64>, events: &[Event]) -> Request {
        let inputs = |event: &Event| {
            let restart = |writes: u8| Arc::new(Input::Restart { writes: Some(writes.into()) });
            std::iter::once(self.input(table, event.cause)).chain(event.crash_after.map(restart))
        };
        let start = new.map(|id| Start { id, servers: (1..=self.bounds.servers).collect() });
        Request { start, inputs: events.iter().flat_map(inputs).collect() }
    }

    pub(crate) fn input(&self, table: &Table, cause: Cause) -> Arc<Input> {
        match cause {
            Cause::Receive(message) => Arc::clone(&table.message(message).input),
            Cause::Fail(request) => {
                let sent = &table.message(request).sent;
                Arc::new(Input::Fail { to: sent.to, message: sent.message.clone() })
            }
            Cause::Local(local) => Arc::new(local.input(self.bounds)),
        }
    }
}
