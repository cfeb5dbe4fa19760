//! The recoveries of a search: from which states they are tried, and how each has ended.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_checker::properties::{Property, PropertySet};
use rustc_hash::FxHashMap;

use crate::audit::verify;
use crate::automaton::{Automaton, Problem};
use crate::event::Path;
use crate::pool::Pool;
use crate::recovery::{attempt, majorities};
use crate::symmetry::place;
use crate::table::{Identity, StateId, Table};

/// The recoveries from the states of one table.
pub(crate) struct Recoveries<'p, 'd> {
    /// Recoveries go beyond the bounds, and seldom meet a renaming of a state. So they have a table of their own.
    automaton: Automaton<'p, 'd>,
    adopted: Mutex<FxHashMap<StateId, StateId>>,
    /// The property that the servers of a majority break, if they do.
    known: Mutex<FxHashMap<Vec<StateId>, Option<Property>>>,
    offered: AtomicU64,
    tried: AtomicU64,
    has_failed: AtomicBool,
}

impl<'p, 'd> Recoveries<'p, 'd> {
    pub(crate) fn new(pool: &'p Pool<'d>) -> Recoveries<'p, 'd> {
        Recoveries {
            automaton: Automaton::plain(pool, Identity::ByView),
            adopted: Mutex::default(),
            known: Mutex::default(),
            offered: AtomicU64::new(0),
            tried: AtomicU64::new(0),
            has_failed: AtomicBool::new(false),
        }
    }

    /// Returns the number of states from which recoveries were tried.
    pub(crate) fn tried(&self) -> u64 {
        self.tried.load(Ordering::Relaxed)
    }

    /// Returns whether the next state belongs to the sample: four for each doubling of the search. After a failure all
    /// do, so that its run can be found again and shortened.
    pub(crate) fn is_due(&self) -> bool {
        let number = self.offered.fetch_add(1, Ordering::Relaxed) + 1;
        number >> number.trailing_zeros() < 8 || self.has_failed.load(Ordering::Relaxed)
    }

    /// Lets every majority of a cluster recover. Returns those of the `wanted` properties that one of them breaks.
    pub(crate) fn check(
        &self,
        table: &Table,
        servers: &[StateId],
        wanted: PropertySet,
    ) -> Result<PropertySet, Problem> {
        self.tried.fetch_add(1, Ordering::Relaxed);
        let adopt = |state: &StateId| {
            *lock(&self.adopted)
                .entry(*state)
                .or_insert_with(|| self.automaton.adopt(table, *state))
        };
        let servers: Vec<StateId> = servers.iter().map(adopt).collect();
        let mut broken = PropertySet::default();
        for majority in majorities(servers.len(), &self.automaton.pool.bounds.members) {
            let up: Vec<StateId> = majority.iter().map(|place| servers[*place]).collect();
            let known = lock(&self.known).get(&up).copied();
            let failed = match known {
                Some(failed) => failed,
                None => attempt(&self.automaton, up.clone())?.map(|failure| failure.property),
            };
            lock(&self.known).insert(up, failed);
            if let Some(property) = failed.filter(|property| wanted.contains(*property)) {
                self.has_failed.store(true, Ordering::Relaxed);
                broken.insert(property);
                break;
            }
        }
        Ok(broken)
    }

    /// Fails if the servers at the ends of these paths do not take the failing recoveries from their states.
    pub(crate) fn verify(&self, table: &Table, servers: &[(StateId, Path)]) -> Result<(), Problem> {
        let automaton = &self.automaton;
        for majority in majorities(servers.len(), &automaton.pool.bounds.members) {
            let mut paths: Vec<Path> =
                servers.iter().map(|(_, path)| automaton.adopt_path(table, path)).collect();
            let up =
                majority.iter().map(|place| automaton.adopt(table, servers[*place].0)).collect();
            for (state, cause) in
                attempt(automaton, up)?.into_iter().flat_map(|failure| failure.steps)
            {
                let path = &mut paths[place(automaton.table.state(state).server)];
                verify(automaton, state, path, cause.into())?;
                *path = path.then(cause.into());
            }
        }
        Ok(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
