//! A queue of jobs in memory, with a switch for each bug.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant, UNIX_EPOCH};

use checked_raft::State;
use checked_raft::proptest::prelude::*;
use serde::{Deserialize, Serialize};

pub(super) const RIGHT: u8 = 0;
pub(super) const FORGETS_COUNTER: u8 = 1;
pub(super) const FORGETS_FAILURES: u8 = 2;
pub(super) const HASH_ORDER: u8 = 3;
pub(super) const HASH_ORDER_IN_REPLY: u8 = 4;
pub(super) const SECONDS: u8 = 5;
pub(super) const MILLISECONDS: u8 = 6;
pub(super) const TIMEOUT: u8 = 7;
pub(super) const STATIC: u8 = 8;
pub(super) const PANICS: u8 = 9;
pub(super) const QUERY_WRITES: u8 = 10;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Jobs<const BUG: u8> {
    waiting: HashMap<u32, u8>,
    running: BTreeMap<u8, Running>,
    kept: Counts,
    #[serde(skip)]
    forgotten: Counts,
    #[serde(skip)]
    last_taken: Option<Instant>,
    #[serde(skip)]
    queries: AtomicU32,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Counts {
    next_id: u32,
    failures: HashMap<u8, u32>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Running {
    id: u32,
    since: u128,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Command {
    Add {
        priority: u8,
    },
    Take {
        worker: u8,
    },
    Finish {
        worker: u8,
    },
    /// The job waits again, unless its worker has failed twice.
    Fail {
        worker: u8,
    },
}

pub(super) fn commands() -> impl Strategy<Value = Command> {
    prop_oneof![
        (0..3_u8).prop_map(|priority| Command::Add { priority }),
        (0..3_u8).prop_map(|worker| Command::Take { worker }),
        (0..3_u8).prop_map(|worker| Command::Finish { worker }),
        (0..3_u8).prop_map(|worker| Command::Fail { worker }),
    ]
}

impl<const BUG: u8> Jobs<BUG> {
    fn counts(&mut self, forgotten_by: u8) -> &mut Counts {
        if BUG == forgotten_by { &mut self.forgotten } else { &mut self.kept }
    }

    fn take(&mut self, worker: u8) -> Option<u32> {
        let rank =
            |(id, priority): &(&u32, &u8)| (**priority, if BUG == HASH_ORDER { 0 } else { **id });
        let id = *self.waiting.iter().min_by_key(rank)?.0;
        self.waiting.remove(&id);
        let now = UNIX_EPOCH.elapsed().unwrap();
        let since = match BUG {
            SECONDS => now.as_secs().into(),
            MILLISECONDS => now.as_millis(),
            _ => 0,
        };
        self.last_taken = (BUG == TIMEOUT).then(Instant::now);
        self.running.insert(worker, Running { id, since });
        Some(id)
    }
}

impl<const BUG: u8> State for Jobs<BUG> {
    type Command = Command;
    type Answer = Option<u32>;
    type Query = ();
    type Reply = Vec<u32>;

    fn apply(&mut self, command: Command) -> Option<u32> {
        static NEXT_ID: AtomicU32 = AtomicU32::new(0);
        if self.last_taken.is_some_and(|time| time.elapsed() > Duration::from_millis(900)) {
            self.running.clear();
        }
        match command {
            Command::Add { priority } => {
                let next = &mut self.counts(FORGETS_COUNTER).next_id;
                let id =
                    if BUG == STATIC { NEXT_ID.fetch_add(1, Ordering::Relaxed) } else { *next };
                *next += 1;
                let id = id + *self.queries.get_mut();
                self.waiting.insert(id, priority);
                Some(id)
            }
            Command::Take { worker } => self.take(worker),
            Command::Finish { worker } if BUG == PANICS => {
                Some(self.running.remove(&worker).unwrap().id)
            }
            Command::Finish { worker } => self.running.remove(&worker).map(|job| job.id),
            Command::Fail { worker } => {
                let id = self.running.remove(&worker)?.id;
                let failures = self.counts(FORGETS_FAILURES).failures.entry(worker).or_default();
                *failures += 1;
                (*failures <= 2).then(|| self.waiting.insert(id, 0)).map(|_| id)
            }
        }
    }

    fn query(&self, (): ()) -> Vec<u32> {
        self.queries.fetch_add((BUG == QUERY_WRITES).into(), Ordering::Relaxed);
        let mut ids: Vec<u32> = self.waiting.keys().copied().collect();
        if BUG != HASH_ORDER_IN_REPLY {
            ids.sort_unstable();
        }
        ids
    }
}
