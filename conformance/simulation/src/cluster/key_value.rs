//! The key-value service as an application of the testbed.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use raft_core::{Bytes, Entry, Index};
use raft_kv::store::Versioned;
use raft_testbed::application::{Application, Start};

use super::http::{HttpClock, HttpFrontend};
use crate::failure::Failure;
use crate::lazily_opened_store::LazyStore;
use crate::reference_store::Reference;
use crate::server::Running;

/// The production store behind the production routes. Each server is compared with a [`Reference`] after each entry.
pub struct KeyValue {
    servers: u64,
    sessions: u64,
    clock: Rc<RefCell<HttpClock>>,
}

impl Application for KeyValue {
    type Machine = LazyStore;
    type Reference = Reference;
    type Frontend = HttpFrontend;
    type Query = [u8];
    type Reply = Option<Versioned>;

    fn new(servers: u64, sessions: u64) -> Result<KeyValue, Failure> {
        Ok(KeyValue { servers, sessions, clock: Rc::new(RefCell::new(HttpClock::new()?)) })
    }

    fn start(&mut self, start: Start<'_>) -> Result<(Running, HttpFrontend), Failure> {
        let Start { setup, disk, now, seed, observer } = start;
        let running = Running::start(setup, disk, now, seed, Some(observer))?;
        running.reader.set_max_sessions(self.sessions);
        let store = running.reader.clone();
        Ok((running, HttpFrontend::new(setup, self.servers, store, self.clock.clone())))
    }

    fn set_time(&mut self, now: Duration) {
        self.clock.borrow_mut().advance_to(now);
    }

    fn query(store: &LazyStore, key: &[u8]) -> Result<Option<Versioned>, Failure> {
        store.get(key)
    }

    fn reference(&self, entries: &[Entry]) -> Reference {
        Reference::new(self.sessions).after(entries)
    }

    fn follow(
        reference: &mut Reference,
        first: Index,
        entries: &[Entry],
        answers: &[Bytes],
    ) -> bool {
        let mut is_right = reference.applied.next() == first;
        for (entry, answer) in entries.iter().zip(answers) {
            is_right &= reference.apply(entry) == *answer;
        }
        is_right
    }

    fn difference(reference: &Reference, store: &LazyStore) -> Result<Option<String>, Failure> {
        Ok(reference.difference(&store.whole()?))
    }
}
