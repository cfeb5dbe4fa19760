//! The search over any network.
//!
//! States are expanded in an order ([`Order`]), about a thousand at a time. In the order of their servers'
//! progress, nearly every tuple has all of its messages before its states are expanded. So few of the
//! expanded states are subsumed later.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, PoisonError};

use super::antichains::{Antichains, Kept, StateId, add};
use super::checkpoint::{CheckpointFolder, Checkpoints};
use super::dead_message_check::removals_hold;
use super::expansion::{Expansion, Observed, Order};
use super::inbox::Inboxes;
use super::peers::{AllToAll, Peers};
use super::recent_states::RecentStates;
use super::search_loop::{SearchError, SearchLoop};
use super::state::Tuple;
use super::{counterexample, merge_results};
use crate::control::{Control, Phase};
use crate::hash::{content_hash, mix};
use crate::parallel::{self, in_pool};
use crate::system::{Findings, Input, RunStep, System};
use crate::transition_cache::{Cache, Class, Removed};

/// The options of a search.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The number of threads.
    pub threads: usize,
    /// Whether states that differ by a renaming of the servers count as one.
    pub symmetry: bool,
    /// Whether messages that can no longer make a difference are removed.
    pub prune: bool,
    /// The order in which states are expanded.
    pub order: Order,
    /// The number of expanded states after which the search gives up.
    pub max_expanded: u64,
    /// Properties, as bits. The search gives up when all of them are broken, unless there are none.
    pub until_broken: u64,
}

/// One thread, every reduction, and the order that takes the least time.
impl Default for Options {
    fn default() -> Options {
        Options {
            threads: 1,
            symmetry: true,
            prune: true,
            order: Order::Progress,
            max_expanded: u64::MAX,
            until_broken: 0,
        }
    }
}

/// The result of a search.
pub struct Outcome<S: System> {
    /// The kept states, in numbers. Unless everything was explored, there is no hash, and the steps are those taken
    /// since the search started or resumed.
    pub kept: Kept,
    /// The number of expanded states, including those that were subsumed later.
    pub expanded: u64,
    /// The number of distinct pairs of a server and an input, up to a renaming of the servers.
    pub local_transitions: u64,
    /// All properties that were broken and situations that occurred.
    pub findings: Findings,
    /// Whether everything was explored.
    pub complete: bool,
    /// Whether the messages that were removed make no difference to this system, as far as the search came.
    /// Otherwise the result can be wrong, and the search has to be repeated without removing messages.
    pub removals_hold: bool,
    /// False if there are several processes, and one of them is not [symmetric](System::is_symmetric). Then the result
    /// can be wrong, and the search has to be repeated without symmetry.
    pub is_symmetric: bool,
    /// A run that breaks a property, and the property's bit. No step can be left out of it.
    pub violation: Option<(Vec<RunStep<S>>, u64)>,
}

/// An exploration that has ended.
pub struct Exploration<S: System> {
    /// The result.
    pub outcome: Outcome<S>,
    inboxes: Inboxes<S>,
    antichains: Antichains,
    local_transitions: Vec<Class>,
    first: BTreeMap<u32, StateId>,
}

impl<S: System> Exploration<S> {
    /// Returns the system that was explored.
    pub fn system(&self) -> &S {
        &self.inboxes.cache.system
    }

    /// Returns a run that breaks the property of a bit, if the search has found one. No step can be
    /// left out of it.
    ///
    /// The search must have been one of a single process.
    pub fn run_to(&self, bit: u32) -> Option<Vec<RunStep<S>>> {
        let parent = *self.first.get(&bit)?;
        let chain =
            merge_results::chain(&self.inboxes, &self.antichains, &mut Peers::alone(), parent)
                .ok()??;
        counterexample::find(&self.inboxes, &chain, 1 << bit, &Control::default())
    }

    /// Calls `look` with every tuple of servers, budgets and history that was reached. With
    /// symmetry, calls it with one tuple of each class.
    pub fn for_each_tuple(&self, mut look: impl FnMut(Vec<&S::Server>, S::Used, &S::History)) {
        let cache = &self.inboxes.cache;
        for Tuple { servers, used, history } in self.antichains.tuples() {
            let servers = servers[..self.inboxes.count()].iter().map(|id| cache.server(*id));
            look(servers.collect(), cache.used(used), cache.history(history));
        }
    }

    /// Returns one local transition of each class: a server, and its input. With symmetry,
    /// transitions that differ only by a renaming of the servers are one class. A message that makes
    /// no difference to the server is no input.
    pub fn local_transitions(&self) -> Vec<(&S::Server, Input<'_, S>)> {
        self.inboxes.cache.describe(&self.local_transitions)
    }

    /// Returns one local transition of each class, including the deliveries of dead and replaced messages. These
    /// deliveries are incomplete if the search resumed from a checkpoint, or ran with other processes.
    pub fn all_local_transitions(&self) -> Vec<(&S::Server, Input<'_, S>)> {
        self.inboxes.cache.describe(&self.inboxes.cache.classes(Removed::Included))
    }
}

/// Explores all states of a system over a network that loses, repeats and reorders messages without
/// bounds.
///
/// # Panics
///
/// If no threads can be started.
pub fn search<S: System>(system: &Arc<S>, options: Options, control: &Control) -> Outcome<S> {
    explore(system, options, control).outcome
}

/// Explores like [`search`], and returns everything that was reached.
///
/// # Panics
///
/// If no threads can be started.
pub fn explore<S: System>(system: &Arc<S>, options: Options, control: &Control) -> Exploration<S> {
    let alone = explore_at_scale(system, options, &Scale::default(), control);
    alone.expect("without other processes and checkpoints nothing fails")
}

