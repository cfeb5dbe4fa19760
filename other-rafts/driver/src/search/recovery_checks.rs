//! Chooses the states from which the fair schedule runs, and caches how each attempt to recover has ended.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_view::properties::{Property, PropertySet};
use rustc_hash::FxHashMap;

use crate::learning::automaton::{Automaton, Problem};
use crate::learning::connection_pool::Pool;
use crate::learning::equivalence_test::verify;
use crate::learning::event::Path;
use crate::learning::symmetry::place;
use crate::learning::transitions::{Identity, State, StateId, Table};
use crate::search::history::History;
use crate::search::membership::KnownMembers;
use crate::search::recovery_attempt::attempt;

/// The key of the cache: the servers that are up, and their members. Nothing else decides how a recovery ends.
type Majority = (Vec<StateId>, Arc<KnownMembers>);

/// The recoveries from the states of one table.
pub(crate) struct RecoveryChecks<'p, 'd> {
    /// Recoveries go beyond the bounds, and seldom meet a renaming of a state. So they have a table of their own.
    automaton: Automaton<'p, 'd>,
    adopted: Mutex<FxHashMap<StateId, StateId>>,
    /// The property that the servers of a majority break, if they do.
    outcomes: Mutex<FxHashMap<Majority, Option<Property>>>,
    offered: AtomicU64,
    tried: AtomicU64,
    has_failed: AtomicBool,
}

impl<'p, 'd> RecoveryChecks<'p, 'd> {
    pub(crate) fn new(pool: &'p Pool<'d>) -> RecoveryChecks<'p, 'd> {
        RecoveryChecks {
            automaton: Automaton::plain(pool, Identity::ByView),
            adopted: Mutex::default(),
            outcomes: Mutex::default(),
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
        history: &History,
        wanted: PropertySet,
    ) -> Result<PropertySet, Problem> {
        self.tried.fetch_add(1, Ordering::Relaxed);
        let adopt = |state: &StateId| {
            let adopt = || self.automaton.adopt(table, *state);
            *lock(&self.adopted).entry(*state).or_insert_with(adopt)
        };
        let (states, bounds) = (states(table, servers.iter()), self.automaton.pool.bounds);
        let known = Arc::new(KnownMembers::new(&states, history, bounds));
        let servers: Vec<StateId> = servers.iter().map(adopt).collect();
        let mut broken = PropertySet::default();
        for places in known.majorities(&states, bounds) {
            let majority = (places.iter().map(|it| servers[*it]).collect(), Arc::clone(&known));
            let outcome = lock(&self.outcomes).get(&majority).copied();
            let failed = if let Some(failed) = outcome {
                failed
            } else {
                let failure = attempt(&self.automaton, &known, Vec::clone(&majority.0))?;
                *lock(&self.outcomes).entry(majority).or_insert(failure.map(|it| it.property))
            };
            if let Some(property) = failed.filter(|property| wanted.contains(*property)) {
                self.has_failed.store(true, Ordering::Relaxed);
                broken.insert(property);
                break;
            }
        }
        Ok(broken)
    }

    /// Fails if the servers at the ends of these paths do not take the failing recoveries from their states.
    pub(crate) fn verify(
        &self,
        table: &Table,
        servers: &[(StateId, Path)],
        history: &History,
    ) -> Result<(), Problem> {
        let (automaton, states) = (&self.automaton, states(table, servers.iter().map(|it| &it.0)));
        let known = KnownMembers::new(&states, history, automaton.pool.bounds);
        for majority in known.majorities(&states, automaton.pool.bounds) {
            let mut paths: Vec<Path> =
                servers.iter().map(|(_, path)| automaton.adopt_path(table, path)).collect();
            let up =
                majority.iter().map(|place| automaton.adopt(table, servers[*place].0)).collect();
            let failure = attempt(automaton, &known, up)?;
            for (state, cause) in failure.into_iter().flat_map(|failure| failure.steps) {
                let path = &mut paths[place(automaton.table.state(state).server)];
                verify(automaton, state, path, cause.into())?;
                *path = path.then(cause.into());
            }
        }
        Ok(())
    }
}

fn states<'t>(table: &'t Table, ids: impl Iterator<Item = &'t StateId>) -> Vec<&'t State> {
    ids.map(|id| table.state(*id)).collect()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
