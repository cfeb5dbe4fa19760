//! Checks that a driver is consistent: that it is deterministic, and that two paths to one view behave alike.
//!
//! Each path is run again on a new server. If two answers differ that should be equal, this finds out which of the two
//! assumptions is wrong.

use itertools::Itertools as _;
use raft_support::shrink::shrink_once;

use crate::interface::driver::DriverError;
use crate::interface::view::{Role, View};
use crate::learning::connection_pool::{Pool, Question};
use crate::learning::event::{Event, Path};
use crate::learning::observation::Observation;
use crate::learning::transitions::Table;
use crate::report::{Difference, Forgotten, Obstacle};
use crate::run::describe;

/// How often a path is run before its answer counts as deterministic.
const REPETITIONS: usize = 8;

/// Runs paths of one server again, and compares the answers.
pub(crate) struct ConsistencyCheck<'r, 'd> {
    pub(crate) pool: &'r Pool<'d>,
    pub(crate) table: &'r Table,
    pub(crate) server: u64,
}

impl ConsistencyCheck<'_, '_> {
    /// Returns what a new server does at the last event of a path, and if asked, at a restart after it.
    pub(crate) fn observe(&self, path: &Path, restart: bool) -> Result<Observation, DriverError> {
        let mut line = self.pool.take(None)?;
        let question =
            Question { table: self.table, server: self.server, path, only: None, restart };
        let seen = self.pool.ask(&mut line, question)?;
        self.pool.give_back(line);
        Ok(seen)
    }

    /// Does the same several times, and fails if the answers differ.
    pub(crate) fn repeatedly(&self, path: &Path) -> Result<Observation, DriverError> {
        let first = self.observe(path, true)?;
        for _ in 1..REPETITIONS {
            let differences = first.differences(&self.observe(path, true)?);
            if !differences.is_empty() {
                return Err(self.not_deterministic(path, &differences));
            }
        }
        Ok(first)
    }

    /// Confirms on the first of two paths to a view what was seen at an event after the second.
    pub(crate) fn confirm(
        &self,
        seen: &Observation,
        paths: [&Path; 2],
        event: Event,
    ) -> Result<Observation, Obstacle> {
        let path = paths[0].then(event);
        let again = self.observe(&path, true)?;
        let differences = seen.differences(&again);
        if differences.is_empty() {
            return Ok(again);
        }
        self.compare(paths, event)?;
        Err(self.not_deterministic(&path, &differences).into())
    }

    /// Fails unless the servers at the ends of two paths to one view do the same at an event.
    pub(crate) fn compare(&self, [one, other]: [&Path; 2], event: Event) -> Result<(), Obstacle> {
        let (a, b) = (self.repeatedly(&one.then(event))?, self.repeatedly(&other.then(event))?);
        let differences = a.differences(&b);
        if differences.is_empty() {
            return Ok(());
        }
        let before = self.repeatedly(one)?;
        let path = |events: &[Event]| events.iter().copied().collect::<Path>();
        let other = path(&shrink_once(other.events(), |events| {
            let path = path(events);
            self.observe(&path, false).is_ok_and(|seen| seen.view() == before.view())
                && self.observe(&path.then(event), true).is_ok_and(|seen| seen == b)
        }));
        Err(Obstacle::Forgotten(Box::new(Forgotten {
            server: self.server,
            paths: [self.words(one), self.words(&other)],
            input: self.describe(event),
            advice: advice(before.view(), event, &differences).to_owned(),
            differences,
        })))
    }

    pub(crate) fn not_deterministic(&self, path: &Path, differences: &[Difference]) -> DriverError {
        let request = self.pool.request(self.table, Some(self.server), &path.events());
        let fields: Vec<_> = differences.iter().map(|it| (&*it.field, it.values.clone())).collect();
        DriverError::not_deterministic(&request, &fields)
    }

    pub(crate) fn error(&self, path: &Path, problem: String, advice: &str) -> DriverError {
        let request = self.pool.request(self.table, Some(self.server), &path.events());
        DriverError {
            problem,
            request: Some(request.to_string()),
            advice: advice.to_owned(),
            ..DriverError::default()
        }
    }

    pub(crate) fn words(&self, path: &Path) -> Vec<String> {
        path.events().into_iter().map(|event| self.describe(event)).collect()
    }

    fn describe(&self, event: Event) -> String {
        let message = event.cause.message().map(|id| &self.table.message(id).sent);
        let request = self.pool.request(self.table, None, &[event]);
        request.inputs.iter().map(|input| describe(self.server, input, message)).join("; ")
    }
}

/// Says what a view probably lacks.
fn advice(view: Option<&View>, event: Event, differences: &[Difference]) -> &'static str {
    if event.restarts() || differences.iter().all(|it| it.field.ends_with("after a restart")) {
        return "The view probably lacks some persistent state. Add it to `disk`.";
    }
    match view.map(|view| view.role) {
        Some(Role::Candidate | Role::PreCandidate) => {
            "The view probably lacks the votes: who has answered this candidate, and how. Add them to `more`."
        }
        Some(Role::Leader) => {
            "The view probably lacks some of the leader's state for its followers: their indexes, \
             the windows of messages in flight, or whether replication is probing or paused. Add \
             it to `followers` or `more`."
        }
        _ => "The view lacks state that one of these paths has changed. Add it to `more`.",
    }
}