/// The other processes that explore the same, and the checkpoints. By default there are none.
#[derive(Clone, Debug, Default)]
pub struct Scale {
    /// Equal for searches of the same system by the same program. Searches with different identities
    /// do not explore together, and do not go on from each other's checkpoints.
    pub identity: u64,
    /// The processes that explore together.
    pub processes: Option<Arc<dyn AllToAll>>,
    /// Where the search is saved.
    pub checkpoints: Option<Checkpoints>,
}

impl Scale {
    /// Returns the rank of this process, and the number of processes.
    pub fn place(&self) -> (usize, usize) {
        self.processes.as_ref().map_or((0, 1), |it| it.place())
    }

    /// Returns whether the search has neither other processes nor checkpoints.
    pub fn is_plain(&self) -> bool {
        self.processes.is_none() && self.checkpoints.is_none()
    }
}

/// Explores like [`search`], with other processes or with checkpoints. The outcome is the same for each
/// process, except that only the first one has the run that breaks a property.
///
/// # Errors
///
/// If a process is lost, or if a checkpoint cannot be written or read. Checkpoints stay as they are.
///
/// # Panics
///
/// If no threads can be started.
pub fn search_at_scale<S: System>(
    system: &Arc<S>,
    options: Options,
    scale: &Scale,
    control: &Control,
) -> Result<Outcome<S>, SearchError> {
    Ok(explore_at_scale(system, options, scale, control)?.outcome)
}

/// Explores like [`search_at_scale`], and returns everything that this process has reached.
///
/// # Errors
///
/// As for [`search_at_scale`].
///
/// # Panics
///
/// If no threads can be started.
pub fn explore_at_scale<S: System>(
    system: &Arc<S>,
    options: Options,
    scale: &Scale,
    control: &Control,
) -> Result<Exploration<S>, SearchError> {
    control.progress.enter(Phase::States);
    let pool = parallel::pool(options.threads);
    // Searches with different reductions keep different states. Processes write checkpoints together.
    let identity = mix(scale.identity
        ^ content_hash(&(options.symmetry, options.prune, scale.checkpoints.is_some())));
    let place = scale.place();
    // Check this process's checkpoint folder first, so that an error does not have to wait for the other processes.
    let checkpoints = scale.checkpoints.as_ref();
    let folder = checkpoints.map(|c| CheckpointFolder::open(c, identity, place)).transpose()?;
    let mut peers = match &scale.processes {
        Some(transport) => Peers::join(transport, identity)?,
        None => Peers::alone(),
    };
    let cache = Cache::new(Arc::clone(system), options.symmetry, options.prune);
    let mut expansion = Expansion {
        inboxes: Inboxes::new(cache),
        antichains: Antichains::new(place.0),
        control,
        order: options.order,
        max_expanded: options.max_expanded,
        until_broken: options.until_broken,
        expanded: AtomicU64::new(0),
        steps: AtomicU64::new(0),
        observed: Mutex::new(Observed::default()),
        recent: (0..options.threads.max(1)).map(|_| Mutex::new(RecentStates::new())).collect(),
        process: place,
    };
    let complete = in_pool(&pool, || SearchLoop::new(&mut expansion, &mut peers, folder).run())?;
    in_pool(&pool, || sum_up(options, expansion, (complete, place.1 == 1), &mut peers))
}

/// Puts the results of all processes together.
fn sum_up<S: System>(
    options: Options,
    expansion: Expansion<'_, S>,
    (complete, is_alone): (bool, bool),
    peers: &mut Peers,
) -> Result<Exploration<S>, SearchError> {
    let Expansion { inboxes, antichains, control, expanded, steps, observed, .. } = expansion;
    control.progress.enter(Phase::Counting);
    let system = &inboxes.cache.system;
    let kept = if complete {
        antichains.count(&inboxes)
    } else {
        Kept { steps: steps.into_inner(), ..antichains.count_roughly() }
    };
    let kept = peers.share(kept)?.into_iter().fold(Kept::default(), add);
    let observed = observed.into_inner().unwrap_or_else(PoisonError::into_inner);
    let (observed, expanded) = merge_results::observed(peers, observed, expanded.into_inner())?;
    // Collect the local transitions first, because the check of the removed messages also tries pairs of a server and a
    // message that never met in the search.
    let local_transitions = inboxes.cache.classes(Removed::LeftOut);
    let classes = merge_results::local_transitions(peers, &local_transitions)?;
    let is_due = complete && options.prune && !system.checks_relevance_itself();
    control.progress.enter(Phase::RemovedMessages);
    let mut removals_hold = !is_due || removals_hold(&inboxes, &antichains.tuples(), peers)?;
    let first = observed.first.iter().min_by_key(|(bit, _)| system.ends_search() & 1 << **bit == 0);
    let mut violation = None;
    if let Some((bit, parent)) = first {
        control.progress.enter(Phase::Counterexample);
        let chain = merge_results::chain(&inboxes, &antichains, peers, *parent)?;
        let chain = chain.filter(|_| peers.process == 0);
        violation = chain.and_then(|chain| {
            Some((counterexample::find(&inboxes, &chain, 1 << bit, control)?, 1 << bit))
        });
        // If no real run breaks the property, the violation came from a replacement message that was never sent.
        let is_real = violation.is_some() || peers.process != 0;
        removals_hold &= peers.all(is_real)?;
    }
    let is_symmetric = is_alone || peers.all(system.is_symmetric())?;
    control.progress.enter(Phase::States);
    let outcome = Outcome {
        kept,
        expanded,
        local_transitions: classes,
        findings: observed.findings,
        complete,
        removals_hold,
        is_symmetric,
        violation,
    };
    Ok(Exploration { outcome, inboxes, antichains, local_transitions, first: observed.first })
}
